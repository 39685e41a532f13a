/**
 * What keeps a member from taking its full part in the cluster. `/readyz`, the playbooks' check before they stop a node, and
 * the agent's view all judge by these, and each names the ailments that matter to it. No IO.
 */

import type { ServerStatus } from '../core/index.ts';
import { LIMITS } from './limits.ts';
import { hasDiskStalled, isDiskBusy } from './rules/nodes.ts';
import { metricsOf, type ReadMetric } from './server-facts.ts';

/** `disk-busy` is an operation in flight for longer than a server itself allows, and `disk-stalled` the problem of that name. */
export type Ailment =
  | 'silent'
  | 'stopping'
  | 'disk-read-only'
  | 'no-leader'
  | 'not-serving'
  | 'disk-full'
  | 'disk-low'
  | 'disk-stalled'
  | 'disk-busy'
  | 'cut-off'
  | 'behind'
  | 'learner'
  | 'writes-stalled';

const present = (applies: Partial<Record<Ailment, boolean>>): Ailment[] =>
  (Object.keys(applies) as Ailment[]).filter((ailment) => applies[ailment]);

/** What a server knows of itself, worst first. Its sentence in `health` describes the first, and is `ok` without any. */
export function ownAilments(status: ServerStatus, metric: ReadMetric = metricsOf(status)): Ailment[] {
  const disk = { diskStalledMs: metric('disk_stalled_ms') ?? 0 };
  return present({
    stopping: metric('stopping') === 1,
    'disk-read-only': metric('disk_read_only') === 1,
    'no-leader': status.leader === null,
    'not-serving': metric('not_serving') === 1,
    'disk-full': metric('disk_space_state') === 2,
    'disk-low': metric('disk_space_state') === 1,
    'disk-stalled': hasDiskStalled(disk),
    'disk-busy': isDiskBusy(disk),
  });
}

/** Whether this server leads, and has waited for a commit for as long as makes a disk busy. */
export const cannotCommit = (status: ServerStatus): boolean =>
  (metricsOf(status)('write_stall_ms') ?? 0) > LIMITS.disk.busyMs;

/** A member's place in the cluster. */
export interface Standing {
  readonly hasLeader: boolean;
  readonly isCutOff: boolean;
  /** How far its applied index is behind the cluster's commit index. */
  readonly lagEntries: number;
  readonly isLearner: boolean;
}

export const standingAilments = ({ hasLeader, isCutOff, lagEntries, isLearner }: Standing): Ailment[] =>
  present({
    'no-leader': !hasLeader,
    'cut-off': isCutOff,
    behind: lagEntries > LIMITS.lagEntries,
    learner: isLearner,
  });
