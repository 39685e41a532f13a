/** Which paths of a folder are neither saved nor restored. The patterns are a subset of those of .gitignore. */

import { NOT_ASCII, ROOT } from './format.ts';

/** Has bramble's own files, and the copies that it has set aside. */
export const STATE_FOLDER = '.bramble';

export const NEVER_SAVED = /(^|\/)\.bramble$|^lost\+found$/i;
const WILDCARDS: Readonly<Record<string, string>> = {
  '**/': '(?:.*/)?',
  '**': '.*',
  '*': '[^/]*',
  '?': '[^/]',
};

/** Whether this path is excluded. Whatever is below an excluded folder is excluded too, which the caller ensures. */
export type IsExcluded = (path: string) => boolean;

/** A pattern with a slash before its end is relative to the folder. Any other matches a name at every depth. */
export function compileExclusions(patterns: readonly string[]): IsExcluded {
  const expressions = patterns.map((pattern) => {
    const trimmed = pattern.replace(/\/+$/, '');
    const source = trimmed
      .replace(/^\.?\//, '')
      .replace(/\*\*\/?|\[!?[\w.-]+\]|[*?]|[\\^$.+()[\]{}|]/g, (part) =>
        /^\[.+\]$/.test(part) ? part.replace('[!', '[^') : (WILDCARDS[part] ?? `\\${part}`),
      );
    return new RegExp(`${trimmed.includes('/') ? '^' : '(?:^|/)'}${source}$`, 'su');
  });
  return (path) => {
    if (path === ROOT) return false;
    const text =
      expressions.length === 0 || !NOT_ASCII.test(path) ? path : Buffer.from(path, 'latin1').toString();
    return NEVER_SAVED.test(path) || expressions.some((expression) => expression.test(text));
  };
}

/** SQLite keeps the latest transactions of a database beside it, in files with these suffixes. */
export const JOURNAL_SUFFIX = /(?<=[^/])-(wal|shm|journal)$/;

export type Presence = 'file' | 'other' | 'missing';

/** The database whose journal this path is, or null. Names such as `travel-journal` need that file beside them to count. */
export async function databaseOf(
  path: string,
  find: (path: string) => Promise<Presence>,
): Promise<string | null> {
  const database = path.replace(JOURNAL_SUFFIX, '');
  if (database === path || (await find(path)) === 'other') return null;
  const presence = await find(database);
  return presence === 'file' || (presence === 'missing' && /\.(db|sqlite)3?$/i.test(database))
    ? database
    : null;
}
