/**
 * Looks for the leader while requests wait for one. A request's own retries follow timeouts that the client measured
 * earlier, and those may be seconds long for a server that was slow before it died. The search waits for no server.
 *
 * It first probes the current server, which is usually just slow. It then probes the servers in turn, without waiting
 * for responses, until one names another leader or responds as the leader. A probe is a keep-alive without a session,
 * which has no effect on any release, so it cannot make a request's outcome unknown.
 *
 * Invariants:
 *
 * - A client sends one probe at a time, however many requests wait, and observes its budget (retry-budget.ts) and
 *   each server's retry-after time.
 * - A probe's result only chooses a server. It neither completes nor fails a request.
 */

import {
  NO_LEADER_PAUSE_MAX_MS,
  NO_LEADER_PAUSE_MS,
  RESEND_CEILING_MS,
  SENT_TIMES_KEPT,
} from '../../base/limits.ts';
import type { Clock, Timer } from '../../base/ports.ts';
import { SEARCH_AFTER_MS } from '../../base/timeouts.ts';
import type { Address, Endpoint } from '../../transport/interface.ts';
import { encodeRequest } from '../../wire/client-codec.ts';
import type { ClientResponse } from '../../wire/client-messages.ts';
import type { LeaderTracker } from './leader-tracker.ts';
import { NO_LEADER_REASONS, overloadDelayMs } from './retry-policy.ts';

/** The request number of all probes. Other requests start at 1. */
export const PROBE_REQUEST = 0;
/** The pause between probes grows to this fraction of the search's duration. */
const PAUSE_FRACTION = 1 / 32;
/** A client is busy after this many requests in quick succession. */
const BUSY_REQUESTS = 8;

interface Waiting {
  readonly overdueMs: number;
  readonly timeoutMs: number;
  /** The target of the latest attempt, and until when the client awaits its response. */
  readonly server: Address;
  readonly awaitedUntil: number;
}

export interface SearchHost {
  readonly clock: Clock;
  readonly endpoint: Endpoint;
  readonly tracker: LeaderTracker;
  /** The requests that wait for a response that a serving leader would send soon. */
  readonly waiting: readonly Waiting[];
  /** Sends the waiting requests to this server, and repeats those that it has not answered since before `lostBefore`. */
  moveTo(leader: Address, lostBefore?: number): void;
}

interface Probe {
  readonly to: Address;
  readonly sentAt: number;
  /** False if it had to wait for a handshake. */
  readonly isImmediate: boolean;
}

export class LeaderSearch {
  readonly #host: SearchHost;
  #timer: Timer | null = null;
  /** The patience for which the timer was set. */
  #timerPatienceMs = 0;
  /** Since when requests have waited without a response from a leader; null after a response. */
  #waitingSince: number | null = null;
  /** When the latest request was sent, and how many in a row have quickly followed the one before. */
  #sentAt = Number.NEGATIVE_INFINITY;
  #quickRequests = 0;
  #attempts = 0;
  /** The probes of this search that have no response, by attempt. */
  readonly #probes = new Map<number, Probe>();
  /** The leaders that this search has tried. A hint that names one of them is no news. */
  readonly #tried = new Set<Address>();
  #lastProbed: Address | null = null;
  /** How long probes pause after a request's next attempt, judging by the last refusal, and when that pause ends. */
  #refusalMs = 0;
  #probeFrom: number | null = null;

  constructor(host: SearchHost) {
    this.#host = host;
  }

  #patienceMs(overdueMs: number): number {
    return Math.max(overdueMs, SEARCH_AFTER_MS + 2 * this.#host.tracker.shortestRoundTripMs);
  }

  /** A request for the leader was sent. */
  onSent(overdueMs: number, now: number): void {
    const { clock } = this.#host;
    this.#quickRequests = now - this.#sentAt < SEARCH_AFTER_MS ? this.#quickRequests + 1 : 0;
    this.#sentAt = now;
    this.#waitingSince ??= now;
    this.#probeFrom ??= now + this.#refusalMs + NO_LEADER_PAUSE_MS;
    const patienceMs = this.#patienceMs(overdueMs);
    if (this.#timer !== null && patienceMs >= this.#timerPatienceMs) return;
    const startsAt = Math.max(this.#probeFrom, this.#waitingSince + patienceMs);
    this.#timer?.cancel();
    this.#timerPatienceMs = patienceMs;
    this.#timer = clock.after(Math.max(0, startsAt - now), () => this.#tick());
  }

  /** A leader has responded, which ends the search. */
  onServed(): void {
    this.#waitingSince = null;
    this.#refusalMs = 0;
    if (this.#lastProbed === null && this.#probes.size === 0) return;
    this.#lastProbed = null;
    for (const table of [this.#probes, this.#tried]) table.clear();
  }

  /**
   * A server has refused a request because it does not lead. Probes would only add to the load that delayed the refusal,
   * so they pause for that delay. They do not pause for distance: a request visits only one server in each round trip.
   */
  onRefused(roundTripMs: number): void {
    this.#refusalMs = 1.5 * this.#host.tracker.lateMs(roundTripMs);
    this.#probeFrom = null;
  }

  /**
   * Call this when no request is pending. A busy client leaves the timer running for its next request. Any other
   * cancels it, because it would wake the process for nothing.
   */
  onIdle(): void {
    if (this.#quickRequests >= BUSY_REQUESTS && this.#timerPatienceMs > 0) this.onServed();
    else this.stop();
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
    this.onServed();
  }

  #tick(): void {
    const { clock, tracker, waiting } = this.#host;
    this.#timer = null;
    if (waiting.length === 0) return;
    const now = clock.now();
    this.#waitingSince ??= now;
    this.#probeFrom ??= now + this.#refusalMs + NO_LEADER_PAUSE_MS;
    const least = (field: 'overdueMs' | 'timeoutMs'): number =>
      waiting.reduce((ms, request) => Math.min(ms, request[field]), Number.POSITIVE_INFINITY);
    const [overdueMs, timeoutMs] = [least('overdueMs'), least('timeoutMs')];
    const patienceMs = this.#patienceMs(overdueMs);
    const searchedMs = now - this.#waitingSince - patienceMs;
    const earlyMs = Math.max(-searchedMs, this.#probeFrom - now);
    // Slow responses space the probes out, unless a request such as a renewal has little time.
    const slowMs = Math.min(overdueMs / 4, (timeoutMs * PAUSE_FRACTION) / 2);
    const pauseMs = Math.min(
      Math.max(NO_LEADER_PAUSE_MS, searchedMs * PAUSE_FRACTION, slowMs),
      NO_LEADER_PAUSE_MAX_MS,
    );
    this.#timerPatienceMs = earlyMs > 1 ? patienceMs : 0;
    // A timer may fire slightly early.
    this.#timer = clock.after(earlyMs > 1 ? earlyMs : pauseMs, () => this.#tick());
    if (earlyMs > 1) return;
    // A server that is probably dead gets its probe in passing, so that it delays no other.
    // The last leader is dead or has a backlog. An attempt that is neither overdue nor timed out serves as its probe.
    const { lastLeader } = tracker;
    const isPending = waiting.some((each) => each.server === lastLeader && now < each.awaitedUntil);
    const isDue = (address: Address): boolean =>
      tracker.budget.mayProbe(address, now, timeoutMs) &&
      !tracker.isTooEarly(address, now) &&
      !(isPending && address === lastLeader);
    for (let to = this.#nextServer(isDue); to !== undefined; to = this.#nextServer(isDue)) {
      const isSilent = tracker.budget.isProbed(to) || tracker.isUnresponsive(to);
      this.#probe(to, now);
      if (!isSilent) break;
    }
    const { presumedLeader } = tracker;
    if (presumedLeader === null || isPending || !tracker.budget.mayPoll(presumedLeader, now, timeoutMs))
      return;
    tracker.budget.onPoll(presumedLeader, now);
    this.#send(presumedLeader, now);
  }

  #nextServer(isDue: (address: Address) => boolean): Address | undefined {
    const { tracker } = this.#host;
    // After the leader has timed out, the requests poll the current server, which may be the last to learn the news.
    const isPolled = tracker.isUnresponsive(tracker.lastLeader ?? '');
    if (this.#lastProbed === null && !isPolled && isDue(tracker.current)) return tracker.current;
    const servers = [...new Set([...tracker.candidates, tracker.current])];
    const next = servers.indexOf(this.#lastProbed ?? tracker.current) + 1;
    return [...servers.slice(next), ...servers.slice(0, next)].find(isDue);
  }

  #probe(to: Address, now: number): void {
    const { endpoint, tracker } = this.#host;
    if (tracker.onProbe(to, now)) endpoint.suspect(to);
    if (this.#lastProbed === null) this.#tried.add(tracker.current);
    this.#lastProbed = to;
    this.#send(to, now);
  }

  #send(to: Address, now: number): void {
    const { endpoint } = this.#host;
    const attempt = ++this.#attempts;
    this.#probes.set(attempt, { to, sentAt: now, isImmediate: endpoint.pathInfo(to) !== null });
    this.#probes.delete(attempt - SENT_TIMES_KEPT);
    const head = { request: PROBE_REQUEST, attempt, session: 0, sequence: 0 };
    endpoint.send(to, encodeRequest({ ...head, body: { type: 'keep-alive' } }));
  }

  onResponse({ attempt, body }: ClientResponse): void {
    const { clock, tracker } = this.#host;
    const probe = this.#probes.get(attempt);
    if (probe === undefined) return;
    this.#probes.delete(attempt);
    const now = clock.now();
    // A much longer time may include a pause of this process.
    if (now - probe.sentAt < RESEND_CEILING_MS / 2)
      tracker.estimate(probe.to).record(now - probe.sentAt, now, !probe.isImmediate);
    if (body.type !== 'refused') {
      tracker.onResponse(probe.to, now);
      this.onServed();
      tracker.endOutage();
      // A slow server may have left earlier attempts pending for as long as this probe.
      return this.#host.moveTo(probe.to, probe.sentAt - (now - probe.sentAt));
    }
    // Any other refusal, such as that of an observer's key, reveals nothing. The server's probes back off.
    if (!NO_LEADER_REASONS.includes(body.reason)) return;
    const isImmediate = tracker.isAlive(probe.to, probe.sentAt);
    tracker.onResponse(probe.to, now);
    const lateMs = isImmediate ? tracker.lateMs(now - probe.sentAt) : 0;
    tracker.setRetryAfter(probe.to, Math.max(body.retryAfterMs ?? 0, overloadDelayMs(lateMs)), now);
    // An elected server refuses requests until its first entry is committed, so the next hint that names it is news.
    if (body.leader === '') this.#tried.delete(probe.to);
    if (body.leader === '' || this.#tried.has(body.leader) || tracker.budget.isProbed(body.leader)) return;
    this.#tried.add(body.leader);
    this.#host.moveTo(body.leader);
    this.#probe(body.leader, now);
  }
}
