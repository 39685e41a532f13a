/** Reads one version of a service's files: a save in the cluster, or a folder on this node. */

import type { Client } from '../../core/index.ts';
import { CommandError, EXIT } from '../../host/process/exit.ts';
import { type Head, saveName } from '../records/folders.ts';
import { DamageError, hashBlocks, type Saved } from './format.ts';
import { readIndex } from './history-index.ts';
import { ChangedError, fingerprintOf, type LocalFolder, showPath } from './local-folder.ts';
import { readMarker } from './markers.ts';
import { type Entries, readHead, replay, type SavePosition, type Sink } from './replay.ts';
import { type Summarized, type Summary, summarize } from './summaries.ts';
import { Totals } from './walk.ts';

const ATTEMPTS_MAX = 5;

export interface Version {
  readonly entries: Entries;
  /** The time of the save, or of a folder's latest change, in milliseconds since 1970. */
  readonly savedAt: number;
  /** The save's name, if it was chosen by a time. */
  readonly name?: string;
}

/** Writes the files to `sink`. After a ChangedError, another attempt with an empty sink may succeed. */
export type Source = (sink: Sink | null) => Promise<Version>;

export async function untilUnchanged<T>(read: () => Promise<T>): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await read();
    } catch (error) {
      if (!(error instanceof ChangedError) || attempt === ATTEMPTS_MAX) throw error;
    }
  }
}

export class NoSaveError extends CommandError {
  constructor(name: string, where = '') {
    super(`No folder is saved for "${name}"${where}`, EXIT.no);
  }
}

/** It needs no lock, and does not disturb the holder. */
async function readChain<T>(client: Client, name: string, read: (head: Head) => Promise<T>): Promise<T> {
  const { head } = await readHead(client, name);
  if (head === null) throw new NoSaveError(name);
  try {
    return await read(head);
  } catch (error) {
    // The holder may have replaced the chain, and trimmed this one.
    const now = error instanceof DamageError ? (await readHead(client, name)).head : head;
    throw now?.side === head.side && now.from === head.from
      ? error
      : new ChangedError('the save keeps being replaced while it is read');
  }
}

async function readEntries(
  client: Client,
  name: string,
  save: SavePosition,
  sink: Sink | null,
): Promise<Entries> {
  return (await replay(client, name, save, { sink, signal: new AbortController().signal })).entries;
}

export function lastSave(client: Client, name: string): Source {
  return (sink) =>
    readChain(client, name, async (head) => ({
      entries: await readEntries(client, name, head, sink),
      savedAt: head.savedAt,
    }));
}

const isSameChain = (one: SavePosition, other: SavePosition): boolean =>
  one.side === other.side && one.from === other.from;

/** Oldest first. The index is read after the head, so it may already have the head's chain, and later ones. */
async function listChains(client: Client, name: string, head: Head): Promise<SavePosition[]> {
  const { chains } = await readIndex(client, name);
  const current = chains.findIndex((chain) => isSameChain(chain, head));
  return [...(current < 0 ? chains : chains.slice(0, current)), head];
}

/** One damaged chain must not hide the others. */
const orDamage = (read: Promise<Summarized>): Promise<Summarized | DamageError> =>
  read.catch((error: unknown) => (error instanceof DamageError ? error : Promise.reject(error)));

export interface ListedSave extends Summary {
  /** Whether the head names it. */
  readonly isLast: boolean;
}

/** The saves that the cluster still has, in the order in which they committed. There is at least one. */
export function listSaves(
  client: Client,
  name: string,
  onDamage: (error: Error) => void,
): Promise<ListedSave[]> {
  const list = async (head: Head): Promise<ListedSave[]> => {
    const saves: ListedSave[] = [];
    let before: Entries | undefined;
    for (const chain of await listChains(client, name, head)) {
      const result = await orDamage(summarize(client, name, chain, before));
      if (!(result instanceof DamageError)) {
        for (const save of result.saves) saves.push({ ...save, isLast: save.digest === head.digest });
        before = result.entries;
      } else if (chain === head && saves.length === 0) throw result;
      // A chain that the holder has dropped meanwhile is not damaged.
      else if ((await listChains(client, name, head)).some((each) => isSameChain(each, chain)))
        onDamage(result);
    }
    return saves;
  };
  return untilUnchanged(() => readChain(client, name, list));
}

export const SAVE_NAME = /^save-[\da-f]{10}$/;

export async function readListedSave(
  client: Client,
  name: string,
  save: Summary,
  sink: Sink | null,
): Promise<Version> {
  return { entries: await readEntries(client, name, save, sink), savedAt: save.changedAt };
}

export function earlierSave(client: Client, name: string, version: string): Source {
  return (sink) =>
    readChain(client, name, async (head) => {
      let cause = '';
      for (const chain of (await listChains(client, name, head)).reverse()) {
        const result = await orDamage(summarize(client, name, chain));
        if (result instanceof DamageError) cause = `; ${result.message}`;
        else
          for (const save of result.saves)
            if (saveName(save) === version) return readListedSave(client, name, save, sink);
      }
      throw new Error(`${version} is not among the saves that the cluster still has${cause}`);
    });
}

/** Nothing pauses a program that writes there, so the result counts only if no file has changed meanwhile. */
export function filesIn(folder: LocalFolder): Source {
  return async (sink) => {
    const listing = await folder.list();
    const [unreadable] = listing.unreadable.keys();
    if (unreadable !== undefined) throw new Error(`this user cannot read ${showPath(unreadable)}; use sudo`);
    const phase = (await readMarker(folder))?.phase ?? 'held';
    if (phase !== 'held')
      throw new Error(`${folder.path} is incomplete, because a takeover has begun to replace its files`);
    const entries = new Map<string, Saved>();
    for (const [path, item] of listing) {
      if (item.entry.type === 'file') await sink?.resize(path, item.entry.size);
      const hashes: Buffer[] = [];
      let at = 0;
      for await (const chunk of folder.read(path, item)) {
        hashes.push(hashBlocks(chunk));
        await sink?.write(path, at, chunk);
        at += chunk.length;
      }
      entries.set(path, { entry: item.entry, hashes: Buffer.concat(hashes), stamp: '', isSettled: false });
    }
    if (fingerprintOf(await folder.list()) !== fingerprintOf(listing))
      throw new ChangedError(`${folder.path} keeps changing while it is read`);
    return { entries, savedAt: new Totals(entries.values()).changedAt };
  };
}
