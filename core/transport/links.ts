/**
 * Counters for each watched address. A server watches its peers. Senders number their datagrams without gaps, so the
 * receiver can detect which ones are missing.
 */

import { PEERS_KNOWN_MAX } from '../base/limits.ts';
import type { ReplayWindow } from '../wire/replay-window.ts';
import type { Address, LinkCounters } from './interface.ts';

/**
 * A missing datagram counts as lost once this many later ones have arrived. Between idle servers that takes about a
 * second.
 */
const LATE_DATAGRAMS = 32;

export class Links {
  readonly #links = new Map<Address, LinkCounters>();
  /** The watched address that each second address of a peer belongs to. A peer has at most one. */
  readonly #watchedBySource = new Map<Address, Address>();

  /**
   * Returns the counters of an address, which include the traffic of `source`. If too many addresses are watched
   * already, these counters stay at zero.
   */
  watch(address: Address, source = address): LinkCounters {
    for (const [former, watched] of this.#watchedBySource)
      if (watched === address || former === address) this.#watchedBySource.delete(former);
    if (source !== address && this.#links.has(address)) this.#watchedBySource.set(source, address);
    const existing = this.#links.get(address);
    if (existing !== undefined) return existing;
    const counters = {
      datagramsSent: 0,
      datagramsReceived: 0,
      datagramsLost: 0,
      datagramsDuplicated: 0,
      datagramsReordered: 0,
      fragmentsResent: 0,
    };
    if (this.#links.size < PEERS_KNOWN_MAX) this.#links.set(address, counters);
    return counters;
  }

  get(address: Address): LinkCounters | undefined {
    return this.#links.get(this.#watchedBySource.get(address) ?? address);
  }
}

/** Finds the gaps in the datagram counters of one sender. Each gap is reported once. */
export class LossDetector {
  /** Every counter up to this one is classified as received or lost. Null before the first datagram. */
  #classifiedUpTo: number | null = null;

  /**
   * Returns how many datagrams count as lost now that `counter` has arrived. Call it before marking `counter` as seen.
   */
  countLost(counter: number, seen: ReplayWindow): number {
    this.#classifiedUpTo ??= counter - 1;
    const lostUpTo = counter - LATE_DATAGRAMS;
    if (lostUpTo <= this.#classifiedUpTo) return 0;
    const { highest } = seen;
    // Nothing above the highest counter has arrived. Below it, the replay window records what has.
    let lost = Math.max(0, lostUpTo - Math.max(highest, this.#classifiedUpTo));
    for (let candidate = this.#classifiedUpTo + 1; candidate <= Math.min(lostUpTo, highest); candidate++)
      if (seen.fresh(candidate)) lost++;
    this.#classifiedUpTo = lostUpTo;
    return lost;
  }
}
