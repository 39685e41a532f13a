/** How much of each limited table is in use. The status, the metrics and the alerts show this. */

import {
  CLIENT_IDS_MAX,
  FIRST_ANSWERS_BYTES_MAX,
  HOLDERS_MAX,
  KEYS_MAX,
  LEASES_MAX,
  LOGS_MAX,
  SESSIONS_MAX,
  VALUES_BYTES_MAX,
} from '../base/limits.ts';

/** `values` and `idempotency-keys` count bytes. `grants` counts holders and waiters. */
const LIMITS = {
  sessions: SESSIONS_MAX,
  leases: LEASES_MAX,
  grants: HOLDERS_MAX,
  keys: KEYS_MAX,
  values: VALUES_BYTES_MAX,
  logs: LOGS_MAX,
  'idempotency-keys': FIRST_ANSWERS_BYTES_MAX,
  'client-ids': CLIENT_IDS_MAX,
} as const;

export type Table = keyof typeof LIMITS;

export interface TableUsage {
  readonly table: Table;
  readonly used: number;
  readonly limit: number;
}

export function usageOf(used: Readonly<Record<Table, number>>): TableUsage[] {
  return (Object.keys(LIMITS) as Table[]).map((table) => ({
    table,
    used: used[table],
    limit: LIMITS[table],
  }));
}
