/**
 * A server's recent stalls: its own pauses, and the gaps in its contact with a majority while it leads.
 *
 * A failover is the quickest way past a single stall. If stalls keep coming, as on a machine that swaps or a link that
 * loses many datagrams, elections only add to them. The leader then announces a timeout that outlasts them. A failed
 * quorum check counts as a stall of a whole timeout, so repeated failures double the timeout.
 */

const REMEMBERED_MS = 30_000;
/** Stalls of a given length are tolerated once there have been this many. */
const REPEATS = 3;

export class Stalls {
  /** Longest first. Each takes longer than a heartbeat interval, so REMEMBERED_MS bounds their number. */
  #stalls: readonly { readonly forMs: number; readonly at: number }[] = [];

  record(forMs: number, now: number): void {
    const recent = this.#stalls.filter(({ at }) => now - at < REMEMBERED_MS);
    this.#stalls = [...recent, { forMs, at: now }].sort((a, b) => b.forMs - a.forMs);
  }

  /** The election timeout that outlasts the repeated stalls; 0 if there are none. */
  timeoutMs(now: number): number {
    let count = 0;
    for (const { forMs, at } of this.#stalls)
      if (now - at < REMEMBERED_MS && ++count === REPEATS) return 2 * forMs;
    return 0;
  }
}
