/**
 * The keys that describe a saved folder, which are a stored format (docs/internals/recipes.md), and the facts that
 * `status`, the console and the metrics derive from them.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { ELECTIONS_PREFIX, INTERNAL_PREFIX, parseValue } from '../../core/client/recipes/layout.ts';
import type { Client, KvEntry } from '../../core/index.ts';
import type { FolderFacts } from './facts.ts';

const FOLDERS_PREFIX = `${INTERNAL_PREFIX}folders/`;
const REPORT_SUFFIX = '@folder';
export const PROBLEM_CHARACTERS_MAX = 300;
/** A new holder writes its report within this time. */
const REPORT_WAIT_MS = 500;

export const headKey = (lock: string): string => FOLDERS_PREFIX + lock;

/**
 * The ephemeral key in which a holder reports whether its saves succeed. It is among the elections' keys, because a
 * full disk still accepts those. Their readers skip it, since it has no token.
 */
export const reportKey = (lock: string): string => ELECTIONS_PREFIX + lock + REPORT_SUFFIX;

/** A save is identified by its holder's fencing token, and a number that increases during that holder's term. */
export interface SaveId {
  readonly token: number;
  readonly number: number;
}

/** Names the last complete save. */
export interface Head extends SaveId {
  readonly format: number;
  /** The token of the holder whose files were the first, or who last dropped files that the service had not deleted. */
  readonly firstToken: number;
  /** Which of the folder's two logs has the save, and the offset at which its chain begins. */
  readonly side: number;
  readonly from: number;
  /** The hash of the chain up to this save. */
  readonly digest: string;
  /** Milliseconds since 1970 on the holder's clock. It is only displayed. */
  readonly savedAt: number;
  /** The room that the files take, in blocks of 4 KiB. Release 0.12.0 neither writes nor reads it. */
  readonly blocks?: number;
}

/** Null if no release that this one knows has written the value. */
export function parseHead(entry: Pick<KvEntry, 'value'>): Head | null {
  const numbers = ['token', 'number', 'firstToken', 'side', 'from', 'savedAt'] as const;
  const head = parseValue<Head>(entry, { digest: 'string' });
  const isValid = head?.format === 1 && numbers.every((name) => Number.isSafeInteger(head[name]));
  return isValid && head.from >= 0 && [0, 1].includes(head.side) ? head : null;
}

/**
 * Those of the locks whose holder writes no report. A holder that has just begun or ended has none either, and neither
 * has one that died in the queue, whose address a new leader does not know.
 */
async function withSilentHolder(client: Client, names: readonly string[]): Promise<Set<string>> {
  const readHolders = async (): Promise<Map<number, string>> =>
    new Map(
      (await client.locks.list())
        .filter(({ lock }) => names.includes(lock))
        .flatMap(({ lock, grants }) =>
          grants.flatMap(({ token, remainingMs, address }) =>
            remainingMs > 0 && address ? [[token, lock] as const] : [],
          ),
        ),
    );
  const before = names.length === 0 ? new Map() : await readHolders();
  if (before.size === 0) return new Set();
  await sleep(REPORT_WAIT_MS);
  const reported = new Set((await client.kv.snapshot(ELECTIONS_PREFIX)).entries.map(({ key }) => key));
  return new Set(
    [...(await readHolders())].flatMap(([token, name]) =>
      before.get(token) === name && !reported.has(reportKey(name)) ? name : [],
    ),
  );
}

/** `elections` has the keys below ELECTIONS_PREFIX, if the caller has already read them. */
export async function readFolders(client: Client, elections?: readonly KvEntry[]): Promise<FolderFacts[]> {
  const read = async (prefix: string): Promise<readonly KvEntry[]> =>
    (await client.kv.snapshot(prefix)).entries;
  const [heads, others] = await Promise.all([read(FOLDERS_PREFIX), elections ?? read(ELECTIONS_PREFIX)]);
  const savedAt = new Map(
    heads.map((entry) => [entry.key.slice(FOLDERS_PREFIX.length), parseHead(entry)?.savedAt]),
  );
  const reports = new Map(
    others
      .filter(({ key }) => key.endsWith(REPORT_SUFFIX))
      .map((entry) => [
        entry.key.slice(ELECTIONS_PREFIX.length, -REPORT_SUFFIX.length),
        parseValue<{ problem?: unknown }>(entry, {})?.problem,
      ]),
  );
  const names = [...new Set([...savedAt.keys(), ...reports.keys()])].sort();
  const silent = await withSilentHolder(
    client,
    names.filter((name) => !reports.has(name)),
  );
  return names.map((name) => {
    const [time, reported] = [savedAt.get(name), reports.get(name)];
    const unreported = silent.has(name) ? 'the holder runs without --folder' : null;
    return {
      name,
      savedMsAgo: time === undefined ? null : Math.max(0, Date.now() - time),
      problem:
        typeof reported === 'string' ? reported.slice(0, PROBLEM_CHARACTERS_MAX).toWellFormed() : unreported,
    };
  });
}
