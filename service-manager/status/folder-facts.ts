/** Derives the facts for `status`, the console and the metrics from the keys that describe the saved folders. */

import { setTimeout as sleep } from 'node:timers/promises';
import { ELECTIONS_PREFIX, parseValue } from '../../core/client/recipes/layout.ts';
import type { Client, KvEntry } from '../../core/index.ts';
import {
  FOLDERS_PREFIX,
  PROBLEM_CHARACTERS_MAX,
  parseHead,
  REPORT_SUFFIX,
  reportKey,
  type SaveReport,
} from '../records/folders.ts';
import type { FolderFacts } from './facts.ts';

/** A new holder writes its report within this time. */
const REPORT_WAIT_MS = 500;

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
        parseValue<Record<keyof SaveReport, unknown>>(entry, {}),
      ]),
  );
  const names = [...new Set([...savedAt.keys(), ...reports.keys()])].sort();
  const silent = await withSilentHolder(
    client,
    names.filter((name) => !reports.has(name)),
  );
  return names.map((name) => {
    const time = savedAt.get(name);
    const { problem: reported, isLost } = reports.get(name) ?? {};
    const unreported = silent.has(name) ? 'the holder runs without --folder' : null;
    return {
      name,
      savedMsAgo: time === undefined ? null : Math.max(0, Date.now() - time),
      problem:
        typeof reported === 'string' ? reported.slice(0, PROBLEM_CHARACTERS_MAX).toWellFormed() : unreported,
      ...(typeof isLost === 'boolean' && { isLost }),
      ...(silent.has(name) && { isUnused: true }),
    };
  });
}
