/** Computes the usage of each size-limited table from the servers' metrics, for `status` and `doctor`. */

import type { ClusterStatus } from '../core/index.ts';

export interface TableUsage {
  readonly table: string;
  readonly used: number;
  readonly limit: number;
  readonly unit: 'bytes' | 'entries';
}

const USED_METRIC_PREFIX = 'table_used.';
const BYTE_TABLES: readonly string[] = ['values', 'idempotency-keys'];

/** Returns the usage according to the server with the highest applied index. */
export function tableUsage({ servers }: Pick<ClusterStatus, 'servers'>): TableUsage[] {
  const [metrics = new Map<string, number>()] = servers
    .map(({ status }) => new Map(status?.metrics.map(({ name, value }) => [name, value])))
    .sort((a, b) => (b.get('applied_index') ?? -1) - (a.get('applied_index') ?? -1));
  return [...metrics].flatMap(([name, used]) => {
    if (!name.startsWith(USED_METRIC_PREFIX)) return [];
    const table = name.slice(USED_METRIC_PREFIX.length);
    const limit = metrics.get(`table_limit.${table}`) ?? 0;
    return [{ table, used, limit, unit: BYTE_TABLES.includes(table) ? 'bytes' : 'entries' }];
  });
}
