/** Computes the usage of each size-limited table from the servers' metrics, for `status` and `doctor`. */

import type { ClusterStatus } from '../../core/index.ts';

export interface TableUsage {
  readonly table: string;
  readonly used: number;
  readonly limit: number;
  readonly unit: 'bytes' | 'entries';
}

const USED_METRIC_PREFIX = 'table_used.';
const BYTE_TABLES: readonly string[] = ['values', 'idempotency-keys'];
/** The same threshold as in the alert BrambleTableNearlyFull. */
const NEARLY_FULL_FRACTION = 0.8;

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

export function isNearlyFull({ used, limit }: Pick<TableUsage, 'used' | 'limit'>): boolean {
  return used > NEARLY_FULL_FRACTION * limit;
}

export function tableRows(usage: readonly TableUsage[]): string[][] {
  if (usage.length === 0) return [];
  const rows = usage.map(({ table, used, limit, unit }) => {
    const percentage = `${Math.floor((100 * used) / limit)}%`;
    return [
      unit === 'bytes' ? `${table} (bytes)` : table,
      String(used),
      String(limit),
      isNearlyFull({ used, limit }) ? `${percentage}, ${used < limit ? 'nearly full' : 'full'}` : percentage,
    ];
  });
  return [['TABLE', 'USED', 'LIMIT', 'USE'], ...rows];
}
