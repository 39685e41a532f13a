/**
 * Gives a folder's saves and markers another name, as when its virtual address changes.
 *
 * Invariants:
 * - The save keeps its identity, so the same node's files win under the new name as would have under the old one.
 * - The old save is deleted only once the new name has it. An interrupted rename can therefore be repeated.
 */

import { RefusedError } from '../../core/base/errors.ts';
import type { Client, LockHandle } from '../../core/index.ts';
import { CommandError, EXIT } from '../../host/process/exit.ts';
import type { Head } from '../status/folders.ts';
import { removeSaves } from './delete.ts';
import { logName } from './format.ts';
import type { LocalFolder } from './local-folder.ts';
import { readFirstMark, readMarker, updateMarker, writeFirstMark } from './markers.ts';
import { readHead, replay } from './replay.ts';
import { SaveLogs } from './save-logs.ts';

/** Longer than the default lease of a holder that was cut off. */
const LOCK_WAIT_MS = 40_000;
const LOCK_TTL_MS = 30_000;

/** Resolves to false if `from` has no save, as when another node has renamed it. */
export async function renameSaves(
  client: Client,
  from: string,
  to: string,
  waitMs = LOCK_WAIT_MS,
): Promise<boolean> {
  const refuse = (reason: string): Error =>
    new CommandError(`Cannot rename the saves of "${from}" to "${to}": ${reason}`, EXIT.no);
  if (from === to) throw refuse('the names are the same');
  if ((await readHead(client, from)).head === null) return false;
  const holding = async <T>(name: string, work: (lock: LockHandle) => Promise<T>): Promise<T> => {
    const lock = await client.lock(name, { waitMs, ttlMs: LOCK_TTL_MS }).catch(async (error: unknown) => {
      const isHeld = error instanceof RefusedError && (await client.locks.find(name)) !== null;
      throw isHeld ? refuse(`"${name}" has a holder. Disable it on every node first`) : error;
    });
    return work(lock).finally(() => lock.release({ durable: true }).catch(() => {}));
  };
  return holding(from, async (old) => {
    const [{ head }, { head: existing }] = await Promise.all([readHead(client, from), readHead(client, to)]);
    if (head === null) return false;
    if (existing === null) await holding(to, (lock) => copyChain(client, old, head, lock));
    else if (existing.digest !== head.digest)
      throw refuse(
        `both have a save. Keep one with bramble folder export, and then remove it with bramble folder delete`,
      );
    old.signal.throwIfAborted();
    return removeSaves(client, from);
  });
}

async function copyChain(
  client: Client,
  { name, signal }: LockHandle,
  head: Head,
  lock: LockHandle,
): Promise<void> {
  const { side, end } = await replay(client, name, head, { sink: null, signal });
  const logs = new SaveLogs(client, lock, () => {});
  await logs.prepare(side);
  let from: number | null = null;
  for await (const { offset, data } of client.tail(logName(name, side), { from: head.from, signal })) {
    if (from !== null && offset === end - 1) {
      await logs.commit(Buffer.from(data), { ...head, from }, 0);
      return logs.trim(side, from);
    }
    const copied = await logs.append(side, Buffer.from(data));
    from ??= copied;
  }
  throw new CommandError(`Cannot rename the saves of "${name}": their log has changed`, EXIT.no);
}

/** Resolves to true if the folder followed `from`. */
export async function renameMarkers(folder: LocalFolder, from: string, to: string): Promise<boolean> {
  const [marker, first] = [await readMarker(folder), await readFirstMark(folder)];
  if (first?.name === from) await writeFirstMark(folder, { ...first, name: to });
  if (marker?.name === from) await updateMarker(folder, { ...marker, name: to });
  return marker?.name === from || first?.name === from;
}
