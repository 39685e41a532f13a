/** Reads one version of a service's files: a save in the cluster, or a folder on this node. */

import type { Client } from '../../core/index.ts';
import { CommandError, EXIT } from '../../host/process/exit.ts';
import type { Head } from '../status/folders.ts';
import { DamageError, hashBlocks } from './format.ts';
import { ChangedError, fingerprintOf, type LocalFolder, showPath } from './local-folder.ts';
import { readMarker } from './markers.ts';
import { type Entries, readHead, replay, type Saved, type Sink, type Summary } from './replay.ts';
import { Totals } from './walk.ts';

const ATTEMPTS_MAX = 5;

export interface Version {
  readonly entries: Entries;
  /** The time of the save, or of a folder's latest change, in milliseconds since 1970. */
  readonly savedAt: number;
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

async function readSave(client: Client, name: string, head: Head, sink: Sink | null): Promise<Version> {
  const { entries } = await replay(client, name, head, { sink, signal: new AbortController().signal });
  return { entries, savedAt: head.savedAt };
}

async function summarize(client: Client, name: string, head: Head): Promise<Summary[]> {
  const saves: Summary[] = [];
  const onSave = (save: Summary) =>
    saves.push(save.digest === head.digest ? { ...save, changedAt: head.savedAt } : save);
  await replay(client, name, head, { sink: null, signal: new AbortController().signal, onSave });
  return saves;
}

export function lastSave(client: Client, name: string): Source {
  return (sink) => readChain(client, name, (head) => readSave(client, name, head, sink));
}

/** The saves of the current chain, oldest first. */
export function listSaves(client: Client, name: string): Promise<Summary[]> {
  return untilUnchanged(() => readChain(client, name, (head) => summarize(client, name, head)));
}

/** A number could mean another save by the time the owner has typed it. */
export const saveName = ({ digest }: Summary): string => `save-${digest.slice(0, 10)}`;
export const SAVE_NAME = /^save-[\da-f]{10}$/;

export function earlierSave(client: Client, name: string, version: string): Source {
  return (sink) =>
    readChain(client, name, async (head) => {
      const save = (await summarize(client, name, head)).find((each) => saveName(each) === version);
      if (save === undefined) throw new Error(`${version} is not among the saves that the cluster still has`);
      return readSave(client, name, { ...head, digest: save.digest, savedAt: save.changedAt }, sink);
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
