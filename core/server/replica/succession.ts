/**
 * Ranks the voters by how fast each could commit as the leader. Every hand-over uses this ranking, and the followers
 * campaign in its order when the leader dies, so that the best one wins and votes do not split.
 *
 * Each follower reports its round-trip times to the leader, which replies with the order. The ranking affects only
 * when a server campaigns, never a vote, so a wrong or outdated one costs time but no safety.
 */

import { ROUND_TRIP_MS_MAX } from '../../base/limits.ts';
import type { Clock } from '../../base/ports.ts';
import { votersOf } from '../../raft/configuration.ts';
import { majority } from '../../raft/quorum.ts';
import type { Raft } from '../../raft/raft.ts';
import { encodePeerMessage } from '../../wire/peer-codec.ts';
import type { PeerMessage } from '../../wire/peer-messages.ts';
import type { Peers } from './peers/peers.ts';

const REPORT_EVERY_MS = 1_000;
const REPORT_TTL_MS = 3 * REPORT_EVERY_MS + ROUND_TRIP_MS_MAX;
/** Commit times that differ by less than this factor and this time count as equal, so that noise changes no order. */
const EQUAL_FACTOR = 1.5;
const EQUAL_MS = 10;
/** The round-trip time of a link that is down or not measured. It is finite, so that the disks still decide a tie. */
export const UNREACHABLE_MS = 10 * ROUND_TRIP_MS_MAX;

export interface Successor {
  readonly node: string;
  /** How long it would take to commit an entry, including the time for which it has been catching up. */
  readonly commitMs: number;
  /** 0 for the best. Successors that are equally fast share a rank. */
  readonly rank: number;
}

/** How far a follower's log is behind, as the time that it takes to reach the commit index of a given moment. */
interface Lag {
  index: number;
  since: number;
  lagMs: number;
}

export interface SuccessionOptions {
  readonly raft: Raft;
  readonly peers: Pick<Peers, 'send' | 'linksMs'>;
  readonly clock: Pick<Clock, 'now'>;
}

export class Succession {
  readonly #options: SuccessionOptions;
  readonly #reports = new Map<
    string,
    { readonly linksMs: ReadonlyMap<string, number>; readonly at: number }
  >();
  readonly #lags = new Map<string, Lag>();
  #term = 0;
  #ownSyncMs = 0;
  #nextReportAt = 0;
  /** The reports to this term's leader while it has never replied; null once it has. */
  #unanswered: number | null = 0;

  constructor(options: SuccessionOptions) {
    this.#options = options;
  }

  /** The other voters, best first. Empty unless this server leads. */
  get ranking(): Successor[] {
    const { raft, peers } = this.#options;
    const ownLinksMs = peers.linksMs;
    const voters = votersOf(raft.configuration).flatMap(({ node }) => {
      if (raft.progress(node) === null) return [];
      // A successor cannot serve before it has written its vote, even if the others could commit without its disk.
      const writeMs = Math.max(this.#quorumMs(node, ownLinksMs), this.#syncMs(node));
      return [{ node, commitMs: writeMs + (this.#lags.get(node)?.lagMs ?? 0) }];
    });
    let [rank, limitMs] = [-1, Number.NEGATIVE_INFINITY];
    return voters
      .sort((a, b) => a.commitMs - b.commitMs)
      .map((voter) => {
        if (voter.commitMs > limitMs) [rank, limitMs] = [rank + 1, EQUAL_FACTOR * voter.commitMs + EQUAL_MS];
        return { ...voter, rank };
      })
      .sort((a, b) => a.rank - b.rank || (a.node < b.node ? -1 : 1));
  }

  /** How long this leader takes to commit an entry, by the same estimate. */
  get ownCommitMs(): number {
    const { raft, peers } = this.#options;
    return this.#quorumMs(raft.self.node, peers.linksMs);
  }

  #syncMs(node: string): number {
    const progress = this.#options.raft.progress(node);
    return progress === null ? this.#ownSyncMs : Math.max(progress.syncMs, progress.disk.stalledMs);
  }

  /** The time until a majority has acknowledged an entry that `leader` sends. */
  #quorumMs(leader: string, ownLinksMs: ReadonlyMap<string, number>): number {
    const { raft, clock } = this.#options;
    const ownMs = (node: string): number =>
      node === raft.self.node ? 0 : (ownLinksMs.get(node) ?? UNREACHABLE_MS);
    const report = this.#reports.get(leader);
    const isReported =
      report !== undefined && clock.now() - report.at < REPORT_TTL_MS && ownLinksMs.has(leader);
    const timesMs = votersOf(raft.configuration).map(({ node }) => {
      // Without a report, as from an earlier release, two servers count as no nearer to each other than to this one.
      const linkMs = isReported
        ? (report.linksMs.get(node) ?? UNREACHABLE_MS)
        : Math.max(ownMs(leader), ownMs(node));
      return (node === leader ? 0 : linkMs) + this.#syncMs(node);
    });
    return timesMs.sort((a, b) => a - b)[majority(timesMs.length) - 1] as number;
  }

  /** Called periodically, with the latency of this server's syncs. */
  tick(syncMs: number): void {
    const { raft, clock } = this.#options;
    const now = clock.now();
    this.#ownSyncMs = syncMs;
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
    // The interval doubles, because a leader of an earlier release never replies.
    this.#nextReportAt = now + REPORT_EVERY_MS * (this.#unanswered === null ? 1 : 2 ** this.#unanswered++);
    const links = Array.from(peers.linksMs, ([node, linkMs]) => ({ node, roundTripMs: Math.round(linkMs) }));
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
      const nodes = this.ranking.map((successor) => successor.node);
      raft.setSuccessors(nodes);
      peers.send(node, encodePeerMessage({ type: 'successors', from: raft.self, term: raft.term, nodes }));
    }
  }

  /** The process of this member has ended. */
  forget(node: string): void {
    this.#reports.delete(node);
  }
}
