/** Reduces a watch to current values, for a caller that is slower than the writers. */

import type { KvChange } from '../../state-machine/commands.ts';
import type { KvEntry } from '../../wire/client-messages.ts';

/**
 * Reads each changed key again when the caller is ready for it. Dropping outdated changes instead would yield nothing
 * for a key that keeps changing.
 */
export async function* latestChanges(
  changes: AsyncIterable<KvChange>,
  readCurrent: (key: string) => Promise<KvEntry | null>,
): AsyncGenerator<KvChange, void, undefined> {
  /** The entries that were yielded before the watch reached them. */
  const ahead = new Map<string, KvEntry>();
  for await (const change of changes) {
    const { key } = change;
    const current = await readCurrent(key);
    const yielded = ahead.get(key);
    if (current === null || current.revision === change.revision) ahead.delete(key);
    else ahead.set(key, current);
    if (current === null) {
      if (change.value === null) yield change;
    } else if (current.revision !== yielded?.revision || current.value !== yielded.value) yield current;
  }
}
