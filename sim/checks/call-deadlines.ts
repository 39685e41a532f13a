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
const TURN_MS = 1;

export interface Connected {
  readonly client: Client;
  readonly clock: DriftingClock;
  readonly entropy: Prng;
  /** The client's request timeout. */
  readonly timeoutMs: number;
}

export class Punctuality {
  /** The calls in flight, by client. */
  readonly #underWay = new Map<Client, Set<{ readonly name: string }>>();
  #suspensions = 0;

  /**
   * Records that the whole process was paused. Calls in flight get one more timeout period, because they may have
   * several steps.
   */
  suspended(): void {
    this.#suspensions += 1;
  }

  /** Runs a call that must settle within `withinMs` and before its client is closed. */
  async inTime<T>(
    { client, clock }: Connected,
    { what, withinMs }: { readonly what: string; readonly withinMs: number },
    run: () => Promise<T>,
  ): Promise<T> {
    const name = `${what} since ${clock.now().toFixed(3)}`;
    const calls = this.#underWay.get(client) ?? new Set();
    const call = { name };
    this.#underWay.set(client, calls.add(call));
    let late = (_error: Error): void => {};
    const isLate = new Promise<never>((_resolve, reject) => {
      late = reject;
    });
    const suspensions = this.#suspensions;
    const complain = (): void => late(new Error(`${name} takes longer than ${withinMs} ms`));
    const judge = (): void => {
      if (this.#suspensions === suspensions) complain();
      else clock.after(withinMs, complain);
    };
    const timer = clock.after(withinMs + TURN_MS, () => clock.after(TURN_MS, judge));
    try {
      return await Promise.race([run(), isLate]);
    } finally {
      late = () => {};
      timer.cancel();
      calls.delete(call);
    }
  }

  /** Closes a client that is still in use, and checks that all of its calls have settled. */
  async close(connected: Connected): Promise<void> {
    const { client, clock, timeoutMs } = connected;
    const withinMs = timeoutMs + 2 * CLOSE_TIMEOUT_MS;
    await this.inTime(connected, { what: 'closing', withinMs }, () => client.close());
    await clock.pause(TURN_MS);
    const [left] = this.#underWay.get(client) ?? [];
    this.#underWay.delete(client);
    if (left !== undefined) throw new Error(`the client is closed, but ${left.name} is still pending`);
  }
}
