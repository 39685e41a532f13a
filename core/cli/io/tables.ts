/** Computes the usage of each size-limited table from the servers' metrics, for `status`. */

import type { ClusterStatus } from '../../index.ts';

export interface TableUse {
  readonly table: string;
  readonly used: number;
  readonly limit: number;
  readonly unit: 'bytes' | 'entries';
}

const USED = 'table_used.';
const IN_BYTES: readonly string[] = ['values', 'idempotency-keys'];
/** The same threshold as in the alert BrambleTableNearlyFull. */
const NEARLY_FULL = 0.8;

/**
 * Uses the metrics of the server with the highest applied index, among those that report them. Earlier releases do not.
 */
export function tableUses({ servers }: Pick<ClusterStatus, 'servers'>): TableUse[] {
  const [numbers = new Map<string, number>()] = servers
    .map(({ status }) => new Map(status?.metrics.map(({ name, value }) => [name, value])))
    .filter((reported) => reported.has(`${USED}sessions`))
    .sort((a, b) => (b.get('applied_index') ?? 0) - (a.get('applied_index') ?? 0));
  return [...numbers].flatMap(([name, used]) => {
    if (!name.startsWith(USED)) return [];
    const table = name.slice(USED.length);
    const limit = numbers.get(`table_limit.${table}`) ?? 0;
    return [{ table, used, limit, unit: IN_BYTES.includes(table) ? 'bytes' : 'entries' }];
  });
}

export function tableRows(uses: readonly TableUse[]): string[][] {
  if (uses.length === 0) return [];
  const rows = uses.map(({ table, used, limit, unit }) => {
    const share = `${Math.floor((100 * used) / limit)}%`;
    return [
      unit === 'bytes' ? `${table} (bytes)` : table,
      String(used),
      String(limit),
      used > NEARLY_FULL * limit ? `${share}, ${used < limit ? 'nearly full' : 'full'}` : share,
    ];
  });
  return [['TABLE', 'USED', 'LIMIT', 'USE'], ...rows];
}
