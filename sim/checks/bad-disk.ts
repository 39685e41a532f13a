/**
 * Checks how a server behaves when its disk is stalled or full:
 * - A leader transfers leadership to a reachable voter with a healthy disk, if the others can elect it.
 * - A leader with a full disk rejects requests that add data, such as appends.
 * - A server does not campaign while its disk is stalled.
 * - A server does not queue one response per heartbeat while its disk is stalled.
 *
 * A violation does not appear in the history, because it only makes the service unavailable until the disk recovers.
 */

import { ELECTION_TIMEOUT_CEILING_MS, STALL_LIMIT_MS } from '../../core/base/limits.ts';
import { hasMajority } from '../../core/raft/quorum.ts';
import type { Raft } from '../../core/raft/raft.ts';
import type { Operation } from '../../core/state-machine/commands.ts';
import { decodeCommand } from '../../core/wire/command-codec.ts';

/** The time allowed for a leader to detect the problem, even on a slow disk with several fsyncs per entry. */
const DETECTION_MS = 800;
/** A leader retries a failed leadership transfer after five seconds. */
const TRANSFER_RETRY_MS = 5_000 + DETECTION_MS;
/** The leader learns within this time that a link between two followers works, after a start or a cut. */
const LINK_REPORT_MS = 2_000;
/** A longer gap between two `ready` calls means that the process was paused. */
const SAMPLE_GAP_MS_MAX = ELECTION_TIMEOUT_CEILING_MS / 2;

/** The maximum number of heartbeat responses that may wait for one write. */
const QUEUED_RESPONSES_MAX = 10;

/** The operations that add data, which a leader must reject while its disk is full. */
const DATA_ADDING_OPERATIONS: ReadonlySet<string> = new Set<Operation['type']>([
  'append',
  'kv-put',
  'kv-cas',
]);

export interface BadDiskOptions {
  readonly node: string;
  readonly isFull: () => boolean;
  /** Whether fsync is currently blocked. A series of slow fsyncs is not a stall, whatever their total duration. */
  readonly isSyncBlocked: () => boolean;
  /** Whether a link between two other servers is cut. */
  readonly areOthersCut: () => boolean;
  readonly fail: (problem: string) => void;
}

export function watchBadDisk(
  raft: Raft,
  { node, isFull, isSyncBlocked, areOthersCut, fail }: BadDiskOptions,
): void {
  const ready = raft.ready.bind(raft);
  const transferTo = raft.transferTo.bind(raft);
  const propose = raft.propose.bind(raft);
  const persisted = raft.persisted.bind(raft);
  let sampledAt = Number.NEGATIVE_INFINITY;
  /** When the server began to wait for a disk write, with none completed since. */
  let writePendingSince = 0;
  let fullSince = 0;
  /** When a leadership transfer became due. */
  let transferDueSince = 0;
  let queuedResponses = 0;
  let wasCampaigning = false;
  /** Each doubles the stall that the leader tolerates. */
  let immediateTransfers = 0;
  let transferredAt = Number.NEGATIVE_INFINITY;
  /** The last moment at which the links between the others were cut, or not measured yet. */
  let cutAt: number | null = null;
  let isIsolated = false;
  const { onQuorumLoss } = raft;
  raft.onQuorumLoss = () => {
    isIsolated = true;
    onQuorumLoss();
    isIsolated = false;
  };
  raft.transferTo = (to, now, options) => {
    transferredAt = now;
    // A leader without a majority steps down in any case, and asks the voter with the longest log whatever its disk.
    const isForStall = options.atOnce && !isIsolated;
    if (isForStall) immediateTransfers += 1;
    const { disk, syncMs = 0 } = raft.progress(to) ?? {};
    if (isForStall && (disk?.stalledMs ?? 0) >= STALL_LIMIT_MS + syncMs)
      fail(`${node} transfers leadership to ${to}, whose disk is stalled as well`);
    return transferTo(to, now, options);
  };
  raft.persisted = (update, now) => {
    writePendingSince = now;
    queuedResponses = 0;
    persisted(update, now);
  };
  raft.propose = (type, data) => {
    // Space may have been freed since the last sample.
    if (isFull() && sampledAt - fullSince > DETECTION_MS && type === 'command' && addsData(data))
      fail(`${node} accepts a write that adds data although its disk is full`);
    return propose(type, data);
  };
  raft.ready = (now) => {
    const result = ready(now);
    for (const { message, followsWrite } of result.messages)
      if (followsWrite && message.body.type === 'heartbeat-reply') queuedResponses += 1;
    if (queuedResponses > QUEUED_RESPONSES_MAX)
      fail(
        `${node} has queued ${queuedResponses} heartbeat responses behind a stalled write, and each heartbeat adds one`,
      );
    const isContinuous = now - sampledAt <= SAMPLE_GAP_MS_MAX;
    const isStillLeader = raft.role === 'leader' && isContinuous;
    sampledAt = now;
    if (!isContinuous || raft.durableIndex === raft.log.lastIndex) writePendingSince = now;
    const isCampaigning = raft.role === 'pre-candidate' || raft.role === 'candidate';
    if (
      isCampaigning &&
      !wasCampaigning &&
      isSyncBlocked() &&
      !isFull() &&
      now - writePendingSince > STALL_LIMIT_MS + DETECTION_MS
    )
      fail(`${node} campaigns although its disk is stalled`);
    wasCampaigning = isCampaigning;
    if (!isStillLeader || !isFull()) fullSince = now;
    const isStalled = now - writePendingSince > STALL_LIMIT_MS * 2 ** immediateTransfers;
    if (cutAt === null || areOthersCut()) cutAt = now;
    const isDue = isStillLeader && (isStalled || fullSince < now) && now - cutAt > LINK_REPORT_MS;
    if (!isDue || !hasSuccessor(raft, now)) transferDueSince = now;
    if (now - transferDueSince > DETECTION_MS && now - transferredAt > TRANSFER_RETRY_MS)
      fail(`${node} does not transfer leadership although its disk is ${isStalled ? 'stalled' : 'full'}`);
    return result;
  };
}

function addsData(data: Uint8Array): boolean {
  const decoded = decodeCommand(data);
  return (
    decoded.ok && decoded.value.type === 'request' && DATA_ADDING_OPERATIONS.has(decoded.value.operation.type)
  );
}

/** Whether the leader is in contact with a majority of other voters whose disks are known to be healthy. */
function hasSuccessor(raft: Raft, now: number): boolean {
  return hasMajority(raft.configuration, ({ node }) => {
    const progress = raft.progress(node);
    if (progress === null || now - progress.heardAt > SAMPLE_GAP_MS_MAX) return false;
    return (
      progress.repliedRound > 0 &&
      progress.disk.roomy &&
      Math.max(progress.disk.stalledMs + progress.roundTripMs, progress.syncMs) < STALL_LIMIT_MS / 2
    );
  });
}
