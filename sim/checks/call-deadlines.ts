/**
 * Checks that calls end. Each call must end in its time, however bad the state of the cluster is. All calls of a client
 * must have ended when the client is closed.
 */

import { CLOSE_TIMEOUT_MS } from '../../core/base/limits.ts';
import type { Prng } from '../../core/base/prng.ts';
import type { Client } from '../../core/client/client.ts';
import type { DriftingClock } from '../world/clock.ts';

/**
 * Timers that are due at the same time ring in the order in which they were made, even in a process that was paused
 * meanwhile. This extra time lets the timers of the call itself ring first.
 */
const TURN_MS = 1;

export interface Connected {
  readonly client: Client;
  readonly clock: DriftingClock;
  readonly entropy: Prng;
  /** How long the client waits for each answer. */
  readonly timeoutMs: number;
}

export class Punctuality {
  /** The calls that are under way, by client. */
  readonly #underWay = new Map<Client, Set<{ readonly name: string }>>();
  #suspensions = 0;

  /**
   * Notes that the whole process stood still. A call that is under way then gets its time once more, since it may have
   * several steps.
   */
  suspended(): void {
    this.#suspensions += 1;
  }

  /** Runs a call, which must end within `withinMs` and before its client is closed. */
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

  /** Closes a client while others still use it. All their calls must have ended then. */
  async close(connected: Connected): Promise<void> {
    const { client, clock, timeoutMs } = connected;
    const withinMs = timeoutMs + 2 * CLOSE_TIMEOUT_MS;
    await this.inTime(connected, { what: 'closing', withinMs }, () => client.close());
    await clock.pause(TURN_MS);
    const [left] = this.#underWay.get(client) ?? [];
    this.#underWay.delete(client);
    if (left !== undefined) throw new Error(`a client is closed, and ${left.name} has not ended`);
  }
}
