/**
 * The keys in which the candidates of `elect` and `vip` record their life cycle, which are a stored format
 * (docs/internals/recipes.md).
 */

import { ELECTIONS_PREFIX, hasShape, INTERNAL_PREFIX, parseValue } from '../../core/client/recipes/layout.ts';
import type { ByHand } from './by-hand.ts';
import type { DiskFault } from './disk-faults.ts';

export const RECORDS_PREFIX = `${INTERNAL_PREFIX}life-cycles/`;
/** A node reports its further copies once the owner has removed these. */
export const NEWER_COPIES_MAX = 4;
/** A further crash replaces the oldest. */
export const CRASHES_MAX = 16;
/** --prefer waits once the service has failed after this many returns in a row. */
export const FAILED_RETURNS_MIN = 2;

export const recordKey = (
  lock: string,
  kind:
    | 'holder'
    | 'running'
    | 'failures'
    | 'successor'
    | 'stop'
    | 'resumption'
    | 'rescues'
    | `${'newer' | 'abandoned' | 'crash' | 'runs' | 'unstarted'}@${string}`,
): string => `${RECORDS_PREFIX}${lock}@${kind}`;

export const statePrefix = (lock: string): string => `${ELECTIONS_PREFIX}${lock}@state@`;

/** Like the key of `reportKey`, it is accepted on a full disk, and skipped by the readers of elections. */
export const stateKey = (lock: string, token: number): string => statePrefix(lock) + token;

/** Whether the service that a holder has launched works. life-cycle/monitor.ts describes them. */
export const CONDITIONS = ['starting', 'working', 'faltering', 'unproven'] as const;
export type Condition = (typeof CONDITIONS)[number];

/** The names of the states of life-cycle/machine.ts, as they are stored. */
export const STATE_NAMES = [
  ...(['joining', 'standby', 'waiting', 'unhealthy', 'not-ready', 'backing-off', 'deferring'] as const),
  ...(['starting', 'holding', 'stopped', 'rescuing'] as const),
  ...(['stopping', 'saving', 'unsaved', 'released', 'ended'] as const),
] as const;
export type StateName = (typeof STATE_NAMES)[number];

export const isInState = (
  candidate: { readonly state: StateName | 'unknown' } | null | undefined,
  ...names: StateName[]
): boolean => names.some((name) => name === candidate?.state);

/** What a holder, or a standby in trouble, says about itself. */
export interface CandidateState {
  readonly node: string;
  readonly state: StateName;
  /** Why the node is in that state. */
  readonly reason: string | null;
  /** In the state `deferring`, the last holder. */
  readonly awaitedNode?: string | undefined;
  readonly condition?: Condition | undefined;
  readonly diskFault?: DiskFault | undefined;
  /** Whether the probe's command is missing or not executable. */
  readonly cannotProbe?: true | undefined;
  /** Whether a standby's files have changed since it last held the service. */
  readonly isEdited?: true | undefined;
  /** Only the node of a stop has it. */
  readonly byHand?: ByHand | undefined;
  /** What is wrong with its service, or what its saves leave out. */
  readonly warning: string | null;
  /** The name of the unit or container that it runs. */
  readonly alias?: string | undefined;
}

/** A node's recent failed starts. */
export interface FailureFacts {
  readonly node: string;
  readonly count: number;
  readonly exitCode: number;
}

/** The end of a service that had worked. The cause never has a program's output. */
export interface CrashFacts {
  readonly node: string;
  readonly cause: string;
}

/** How far a standby has downloaded the folder for a planned move. */
export interface PreparationRecord {
  /** That of the command's request; absent for --prefer. */
  readonly id?: number | undefined;
  /** It is 100 only when the standby is ready. */
  readonly percent: number;
  /** Why the download has failed. */
  readonly problem?: string;
}

export interface StateRecord extends CandidateState {
  readonly preparation?: PreparationRecord | undefined;
  /** As `paths` in a NewerRecord. */
  readonly newer: readonly string[];
  readonly tooLarge?: readonly string[] | undefined;
  /** Unlike `warning`, which is about the holder's saves, a standby may have it too. */
  readonly programWarning?: string | undefined;
  /** Whether --prefer names this node. */
  readonly isPreferred?: boolean | undefined;
}

export interface NewerRecord {
  readonly node: string;
  readonly paths: readonly string[];
  /** Those of them that `folder restore` would refuse for their size. Absent in records written before 0.15.0. */
  readonly tooLarge?: readonly string[] | undefined;
  /** The term whose files are ahead of the last save, although a failed disk or a lost folder has kept its marker from saying so. */
  readonly unmarkedToken?: number | undefined;
  /** Whether a lost folder was the cause of that. Absent in records written before 0.15.0. */
  readonly isLost?: true | undefined;
}

/** How the service last fared on a node. Fencing tokens order the events, and are 0 for one that has not occurred. */
export interface RunRecord extends CrashFacts {
  /** The session in which the node last held the lock or waited for it. */
  readonly session: number;
  /** Other settings begin a new record, which keeps only `passedToken`. */
  readonly settingsId: string;
  readonly hasProbe: boolean;
  readonly isPreferred: boolean;
  /** The last terms in which the service started successfully, and in which a probe passed. */
  readonly workedToken: number;
  readonly passedToken: number;
  /** The term that failed for `cause`, unless the service has started here since. */
  readonly failedToken: number;
  /** How often in a row it has failed after --prefer had returned it here. */
  readonly failedReturns: number;
}

/**
 * Says that the failure of this term, in its node's RunRecord, was a failed start. It is a key of its own, so that the
 * owner can end the report by deleting it.
 */
export interface UnstartedRecord {
  readonly token: number;
}

export const parseRun = (entry: { readonly value: string }): RunRecord | null =>
  parseValue<RunRecord>(entry, {
    node: 'string',
    cause: 'string',
    session: 'number',
    isPreferred: 'boolean',
    workedToken: 'number',
    passedToken: 'number',
    failedToken: 'number',
    failedReturns: 'number',
  });

export const isHeldBack = ({ isPreferred, failedToken, failedReturns }: RunRecord): boolean =>
  isPreferred && failedToken > 0 && failedReturns >= FAILED_RETURNS_MIN;

export interface Failure extends FailureFacts {
  readonly settingsId: string;
  /** How long the service ran before its last failure. */
  readonly ranMs: number;
}

/** The latest failure is the last. */
export function parseFailures(entry: { readonly value: string } | null): Failure[] {
  const shape = { node: 'string', count: 'number', exitCode: 'number', ranMs: 'number' } as const;
  const list = entry && parseValue<unknown>(entry, {});
  return Array.isArray(list) ? list.filter((failure) => hasShape(failure, shape)) : [];
}
