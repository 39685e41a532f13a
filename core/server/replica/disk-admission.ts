/**
 * Keeps commands that grow the data from using the disk space that is reserved for deletions and snapshots.
 *
 * The leader admits such a command only if it fits on its own disk and on the disks of a majority, together with all
 * entries in flight. A follower with less space than that majority stops accepting these commands. It catches up with a
 * snapshot once a deletion has made the data small enough.
 *
 * The commands of a takeover may use half of the reserve. Each snapshot returns what they have left in the log, but
 * another program may take some of it. The rest is for recovery: a follower uses a little more to keep up, and all that
 * its votes and deletions leave once the majority may need it.
 */

import { MESSAGE_BYTES_MAX } from '../../base/limits.ts';
import { COMMIT_BLOCKED_MS, SPACE_REPORT_TTL_MS } from '../../base/timeouts.ts';
import { votersOf } from '../../raft/configuration.ts';
import type { RaftBody } from '../../raft/messages.ts';
import { hasMajority } from '../../raft/quorum.ts';
import type { Raft } from '../../raft/raft.ts';
import type { LogEntry, ServerId } from '../../raft/types.ts';
import type { Storage } from '../../storage/interface.ts';
import { decodeCommand } from '../../wire/command-codec.ts';
import { encodePeerMessage } from '../../wire/peer-codec.ts';
import type { PeerMessage } from '../../wire/peer-messages.ts';
import { commandGrowth } from '../../wire/traits.ts';
import type { RealTime } from '../pause-aware-clock.ts';
import type { ReplicatedState } from './interface.ts';
import type { Peers } from './peers/peers.ts';

/**
 * With this much free space, which is more than all write queues can hold, the entries in flight need not be counted.
 */
const AMPLE_SPACE_BYTES = 256 * 1_048_576;
/** The overhead of an entry: its headers in the write-ahead log, or a record's index entry. */
const ENTRY_OVERHEAD_BYTES = 48;

/** The share of the reserve up to which the leader admits takeovers, and a follower accepts any entry. */
const ORDINARY_SHARE = 1 / 2;
/** A follower whose disk is a little fuller than the majority's must not fall behind because of takeovers. */
const KEEP_UP_SHARE = 5 / 8;
/** The rest is for the votes and the deletions that follow a recovery. */
const RECOVERY_SHARE = 15 / 16;

type Append = Extract<RaftBody, { type: 'append' }>;

export interface DiskAdmissionOptions {
  readonly self: ServerId;
  readonly raft: Raft;
  readonly storage: Pick<Storage, 'room' | 'requestSpace' | 'space'>;
  readonly clock: RealTime;
  readonly replica: Pick<ReplicatedState, 'appliedIndex'>;
  readonly peers: Pick<Peers, 'send'>;
}

/**
 * Each byte may be written three times: once to the write-ahead log, and then to a record file or into two snapshots.
 */
const WRITE_AMPLIFICATION = 3;

export const diskCostBytes = (dataBytes: number): number =>
  WRITE_AMPLIFICATION * (dataBytes + ENTRY_OVERHEAD_BYTES);

/** The disk cost of the log entries after a given index, updated incrementally. */
class TailCost {
  readonly afterIndex: number;
  #countedToIndex: number;
  #bytes = 0;

  constructor(afterIndex: number) {
    this.afterIndex = afterIndex;
    this.#countedToIndex = afterIndex;
  }

  cost({ log }: Raft): number {
    if (this.#countedToIndex < log.snapshotIndex) return Number.POSITIVE_INFINITY;
    for (const { data } of log.slice(this.#countedToIndex + 1, log.lastIndex + 1))
      this.#bytes += diskCostBytes(data.length);
    this.#countedToIndex = Math.max(this.#countedToIndex, log.lastIndex);
    return this.#bytes;
  }
}

export class DiskAdmission {
  readonly #options: DiskAdmissionOptions;
  #ownTail = new TailCost(0);
  readonly #reports = new Map<
    string,
    { readonly bytes: number; readonly takeoverBytes: number; readonly tail: TailCost; readonly at: number }
  >();
  /** The uncommitted entry that this follower refuses, and since when. */
  #refused: { readonly index: number; readonly since: number } | null = null;
  #mayUseReserveUntil = Number.NEGATIVE_INFINITY;

  constructor(options: DiskAdmissionOptions) {
    this.#options = options;
  }

  /** Free space outside the reserve once the whole log is written and applied. Negative if the reserve is in use. */
  #ownFreeBytes(): number {
    const { raft, storage, replica } = this.#options;
    const { bytes } = storage.room;
    if (bytes >= AMPLE_SPACE_BYTES) return bytes;
    const settledIndex = Math.max(raft.log.snapshotIndex, Math.min(replica.appliedIndex, raft.durableIndex));
    if (this.#ownTail.afterIndex !== settledIndex) this.#ownTail = new TailCost(settledIndex);
    return bytes - this.#ownTail.cost(raft);
  }

  /** The bytes that a follower may write to keep up, including half of its reserve. */
  get followerFreeBytes(): number {
    return this.#ownFreeBytes() + this.#options.storage.room.reserveBytes * ORDINARY_SHARE;
  }

  /** The bytes available for the leader's snapshot. It replaces the unapplied entries, so they are not counted. */
  snapshotFreeBytes(stateBytes: number): number {
    const { bytes, reserveBytes } = this.#options.storage.room;
    if (!this.#mayBeNeeded) return bytes + reserveBytes * ORDINARY_SHARE;
    // The reserve grows only by the part of a snapshot that exceeds a quarter of it (storage/space.ts).
    return bytes + reserveBytes * RECOVERY_SHARE - Math.min(stateBytes, reserveBytes / 4);
  }

  /** Whether another voter is missing. A follower cannot know which of the remaining ones are full too. */
  get #mayBeNeeded(): boolean {
    const { raft, self, clock } = this.#options;
    const { health } = raft;
    return votersOf(raft.configuration).some(
      ({ node }) =>
        node !== self.node && health.liveness(health.peer(node).contactAt, clock.now()) !== 'responsive',
    );
  }

  /** How far this follower may exceed `followerFreeBytes` for an entry. */
  #allowanceBytes({ type, data }: LogEntry): number {
    const decoded = type === 'command' ? decodeCommand(data) : null;
    const growth = decoded?.ok === true && commandGrowth(decoded.value);
    if (growth === false) return Number.POSITIVE_INFINITY;
    // Any amount of data may follow this entry. Only a snapshot shows beforehand whether all of it fits.
    if (growth === true) return 0;
    const share = this.#mayBeNeeded ? RECOVERY_SHARE : KEEP_UP_SHARE;
    return this.#options.storage.room.reserveBytes * (share - ORDINARY_SHARE);
  }

  /** Whether the leader and a majority have room for a command of this size. If the leader lacks it, it tries to free some. */
  admit(dataBytes: number, isTakeover: boolean): boolean {
    const { raft, clock } = this.#options;
    const cost = diskCostBytes(dataBytes);
    if ((isTakeover ? this.followerFreeBytes : this.#ownFreeBytes()) < cost) {
      this.#options.storage.requestSpace(cost);
      return false;
    }
    const now = clock.now();
    const isUp = ({ node }: ServerId): boolean => raft.liveness(node, now) !== 'down';
    const hasRoom = ({ node }: ServerId): boolean =>
      (isTakeover || raft.progress(node)?.disk.roomy !== false) &&
      this.#reportedBytes(node, isTakeover) >= cost;
    // Voters that are merely down are no reason to report a full disk.
    return (
      raft.configuration.members.every((member) => !member.voter || hasRoom(member) || !isUp(member)) ||
      hasMajority(raft.configuration, (voter) => hasRoom(voter) && isUp(voter))
    );
  }

  /** A follower's free space once it has the whole log. It reports only while that is low. */
  #reportedBytes(node: string, isTakeover: boolean): number {
    const report = this.#freshReport(node);
    if (report === null) return Number.POSITIVE_INFINITY;
    return (isTakeover ? report.takeoverBytes : report.bytes) - report.tail.cost(this.#options.raft);
  }

  #freshReport(node: string) {
    const report = this.#reports.get(node);
    return report !== undefined && this.#options.clock.now() - report.at < SPACE_REPORT_TTL_MS
      ? report
      : null;
  }

  /** The process of this member has ended. */
  forget(node: string): void {
    this.#reports.delete(node);
  }

  /** Whether a follower's disk may have no room for the largest entry. */
  isLowOnSpace(node: string): boolean {
    const { bytes = Infinity } = this.#freshReport(node) ?? {};
    return (
      this.#options.raft.progress(node)?.disk.roomy === false || bytes < diskCostBytes(MESSAGE_BYTES_MAX)
    );
  }

  /** Whether this leader's disk or a follower's may have no room for the largest entry. */
  get isAnyLowOnSpace(): boolean {
    const { members } = this.#options.raft.configuration;
    return (
      this.#ownFreeBytes() < diskCostBytes(MESSAGE_BYTES_MAX) ||
      members.some(({ node }) => this.isLowOnSpace(node))
    );
  }

  /** Called periodically. A follower that is low on disk space reports its free space to the leader. */
  tick(): void {
    const { raft, self, peers, storage } = this.#options;
    const { leader, log } = raft;
    if (leader === null || leader === self.node) return;
    const bytes = Math.max(0, Math.floor(this.#ownFreeBytes()));
    if (bytes >= AMPLE_SPACE_BYTES) return;
    const takeoverBytes =
      storage.space === 'ok' ? undefined : Math.max(0, Math.floor(this.followerFreeBytes));
    const report = { from: self, index: log.lastIndex, bytes, takeoverBytes };
    peers.send(leader, encodePeerMessage({ type: 'room', ...report }));
  }

  recordSpaceReport({
    from,
    index,
    bytes,
    takeoverBytes = bytes,
  }: Extract<PeerMessage, { type: 'room' }>): void {
    const { raft, clock } = this.#options;
    if (raft.progress(from.node) === null) return;
    this.#reports.set(from.node, {
      bytes,
      takeoverBytes,
      tail: new TailCost(Math.min(index, raft.log.lastIndex)),
      at: clock.now(),
    });
  }

  /** Returns the append without the entries that this follower has no room for. The leader will retransmit them. */
  limitToFreeSpace(append: Append): Append {
    const { lastIndex } = this.#options.raft.log;
    let bytes = this.followerFreeBytes;
    if (bytes >= AMPLE_SPACE_BYTES) return append;
    const refused = append.entries.findIndex((entry) => {
      if (entry.index <= lastIndex) return false;
      bytes -= diskCostBytes(entry.data.length);
      if (bytes >= 0 || bytes + this.#allowanceBytes(entry) >= 0) return false;
      return append.previousIndex > lastIndex || !this.#recordRefusal(entry.index, append.commitIndex);
    });
    // Raft buffers appends that arrive out of order, and adds them right after this one. They must fit into the
    // remaining space.
    this.#options.raft.limitStash(bytes / WRITE_AMPLIFICATION);
    return refused < 0 ? append : { ...append, entries: append.entries.slice(0, refused) };
  }

  /**
   * Records that this follower has no room for an entry. Returns true once it has stayed uncommitted for
   * COMMIT_BLOCKED_MS: it then cannot commit without this follower and blocks every later deletion, so it may use the
   * reserve.
   */
  #recordRefusal(index: number, commitIndex: number): boolean {
    if (index <= commitIndex) return false;
    const now = this.#options.clock.now();
    if (this.#refused?.index !== index) this.#refused = { index, since: now };
    if (now - this.#refused.since >= COMMIT_BLOCKED_MS) this.#mayUseReserveUntil = now + COMMIT_BLOCKED_MS;
    return now < this.#mayUseReserveUntil;
  }
}
