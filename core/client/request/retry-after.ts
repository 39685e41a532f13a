/**
 * Remembers how long each server without a leader has told the client to wait.
 *
 * A server speaks for itself alone. If n1 is cut off or removed, it may say two seconds while n2 leads. So the client
 * pauses for the shortest time that any server allows, and passes over the servers that want a longer one. If all servers
 * are overloaded, the client still asks only one of them after each pause.
 */

import { NO_LEADER_PAUSE_MS, RESEND_CEILING_MS, SERVERS_MAX } from '../../base/limits.ts';
import type { Address } from '../../transport/interface.ts';

const LATE_PAUSE_MS_MAX = 500;

/**
 * Returns how long the client leaves a server alone whose refusal was `lateMs` late. Datagrams pile up at a server that
 * answers late. It cannot see that pile, and so it cannot ask for a pause itself.
 */
export function pauseAfterLate(lateMs: number): number {
  return lateMs > NO_LEADER_PAUSE_MS ? Math.min(2 * lateMs, LATE_PAUSE_MS_MAX) : 0;
}

interface Told {
  readonly at: number;
  /** Null if the server did not answer. */
  readonly waitMs: number | null;
}

export class ComeBackTimes {
  readonly #told = new Map<Address, Told>();

  note(address: Address, waitMs: number | null, now: number): void {
    if (this.#told.size >= 2 * SERVERS_MAX) this.#told.clear();
    this.#told.set(address, { at: now, waitMs });
  }

  clear(): void {
    if (this.#told.size > 0) this.#told.clear();
  }

  /** Returns the shortest wait that one of these servers allows. A server that the client has not asked lately needs none. */
  shortestMs(servers: readonly Address[], now: number): number {
    // Even with the longest pauses, a client that keeps asking returns to each server within this time.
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
