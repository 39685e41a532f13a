/** The verdict on one thing that the cluster keeps running. rows.ts derives it, and ranking.ts explains its states. */

export const LEVELS = ['failure', 'warning', 'ok'] as const;
export const KINDS = ['address', 'election', 'service', 'job', 'consumer', 'queue'] as const;

type HolderState = 'no holder' | 'no leader' | 'no standby' | 'degraded' | 'incomplete' | 'stopped';
type AddressState = 'last resort' | 'pinned' | 'conflict';
type LifeCycleState =
  'failing' | 'waiting' | 'not saved' | 'newer files' | 'starting' | 'stopping' | 'saving';
type ServiceState = 'probe failing' | 'disk failing' | 'crashing';
type ByHandState = 'run by hand' | 'rescued';
type JobState = 'failed' | 'lost' | 'overdue';
type ReaderState = 'idle' | 'not running' | 'trimmed' | 'log replaced' | 'log deleted';
type QueueState = 'no workers' | 'worker fails' | 'parked jobs' | 'stalled' | 'too many delayed';

/** Scripts, playbooks and alert rules compare these words. */
export type RowState =
  | 'ok'
  | 'unknown'
  | HolderState
  | AddressState
  | LifeCycleState
  | ServiceState
  | ByHandState
  | JobState
  | ReaderState
  | QueueState;

export interface ServiceRow {
  readonly kind: (typeof KINDS)[number];
  readonly name: string;
  /** The name of the unit or container that it runs. */
  readonly alias?: string | undefined;
  /** The name of the row of its primary, which it follows in the list. */
  readonly with?: string;
  /** Present if it runs nowhere only because that primary does not. */
  readonly awaitsPrimary?: true;
  readonly level: (typeof LEVELS)[number];
  readonly state: RowState;
  /** The holder, the leader, the instances, the workers, or the node of the last run. */
  readonly on: readonly string[];
  readonly standbys: readonly string[];
  readonly details: readonly string[];
  /** The nodes that cannot take over, each with the reason, or what an overdue job has missed. */
  readonly problems: readonly string[];
  /** What to do about a service or a queue in trouble. Its further lines are commands. */
  readonly remedy?: string;
}

/** For output that scripts read, in which a service has only its own name. */
export const withoutAlias = ({ alias: _, ...row }: ServiceRow): ServiceRow => row;

/** A longer list ends with the number of the others. */
const LISTED_MAX = 8;

export function listed(items: readonly string[]): string {
  const more = items.length > LISTED_MAX ? ` and ${items.length - LISTED_MAX} more` : '';
  return items.slice(0, LISTED_MAX).join(', ') + more;
}
