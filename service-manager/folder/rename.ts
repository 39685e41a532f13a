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
import type { Head } from '../records/folders.ts';
import { removeSaves } from './delete.ts';
import { DamageError, logName } from './format.ts';
import { keptByRoom, readFreeBytes } from './history-budget.ts';
import { type EarlierChain, FORMER_NAMES_MAX, readIndex } from './history-index.ts';
import { HistoryKeeper } from './history-keeper.ts';
import type { LocalFolder } from './local-folder.ts';
import { readFirstMark, readMarker, updateMarker, writeFirstMark } from './markers.ts';
import { type Chain, readHead, replay } from './replay.ts';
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
  warn: (text: string) => void = () => {},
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
    if (existing === null) await holding(to, (lock) => copySaves(client, old, head, lock, warn));
    else if (existing.digest !== head.digest)
      throw refuse(
        `both have a save. Keep one with bramble folder export, and then remove it with bramble folder delete`,
      );
    old.signal.throwIfAborted();
    return removeSaves(client, from, old);
  });
}

async function copySaves(
  client: Client,
  old: LockHandle,
  head: Head,
  lock: LockHandle,
  warn: (text: string) => void,
): Promise<void> {
  const options = { sink: null, signal: old.signal };
  const logs = new SaveLogs(client, lock, () => {});
  // An interrupted rename has left its records behind.
  await new HistoryKeeper({ logs, clock: client.clock }).tidy();
  const current = await replay(client, old.name, head, options);
  const index = await readIndex(client, old.name);
  const chains: EarlierChain[] = [];
  // A server first writes each record twice.
  for (const earlier of keptByRoom(index.chains, current, (await readFreeBytes(client)) / 2)) {
    const chain = await replay(client, old.name, earlier, options).catch((error: unknown) =>
      error instanceof DamageError ? null : Promise.reject(error),
    );
    if (chain === null) continue;
    const { from, last } = await copyUpToLast(client, old, chain, logs);
    chains.push({ ...earlier, from, end: (await logs.append(chain.side, last)) + 1 });
  }
  if (chains.length < index.chains.length)
    warn(
      `Warning: dropping some earlier saves of "${old.name}", because they are damaged or a server’s disk has no room to copy them.`,
    );
  const { from, last } = await copyUpToLast(client, old, current, logs);
  const formerNames = [...new Set([old.name, ...index.formerNames])].slice(0, FORMER_NAMES_MAX);
  await logs.commit(last, { ...head, from }, 0, { chains, formerNames });
}

/** Resolves to the offset at which the copy begins, and to the chain's last record, which the caller appends. */
async function copyUpToLast(
  client: Client,
  { name, signal }: LockHandle,
  chain: Chain,
  logs: SaveLogs,
): Promise<{ from: number; last: Buffer }> {
  const { side, end } = chain;
  await logs.prepare(side);
  let from: number | null = null;
  for await (const { offset, data } of client.tail(logName(name, side), { from: chain.from, signal })) {
    if (from !== null && offset === end - 1) return { from, last: Buffer.from(data) };
    const copied = await logs.append(side, Buffer.from(data));
    from ??= copied;
  }
  throw new CommandError(`Cannot rename the saves of "${name}": their log has changed`, EXIT.no);
}

/** Resolves to true if the folder followed `from`. */
export async function renameMarkers(folder: LocalFolder, from: string, to: string): Promise<boolean> {
  const marker = await readMarker(folder);
  const first = await readFirstMark(folder);
  if (first?.name === from) await writeFirstMark(folder, { ...first, name: to });
  if (marker?.name === from) await updateMarker(folder, { ...marker, name: to });
  return marker?.name === from || first?.name === from;
}
