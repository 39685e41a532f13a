/**
 * Checks what a server owes the others when its disk is stalled or full.
 * - A leader hands over to a voter whose disk is well, if it hears one.
 * - A leader with a full disk takes no request that adds data, such as an append.
 * - A server does not stand for election while its disk is stalled.
 * - A server does not keep an answer for each heartbeat that comes while its disk is stalled.
 *
 * No history shows a violation, since the service merely stands still until the disk is well again.
 */

import { ELECTION_TIMEOUT_CEILING_MS, STALL_LIMIT_MS } from '../../core/base/limits.ts';
import { votersOf } from '../../core/raft/configuration.ts';
import type { Raft } from '../../core/raft/raft.ts';
import type { Operation } from '../../core/state-machine/commands.ts';
import { decodeCommand } from '../../core/wire/command-codec.ts';

/** Time for a leader to notice, even on a slow disk where each entry takes several syncs. */
const NOTICED_MS = 800;
/** A leader tries a hand-over that failed again only after five seconds. */
const AGAIN_MS = 5_000 + NOTICED_MS;
/** If a leader looks around less often than this, it was paused. */
const LOOK_MS_MAX = ELECTION_TIMEOUT_CEILING_MS / 2;

/** How many answers to heartbeats may wait for one write. */
const HELD_ANSWERS_MAX = 10;

/** The operations that a leader refuses while its disk has no room for them. */
const GROWING: ReadonlySet<string> = new Set<Operation['type']>(['acquire', 'append', 'kv-put', 'kv-cas']);

export interface BadDiskOptions {
  readonly node: string;
  readonly isFull: () => boolean;
  /** Whether no sync returns at present. Many slow syncs are no stall, however long they take together. */
  readonly hangs: () => boolean;
  readonly fail: (problem: string) => void;
}

export function watchBadDisk(raft: Raft, { node, isFull, hangs, fail }: BadDiskOptions): void {
  const ready = raft.ready.bind(raft);
  const transferTo = raft.transferTo.bind(raft);
  const propose = raft.propose.bind(raft);
  const persisted = raft.persisted.bind(raft);
  let lookedAt = Number.NEGATIVE_INFINITY;
  /**
   * `waitsSince`: since when a write is awaited and none has ended. `fullSince`: since when the disk has been full.
   * `badSince`: since when the leader should have handed over.
   */
  let waitsSince = 0;
  let fullSince = 0;
  let badSince = 0;
  let heldAnswers = 0;
  let stood = false;
  let handedOverAt = Number.NEGATIVE_INFINITY;
  raft.transferTo = (to, now, options) => {
    handedOverAt = now;
    // A leader hands over in such a hurry only if its own disk is stalled.
    if (options.atOnce && (raft.progress(to)?.disk.stalledMs ?? 0) >= STALL_LIMIT_MS)
      fail(`${node} hands over to ${to}, whose disk is stalled as well`);
    return transferTo(to, now, options);
  };
  raft.persisted = (news, now) => {
    waitsSince = now;
    heldAnswers = 0;
    persisted(news, now);
  };
  raft.propose = (type, data) => {
    // The disk may have got room since the last look.
    if (isFull() && lookedAt - fullSince > NOTICED_MS && type === 'command' && isGrowing(data))
      fail(`${node} takes what makes its log grow, and its disk is full`);
    return propose(type, data);
  };
  raft.ready = (now) => {
    const result = ready(now);
    for (const { message, followsWrite } of result.messages)
      if (followsWrite && message.body.type === 'heartbeat-reply') heldAnswers += 1;
    if (heldAnswers > HELD_ANSWERS_MAX)
      fail(
        `${node} keeps ${heldAnswers} answers to heartbeats until its disk goes on, and each heartbeat adds one`,
      );
    const goesOn = now - lookedAt <= LOOK_MS_MAX;
    const leadsOn = raft.role === 'leader' && goesOn;
    lookedAt = now;
    if (!goesOn || raft.durableIndex === raft.log.lastIndex) waitsSince = now;
    const stands = raft.role === 'pre-candidate' || raft.role === 'candidate';
    if (stands && !stood && hangs() && !isFull() && now - waitsSince > STALL_LIMIT_MS + NOTICED_MS)
      fail(`${node} stands for election, and its disk is stalled`);
    stood = stands;
    if (!leadsOn || !isFull()) fullSince = now;
    const isStalled = now - waitsSince > STALL_LIMIT_MS;
    if (!leadsOn || !(isStalled || fullSince < now) || !hasSuccessor(raft, now)) badSince = now;
    if (now - badSince > NOTICED_MS && now - handedOverAt > AGAIN_MS)
      fail(
        `${node} leads on, its disk is ${isStalled ? 'stalled' : 'full'}, and it hands over to no other server`,
      );
    return result;
  };
}

function isGrowing(data: Uint8Array): boolean {
  const decoded = decodeCommand(data);
  return decoded.ok && decoded.value.type === 'request' && GROWING.has(decoded.value.operation.type);
}

/** Whether the leader hears a voter whose disk is certainly well. */
function hasSuccessor(raft: Raft, now: number): boolean {
  return votersOf(raft.configuration).some(({ node }) => {
    const progress = raft.progress(node);
    if (progress === null || now - progress.heardAt > LOOK_MS_MAX) return false;
    return progress.repliedRound > 0 && progress.disk.roomy && progress.disk.stalledMs < STALL_LIMIT_MS / 2;
  });
}
