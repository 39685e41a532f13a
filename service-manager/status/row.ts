/** The verdict on one thing that the cluster keeps running. rows.ts derives it. */

export const LEVELS = ['failure', 'warning', 'ok'] as const;
export const KINDS = ['address', 'election', 'service', 'job', 'consumer', 'queue'] as const;

export interface ServiceRow {
  readonly kind: (typeof KINDS)[number];
  readonly name: string;
  readonly level: (typeof LEVELS)[number];
  /** A word or two, such as `no standby`. */
  readonly state: string;
  /** The holder, the leader, the instances, the workers, or the node of the last run. */
  readonly on: readonly string[];
  readonly standbys: readonly string[];
  readonly details: readonly string[];
  /** The nodes that cannot take over, each with the reason, or what an overdue job has missed. */
  readonly problems: readonly string[];
  /** What to do about a service or a queue in trouble. Its further lines are commands. */
  readonly remedy?: string;
}
