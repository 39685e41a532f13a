/**
 * Lasting keys from which a node learns that the owner has continued without its files, by a rescue or by ending its
 * stop on another node. Only that node can tell whether they have changes, which it then keeps and reports.
 */

import { utf8 } from '../../core/base/bytes.ts';
import { crc32c } from '../../core/base/crc32c.ts';
import { hasShape, parseValue } from '../../core/client/recipes/layout.ts';
import type { Client } from '../../core/index.ts';
import { isNewInstallation, type StopRecord } from '../records/by-hand.ts';
import { headKey, parseHead } from '../records/folders.ts';
import { recordKey } from '../records/life-cycles.ts';
import type { FolderStore } from './folder-store.ts';
import type { Site } from './resource.ts';

/** A node may be away during several. */
const RESCUES_MAX = 8;

interface PastRescue {
  /** The term in which the rescued files became the save. */
  readonly token: number;
  /** The term and the content of the save that they replaced. A damaged save has no content. */
  readonly lastToken: number;
  readonly contentId?: string | undefined;
}

const abandonedKey = (name: string, node: string): string =>
  recordKey(name, `abandoned@${crc32c(utf8(node)).toString(16)}`);

export async function recordAbandonedStop(
  client: Client,
  name: string,
  { node, token, machineId }: StopRecord,
): Promise<void> {
  await client.kv.put(abandonedKey(name, node), JSON.stringify({ token, machineId }));
}

async function readRescues(client: Client, name: string): Promise<PastRescue[]> {
  const entry = await client.kv.get(recordKey(name, 'rescues'));
  const list = entry && parseValue<unknown>(entry, {});
  return Array.isArray(list)
    ? list.filter((each) => hasShape(each, { token: 'number', lastToken: 'number' }))
    : [];
}

/** Call it under the lock, before the term's first save and before its key `holder`. */
export async function recordRescue(client: Client, name: string, rescue: PastRescue): Promise<void> {
  const rescues = [...(await readRescues(client, name)), rescue].slice(-RESCUES_MAX);
  await client.kv.put(recordKey(name, 'rescues'), JSON.stringify(rescues));
}

/** Whether the folder's marker is from the term of this stop, or from a later attempt to resume. */
export const hasMarkerOf = async (
  { token }: Pick<StopRecord, 'token'>,
  store: FolderStore,
): Promise<boolean> => ((await store.lastTerm())?.token ?? 0) >= token;

export async function markAbandonedStop({ client, name, node }: Site, store: FolderStore): Promise<void> {
  const entry = await client.kv.get(abandonedKey(name, node));
  const stop = entry && parseValue<Pick<StopRecord, 'token' | 'machineId'>>(entry, { token: 'number' });
  if (stop === null) return;
  // The initial files of a new installation are no edits.
  if (!isNewInstallation(stop, store.machineId) || (await hasMarkerOf(stop, store)))
    await store.markEdits?.(stop.token);
  await client.kv.delete(abandonedKey(name, node));
}

/** Resolves to false while this node is the last holder, so that a rescue may still follow its term. */
export async function markUnsavedBeforeRescue({ client, name }: Site, store: FolderStore): Promise<boolean> {
  const term = await store.lastTerm();
  if (term === null || term.isAhead || term.fingerprint !== null || !store.markIfDifferent) return true;
  const [holder, head, early] = await Promise.all([
    client.kv
      .get(recordKey(name, 'holder'))
      .then((entry) => entry && parseValue<{ token: number }>(entry, {})),
    client.kv.get(headKey(name)).then((entry) => entry && parseHead(entry)),
    readRescues(client, name),
  ]);
  const hasSuccessor = Math.max(holder?.token ?? 0, head?.token ?? 0) > term.token;
  // The successor may have written its keys between those reads.
  const rescues = hasSuccessor ? await readRescues(client, name) : early;
  const rescue = rescues.find(({ lastToken, token }) => lastToken <= term.token && term.token < token);
  if (rescue !== undefined) await store.markIfDifferent(rescue.contentId);
  return hasSuccessor || rescue !== undefined;
}
