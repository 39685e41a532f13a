/**
 * Records each server's retry-after time.
 *
 * The time applies to that server only: n1, partitioned or removed, may request two seconds while n2 is the leader. So
 * the client waits for the shortest time that any server allows, and skips the servers that request a longer one. If
 * all servers are overloaded, the client still probes only one of them after each delay.
 */

import { RESEND_CEILING_MS, SERVERS_MAX } from '../../base/limits.ts';
import type { Address } from '../../transport/interface.ts';

interface Told {
  readonly at: number;
  /** Null if the server timed out. */
  readonly waitMs: number | null;
}

export class RetryAfterTimes {
  readonly #told = new Map<Address, Told>();

  note(address: Address, waitMs: number | null, now: number): void {
    if (this.#told.size >= 2 * SERVERS_MAX) this.#told.clear();
    this.#told.set(address, { at: now, waitMs });
  }

  clear(): void {
    if (this.#told.size > 0) this.#told.clear();
  }

  /** Returns the shortest retry-after time of these servers. It is 0 for a server that was not tried recently. */
  shortestMs(servers: readonly Address[], now: number): number {
    // Even at the maximum backoff, a retrying client returns to each server within this time.
    const since = now - 2 * servers.length * RESEND_CEILING_MS;
    const waits = servers.flatMap((address) => {
      const told = this.#told.get(address);
      return told === undefined || told.at < since ? 0 : (told.waitMs ?? []);
    });
    return waits.length === 0 ? 0 : Math.min(...waits);
  }

  isTooEarly(address: Address, at: number): boolean {
    const told = this.#told.get(address);
    return told !== undefined && at < told.at + (told.waitMs ?? 0);
  }
}
