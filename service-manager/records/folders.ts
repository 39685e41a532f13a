/** The keys that describe a saved folder, which are a stored format (docs/internals/recipes.md). */

import { ELECTIONS_PREFIX, INTERNAL_PREFIX, parseValue } from '../../core/client/recipes/layout.ts';
import type { Client, KvEntry } from '../../core/index.ts';

export const FOLDERS_PREFIX = `${INTERNAL_PREFIX}folders/`;
export const REPORT_SUFFIX = '@folder';
export const PROBLEM_CHARACTERS_MAX = 300;

export const headKey = (lock: string): string => FOLDERS_PREFIX + lock;

export const hasSave = async (client: Client, lock: string): Promise<boolean> =>
  (await client.kv.get(headKey(lock))) !== null;

/**
 * The ephemeral key in which a holder reports whether its saves succeed. It is among the elections' keys, because a
 * full disk still accepts those. Their readers skip it, since it has no token.
 */
export const reportKey = (lock: string): string => ELECTIONS_PREFIX + lock + REPORT_SUFFIX;

/** The value of that key. */
export interface SaveReport {
  /** Why the holder's changes are not being saved. */
  readonly problem: string | null;
  /** With a problem, whether the path no longer leads to the folder. */
  readonly isLost?: boolean | undefined;
}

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
  /** The room that the files take, in blocks of 4 KiB. Absent in heads written by 0.12.0. */
  readonly blocks?: number;
}

/** A number could mean another save by the time the owner has typed it. */
export const saveName = ({ digest }: Pick<Head, 'digest'>): string => `save-${digest.slice(0, 10)}`;

/** Null if no release that this one knows has written the value. */
export function parseHead(entry: Pick<KvEntry, 'value'>): Head | null {
  const numbers = ['token', 'number', 'firstToken', 'side', 'from', 'savedAt'] as const;
  const head = parseValue<Head>(entry, { digest: 'string' });
  const isValid = head?.format === 1 && numbers.every((name) => Number.isSafeInteger(head[name]));
  return isValid && head.from >= 0 && [0, 1].includes(head.side) ? head : null;
}
