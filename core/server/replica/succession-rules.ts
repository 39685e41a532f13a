/**
 * Who should lead: the order of a leader's successors, and whether it stays or hands over. Both are pure functions of
 * what the leader believes (docs/internals/timing.md).
 *
 * A leader hands over of its own accord only to a voter that is better off, since a slow leader is better than none.
 */

import {
  ELECTION_TIMEOUT_FLOOR_MS,
  SLOW_FOR_MS,
  SLOWER_MS,
  STALL_LIMIT_MS,
  SYNC_MS_MAX,
  UNREACHABLE_MS,
} from '../../base/timeouts.ts';
import type { DiskReport } from '../../raft/messages.ts';
import { majority } from '../../raft/quorum.ts';
import type { SpaceState } from '../../storage/interface.ts';

/** Costs within this factor plus this time count as equal, so that noise changes no order. */
const EQUAL_FACTOR = 1.5;
const EQUAL_MS = 10;
/** From this many outages on, a voter's cost rises by this time. A single one may have been an upgrade. */
const REPEATED_OUTAGES = 2;
const REPEATED_OUTAGES_COST_MS = 50;
/** A leader is too slow if its commit time exceeds this multiple of a voter's cost, plus SLOWER_MS. */
const SLOWER_FACTOR = 4;
/** A stalled leader hands over only to a disk that is this many times faster than its stall. */
const FASTER_DISK_FACTOR = 2;
/** Where the backoff of hand-overs for a stall ends. */
const REQUIRED_STALL_MS_MAX = 2 * SYNC_MS_MAX;
/** A disk that has stalled together with the leader's reports a shorter stall, because its report is older. */
const VOTER_STALL_MS_MAX = STALL_LIMIT_MS / 2;
/** A voter with a lower cost than this reaches a majority. */
const REACHABLE_COST_MS_MAX = UNREACHABLE_MS / 2;

/** What the leader believes about another voter. */
export interface Voter {
  readonly node: string;
  /** How long it would take to commit an entry as the leader, including the time for which it has been catching up. */
  readonly commitMs: number;
  /** Whether its links reach a majority that does not include this leader. */
  readonly reachesOthers: boolean;
  readonly isResponsive: boolean;
  readonly outages: number;
  readonly loss: number;
  readonly disk: DiskReport;
  readonly syncMs: number;
  readonly roundTripMs: number;
  readonly matchIndex: number;
}

/** A reason to hand over that arises outside the model. `to` is the successor that an operator has named. */
export type HandOverRequest =
  { readonly type: 'operator'; readonly to: string | null } | { readonly type: 'shutdown' | 'quorum-loss' };

/** What the leader believes about itself. */
export interface Leader {
  readonly request: HandOverRequest | null;
  /** How long it takes to commit an entry; at least UNREACHABLE_MS if it cannot. */
  readonly commitMs: number;
  readonly isLoaded: boolean;
  /** Whether an operator has named it as the leader of this term. */
  readonly isNamed: boolean;
  readonly space: SpaceState;
  readonly stalledMs: number;
  /** For how long the decision has been 'wait'. */
  readonly waitedMs: number;
  /** Its recent hand-overs for these causes. Each doubles what the next needs, since estimates can be wrong. */
  readonly stallHandOvers: number;
  readonly slowHandOvers: number;
}

export interface HandOver {
  readonly type: 'hand-over';
  readonly to: string;
  readonly cause: 'request' | 'isolated' | 'stalled' | 'full' | 'slow';
  readonly because: string;
}

/** 'wait' is a 'stay' that turns into a hand-over if it lasts. `because` is null if nothing is wrong. */
export type Decision = HandOver | { readonly type: 'stay' | 'wait'; readonly because: string | null };

/** The commit time, plus an election timeout for the share of messages that are lost, plus more for repeated outages. */
function costMs({ commitMs, loss, outages }: Voter): number {
  return (
    commitMs + loss * ELECTION_TIMEOUT_FLOOR_MS + (outages >= REPEATED_OUTAGES ? REPEATED_OUTAGES_COST_MS : 0)
  );
}

/**
 * The voters, best first. Of those with equal costs, the one with fewer outages comes first, and then
 * `compare` and the name decide.
 */
export function rank(voters: readonly Voter[], compare = (_a: Voter, _b: Voter) => 0): Voter[] {
  const limitsMs = new Map<Voter, number>();
  let limitMs = Number.NEGATIVE_INFINITY;
  for (const voter of voters.toSorted((a, b) => costMs(a) - costMs(b))) {
    if (costMs(voter) > limitMs) limitMs = EQUAL_FACTOR * costMs(voter) + EQUAL_MS;
    limitsMs.set(voter, limitMs);
  }
  return voters.toSorted(
    (a, b) =>
      limitsMs.get(a)! - limitsMs.get(b)! ||
      a.outages - b.outages ||
      compare(a, b) ||
      (a.node < b.node ? -1 : 1),
  );
}

/** A vote counts only once it is on disk. */
function canVote({ stalledMs, space }: Leader): boolean {
  return stalledMs < STALL_LIMIT_MS && space !== 'full';
}

/** A leader that cannot write still renews leases, so a hand-over to a voter that cannot win would cost every lock. */
function canWin(voter: Voter, leader: Leader, voters: readonly Voter[]): boolean {
  if (canVote(leader)) return voter.commitMs < UNREACHABLE_MS;
  const voting = voters.filter((it) => it.isResponsive && it.disk.stalledMs < VOTER_STALL_MS_MAX + it.syncMs);
  return voter.reachesOthers && voting.length >= majority(voters.length + 1);
}

/** The first rule that applies decides. */
export function decide(leader: Leader, voters: readonly Voter[]): Decision {
  const { request, space, stalledMs, commitMs } = leader;
  // Followers may still hear this leader, so a transfer saves an election timeout. None of them can catch up any more.
  if (request?.type === 'quorum-loss') {
    const [longest] = rank(voters).sort((a, b) => b.matchIndex - a.matchIndex);
    return handOver(longest?.node, 'isolated', 'no majority responds');
  }
  // Of equals, the one with the longest durable log can take over first.
  const able = rank(voters, (a, b) => b.matchIndex - a.matchIndex).filter(
    ({ isResponsive, disk, syncMs }) => isResponsive && disk.stalledMs < STALL_LIMIT_MS + syncMs,
  );
  const electable = able.filter((voter) => canWin(voter, leader, voters));
  const roomy = electable.find(({ disk }) => disk.roomy);
  // Distances may be unknown just after a start, so only a blocked disk limits a request to the electable voters.
  const [first] = canVote(leader) ? able : electable;

  if (request?.type === 'operator')
    return handOver(request.to ?? first?.node, 'request', 'an operator requested it');
  if (request?.type === 'shutdown')
    return handOver((first ?? able[0])?.node, 'request', 'this server is stopping');

  // If all disks are slow, each leader would otherwise hand over before its first commit. A report is a round trip old,
  // so the voter's disk may have stalled that much longer.
  const faster = electable.find(
    (it) => stalledMs > FASTER_DISK_FACTOR * Math.max(it.syncMs, it.disk.stalledMs + it.roundTripMs),
  );
  const isStalled = stalledMs >= Math.min(STALL_LIMIT_MS * 2 ** leader.stallHandOvers, REQUIRED_STALL_MS_MAX);
  if (isStalled && faster)
    return handOver(faster.node, 'stalled', `disk stalled for ${Math.round(stalledMs)} ms`);
  if (space !== 'ok' && roomy)
    return handOver(roomy.node, stalledMs >= STALL_LIMIT_MS ? 'stalled' : 'full', `disk ${space}`);

  // A follower with a stalled disk passes the quorum check, so a leader can keep its role although it cannot commit.
  const isBlocked = commitMs >= UNREACHABLE_MS;
  const limitMs = isBlocked ? REACHABLE_COST_MS_MAX : (commitMs - SLOWER_MS) / SLOWER_FACTOR;
  if (roomy === undefined || costMs(roomy) >= limitMs) {
    const hasProblem = isBlocked || isStalled || space !== 'ok';
    return { type: 'stay', because: hasProblem ? 'no other voter is better off' : null };
  }
  if (!isBlocked && leader.isNamed) return { type: 'stay', because: 'an operator named this slow leader' };
  if (!isBlocked && leader.isLoaded) return { type: 'stay', because: 'its own load would slow any leader' };
  if (leader.waitedMs < SLOW_FOR_MS * 2 ** leader.slowHandOvers)
    return { type: 'wait', because: 'another voter would be faster, but that may pass' };
  const [here, there] = [commitMs, roomy.commitMs].map(Math.round);
  return handOver(roomy.node, 'slow', `a commit takes ${here} ms here, and would take ${there} ms there`);
}

function handOver(to: string | undefined, cause: HandOver['cause'], because: string): Decision {
  if (to === undefined) return { type: 'stay', because: 'no other voter can take over' };
  return { type: 'hand-over', to, cause, because };
}
