/** Records the crashes of the last hour. Each is a key with that TTL, so the count depends on no node's clock. */

import type { Client } from '../../core/index.ts';
import type { CrashFacts } from '../records/life-cycles.ts';
import { CRASHES_MAX, recordKey } from '../records/life-cycles.ts';
import type { Site } from './resource.ts';

const CRASH_TTL_MS = 3_600_000;

/** It takes a free key, or else the oldest. */
export async function recordCrash({ client, name, node }: Site, cause: string): Promise<void> {
  const { entries } = await client.kv.snapshot(recordKey(name, 'crash@'));
  const revisionOf = (key: string): number => entries.find((entry) => entry.key === key)?.revision ?? 0;
  const keys = Array.from({ length: CRASHES_MAX }, (_, slot) => recordKey(name, `crash@${slot}`));
  const [key] = keys.sort((a, b) => revisionOf(a) - revisionOf(b)) as [string];
  await client.kv.put(key, JSON.stringify({ node, cause } satisfies CrashFacts), { ttlMs: CRASH_TTL_MS });
}

export async function forgetCrashes(client: Client, name: string): Promise<void> {
  const { entries } = await client.kv.snapshot(recordKey(name, 'crash@'));
  await Promise.all(entries.map(({ key }) => client.kv.delete(key)));
}
