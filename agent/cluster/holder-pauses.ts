/**
 * Relays a user's request to pause a lock holder. Only the lab can pause its clients, and it reports to a single agent.
 * The request is therefore forwarded to that agent, which returns it in response to the lab's next report.
 */

import type { Clock } from 'bramble';
import type { ScenarioView } from '../api.ts';
import { callRemoteAgent, type RemoteAgent } from '../faults/remote-agent.ts';
import { badRequest, conflict, notFound } from '../http/problem.ts';

/** The lab reports every second. A request that it has not collected by this time is dropped. */
const PENDING_TIMEOUT_MS = 5_000;

export interface HolderPausesOptions {
  readonly clock: Clock;
  readonly secret: string | null;
  /** The state that the lab or a scenario has reported to this agent. */
  readonly localScenario: () => ScenarioView | null;
  /** The other agents, each with the scenario state reported to it. */
  readonly others: () => readonly (RemoteAgent & { readonly scenario: ScenarioView | null })[];
}

const canPause = (scenario: ScenarioView | null, lock: string): boolean =>
  scenario?.pausable?.includes(lock) === true;

export class HolderPauses {
  readonly #options: HolderPausesOptions;
  #pending: { readonly lock: string; readonly at: number } | null = null;

  constructor(options: HolderPausesOptions) {
    this.#options = options;
  }

  async request(body: unknown): Promise<{ readonly lock: string }> {
    const { clock, secret, localScenario, others: otherAgents } = this.#options;
    const { lock, ...others } = (body ?? {}) as { readonly lock?: unknown };
    if (typeof lock !== 'string' || Object.keys(others).length > 0)
      throw badRequest('The body must be { "lock": NAME }');
    if (canPause(localScenario(), lock)) {
      if (this.#isPending) throw conflict('busy', 'Another holder is about to be paused');
      this.#pending = { lock, at: clock.now() };
      return { lock };
    }
    const remote = otherAgents().find(({ scenario }) => canPause(scenario, lock));
    if (remote === undefined) {
      throw notFound(
        `Cannot pause the holder of lock ${JSON.stringify(lock.slice(0, 200))}: no lab client with that lock can be paused now`,
      );
    }
    await callRemoteAgent(remote, { method: 'POST', path: '/api/paused-holder', body: { lock } }, secret);
    return { lock };
  }

  get #isPending(): boolean {
    return this.#pending !== null && this.#options.clock.now() - this.#pending.at < PENDING_TIMEOUT_MS;
  }

  /** Removes and returns the lock of the pending request, or null if there is none. */
  take(): string | null {
    const lock = this.#isPending ? (this.#pending?.lock ?? null) : null;
    this.#pending = null;
    return lock;
  }
}
