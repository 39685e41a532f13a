/**
 * Adds the workers whose units fail to the rows of the queues. The cluster never hears of such a worker, so an agent adds
 * it to a verdict that the gateway has already made. No IO.
 */

import type { NodeFacts } from './facts.ts';
import { type Finding, judge } from './ranking.ts';
import { remedyForFailedWorker } from './remedies.ts';
import type { ServiceRow } from './row.ts';

/** Only root can read the name of a unit's log, so a unit stands for each queue of its name. */
export const isQueueOf = ({ kind, name }: Pick<ServiceRow, 'kind' | 'name'>, worker: string): boolean =>
  kind === 'queue' && name.split(' of ')[0] === worker;

export function withFailedWorkers(rows: readonly ServiceRow[], nodes: readonly NodeFacts[]): ServiceRow[] {
  const failed = nodes.flatMap(({ id, failedWorkers = [] }) =>
    failedWorkers.map((unit) => ({ ...unit, id })),
  );
  const unlisted = [...new Set(failed.map(({ name }) => name))]
    .filter((name) => !rows.some((row) => isQueueOf(row, name)))
    .map(
      (name): ServiceRow => ({
        kind: 'queue',
        name,
        level: 'ok',
        state: 'idle',
        on: [],
        standbys: [],
        details: [],
        problems: [],
      }),
    );
  return [...rows, ...unlisted].map((row) => {
    const findings = failed
      .filter(({ name }) => isQueueOf(row, name))
      .map(
        ({ id, name, reason }): Finding => ({
          code: 'worker-fails',
          problem: `${id} has a failed unit: ${reason}`,
          remedy: remedyForFailedWorker(name, id),
        }),
      );
    const { level, state, problems, remedy } = judge(findings);
    if (remedy === undefined) return row;
    // Each other warning of a queue outranks this one.
    return {
      ...row,
      ...(row.level === 'ok' && { level, state }),
      problems: [...row.problems, ...problems],
      remedy: row.remedy ?? remedy,
    };
  });
}
