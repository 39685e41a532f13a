/**
 * Makes a version the last save, under the service's lock. The save has that lock's token, so no node's files continue
 * it, and every node restores it at its next takeover.
 *
 * Invariants:
 * - The save that is replaced is durable in a copy on this node before anything is sent to the cluster.
 * - One fenced transaction commits the new save. An interruption therefore leaves the old files or the new ones.
 */

import { RefusedError } from '../../core/base/errors.ts';
import type { Client, LockHandle } from '../../core/index.ts';
import { CommandError, EXIT } from '../../host/process/exit.ts';
import { areEqualSaves } from '../../service-manager/folder/compare.ts';
import { Draft } from '../../service-manager/folder/draft.ts';
import { DamageError } from '../../service-manager/folder/format.ts';
import { keepSave } from '../../service-manager/folder/keep-save.ts';
import type { LocalFolder } from '../../service-manager/folder/local-folder.ts';
import { type Entries, replay } from '../../service-manager/folder/replay.ts';
import { headOf, SaveLogs } from '../../service-manager/folder/save-logs.ts';
import { lastSave } from '../../service-manager/folder/sources.ts';
import { findUnitOwners } from '../../service-manager/units/unit-container.ts';
import { reviewPrepared } from './review-folder.ts';
import { type Snapshot, withOwnersOf } from './snapshot.ts';

export interface Replacement {
  readonly client: Client;
  readonly lock: LockHandle;
  /** The service's folder on this node. Only its state folder is changed. */
  readonly home: LocalFolder;
  readonly snapshot: Snapshot;
  /** The users who may have prepared the files; null if the owners are the service's own. */
  readonly preparedBy: readonly number[] | null;
  warn(text: string): void;
}

/** Resolves to the name of the copy with the replaced save; null if there was none to read, or it had the same content. */
export async function replaceSave(request: Replacement): Promise<string | null> {
  const { client, lock, home, snapshot, preparedBy, warn } = request;
  const { name, token, signal } = lock;
  const logs = new SaveLogs(client, lock, ({ message }) => warn(`${message}; retrying`));
  const { head, revision } = await logs.readHead();
  const base =
    head &&
    (await replay(client, name, head, { sink: null, signal }).catch((error: unknown) => {
      if (!(error instanceof DamageError)) throw error;
      warn(
        `Warning: the last save cannot be kept, because ${error.message}. Each node keeps its own files as an original copy.`,
      );
      return null;
    }));
  const copy =
    base === null || areEqualSaves(base.entries, snapshot.entries)
      ? null
      : await keepLastSave(request, base.entries);
  const model = base?.entries ?? (await home.list().catch(() => new Map()));
  const entries = preparedBy === null ? snapshot.entries : withOwnersOf(model, snapshot.entries, preparedBy);
  if (preparedBy !== null) for (const text of reviewPrepared(model, entries)) warn(`Warning: ${text}`);
  const side = base?.side ?? 1 - (head?.side ?? 1);
  if (base === null) await logs.prepare(side);
  const draft = new Draft({ base, side, token, batch: 1, append: (record) => logs.append(side, record) });
  // With a stamp that the chain does not have, the draft compares every entry.
  const listing = new Map([...entries].map(([path, { entry }]) => [path, { entry, stamp: 'restored' }]));
  await draft.update(listing, (path) => snapshot.contents.get(path) ?? [], true);
  const savedAt = Date.now();
  const { record, chain } = await draft.finish({ savedAt, isRestore: true });
  // With a new first token, every node sets its files aside for good.
  const firstToken = head === null || base === null ? token : head.firstToken;
  await logs
    .commit(record, headOf(chain, { token, number: 1, firstToken, savedAt }), revision)
    .catch((error: Error) => {
      if (error instanceof RefusedError) throw error;
      throw new CommandError(
        `The restore of "${name}" may or may not have taken effect: ${error.message}. It is safe to repeat it`,
        EXIT.unknown,
      );
    });
  return copy;
}

async function keepLastSave({ client, lock, home }: Replacement, save: Entries): Promise<string> {
  try {
    return await keepSave(
      home,
      'replaced',
      save,
      lastSave(client, lock.name),
      await findUnitOwners(lock.name),
    );
  } catch (error) {
    if ((error as NodeJS.ErrnoException).syscall === undefined) throw error;
    throw new Error(
      `this node cannot keep the present files, so they stay in use: ${(error as Error).message}`,
    );
  }
}
