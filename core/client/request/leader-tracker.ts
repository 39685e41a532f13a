/**
 * Decides which server the client asks. It begins with the first given server and follows what servers say about the
 * leader. When a server is silent, it turns to the next one that it knows: first the given servers, then the cluster's
 * members as a server last named them. So the client still works when all given servers are gone.
 *
 * Invariants:
 *
 * - The current address is one of these, or one that a server has named as the leader's.
 * - The given servers change only when their names lead to other addresses.
 * - New members replace those named before, so nothing grows with what servers say.
 */

import { assert } from '../../base/assert.ts';
import { ELECTION_TIMEOUT_FLOOR_MS, RESEND_CEILING_MS, SERVERS_MAX } from '../../base/limits.ts';
import { RoundTripEstimate } from '../../base/round-trip.ts';
import type { Address } from '../../transport/interface.ts';
import { QueuedTogether } from '../lock/queued-acquires.ts';
import { LeaderSearch } from './leader-search.ts';
import { LeaderlessTime } from './member-refresh.ts';
import { ComeBackTimes } from './retry-after.ts';

/** One server: its address, or several addresses if it may listen on any of them. */
export type ServerAddresses = Address | readonly Address[];

export class LeaderTracker {
  #given: readonly (readonly Address[])[];
  #servers: readonly Address[];
  /** The requests that wait until there is a leader. */
  readonly search = new LeaderSearch();
  /** The requests that were sent more than once and have no answer. */
  readonly unanswered = new LeaderSearch();
  /** The acquires that wait in the queues of their locks. */
  readonly queued = new QueuedTogether();
  #current: Address;
  #at = 0;
  #known: readonly Address[];
  /** Called with the address of a server that may know members that this client does not know. */
  onStranger: (address: Address) => void = () => {};
  /** Called when servers were asked in vain. They may have other addresses by now. */
  onVain: () => void = () => {};
  readonly #estimates = new Map<Address, RoundTripEstimate>();
  /** How often the client has left a silent server since one last served it. */
  #silences = 0;
  /** For each silent server, when the client noticed its silence. */
  readonly #silentSince = new Map<Address, number>();
  /** For each server that is not silent, when it last answered. */
  readonly #heardAt = new Map<Address, number>();
  readonly #comeBack = new ComeBackTimes();
  readonly #leaderless = new LeaderlessTime();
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

  /** The given servers, each with all its addresses. */
  get given(): readonly (readonly Address[])[] {
    return this.#given;
  }

  /** The first given server. If it has several addresses, the one at which it has answered. */
  get first(): Address {
    const addresses = this.#given[0] as readonly Address[];
    const heard = addresses.find((address) => this.estimate(address).smoothedMs !== null);
    return heard ?? (addresses[0] as Address);
  }

  /** The addresses of the given servers: first one for each server, then the others. */
  get servers(): readonly Address[] {
    return this.#servers;
  }

  /**
   * Takes the given servers' present addresses, after their names were looked up again. If one has moved, the client
   * asks it next.
   */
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

  /** How many times the client has asked all servers in vain since one last served it. */
  get tours(): number {
    return Math.floor(this.#silences / this.#known.length);
  }

  get current(): Address {
    return this.#current;
  }

  estimate(address: Address): RoundTripEstimate {
    let estimate = this.#estimates.get(address);
    if (estimate === undefined) {
      // Servers may name more and more addresses as the leader's, so the oldest measurement is dropped.
      if (this.#estimates.size >= 2 * SERVERS_MAX) {
        this.#estimates.delete(this.#estimates.keys().next().value as Address);
      }
      estimate = new RoundTripEstimate();
      this.#estimates.set(address, estimate);
    }
    return estimate;
  }

  /** `isRough` is true if the time may include a hello. */
  sample(address: Address, roundTripMs: number, isRough: boolean): void {
    this.#shortestRoundTripMs = Math.min(this.#shortestRoundTripMs, roundTripMs);
    this.estimate(address).sample(roundTripMs, isRough);
  }

  /** Returns the part of a round trip that the distance does not explain. */
  lateMs(roundTripMs: number): number {
    return Math.max(0, roundTripMs - this.#shortestRoundTripMs);
  }

  /**
   * How long to wait for an answer from this server, in milliseconds. If the client never heard from it, it gets as
   * long as the slowest of the others.
   */
  timeoutMs(address: Address): number {
    const estimate = this.estimate(address);
    if (estimate.smoothedMs !== null) return estimate.timeoutMs;
    const heard = [...this.#estimates.values()].filter(({ smoothedMs }) => smoothedMs !== null);
    return heard.length === 0 ? estimate.timeoutMs : Math.max(...heard.map(({ timeoutMs }) => timeoutMs));
  }

  /** The server at `address` has not answered, so the client asks the next one. */
  silent(address: Address, now: number): void {
    if (this.#silentSince.size >= 2 * SERVERS_MAX) this.#silentSince.clear();
    this.#silentSince.set(address, now);
    this.#heardAt.delete(address);
    this.#comeBack.note(address, null, now);
    if (address === this.#current) this.#silences++;
    this.leave(address);
    if (this.tours > 0) this.onVain();
  }

  /**
   * The server at `address` has answered as the leader. If the client has asked all servers in vain, it asks this one
   * next.
   *
   * After an outage n1 may answer an old request while the client is trying n3. If that answer grants a lock, the client
   * must renew it at once. Its lease could end before the client came round to n1 again.
   */
  leads(address: Address): void {
    this.#lastLeader = address;
    if (this.tours > 0 && this.#known.includes(address)) this.#current = address;
  }

  /** A server has begun or done what the client asked for. */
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

  /** True if the server at `address` has answered a moment ago, and has not fallen silent since. */
  isAlive(address: Address, now: number): boolean {
    const at = this.#heardAt.get(address);
    return at !== undefined && now - at < RESEND_CEILING_MS;
  }

  /**
   * True if the server at `address` has fallen silent a moment ago.
   *
   * If the leader n1 dies, n2 still names it until n2 misses its heartbeats, which mostly takes no longer than this.
   * Then the client need not follow n2's hint. One more datagram to n1 is worth it: n1 may live, and only datagrams
   * were lost.
   */
  isSilent(address: Address, now: number): boolean {
    const since = this.#silentSince.get(address);
    return since !== undefined && now - since < 2 * ELECTION_TIMEOUT_FLOOR_MS;
  }

  /** A server has named the leader, so the client asks that one next. */
  follow(leader: Address): void {
    this.#current = leader;
    if (!this.#known.includes(leader)) this.onStranger(leader);
  }

  /**
   * A server has named the cluster's members. They replace those named before. If requests wait for a leader, they ask a
   * new member at once: their pause came from the servers that the client knew until now.
   */
  learn(members: readonly Address[]): void {
    const before = this.#known;
    this.#know(members);
    this.#knowsMembers = true;
    const newAt = this.#known.findIndex((address) => !before.includes(address));
    if (newAt === -1 || this.search.isEmpty) return;
    // If a server has just named one of the new members as the leader, the client stays with that one.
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
   * The server at `address` has said, `lateMs` late, that it knows of no leader. It may have been removed from the
   * cluster, but still know the members.
   */
  leaderless(address: Address, now: number, lateMs: number): void {
    // A leader that still answers and no longer leads was removed or cut off. Then it has no election to work on.
    const isUrgent = !this.#knowsMembers || address === this.#lastLeader;
    if (this.#known.length === 1 || this.#leaderless.isOver(now, lateMs, isUrgent)) this.onStranger(address);
  }

  /** The server at `address` has refused a request, and wants the next one after `waitMs` at the earliest. */
  told(address: Address, waitMs: number, now: number): void {
    this.#comeBack.note(address, waitMs, now);
  }

  /** How long the servers want the client to pause before it asks for the leader again. */
  comeBackMs(now: number): number {
    return this.#comeBack.shortestMs(this.#known, now);
  }

  /**
   * The server at `address` has answered that it cannot help now, as during an election. The client turns to the next one.
   * It passes over servers that want a longer pause. It also passes over those that have just fallen silent: it would wait
   * there while the others elect a leader.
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

  /**
   * The server at `address` is silent or cannot help now, so the client turns to the next one. If several requests
   * report the same server, only the first report counts.
   */
  leave(address: Address): void {
    if (address !== this.#current) return;
    // If n2 named a leader that does not help, the client goes on with the server after n2. It must not go on from the
    // named leader's place in the list. If n2 still names an old leader, the client would ask n2 again and again, and
    // never the servers behind it.
    do this.#at = (this.#at + 1) % this.#known.length;
    while (this.#known[this.#at] === address && this.#known.length > 1);
    this.#current = this.#known[this.#at] as Address;
  }
}

function inOrder(given: readonly (readonly Address[])[]): readonly Address[] {
  const others = given.flatMap((addresses) => addresses.slice(1));
  return [...given.map((addresses) => addresses[0] as Address), ...others].slice(0, SERVERS_MAX);
}
