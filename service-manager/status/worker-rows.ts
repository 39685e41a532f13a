/** Adds the workers whose units fail to the rows of the queues. The cluster never hears of such a worker. No IO. */

import type { NodeFacts } from './facts.ts';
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
    const own = failed.filter(({ name }) => isQueueOf(row, name));
    const [first] = own;
    if (first === undefined) return row;
    return {
      ...row,
      ...(row.level === 'ok' && { level: 'warning', state: 'worker fails' }),
      problems: [...row.problems, ...own.map(({ id, reason }) => `${id} has a failed unit: ${reason}`)],
      remedy: row.remedy ?? remedyForFailedWorker(first.name, first.id),
    };
  });
}
