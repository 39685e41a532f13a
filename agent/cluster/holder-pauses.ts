/**
 * Relays a user's request to pause a lock holder. Only the lab can pause its clients, and it reports to a single agent.
 * The request is therefore forwarded to that agent, which returns it in response to the lab's next report. The
 * request succeeds only when a later report shows the paused holder.
 */

import type { Clock } from 'bramble';
import type { ScenarioView } from '../api.ts';
import { callRemoteAgent, type RemoteAgent } from '../faults/remote-agent.ts';
import { badRequest, conflict, notFound } from '../http/problem.ts';

/** The lab reports every second, and its client must then start and wait for the lock. */
const PAUSE_TIMEOUT_MS = 15_000;

export interface HolderPausesOptions {
  readonly clock: Clock;
  readonly secret: string | null;
  readonly hasLeader: () => boolean;
  /** The state that the lab or a scenario has reported to this agent. */
  readonly localScenario: () => ScenarioView | null;
  /** The other agents, each with the scenario state reported to it. */
  readonly others: () => readonly (RemoteAgent & { readonly scenario: ScenarioView | null })[];
}

const canPause = (scenario: ScenarioView | null, lock: string): boolean =>
  scenario?.pausable?.includes(lock) === true;

export class HolderPauses {
  readonly #options: HolderPausesOptions;
  #pending: { readonly lock: string; readonly onPaused: () => void; isDelivered: boolean } | null = null;

  constructor(options: HolderPausesOptions) {
    this.#options = options;
  }

  async request(body: unknown): Promise<{ readonly lock: string }> {
    const { secret, hasLeader, localScenario, others: otherAgents } = this.#options;
    const { lock, ...others } = (body ?? {}) as { readonly lock?: unknown };
    if (typeof lock !== 'string' || Object.keys(others).length > 0)
      throw badRequest('The body must be { "lock": NAME }');
    if (!hasLeader())
      throw conflict(
        'no-leader',
        'Cannot pause a holder: the cluster has no leader, so no client gets the lock',
      );
    if (canPause(localScenario(), lock)) {
      await this.#untilPaused(lock);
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

  #untilPaused(lock: string): Promise<void> {
    if (this.#pending !== null) throw conflict('busy', 'Another holder is about to be paused');
    return new Promise((resolve, reject) => {
      const timer = this.#options.clock.after(PAUSE_TIMEOUT_MS, () => {
        this.#pending = null;
        const cause = `the lab’s client did not get the lock within ${PAUSE_TIMEOUT_MS / 1_000} s`;
        reject(conflict('not-paused', `No holder has been paused: ${cause}`));
      });
      const onPaused = (): void => {
        this.#pending = null;
        timer.cancel();
        resolve();
      };
      this.#pending = { lock, onPaused, isDelivered: false };
    });
  }

  /** Call this after each report of the lab. Returns the lock of a request that the lab has not received yet. */
  onReport(): string | null {
    const pending = this.#pending;
    if (pending === null) return null;
    if (!pending.isDelivered) {
      pending.isDelivered = true;
      return pending.lock;
    }
    if (this.#options.localScenario()?.paused?.lock === pending.lock) pending.onPaused();
    return null;
  }
}
