/**
 * Estimates how fast each voter could commit as the leader, and tells the followers in which order to campaign when the
 * leader dies, so that the best one wins and votes do not split.
 *
 * Each follower reports its distances to the leader, which replies with the order. The order affects only when a server
 * campaigns, never a vote, so a wrong or outdated one costs time but no safety.
 */

import { REPORT_EVERY_MS, REPORT_TTL_MS, UNREACHABLE_MS } from '../../base/timeouts.ts';
import { votersOf } from '../../raft/configuration.ts';
import { quorumMs } from '../../raft/quorum.ts';
import type { Raft } from '../../raft/raft.ts';
import { encodePeerMessage } from '../../wire/peer-codec.ts';
import type { PeerMessage } from '../../wire/peer-messages.ts';
import type { RealTime } from '../pause-aware-clock.ts';
import type { Peers } from './peers/peers.ts';
import { rank, type Voter } from './succession-rules.ts';

/** How far a follower's log is behind, as the time that it takes to reach the commit index of a given moment. */
interface Lag {
  index: number;
  since: number;
  lagMs: number;
}

export interface SuccessionOptions {
  readonly raft: Raft;
  readonly peers: Pick<Peers, 'send'>;
  readonly clock: Pick<RealTime, 'now' | 'skipsPauses'>;
}

export class Succession {
  readonly #options: SuccessionOptions;
  readonly #reports = new Map<
    string,
    { readonly linksMs: ReadonlyMap<string, number>; readonly at: number }
  >();
  readonly #lags = new Map<string, Lag>();
  #term = 0;
  #nextReportAt = 0;
  /** The reports to this term's leader while it has never replied; null once it has. */
  #unanswered: number | null = 0;

  constructor(options: SuccessionOptions) {
    this.#options = options;
  }

  /** What this leader believes about the other voters. */
  voters(now: number): Voter[] {
    const { raft } = this.#options;
    return votersOf(raft.configuration).flatMap(({ node }) => {
      const progress = raft.progress(node);
      if (progress === null) return [];
      const { peer, disk, syncMs, roundTripMs, matchIndex } = progress;
      // A successor cannot serve before it has written its vote, even if the others could commit without its disk.
      const commitMs =
        Math.max(this.commitMs(node, now), this.#syncMs(node)) + (this.#lags.get(node)?.lagMs ?? 0);
      const isResponsive = raft.liveness(node, now) === 'responsive';
      const outages = peer.outages.count(now);
      return {
        node,
        commitMs,
        reachesOthers: this.commitMs(node, now, raft.self.node) < UNREACHABLE_MS,
        isResponsive,
        outages,
        loss: peer.loss,
        // A new leader must not take its dead predecessor for a voter with free space.
        disk: Number.isFinite(progress.reportedAt) ? disk : { ...disk, roomy: false },
        syncMs,
        roundTripMs,
        matchIndex,
      };
    });
  }

  #syncMs(node: string): number {
    const { raft } = this.#options;
    const progress = raft.progress(node);
    return progress === null ? raft.health.syncMs : Math.max(progress.syncMs, progress.disk.stalledMs);
  }

  /** The time until a majority without `excluded` would have acknowledged an entry that `leader` sends. */
  commitMs(leader: string, now: number, excluded?: string): number {
    const { self, health, configuration } = this.#options.raft;
    const ownMs = (node: string) =>
      node === self.node ? 0 : Math.min(health.distanceMs(node, now), UNREACHABLE_MS);
    const report = this.#reports.get(leader);
    const isReported =
      report !== undefined && now - report.at < REPORT_TTL_MS && ownMs(leader) < UNREACHABLE_MS;
    return quorumMs(configuration, (node) => {
      if (node === excluded) return UNREACHABLE_MS;
      // Without a recent report, two servers count as no nearer to each other than to this one.
      const linkMs = isReported
        ? (report.linksMs.get(node) ?? UNREACHABLE_MS)
        : Math.max(ownMs(leader), ownMs(node));
      return (node === leader ? 0 : linkMs) + this.#syncMs(node);
    });
  }

  /** Called periodically. */
  tick(): void {
    const { raft, clock } = this.#options;
    const now = clock.now();
    if (this.#term !== raft.term) {
      this.#term = raft.term;
      this.#nextReportAt = now;
      this.#unanswered = 0;
      this.#reports.clear();
      this.#lags.clear();
    }
    if (raft.role === 'leader') this.#measureLags(now);
    else if (raft.role === 'follower' && raft.leader !== null && now >= this.#nextReportAt)
      this.#report(raft.leader, now);
  }

  #measureLags(now: number): void {
    const { raft } = this.#options;
    for (const { node } of raft.configuration.members) {
      const matchIndex = raft.progress(node)?.matchIndex ?? raft.commitIndex;
      const lag = this.#lags.get(node);
      if (matchIndex >= raft.commitIndex) this.#lags.delete(node);
      else if (lag !== undefined && matchIndex < lag.index) lag.lagMs = Math.max(lag.lagMs, now - lag.since);
      // It has reached the old commit index, and may still be far from the new one.
      else this.#lags.set(node, { index: raft.commitIndex, since: now, lagMs: (lag?.lagMs ?? 0) / 2 });
    }
  }

  #report(leader: string, now: number): void {
    const { raft, peers } = this.#options;
    // The interval doubles, so that reports add no load while the leader's replies are lost or late.
    this.#nextReportAt = now + REPORT_EVERY_MS * (this.#unanswered === null ? 1 : 2 ** this.#unanswered++);
    const links = raft.health
      .linked(raft.configuration, now)
      .map((node) => ({ node, roundTripMs: Math.round(raft.health.distanceMs(node, now)) }));
    peers.send(leader, encodePeerMessage({ type: 'links', from: raft.self, term: raft.term, links }));
  }

  receive(message: Extract<PeerMessage, { type: 'links' | 'successors' }>): void {
    const { raft, peers, clock } = this.#options;
    const { node } = message.from;
    if (message.term !== raft.term) return;
    if (message.type === 'successors') {
      this.#unanswered = null;
      raft.setSuccessors(message.nodes);
    } else if (raft.progress(node) !== null) {
      const linksMs = new Map(message.links.map((link) => [link.node, link.roundTripMs]));
      this.#reports.set(node, { linksMs, at: clock.now() });
      const nodes = rank(this.voters(clock.now())).map((voter) => voter.node);
      peers.send(node, encodePeerMessage({ type: 'successors', from: raft.self, term: raft.term, nodes }));
    }
  }

  /** The process of this member has ended. */
  forget(node: string): void {
    this.#reports.delete(node);
  }
}
