/**
 * Records each server's retry-after time.
 *
 * The time applies to that server only: n1, partitioned or removed, may request two seconds while n2 is the leader. So
 * the client waits for the shortest time that any server allows, and skips the servers that request a longer one. If
 * all servers are overloaded, the client still probes only one of them after each delay.
 */

import { RESEND_CEILING_MS, SERVERS_MAX } from '../../base/limits.ts';
import type { Address } from '../../transport/interface.ts';

interface RetryAfter {
  readonly at: number;
  /** Null if the server timed out. */
  readonly waitMs: number | null;
}

export class RetryAfterTimes {
  readonly #entries = new Map<Address, RetryAfter>();

  record(address: Address, waitMs: number | null, now: number): void {
    if (this.#entries.size >= 2 * SERVERS_MAX) this.#entries.clear();
    this.#entries.set(address, { at: now, waitMs });
  }

  clear(): void {
    if (this.#entries.size > 0) this.#entries.clear();
  }

  /** Returns the shortest retry-after time of these servers. It is 0 for a server that was not tried recently. */
  shortestMs(servers: readonly Address[], now: number): number {
    // Even at the maximum backoff, a retrying client returns to each server within this time.
    const since = now - 2 * servers.length * RESEND_CEILING_MS;
    const waits = servers.flatMap((address) => {
      const entry = this.#entries.get(address);
      return entry === undefined || entry.at < since ? 0 : (entry.waitMs ?? []);
    });
    return waits.length === 0 ? 0 : Math.min(...waits);
  }

  isTooEarly(address: Address, at: number): boolean {
    const entry = this.#entries.get(address);
    return entry !== undefined && at < entry.at + (entry.waitMs ?? 0);
  }
}
