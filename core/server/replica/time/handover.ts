/**
 * A new leader's attempt to obtain the complete session activity of its predecessor.
 *
 * The predecessor confirmed each renewal with a heartbeat round that a majority had seen. So if a majority has seen no
 * round beyond those that the table covers, the table lacks no confirmed renewal. A server without a replica cannot be
 * part of that majority: it may have restarted, and forgotten the rounds that it saw.
 */

import { isVoter, votersOf } from '../../../raft/configuration.ts';
import { majority } from '../../../raft/quorum.ts';
import type { Raft } from '../../../raft/raft.ts';
import type { ServerId } from '../../../raft/types.ts';
import type { ActivityChanges, ActivityTable } from './activity-table.ts';

/** A voter's replies may keep getting lost, so the attempt ends after this many election timeouts. */
const TIMEOUTS_MAX = 8;

export class Handover {
  readonly table: ActivityTable;
  readonly #raft: Raft;
  readonly #deadline: number;
  /** By voter: the predecessor's last round that it has seen; Infinity if it does not know. */
  readonly #heardRounds = new Map<string, number>();

  /** `table` is this server's own replica of the predecessor's table, which may be empty. */
  constructor(raft: Raft, table: ActivityTable, now: number) {
    this.#raft = raft;
    this.table = table;
    this.#deadline = now + TIMEOUTS_MAX * raft.electionTimeoutMs;
    this.record(raft.self, table);
  }

  record(from: ServerId, { round, heardRound }: Pick<ActivityChanges, 'round' | 'heardRound'>): void {
    if (isVoter(this.#raft.configuration, from))
      this.#heardRounds.set(from.node, round === 0 ? Number.POSITIVE_INFINITY : heardRound);
  }

  get isComplete(): boolean {
    const { configuration, configurationIndex } = this.#raft.log;
    // The majorities of two configurations need not overlap.
    if (this.table.index < configurationIndex) return false;
    const witnesses = [...this.#heardRounds.values()].filter((round) => round <= this.table.round);
    return witnesses.length >= majority(votersOf(configuration).length);
  }

  /** The voters whose replies are still worth waiting for. */
  awaited(now: number): string[] {
    const raft = this.#raft;
    if (now > this.#deadline) return [];
    return votersOf(raft.configuration)
      .map(({ node }) => node)
      .filter(
        (node) => !this.#heardRounds.has(node) && raft.leadership.isFollowing(raft.progress(node), now),
      );
  }
}
