/**
 * Decides whether this node may start the service. A node can be held back at two moments:
 *
 * 1. Before it requests the lock, by an impediment (`decideRequest`). Its state and its journal then name that.
 * 2. When it has been granted the lock (`decideStart`). Only a holder can rely on what it reads, so it may still find
 *    that another node goes first. It then passes the lock on, and logs `stopping, because another node goes first`.
 *
 * At both, the owner's decisions come first, and a rescue overrules a stop because it is the later decision. The
 * table and the order of the conditions below give the rest. The folder reports one impediment at a time: the last
 * holder, else its disk, else its files.
 *
 * A standby that nothing holds back waits in the lock's FIFO queue. It goes to the end of that queue whenever another
 * waiter claims the lock, as a preferred node, the target of a move and `folder restore` do (claim.ts).
 *
 * A dependent, which has --with, requests the lock only while its primary is up on this node. The root of their group
 * gives way to a node on which more dependents are ready (`findBetterNode`), but never to no node at all.
 *
 * Invariant: these rules only keep a node from starting. The lock alone keeps two nodes from running the service, and
 * folder/decision.ts decides whose files win. campaign.ts and admission.ts read the facts, and act on the results.
 *
 * A start that is allowed here can still end before the program runs: if the health check has failed meanwhile on a
 * node that the owner has not chosen, if another machine has the address, if the restore fails, if `failover stop`
 * is pending, or if the primary is no longer up. The stop then has its own reason (machine.ts).
 */

import type { ImpededName } from './machine.ts';

/** Where `failover stop` has stopped the service. Another folder on this node counts as elsewhere. */
export type StopPlace = 'none' | 'here' | 'elsewhere';

/** How the owner has chosen this node. It then takes and keeps the lock although it is unhealthy, and its files win. */
export type OwnerClaim = 'stop' | 'rescue';

export function ownerChoice(isRescuingHere: boolean, stop: StopPlace): OwnerClaim | undefined {
  if (isRescuingHere) return 'rescue';
  return stop === 'here' ? 'stop' : undefined;
}

// --- before the request ----------------------------------------------------------------------------------------------

interface Rule {
  /** The state that the node shows. */
  readonly state: ImpededName | 'standby';
  /** Why the node still takes a lock that nobody holds or waits for. It saves only if the standbys wait for that. */
  readonly takesVacantLock: 'never' | 'to-save' | 'to-start';
  /** The owner's choices of this node with which the impediment does not count. */
  readonly overruledBy: readonly OwnerClaim[];
  /** What the node does at the end of --wait: fail, or request the lock once in spite of the impediment. */
  readonly afterWait: 'give-up' | 'try';
}

const EITHER = ['stop', 'rescue'] as const;

/** Of several impediments, the first in this table that counts decides, so those that allow least come first. */
export const IMPEDIMENTS = {
  /** The service is stopped on another node, which lacks the lock. Once it has the lock, the others queue again. */
  'stopped-elsewhere': {
    state: 'deferring',
    takesVacantLock: 'never',
    overruledBy: ['rescue'],
    afterWait: 'give-up',
  },
  /** Another node has rescued the service, and has claimed the lock. */
  'rescued-elsewhere': {
    state: 'deferring',
    takesVacantLock: 'never',
    overruledBy: ['rescue'],
    afterWait: 'give-up',
  },
  /** The service has a save, but this node lacks --folder. A stop here has left it the files that last ran. */
  'no-folder': { state: 'not-ready', takesVacantLock: 'never', overruledBy: ['stop'], afterWait: 'give-up' },
  /** Nothing is saved, and the owner has not declared this node's files the first. */
  'no-first-files': {
    state: 'waiting',
    takesVacantLock: 'to-save',
    overruledBy: EITHER,
    afterWait: 'give-up',
  },
  /** The health check fails. */
  unhealthy: { state: 'unhealthy', takesVacantLock: 'to-save', overruledBy: EITHER, afterWait: 'give-up' },
  /** This node has passed the lock on for the last holder, whose time to return is not over. */
  'last-holder': { state: 'deferring', takesVacantLock: 'to-save', overruledBy: EITHER, afterWait: 'try' },
  /** The folder's disk has failed. No choice of the owner makes a start possible with this or the next. */
  disk: { state: 'not-ready', takesVacantLock: 'to-save', overruledBy: [], afterWait: 'try' },
  /** No interface is connected to the address's subnet. */
  disconnected: { state: 'not-ready', takesVacantLock: 'to-save', overruledBy: [], afterWait: 'try' },
  /** The service keeps failing at its start, so the unit pauses. */
  backoff: { state: 'backing-off', takesVacantLock: 'to-save', overruledBy: EITHER, afterWait: 'try' },
  /** The health check fails, but the node has --last-resort. */
  'last-resort': {
    state: 'unhealthy',
    takesVacantLock: 'to-start',
    overruledBy: EITHER,
    afterWait: 'give-up',
  },
  /** The folder or the program seems unusable. That check may be wrong, so a start is better than no service. */
  'not-ready': { state: 'not-ready', takesVacantLock: 'to-start', overruledBy: EITHER, afterWait: 'try' },
  /**
   * The service that --with names is not up on this node. It is the last, because it says nothing against the node, and
   * must hide no other. It also forbids a start that one of those allows.
   */
  primary: { state: 'standby', takesVacantLock: 'to-save', overruledBy: EITHER, afterWait: 'give-up' },
} as const satisfies Record<string, Rule>;

/** Why a node stays out of the lock's queue. */
export interface Impediment {
  readonly kind: keyof typeof IMPEDIMENTS;
  readonly detail?: string;
  /** For `last-holder`, that node. */
  readonly awaitedNode?: string;
}

export interface RequestFacts {
  readonly impediments: readonly Impediment[];
  readonly choice: OwnerClaim | undefined;
  /** Whether the standbys wait for a save of this node, and its disk can still make that. */
  readonly owesSave: boolean;
  /** Whether --wait has ended. The wait for first files lasts a little longer if that is very short. */
  readonly isWaitOver: boolean;
  readonly isFolderWaitOver: boolean;
}

export type RequestDecision =
  | { readonly type: 'queue'; readonly impediment: null }
  /** With `try-start` and `try-save`, the node stays out of the queue, but takes the lock if it is vacant. */
  | { readonly type: 'try-start' | 'try-save' | 'stay-out' | 'give-up'; readonly impediment: Impediment };

const RANKED = Object.keys(IMPEDIMENTS) as Impediment['kind'][];

export function decideRequest(facts: RequestFacts): RequestDecision {
  const { impediments, choice, owesSave, isWaitOver, isFolderWaitOver } = facts;
  for (const kind of RANKED) {
    const impediment = impediments.find((each) => each.kind === kind);
    const { takesVacantLock, overruledBy, afterWait }: Rule = IMPEDIMENTS[kind];
    if (impediment === undefined || (choice !== undefined && overruledBy.includes(choice))) continue;
    const isOver = kind === 'no-first-files' ? isFolderWaitOver : isWaitOver;
    if (isOver && afterWait === 'give-up') return { type: 'give-up', impediment };
    // A chosen node needs the lock in order to keep it, so a brief attempt is of no use.
    if (choice !== undefined) return { type: 'stay-out', impediment };
    if (isOver) continue;
    const lacksPrimary = impediments.some((each) => each.kind === 'primary');
    if (takesVacantLock === 'to-start' && !lacksPrimary) return { type: 'try-start', impediment };
    return { type: takesVacantLock !== 'never' && owesSave ? 'try-save' : 'stay-out', impediment };
  }
  return { type: 'queue', impediment: null };
}

// --- the node of a group ---------------------------------------------------------------------------------------------

/** These would hold a dependent back on any node. */
const OF_NO_NODE: readonly Impediment['kind'][] = [
  'primary',
  'last-holder',
  'stopped-elsewhere',
  'rescued-elsewhere',
];

export const isReadyForGroup = (impediments: readonly Impediment[]): boolean =>
  impediments.every(({ kind }) => OF_NO_NODE.includes(kind));

/**
 * The first of the nodes that lack the fewest dependents, if it lacks only some of those that are `missing` here. A move
 * to it therefore costs no member its place, and a series of such moves ends.
 */
export function findBetterNode<Node extends { readonly missing: readonly string[] }>(
  missing: readonly string[],
  others: readonly Node[],
): Node | undefined {
  return others
    .filter(
      (other) =>
        other.missing.length < missing.length && other.missing.every((name) => missing.includes(name)),
    )
    .sort((a, b) => a.missing.length - b.missing.length)[0];
}

// --- after the grant -------------------------------------------------------------------------------------------------

/**
 * Whether another node may have newer files than the last save (precedence.ts):
 *
 *   none      it has saved, or is this node
 *   lost      this node has seen it die while it ran the service, or the cluster has since been restored from a backup
 *   expected  it has stopped without a final save, or has shared an outage with this node, and may return
 *   overdue   it was expected, but has not returned within --holder-wait
 */
export type LastHolder = 'none' | 'lost' | 'expected' | 'overdue';

/** The facts are read at the same time. One that has not arrived yet has the value that allows a start. */
export interface GrantFacts {
  /** Whether the owner has ordered a rescue on this node, which has not ended. */
  readonly isRescuingHere: boolean;
  /** Whether another node claims the lock after its rescue. */
  readonly isRescuedElsewhere: boolean;
  readonly stop: StopPlace;
  /** Whether `bramble move`, `failover start` or a failed holder has named another node, which is in the queue. */
  readonly isMovingElsewhere: boolean;
  readonly lastHolder: LastHolder;
  /** Whether the service has a save, although this node has no folder. */
  readonly lacksFolder: boolean;
  /** Whether all facts have arrived. After a boot or an outage, the claim of a rescue gets a few seconds for that. */
  readonly isComplete: boolean;
  /** Whether the lock is from a `try-save`. */
  readonly isUnfit: boolean;
  /** Whether the service is a dependent whose primary is not up on this node. */
  readonly lacksPrimary: boolean;
  /** Whether the service is the root of a group, and a node that is better for that is in the queue. */
  readonly hasBetterStandby: boolean;
  /** As in `RequestFacts`, but read under the lock. */
  readonly owesSave: boolean;
}

export type StartDecision =
  | { readonly type: 'undecided'; readonly reason: 'reading' }
  | { readonly type: 'start'; readonly reason: 'rescued-here' | 'granted' }
  /** The node keeps the lock and the address, and leaves the program and its files to the owner. */
  | { readonly type: 'stay-stopped'; readonly reason: 'stopped-here' }
  /** The node makes its final save without starting the service, and then passes the lock on. */
  | { readonly type: 'save-only'; readonly reason: 'unfit' }
  | {
      readonly type: 'pass-on';
      readonly reason:
        | 'rescued-elsewhere'
        | 'stopped-elsewhere'
        | 'moving-elsewhere'
        | 'last-holder'
        | 'no-folder'
        | 'unfit'
        | 'better-node';
    };

export function decideStart(facts: GrantFacts): StartDecision {
  const choice = ownerChoice(facts.isRescuingHere, facts.stop);
  // No later fact changes these four, so the next node need not wait for the other reads.
  if (facts.isRescuedElsewhere && choice !== 'rescue')
    return { type: 'pass-on', reason: 'rescued-elsewhere' };
  if (facts.stop === 'elsewhere' && choice !== 'rescue')
    return { type: 'pass-on', reason: 'stopped-elsewhere' };
  if (facts.isMovingElsewhere) return { type: 'pass-on', reason: 'moving-elsewhere' };
  if (facts.lastHolder === 'expected' && choice === undefined)
    return { type: 'pass-on', reason: 'last-holder' };
  if (!facts.isComplete) return { type: 'undecided', reason: 'reading' };
  if (facts.lacksFolder && choice !== 'stop') return { type: 'pass-on', reason: 'no-folder' };
  if (facts.isUnfit || (facts.lacksPrimary && choice === undefined)) {
    // During a stop, the files are the owner's, and only `failover start` saves them.
    const maySave = facts.owesSave && choice !== 'stop';
    return maySave ? { type: 'save-only', reason: 'unfit' } : { type: 'pass-on', reason: 'unfit' };
  }
  if (choice === 'stop') return { type: 'stay-stopped', reason: 'stopped-here' };
  // The newest files come first, so their node starts, and hands over later.
  if (facts.hasBetterStandby && choice === undefined && !facts.owesSave)
    return { type: 'pass-on', reason: 'better-node' };
  return { type: 'start', reason: choice === 'rescue' ? 'rescued-here' : 'granted' };
}
