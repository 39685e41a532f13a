/** Reads the keys of a backup file, for `kv export --backup`. */

import type { ScannedKey } from '../../core/client/data/listing.ts';
import { limitHeapGrowth } from '../../host/process/heap-growth.ts';
import { BackupReader } from './backup-file.ts';
import { readState } from './restore.ts';

/** Keeps a page of the largest values at a few megabytes. */
const PAGE_KEYS = 64;

/** Yields pages as `kv.scan` does. A key has the TTL that it had left when the backup was taken. */
export async function* scanBackup(path: string, prefix: string): AsyncGenerator<readonly ScannedKey[]> {
  limitHeapGrowth();
  const file = await BackupReader.open(path);
  const { image } = await file.decodeBlock(readState).finally(() => file.close());
  const lifetimes = new Map<string, Pick<ScannedKey, 'ttlMs' | 'bound'>>();
  for (const { key, atMs } of image.keyExpiries)
    lifetimes.set(key, { ttlMs: Math.max(1, Math.ceil(atMs - image.timeMs)) });
  for (const { key } of image.ephemeralKeys) lifetimes.set(key, { bound: true });
  const entries = image.entries.filter(({ key }) => key.startsWith(prefix));
  for (let low = 0; low < entries.length; low += PAGE_KEYS)
    yield entries.slice(low, low + PAGE_KEYS).map((entry) => ({ ...entry, ...lifetimes.get(entry.key) }));
}
