/**
 * Tracks which server the client believes to be the leader. It starts with the first seed server and follows leader
 * hints. When a server times out, it rotates through the seed servers and then the discovered members, so the client
 * still works when all seed servers are gone.
 *
 * Invariants:
 *
 * - The current address is a seed server, a discovered member or a leader hint.
 * - The seed servers change only when their names resolve to other addresses.
 * - The client knows at most SERVERS_MAX addresses, so responses cannot make the state grow.
 */

import { assert } from '../../base/assert.ts';
import { ELECTION_TIMEOUT_FLOOR_MS, RESEND_CEILING_MS, SERVERS_MAX } from '../../base/limits.ts';
import type { Address } from '../../transport/interface.ts';
import { MemberRefresh } from './member-refresh.ts';
import { QueuedAcquires } from './queued-acquires.ts';
import { RetryAfterTimes } from './retry-after.ts';
import { ResponseTime, RetryBudget } from './retry-budget.ts';
import { RetryQueue } from './retry-queue.ts';

/**
 * One server: its address, or several addresses if it may listen on any of them. While no server has an address, their
 * host names stand in. The socket drops whatever is sent there, so those servers appear to be down.
 */
export type ServerAddresses = Address | readonly Address[];

export class LeaderTracker {
  #seeds: readonly (readonly Address[])[];
  #servers: readonly Address[];
  /** The requests that wait for a leader. */
  readonly leaderQueue = new RetryQueue();
  /** The requests that have timed out more than once. */
  readonly serverQueue = new RetryQueue();
  /** The acquires that wait in a lock's queue. */
  readonly queuedAcquires = new QueuedAcquires();
  readonly budget = new RetryBudget(this);
  #current: Address;
  #index = 0;
  #candidates: readonly Address[];
  /** Called with the address of a server that may know members that this client does not know. */
  onUnknownServer: (address: Address) => void = () => {};
  /** Called when all servers have timed out. Their addresses may have changed. */
  onAllTimedOut: () => void = () => {};
  /** Returns a sentence for each seed server whose name does not resolve. */
  nameProblems: () => readonly string[] = () => [];
  readonly #estimates = new Map<Address, ResponseTime>();
  /** Each request needs the same estimate five times. */
  #latestEstimate: { readonly address: Address; readonly estimate: ResponseTime } | null = null;
  /** The number of rotations caused by timeouts since a request was last served. */
  #timeouts = 0;
  /** When each unresponsive server timed out. */
  readonly #timedOutAt = new Map<Address, number>();
  /** When each responsive server last responded. */
  readonly #respondedAt = new Map<Address, number>();
  readonly #retryAfter = new RetryAfterTimes();
  readonly #memberRefresh = new MemberRefresh();
  #knowsMembers = false;
  #lastLeader: Address | null = null;
  /** The leader according to the latest response; '' if that knew none. */
  #lastHint = '';
  #shortestRoundTripMs = Number.POSITIVE_INFINITY;

  constructor(servers: readonly ServerAddresses[]) {
    assert(
      servers.length > 0 && servers.length <= SERVERS_MAX,
      () => `the client has ${servers.length} seed servers, not 1 to ${SERVERS_MAX}`,
    );
    this.#seeds = servers.map((server) => (typeof server === 'string' ? [server] : server));
    this.#servers = orderAddresses(this.#seeds);
    this.#candidates = this.#servers;
    this.#current = this.#servers[0] as Address;
  }

  /** The seed servers, each with all its addresses. */
  get seeds(): readonly (readonly Address[])[] {
    return this.#seeds;
  }

  /** The first seed server. If it has several addresses, the one that has responded. */
  get firstSeed(): Address {
    const addresses = this.#seeds[0] as readonly Address[];
    const responsive = addresses.find((address) => this.estimate(address).smoothedMs !== null);
    return responsive ?? (addresses[0] as Address);
  }

  /** The addresses of the seed servers: one for each server first, then the rest. */
  get servers(): readonly Address[] {
    return this.#servers;
  }

  /** Updates the seed servers after a DNS lookup. If one has a new address, it becomes the current server. */
  replace(servers: readonly ServerAddresses[]): void {
    if (servers.length === 0) return;
    const previousAddresses = this.#servers;
    this.#seeds = servers.map((server) => (typeof server === 'string' ? [server] : server));
    this.#servers = orderAddresses(this.#seeds);
    const newAddress = this.#servers.find((address) => !previousAddresses.includes(address));
    if (newAddress === undefined) return;
    this.#setCandidates(this.#candidates.filter((address) => !previousAddresses.includes(address)));
    this.#index = this.#candidates.indexOf(newAddress);
    this.#current = newAddress;
    this.#timeouts = 0;
  }

  /** How many times all servers have timed out since a request was last served. */
  get failedRounds(): number {
    return Math.floor(this.#timeouts / this.#candidates.length);
  }

  /** The seed servers and the discovered members. */
  get candidates(): readonly Address[] {
    return this.#candidates;
  }

  /** The members that are not seed servers. */
  get discovered(): readonly Address[] {
    return this.#candidates.slice(this.#servers.length);
  }

  /** The shortest round-trip time to any server; 0 before the first response. */
  get shortestRoundTripMs(): number {
    return Number.isFinite(this.#shortestRoundTripMs) ? this.#shortestRoundTripMs : 0;
  }

  /** The server that last responded as the leader. */
  get lastLeader(): Address | null {
    return this.#lastLeader;
  }

  /** The server that the others name, or else the last leader. */
  get presumedLeader(): Address | null {
    return this.#lastHint || this.#lastLeader;
  }

  /** True if several servers have timed out, and none has responded since this time. */
  isCutOff(since: number): boolean {
    return this.#timedOutAt.size > 1 && [...this.#respondedAt.values()].every((at) => at < since);
  }

  get current(): Address {
    return this.#current;
  }

  estimate(address: Address): ResponseTime {
    if (this.#latestEstimate?.address === address) return this.#latestEstimate.estimate;
    let estimate = this.#estimates.get(address);
    if (estimate === undefined) {
      // Leader hints can name any number of addresses, so evict the oldest estimate.
      if (this.#estimates.size >= 2 * SERVERS_MAX) {
        this.#estimates.delete(this.#estimates.keys().next().value as Address);
      }
      estimate = new ResponseTime();
      this.#estimates.set(address, estimate);
    }
    this.#latestEstimate = { address, estimate };
    return estimate;
  }

  /** Records a round-trip time. `isRough` is true if the time may include a handshake or a write. */
  sample(address: Address, roundTripMs: number, isRough: boolean, now = 0): void {
    this.#shortestRoundTripMs = Math.min(this.#shortestRoundTripMs, roundTripMs);
    this.estimate(address).record(roundTripMs, now, isRough);
  }

  /** Returns by how much a round trip exceeds the shortest one observed, as a measure of the server's overload. */
  lateMs(roundTripMs: number): number {
    return Math.max(0, roundTripMs - this.#shortestRoundTripMs);
  }

  /**
   * The retransmission timeout for a server. A server that has never responded gets that of the slowest known server.
   */
  timeoutMs(address: Address): number {
    const estimate = this.estimate(address);
    if (estimate.smoothedMs !== null) return estimate.timeoutMs;
    const measured = [...this.#estimates.values()].filter(({ smoothedMs }) => smoothedMs !== null);
    return measured.length === 0
      ? estimate.timeoutMs
      : Math.max(...measured.map(({ timeoutMs }) => timeoutMs));
  }

  /** True if `address` is the last leader, and the client has had no use for it lately. Its load may have changed. */
  isIdle(address: Address, now: number): boolean {
    return address === this.#lastLeader && !this.isAlive(address, now) && !this.isUnresponsive(address);
  }

  /** The server at `address` has timed out. Rotates to the next one that has budget left for a request with `timeoutMs`. */
  onTimeout(address: Address, now: number, timeoutMs = 0): void {
    if (this.#timedOutAt.size >= 2 * SERVERS_MAX) this.#timedOutAt.clear();
    this.#timedOutAt.set(address, now);
    this.#respondedAt.delete(address);
    this.#retryAfter.record(address, null, now);
    if (address === this.#current) this.#timeouts++;
    const isSpent = (next: Address) => this.isSpent(next, now, timeoutMs);
    const mayMove = this.#candidates.some((next) => next !== address && !isSpent(next));
    if (mayMove && address === this.#current)
      do this.rotateFrom(this.#current);
      while (isSpent(this.#current));
    if (this.failedRounds > 0) this.onAllTimedOut();
  }

  /**
   * The server at `address` has responded as the leader. It becomes the current server after an outage, or if the others name it.
   *
   * n1 may respond to an old request while the client is trying n3. If that response grants a lock, the client must
   * renew it at once, because the lease could expire before the rotation returns to n1.
   */
  onLeaderResponse(address: Address): void {
    this.#lastLeader = address;
    const isNamed = address === this.#lastHint;
    if (isNamed || (this.failedRounds > 0 && this.#candidates.includes(address))) this.#current = address;
    if (address === this.#current) this.#lastHint = address;
  }

  /** A server has acknowledged or completed a request. */
  onServed(): void {
    this.#retryAfter.clear();
    this.#memberRefresh.clear();
    this.budget.reset();
    this.endOutage();
  }

  /** A leader has responded, so the backoff of requests starts again. */
  endOutage(): void {
    this.#timeouts = 0;
  }

  /** A server has named the leader, or '' for none. A newly elected one is worth a probe, whatever it missed before. */
  onHint(leader: Address): void {
    if (leader !== this.#lastHint) this.budget.onElected(leader);
    this.#lastHint = leader;
  }

  onResponse(address: Address, now: number): void {
    this.budget.reset(address);
    if (this.#timedOutAt.size > 0) this.#timedOutAt.delete(address);
    if (this.#respondedAt.size > 2 * SERVERS_MAX) this.#respondedAt.clear();
    this.#respondedAt.set(address, now);
  }

  /**
   * Charges a probe to the budget. Returns true if the server may have restarted, so that a handshake must go with it.
   * That then runs during the election, and not after it.
   */
  onProbe(address: Address, now: number): boolean {
    const mayHaveRestarted = this.budget.isProbed(address) || !this.isAlive(address, now);
    this.budget.onProbe(address, now);
    return mayHaveRestarted;
  }

  /** True if the server at `address` has timed out, and has no budget left for a request with this timeout. */
  isSpent(address: Address, now: number, timeoutMs: number): boolean {
    return this.isUnresponsive(address) && !this.budget.mayProbe(address, now, timeoutMs);
  }

  /** True if the server at `address` has responded recently and has not timed out since. */
  isAlive(address: Address, now: number): boolean {
    const at = this.#respondedAt.get(address);
    return at !== undefined && now - at < RESEND_CEILING_MS;
  }

  /**
   * True if the server at `address` has timed out recently.
   *
   * If the leader n1 dies, n2 keeps naming it until n2's election timeout, which usually falls within this period.
   */
  hasTimedOut(address: Address, now: number): boolean {
    const since = this.#timedOutAt.get(address);
    return since !== undefined && now - since < 2 * ELECTION_TIMEOUT_FLOOR_MS;
  }

  /** True if the server at `address` has timed out, however long ago, and has not responded since. */
  isUnresponsive(address: Address): boolean {
    return this.#timedOutAt.has(address);
  }

  /** Follows a leader hint. */
  follow(leader: Address): void {
    this.#current = leader;
    if (!this.#candidates.includes(leader)) this.onUnknownServer(leader);
  }

  /**
   * Replaces the discovered members. Requests that wait for a leader retry at a new member at once, because their
   * backoff came from the previously known servers.
   */
  setMembers(members: readonly Address[]): void {
    const previousAddresses = this.#candidates;
    this.#setCandidates(members);
    this.#knowsMembers = true;
    const newIndex = this.#candidates.findIndex((address) => !previousAddresses.includes(address));
    if (newIndex === -1 || this.leaderQueue.isEmpty) return;
    // If a leader hint has just named one of the new members, stay with it.
    if (previousAddresses.includes(this.#current)) {
      this.#index = newIndex;
      this.#current = this.#candidates[newIndex] as Address;
    }
    this.leaderQueue.resumeAll();
  }

  /** Like `setMembers`, but keeps the known members. */
  addMembers(members: readonly Address[]): void {
    this.setMembers([...members, ...this.#candidates]);
  }

  #setCandidates(members: readonly Address[]): void {
    this.#candidates = [...new Set([...this.#servers, ...members])].slice(0, SERVERS_MAX);
    this.#index = Math.max(0, this.#candidates.indexOf(this.#current));
  }

  /**
   * The server at `address` has refused with no-leader, `lateMs` late. It may have been removed from the cluster but
   * still know the members.
   */
  onNoLeader(address: Address, now: number, lateMs: number): void {
    // If the former leader still responds, it was removed or partitioned, so requesting the members from it does not
    // slow down an election.
    const isUrgent = !this.#knowsMembers || address === this.#lastLeader;
    if (this.#candidates.length === 1 || this.#memberRefresh.isDue(now, lateMs, isUrgent))
      this.onUnknownServer(address);
  }

  /** Records the retry-after time of the server at `address`. */
  setRetryAfter(address: Address, waitMs: number, now: number): void {
    this.#retryAfter.record(address, waitMs, now);
  }

  /** True while the retry-after time of the server at `address` lasts. */
  isTooEarly(address: Address, now: number): boolean {
    return this.#retryAfter.isTooEarly(address, now);
  }

  /** The shortest retry-after time of any known server. */
  retryAfterMs(now: number): number {
    return this.#retryAfter.shortestMs(this.#candidates, now);
  }

  /**
   * The server at `address` is unavailable, for example during an election. Rotates to the next server, skipping those
   * with a longer retry-after time and those that have just timed out: the client would wait there while the others
   * elect a leader.
   */
  onUnavailable(address: Address, now: number): void {
    if (address !== this.#current) return;
    const retryAt = now + this.retryAfterMs(now);
    this.rotateFrom(address);
    const isSkipped = (next: Address) =>
      this.hasTimedOut(next, retryAt) || this.#retryAfter.isTooEarly(next, retryAt);
    for (let left = this.#candidates.length; left > 0 && isSkipped(this.#current); left--)
      this.rotateFrom(this.#current);
  }

  /** Rotates to the next server. If several requests report the same server, only the first report counts. */
  rotateFrom(address: Address): void {
    if (address !== this.#current) return;
    // If n2's leader hint was useless, continue with the server after n2, not the one after the hinted leader.
    // Otherwise a stale hint could send the client back to n2 forever, and it would never try the remaining servers.
    do this.#index = (this.#index + 1) % this.#candidates.length;
    while (this.#candidates[this.#index] === address && this.#candidates.length > 1);
    this.#current = this.#candidates[this.#index] as Address;
  }
}

function orderAddresses(seeds: readonly (readonly Address[])[]): readonly Address[] {
  const others = seeds.flatMap((addresses) => addresses.slice(1));
  return [...seeds.map((addresses) => addresses[0] as Address), ...others].slice(0, SERVERS_MAX);
}
