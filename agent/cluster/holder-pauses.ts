/**
 * Relays a user's request to pause a lock holder. Only the lab can pause its clients, and it reports to a single agent.
 * The request is therefore forwarded to that agent, which returns it in response to the lab's next report. The
 * request succeeds only when a later report shows the paused holder.
 */

import type { Clock, Timer } from 'bramble';
import { HOLDER_WAIT_MS, type ScenarioView } from '../api.ts';
import { callRemoteAgent, type RemoteAgent } from '../faults/remote-agent.ts';
import { badRequest, conflict, notFound } from '../http/problem.ts';

/**
 * The time for the lab to fetch a request, and then again to report the pause. The lab gives up earlier, so that no
 * holder is paused after the request has failed.
 */
const PAUSE_TIMEOUT_MS = HOLDER_WAIT_MS + 5_000;

export interface HolderPausesOptions {
  readonly clock: Clock;
  readonly secret: string | null;
  readonly hasLeader: () => boolean;
  /** The state that the lab or a scenario has reported to this agent. */
  readonly localScenario: () => ScenarioView | null;
  /** The other agents, each with the scenario state reported to it. */
  readonly others: () => readonly (RemoteAgent & { readonly scenario: ScenarioView | null })[];
}

interface Pending {
  readonly lock: string;
  readonly outcome: PromiseWithResolvers<void>;
  readonly isDelivered: boolean;
  readonly timer: Timer;
}

const canPause = (scenario: ScenarioView | null, lock: string): boolean =>
  scenario?.pausable?.includes(lock) === true;

export class HolderPauses {
  readonly #options: HolderPausesOptions;
  #pending: Pending | null = null;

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
    const outcome = Promise.withResolvers<void>();
    this.#wait({ lock, outcome, isDelivered: false }, 'the lab did not fetch the request');
    return outcome.promise;
  }

  #wait(request: Omit<Pending, 'timer'>, failure: string): void {
    this.#pending?.timer.cancel();
    const timer = this.#options.clock.after(PAUSE_TIMEOUT_MS, () => {
      this.#pending = null;
      request.outcome.reject(conflict('not-paused', `No holder has been paused: ${failure}`));
    });
    this.#pending = { ...request, timer };
  }

  /** Call this after each report of the lab. Returns the lock of a request that the lab has not received yet. */
  onReport(): string | null {
    const pending = this.#pending;
    if (pending === null) return null;
    if (!pending.isDelivered) {
      const failure = `the lab’s client did not get the lock within ${HOLDER_WAIT_MS / 1_000} s`;
      this.#wait({ ...pending, isDelivered: true }, failure);
      return pending.lock;
    }
    if (this.#options.localScenario()?.paused?.lock === pending.lock) {
      this.#pending = null;
      pending.timer.cancel();
      pending.outcome.resolve();
    }
    return null;
  }
}
