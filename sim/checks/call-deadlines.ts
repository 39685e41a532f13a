/**
 * Checks that every client call settles by its deadline, regardless of the cluster's state, and that closing a client
 * settles all of its calls.
 */

import { CLOSE_TIMEOUT_MS } from '../../core/base/limits.ts';
import type { Prng } from '../../core/base/prng.ts';
import type { Client } from '../../core/client/client.ts';
import type { DriftingClock } from '../world/clock.ts';

/**
 * Timers with equal due times fire in creation order, even after a pause. This margin lets the call's own timers fire
 * first.
 */
const TIMER_MARGIN_MS = 1;

export interface ConnectedClient {
  readonly client: Client;
  readonly clock: DriftingClock;
  readonly entropy: Prng;
  /** The client's request timeout. */
  readonly timeoutMs: number;
}

export class CallDeadlines {
  /** The calls in flight, by client. */
  readonly #inFlight = new Map<Client, Set<{ readonly name: string }>>();
  #suspensions = 0;

  /**
   * Records that the whole process was paused. Calls in flight get one more timeout period, because they may have
   * several steps.
   */
  recordSuspension(): void {
    this.#suspensions += 1;
  }

  /** Runs a call that must settle within `withinMs` and before its client is closed. */
  async withDeadline<T>(
    { client, clock }: ConnectedClient,
    { what, withinMs }: { readonly what: string; readonly withinMs: number },
    run: () => Promise<T>,
  ): Promise<T> {
    const name = `${what} since ${clock.now().toFixed(3)}`;
    const calls = this.#inFlight.get(client) ?? new Set();
    const call = { name };
    this.#inFlight.set(client, calls.add(call));
    let rejectLate = (_error: Error): void => {};
    const timeout = new Promise<never>((_resolve, reject) => {
      rejectLate = reject;
    });
    const suspensions = this.#suspensions;
    const failCall = (): void => rejectLate(new Error(`${name} takes longer than ${withinMs} ms`));
    const onDeadline = (): void => {
      if (this.#suspensions === suspensions) failCall();
      else clock.after(withinMs, failCall);
    };
    const timer = clock.after(withinMs + TIMER_MARGIN_MS, () => clock.after(TIMER_MARGIN_MS, onDeadline));
    try {
      return await Promise.race([run(), timeout]);
    } finally {
      rejectLate = () => {};
      timer.cancel();
      calls.delete(call);
    }
  }

  /** Closes a client that is still in use, and checks that all of its calls have settled. */
  async close(connected: ConnectedClient): Promise<void> {
    const { client, clock, timeoutMs } = connected;
    const withinMs = timeoutMs + 2 * CLOSE_TIMEOUT_MS;
    await this.withDeadline(connected, { what: 'closing', withinMs }, () => client.close());
    await clock.pause(TIMER_MARGIN_MS);
    const [pending] = this.#inFlight.get(client) ?? [];
    this.#inFlight.delete(client);
    if (pending !== undefined) throw new Error(`the client is closed, but ${pending.name} is still pending`);
  }
}
