/**
 * The known costs: the causes for which today's code may be worse than the previous release, each with its limits. A
 * lost lock, a failed call, a parked good job, or a wait that both doubles and grows by a second must be fixed instead,
 * unless a deliberate rule causes it. A release empties the list.
 */

import { IDLE_AFTER_MS, TRICKLE_REQUESTS_MAX } from '../../core/base/limits.ts';
import { type Finding, type Measure, worseBy } from '../grid/comparison.ts';
import type { Situation } from './situations.ts';

export interface Cost {
  readonly cause: string;
  /** Whether the cause can act in a situation. */
  readonly appliesTo: (situation: Situation) => boolean;
  /** For each measure, the worst mean that is accepted, given the release's. */
  readonly limits: Partial<Record<Measure, (released: number) => number>>;
}

const COSTS: readonly Cost[] = [
  {
    cause: 'A trickle of requests leaves the cluster idle, so a failover takes half a second.',
    appliesTo: (situation) =>
      situation.type === 'calls' &&
      situation.load.type === 'steady' &&
      situation.load.perSecond * IDLE_AFTER_MS <= TRICKLE_REQUESTS_MAX * 1_000 &&
      situation.changes.some(
        (change) =>
          change.type === 'leader-off' || (change.type === 'fault' && change.name === 'dead-leader'),
      ),
    limits: { writeWaitMs: (released) => released + 400, loadWaitMs: (released) => released + 400 },
  },
];

/** Returns the cause of the first known cost whose limit covers a finding. */
export function listedCause(
  situation: Situation,
  { measure, mean, releaseMean }: Finding,
  costs = COSTS,
): string | undefined {
  return costs.find(({ appliesTo, limits }) => {
    const limit = limits[measure]?.(releaseMean);
    return appliesTo(situation) && limit !== undefined && worseBy(measure, mean, limit) <= 0;
  })?.cause;
}
