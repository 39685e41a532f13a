/**
 * What a server believes about itself and each peer: distance, liveness, reliability and disk. Raft, the succession
 * rules, the status and the metrics all read this model (docs/internals/timing.md).
 *
 * It does no I/O and has no clock. Only the methods named `record…` change a belief.
 */

import { smooth } from '../base/smoothing.ts';
import {
  DELAYED_REPLIES_MS,
  DOWN_AFTER_MS,
  ELECTION_TIMEOUT_FLOOR_MS,
  OUTAGES_REMEMBERED_MS,
  PAUSES_REMEMBERED_MS,
  RESPONSIVE_MS,
  STALLS_REMEMBERED_MS,
  SYNC_MS_MAX,
} from '../base/timeouts.ts';
import { type Configuration, votersOf } from './configuration.ts';
import type { DiskReport } from './messages.ts';

/** How many samples of a link or a disk count. For a link, those are the probes of two to three seconds. */
const SAMPLES_KEPT = 8;
/** The packet loss is that of about this many probes: those of half a minute. */
const LOSS_PROBES = 100;
/** More probes than this that are missing in a row are an outage, and no loss. */
const LOST_IN_A_ROW_MAX = 2;
/** After more unanswered probes than this, a link counts as broken. */
const UNANSWERED_PROBES_MAX = 8;
const PERIODS_KEPT = 256;
/** A pause of this server counts as a stall if it is longer than this. */
const STALL_MS_MIN = ELECTION_TIMEOUT_FLOOR_MS / 2;
/** This many stalls raise the election timeout to a multiple of the shortest of them. */
const REPEATED_STALLS = 3;
const STALL_TIMEOUT_FACTOR = 2;
/** A server is saturated if backlogs take more than this fraction of its time. */
const SATURATED_FRACTION = 1 / 2;
/** A server is loaded if more than this fraction of its probes wait behind its own work. */
const LOADED_FRACTION = 1 / 2;

export type Liveness = 'responsive' | 'late' | 'down';

/** The periods that ended within a window of time, oldest first, and at most PERIODS_KEPT of them. */
export class History {
  readonly #windowMs: number;
  readonly #periods: { readonly from: number; readonly until: number }[] = [];

  constructor(windowMs: number) {
    this.#windowMs = windowMs;
  }

  get last() {
    return this.#periods.at(-1);
  }

  /** A period replaces the last one if both begin at the same time. */
  record(from: number, until = from): void {
    const periods = this.#periods;
    if (this.last?.from === from) periods.pop();
    periods.push({ from, until });
    while (periods.length > PERIODS_KEPT || until - periods[0]!.until >= this.#windowMs) periods.shift();
  }

  lengthsMs(now: number): number[] {
    const lengthsMs: number[] = [];
    for (const { from, until } of this.#periods)
      if (now - until < this.#windowMs) lengthsMs.push(until - from);
    return lengthsMs;
  }

  count(now: number): number {
    return this.lengthsMs(now).length;
  }

  /** How much of the time since `time` the periods cover. */
  coveredMs(time: number): number {
    let sumMs = 0;
    for (let at = this.#periods.length - 1; at >= 0 && this.#periods[at]!.until > time; at--)
      sumMs += this.#periods[at]!.until - Math.max(this.#periods[at]!.from, time);
    return sumMs;
  }
}

/** A peer and the link to it. These beliefs outlast terms and the peer's restarts. */
export class PeerHealth {
  /** When any message last arrived. */
  contactAt = Number.NEGATIVE_INFINITY;
  /** When messages began to arrive again after a gap. */
  resumedAt = Number.NEGATIVE_INFINITY;
  /** The fastest recent probe, since slower ones waited in a queue or for a pause; Infinity before the first. */
  distanceMs = Number.POSITIVE_INFINITY;
  /** The smoothed time until a probe or heartbeat has its reply, including queues and load; null before the first. */
  roundTripMs: number | null = null;
  /** The smoothed fraction of probes without a reply. */
  loss = 0;
  /** The times at which the peer froze, restarted, was cut off or timed out as the leader. */
  readonly outages = new History(OUTAGES_REMEMBERED_MS);
  #probesMs: readonly number[] = [];
  /** The same, without the probes that an outage delayed. */
  #steadyProbesMs: readonly number[] = [];
  #unansweredProbes = 0;
  #repliedProbe: number | null = null;

  /** The median recent probe, which includes the link's jitter. */
  get typicalMs(): number {
    const sortedMs = this.#steadyProbesMs.toSorted((a, b) => a - b);
    return Math.max(this.distanceMs, sortedMs[(sortedMs.length - 1) >> 1] ?? 0);
  }

  /** Whether no recent probe has a reply. If the peer is still heard, the link works in only one direction. */
  get ignoresProbes(): boolean {
    return this.#unansweredProbes > UNANSWERED_PROBES_MAX;
  }

  /** One silence is one outage, in however many ways it is noticed. */
  recordOutage(now: number): void {
    if ((this.outages.last?.until ?? Number.NEGATIVE_INFINITY) < this.contactAt) this.outages.record(now);
  }

  recordProbe(): void {
    this.#unansweredProbes += 1;
  }

  recordProbeReply(number: number, sentAt: number, now: number): void {
    const missed = number - (this.#repliedProbe ?? number - 1) - 1;
    // A reply that another one has overtaken was counted as lost.
    if (missed < 0) this.loss = Math.max(0, this.loss - 1 / LOSS_PROBES);
    else if (missed <= LOST_IN_A_ROW_MAX)
      this.loss = smooth(this.loss, missed / (missed + 1), (missed + 1) / LOSS_PROBES);
    this.#repliedProbe = Math.max(number, this.#repliedProbe ?? 0);
    this.#unansweredProbes = 0;
    this.#probesMs = withSample(this.#probesMs, now - sentAt);
    this.distanceMs = Math.min(...this.#probesMs);
    if (!this.#isDelayed(sentAt, now)) this.#steadyProbesMs = withSample(this.#steadyProbesMs, now - sentAt);
    this.recordRoundTrip(sentAt, now);
  }

  recordRoundTrip(sentAt: number, now: number): void {
    if (!this.#isDelayed(sentAt, now)) this.roundTripMs = smooth(this.roundTripMs, now - sentAt);
  }

  /** The replies that an outage has delayed arrive together. Those on a slow link keep arriving late. */
  #isDelayed(sentAt: number, now: number): boolean {
    return sentAt < this.resumedAt && now < this.resumedAt + DELAYED_REPLIES_MS;
  }
}

/** What a leader has learned from a member's replies in this term. A member that only answers probes is no follower. */
export class FollowerHealth {
  readonly peer: PeerHealth;
  /** When the member's latest acknowledgement arrived. A distant member is thus as responsive as a near one. */
  heardAt: number;
  /** The send time of the latest round or entry that the member acknowledged. It followed this leader after that time. */
  followedAt = Number.NEGATIVE_INFINITY;
  /** The send time of the latest heartbeat that the member acknowledged. `disk` and `versionMax` are no older. */
  reportedAt = Number.NEGATIVE_INFINITY;
  disk: DiskReport = { roomy: true, stalledMs: 0, syncP99Ms: 0 };

  constructor(peer: PeerHealth, now: number) {
    this.peer = peer;
    this.heardAt = now;
  }

  get roundTripMs(): number {
    return this.peer.roundTripMs ?? 0;
  }

  /** How long a sync may take on the member's disk. A longer one was a stall, and predicts nothing. */
  get syncMs(): number {
    return Math.min(this.disk.syncP99Ms, SYNC_MS_MAX);
  }

  /** How long the member may take to acknowledge an entry, which can arrive just after a sync has begun. */
  get writeMs(): number {
    return this.roundTripMs + 2 * this.syncMs;
  }

  recordAcknowledgement(sentAt: number, now: number): void {
    this.heardAt = now;
    this.followedAt = Math.max(this.followedAt, sentAt);
  }

  /** `sentAt` is null if the heartbeat is too old to be remembered. */
  recordHeartbeatReply(disk: DiskReport, sentAt: number | null, now: number): void {
    this.disk = disk;
    this.recordAcknowledgement(sentAt ?? this.followedAt, now);
    if (sentAt === null) return;
    this.reportedAt = sentAt;
    this.peer.recordRoundTrip(sentAt, now);
  }
}

export class Health {
  readonly #peers = new Map<string, PeerHealth>();
  /** The periods from when this server's timer was due until the server ran. */
  readonly #pauses = new History(PAUSES_REMEMBERED_MS);
  /** The longer pauses, and the gaps in this server's contact with a majority while it leads. */
  readonly #stalls = new History(STALLS_REMEMBERED_MS);
  /** The smoothed fraction of probes that waited behind this server's own work. */
  #load = 0;
  /** The periods that this server spent reading and serving requests that had piled up. */
  readonly #backlogs = new History(PAUSES_REMEMBERED_MS);
  #syncs = { syncs: 0, syncMsSum: 0 };
  #syncsMs: readonly number[] = [];

  peer(node: string): PeerHealth {
    return this.#peers.get(node) ?? this.#peers.set(node, new PeerHealth()).get(node)!;
  }

  /** The time since `time`, without this server's pauses: what others sent during them could not be read. */
  since(time: number, now: number): number {
    return now - time - this.#pauses.coveredMs(time);
  }

  /** The liveness of a server that was last heard at this time. */
  liveness(heardAt: number, now: number): Liveness {
    const silentMs = this.since(heardAt, now);
    return silentMs <= RESPONSIVE_MS ? 'responsive' : silentMs < DOWN_AFTER_MS ? 'late' : 'down';
  }

  /** The distance to a peer; Infinity if it is down, or the link does not work in both directions. */
  distanceMs(node: string, now: number): number {
    const peer = this.#peers.get(node);
    const works = peer?.ignoresProbes === false && this.liveness(peer.contactAt, now) !== 'down';
    return works ? peer.distanceMs : Number.POSITIVE_INFINITY;
  }

  /** The voters to which the link works. */
  linked(configuration: Configuration, now: number): string[] {
    return votersOf(configuration).flatMap(({ node }) => (this.distanceMs(node, now) < Infinity ? node : []));
  }

  /** The event loop's longest recent lag. */
  lagMs(now: number): number {
    return Math.max(0, ...this.#pauses.lengthsMs(now));
  }

  /**
   * The election timeout that outlasts repeated stalls: twice the third longest. A failover is the quickest way past a
   * single stall, but if stalls keep coming, as on a machine that swaps, elections only add to them.
   */
  stallTimeoutMs(now: number): number {
    const longestFirstMs = this.#stalls.lengthsMs(now).sort((a, b) => b - a);
    return STALL_TIMEOUT_FACTOR * (longestFirstMs[REPEATED_STALLS - 1] ?? 0);
  }

  /** Whether backlogs took most of the time since `time`, so that replies from peers may wait behind them. */
  isSaturated(time: number, now: number): boolean {
    return this.#backlogs.coveredMs(time) > SATURATED_FRACTION * this.since(time, now);
  }

  /** Whether this server's own requests or bulk data delay so many probes that its distances mean nothing. */
  get isLoaded(): boolean {
    return this.#load > LOADED_FRACTION;
  }

  /** The slowest recent sync, which may include a pause. A percentile would take an idle server hours to follow. */
  get worstSyncMs(): number {
    return Math.max(0, ...this.#syncsMs);
  }

  /** How long syncs take: the faster of the last two samples, so that a single slow sync does not count. */
  get syncMs(): number {
    return Math.min(this.#syncsMs[0] ?? 0, this.#syncsMs[1] ?? 0);
  }

  /** A gap in the peer's messages is its outage only if another peer was heard throughout. Otherwise it may be ours. */
  recordContact(node: string, now: number): void {
    const peer = this.peer(node);
    if (now - peer.contactAt > RESPONSIVE_MS) {
      const isWitness = ({ resumedAt, contactAt }: PeerHealth): boolean =>
        resumedAt <= peer.contactAt && now - contactAt <= RESPONSIVE_MS;
      if ([...this.#peers.values()].some(isWitness)) peer.recordOutage(now);
      peer.resumedAt = now;
    }
    peer.contactAt = now;
  }

  /** A pause of `stallMsMax` or more is no stall, because no permitted election timeout would outlast it. */
  recordPause(dueAt: number, now: number, stallMsMax: number): void {
    if (now <= dueAt) return;
    const { last } = this.#pauses;
    const from = last !== undefined && dueAt <= last.until ? last.from : dueAt;
    this.#pauses.record(from, now);
    if (now - from > STALL_MS_MIN && now - from < stallMsMax) this.recordStall(from, now);
  }

  recordStall(from: number, until: number): void {
    this.#stalls.record(from, until);
  }

  recordBacklog(from: number, until: number): void {
    this.#backlogs.record(from, until);
  }

  /** Called for each reply to a probe. */
  recordLoad(isSendingBulk: boolean, sentAt: number, now: number): void {
    const wasQueued = isSendingBulk || this.isSaturated(sentAt, now);
    this.#load = smooth(this.#load, wasQueued ? 1 : 0);
  }

  /** Takes the mean latency of the syncs since the last call as one sample. */
  recordSyncs({ syncs, syncMsSum }: { readonly syncs: number; readonly syncMsSum: number }): void {
    const before = this.#syncs;
    if (syncs === before.syncs) return;
    this.#syncsMs = withSample(this.#syncsMs, (syncMsSum - before.syncMsSum) / (syncs - before.syncs));
    this.#syncs = { syncs, syncMsSum };
  }
}

function withSample(samples: readonly number[], sample: number): number[] {
  return [sample, ...samples].slice(0, SAMPLES_KEPT);
}
