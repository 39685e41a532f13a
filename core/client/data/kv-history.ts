/** Reads the earlier values of a key from the changes that the servers keep for watches. */

import { KV_CHANGES_KEPT } from '../../base/limits.ts';
import type { KvChange } from '../../state-machine/commands.ts';
import { isHistoryTrimmed } from '../request/listing-restarts.ts';
import type { Reader } from '../request/reader.ts';
import { changesBetween, readPage } from './listing.ts';

/** The changes of one key that the servers still have. */
export interface KvHistory {
  /** Oldest first, up to the current value. A deletion has the value null. */
  readonly changes: readonly KvChange[];
  /** Changes up to this revision may be missing. It is 0 if the history is complete. */
  readonly compactedRevision: number;
}

export async function readHistory(reader: Reader, key: string, action: string): Promise<KvHistory> {
  // A key sorts before all others that begin with it.
  const { revision: until, entries } = await readPage(reader, key, '', 1);
  let history: KvHistory = { changes: [], compactedRevision: until };
  // The servers do not report their oldest revision, and large values or new writes raise it. So search for it.
  let low = Math.max(0, until - KV_CHANGES_KEPT);
  for (
    let since = low;
    since < history.compactedRevision;
    since = Math.floor((low + history.compactedRevision) / 2)
  ) {
    try {
      const changes: KvChange[] = [];
      for await (const change of changesBetween(
        reader,
        { action },
        { prefix: key, since, until, signal: undefined },
      ))
        if (change.key === key) changes.push(change);
      history = { changes, compactedRevision: since };
    } catch (error) {
      if (!isHistoryTrimmed(error)) throw error;
      low = since + 1;
    }
  }
  const [current] = entries;
  if (history.changes.length > 0 || current?.key !== key) return history;
  return { ...history, changes: [{ key, value: current.value, revision: current.revision }] };
}
