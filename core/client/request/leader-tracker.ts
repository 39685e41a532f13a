/**
 * Tracks which server the client believes to be the leader. It starts with the first seed server and follows leader
 * hints. When a server times out, it rotates through the seed servers and then the discovered members, so the client
 * still works when all seed servers are gone.
 *
 * Invariants:
 *
 * - The current address is a seed server, a discovered member or a leader hint.
 * - The seed servers change only when their names resolve to other addresses.
 * - A new member list replaces the previous one, so responses cannot make the state grow.
 */

import { assert } from '../../base/assert.ts';
import { ELECTION_TIMEOUT_FLOOR_MS, RESEND_CEILING_MS, SERVERS_MAX } from '../../base/limits.ts';
import { RoundTripEstimate } from '../../base/round-trip.ts';
import type { Address } from '../../transport/interface.ts';
import { MemberRefresh } from './member-refresh.ts';
import { QueuedAcquires } from './queued-acquires.ts';
import { RetryAfterTimes } from './retry-after.ts';
import { RetryQueue } from './retry-queue.ts';

/** One server: its address, or several addresses if it may listen on any of them. */
export type ServerAddresses = Address | readonly Address[];

export class LeaderTracker {
  #given: readonly (readonly Address[])[];
  #servers: readonly Address[];
  /** The requests that wait for a leader. */
  readonly search = new RetryQueue();
  /** The requests that have timed out more than once. */
  readonly unanswered = new RetryQueue();
  /** The acquires that wait in a lock's queue. */
  readonly queued = new QueuedAcquires();
  #current: Address;
  #at = 0;
  #known: readonly Address[];
  /** Called with the address of a server that may know members that this client does not know. */
  onUnknownServer: (address: Address) => void = () => {};
  /** Called when all servers have timed out. Their addresses may have changed. */
  onAllTimedOut: () => void = () => {};
  readonly #estimates = new Map<Address, RoundTripEstimate>();
  /** The number of rotations caused by timeouts since a request was last served. */
  #silences = 0;
  /** When each unresponsive server timed out. */
  readonly #silentSince = new Map<Address, number>();
  /** When each responsive server last responded. */
  readonly #heardAt = new Map<Address, number>();
  readonly #comeBack = new RetryAfterTimes();
  readonly #leaderless = new MemberRefresh();
  #knowsMembers = false;
  #lastLeader: Address | null = null;
  #shortestRoundTripMs = Number.POSITIVE_INFINITY;

  constructor(servers: readonly ServerAddresses[]) {
    assert(servers.length > 0 && servers.length <= SERVERS_MAX, () => `${servers.length} servers`);
    this.#given = servers.map((server) => (typeof server === 'string' ? [server] : server));
    this.#servers = inOrder(this.#given);
    this.#known = this.#servers;
    this.#current = this.#servers[0] as Address;
  }

  /** The seed servers, each with all its addresses. */
  get given(): readonly (readonly Address[])[] {
    return this.#given;
  }

  /** The first seed server. If it has several addresses, the one that has responded. */
  get first(): Address {
    const addresses = this.#given[0] as readonly Address[];
    const heard = addresses.find((address) => this.estimate(address).smoothedMs !== null);
    return heard ?? (addresses[0] as Address);
  }

  /** The addresses of the seed servers: one for each server first, then the rest. */
  get servers(): readonly Address[] {
    return this.#servers;
  }

  /** Updates the seed servers after a DNS lookup. If one has a new address, it becomes the current server. */
  replace(servers: readonly ServerAddresses[]): void {
    if (servers.length === 0) return;
    const before = this.#servers;
    this.#given = servers.map((server) => (typeof server === 'string' ? [server] : server));
    this.#servers = inOrder(this.#given);
    const moved = this.#servers.find((address) => !before.includes(address));
    if (moved === undefined) return;
    this.#know(this.#known.filter((address) => !before.includes(address)));
    this.#at = this.#known.indexOf(moved);
    this.#current = moved;
    this.#silences = 0;
  }

  /** How many times all servers have timed out since a request was last served. */
  get tours(): number {
    return Math.floor(this.#silences / this.#known.length);
  }

  get current(): Address {
    return this.#current;
  }

  estimate(address: Address): RoundTripEstimate {
    let estimate = this.#estimates.get(address);
    if (estimate === undefined) {
      // Leader hints can name any number of addresses, so evict the oldest estimate.
      if (this.#estimates.size >= 2 * SERVERS_MAX) {
        this.#estimates.delete(this.#estimates.keys().next().value as Address);
      }
      estimate = new RoundTripEstimate();
      this.#estimates.set(address, estimate);
    }
    return estimate;
  }

  /** `isRough` is true if the time may include a handshake. */
  sample(address: Address, roundTripMs: number, isRough: boolean): void {
    this.#shortestRoundTripMs = Math.min(this.#shortestRoundTripMs, roundTripMs);
    this.estimate(address).sample(roundTripMs, isRough);
  }

  /** Returns how far a round trip exceeds the shortest one observed. */
  lateMs(roundTripMs: number): number {
    return Math.max(0, roundTripMs - this.#shortestRoundTripMs);
  }

  /**
   * The retransmission timeout for a server. A server that has never responded gets that of the slowest known server.
   */
  timeoutMs(address: Address): number {
    const estimate = this.estimate(address);
    if (estimate.smoothedMs !== null) return estimate.timeoutMs;
    const heard = [...this.#estimates.values()].filter(({ smoothedMs }) => smoothedMs !== null);
    return heard.length === 0 ? estimate.timeoutMs : Math.max(...heard.map(({ timeoutMs }) => timeoutMs));
  }

  /** The server at `address` has timed out. Rotates to the next one. */
  silent(address: Address, now: number): void {
    if (this.#silentSince.size >= 2 * SERVERS_MAX) this.#silentSince.clear();
    this.#silentSince.set(address, now);
    this.#heardAt.delete(address);
    this.#comeBack.note(address, null, now);
    if (address === this.#current) this.#silences++;
    this.leave(address);
    if (this.tours > 0) this.onAllTimedOut();
  }

  /**
   * The server at `address` has responded as the leader. After an outage, it becomes the current server.
   *
   * n1 may respond to an old request while the client is trying n3. If that response grants a lock, the client must
   * renew it at once, because the lease could expire before the rotation returns to n1.
   */
  leads(address: Address): void {
    this.#lastLeader = address;
    if (this.tours > 0 && this.#known.includes(address)) this.#current = address;
  }

  /** A server has acknowledged or completed a request. */
  served(): void {
    this.#comeBack.clear();
    this.#leaderless.clear();
    this.#silences = 0;
  }

  heard(address: Address, now: number): void {
    this.#silentSince.delete(address);
    if (this.#heardAt.size > 2 * SERVERS_MAX) this.#heardAt.clear();
    this.#heardAt.set(address, now);
  }

  /** True if the server at `address` has responded recently and has not timed out since. */
  isAlive(address: Address, now: number): boolean {
    const at = this.#heardAt.get(address);
    return at !== undefined && now - at < RESEND_CEILING_MS;
  }

  /**
   * True if the server at `address` has timed out recently.
   *
   * If the leader n1 dies, n2 keeps naming it until n2's election timeout, which usually falls within this period.
   */
  isSilent(address: Address, now: number): boolean {
    const since = this.#silentSince.get(address);
    return since !== undefined && now - since < 2 * ELECTION_TIMEOUT_FLOOR_MS;
  }

  /** Follows a leader hint. */
  follow(leader: Address): void {
    this.#current = leader;
    if (!this.#known.includes(leader)) this.onUnknownServer(leader);
  }

  /**
   * Replaces the discovered members. Requests that wait for a leader retry at a new member at once, because their
   * backoff came from the previously known servers.
   */
  learn(members: readonly Address[]): void {
    const before = this.#known;
    this.#know(members);
    this.#knowsMembers = true;
    const newAt = this.#known.findIndex((address) => !before.includes(address));
    if (newAt === -1 || this.search.isEmpty) return;
    // If a leader hint has just named one of the new members, stay with it.
    if (before.includes(this.#current)) {
      this.#at = newAt;
      this.#current = this.#known[newAt] as Address;
    }
    this.search.found();
  }

  #know(members: readonly Address[]): void {
    const strangers = members.filter((address) => !this.#servers.includes(address));
    this.#known = [...this.#servers, ...strangers].slice(0, SERVERS_MAX);
    this.#at = Math.max(0, this.#known.indexOf(this.#current));
  }

  /**
   * The server at `address` has refused with no-leader, `lateMs` late. It may have been removed from the cluster but
   * still know the members.
   */
  leaderless(address: Address, now: number, lateMs: number): void {
    // A former leader that still responds was removed or partitioned, so the request does not slow down an election.
    const isUrgent = !this.#knowsMembers || address === this.#lastLeader;
    if (this.#known.length === 1 || this.#leaderless.isOver(now, lateMs, isUrgent))
      this.onUnknownServer(address);
  }

  /** Records the retry-after time of the server at `address`. */
  told(address: Address, waitMs: number, now: number): void {
    this.#comeBack.note(address, waitMs, now);
  }

  /** The shortest retry-after time of any known server. */
  comeBackMs(now: number): number {
    return this.#comeBack.shortestMs(this.#known, now);
  }

  /**
   * The server at `address` is unavailable, for example during an election. Rotates to the next server, skipping those
   * with a longer retry-after time and those that have just timed out: the client would wait there while the others
   * elect a leader.
   */
  refused(address: Address, now: number): void {
    if (address !== this.#current) return;
    this.leave(address);
    const askAt = now + this.comeBackMs(now);
    const isPassedOver = (next: Address) =>
      this.isSilent(next, askAt) || this.#comeBack.isTooEarly(next, askAt);
    for (let left = this.#known.length; left > 0 && isPassedOver(this.#current); left--)
      this.leave(this.#current);
  }

  /** Rotates to the next server. If several requests report the same server, only the first report counts. */
  leave(address: Address): void {
    if (address !== this.#current) return;
    // If n2's leader hint was useless, continue with the server after n2, not the one after the hinted leader.
    // Otherwise a stale hint could send the client back to n2 forever, and it would never try the remaining servers.
    do this.#at = (this.#at + 1) % this.#known.length;
    while (this.#known[this.#at] === address && this.#known.length > 1);
    this.#current = this.#known[this.#at] as Address;
  }
}

function inOrder(given: readonly (readonly Address[])[]): readonly Address[] {
  const others = given.flatMap((addresses) => addresses.slice(1));
  return [...given.map((addresses) => addresses[0] as Address), ...others].slice(0, SERVERS_MAX);
}
