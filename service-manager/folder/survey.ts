/** Tells an owner what of a folder will follow its service, and what will not. */

import { readlink } from 'node:fs/promises';
import { basename, resolve } from 'node:path/posix';
import { shellWord } from '../../host/parsing/paths.ts';
import { formatSize } from '../../host/parsing/sizes.ts';
import { compileExclusions, JOURNAL_SUFFIX, NEVER_SAVED } from './exclusions.ts';
import { FOLDER_BYTES_MAX, FOLDER_ENTRIES_MAX, ROOT } from './format.ts';
import { findExcess, LocalFolder, type Place, parentOf, showPath, unlessMissing } from './local-folder.ts';
import { type Found, Totals, walk } from './walk.ts';

const PATHS_SHOWN_MAX = 3;
/** A wrong path, such as that of a media library, must not take minutes. */
const ENTRIES_MAX = 5 * FOLDER_ENTRIES_MAX;
const PROGRAM_FOLDER = /^(?:.*?\/)??(node_modules|\.?venv|site-packages|vendor|\.npm)(?=\/)/s;
const PROGRAM_ENTRIES_MIN = 1_000;

/** A file that matches `sign` shows that its folder has such a database. The paths there that match `parts` belong together. */
const DATABASES = [
  {
    kind: 'LevelDB or RocksDB',
    sign: /^MANIFEST-\d+$/,
    parts: /^(CURRENT|MANIFEST-\d+|\d+\.(log|ldb|sst))$/,
  },
  {
    kind: 'PostgreSQL',
    sign: /^PG_VERSION$/,
    parts: /^(PG_VERSION|base|global|pg_(wal|xact|multixact))(\/|$)/,
  },
  {
    kind: 'MariaDB or MySQL',
    sign: /^ibdata1$/,
    parts: /^(ibdata|ib_logfile|#innodb_redo|aria_log|undo_?\d)|\.ibd$/,
  },
  { kind: 'Redis', sign: /\.aof\.manifest$/, parts: /\.aof\.(manifest|\d+\.(base|incr)\.(rdb|aof))$/ },
  { kind: 'MongoDB', sign: /^WiredTiger$/, parts: /^(WiredTiger(\.turtle)?|journal)(\/|$)|\.wt$/ },
] as const;

export interface Survey {
  /** Why the folder is too large to save; null if it is not. */
  readonly excess: string | null;
  readonly notes: readonly string[];
  readonly warnings: readonly string[];
}

const count = (value: number): string => value.toLocaleString('en');
export const countFiles = (files: number): string => `${files} ${files === 1 ? 'file' : 'files'}`;

function some(texts: readonly string[]): string {
  const more = texts.length - PATHS_SHOWN_MAX;
  return texts.slice(0, PATHS_SHOWN_MAX).join(', ') + (more > 0 ? ` and ${count(more)} more` : '');
}

export async function surveyFolder({ path, patterns }: Place): Promise<Survey> {
  const folder = new LocalFolder(path, patterns);
  const included: Found[] = [];
  const excluded: string[] = [];
  const totals = new Totals();
  const visit = async (found: Found): Promise<boolean> => {
    const isExcluded = await folder.excludes(found.path);
    if (isExcluded) excluded.push(found.path);
    else {
      included.push(found);
      totals.add(found);
    }
    return !isExcluded;
  };
  let seen = 0;
  await walk(
    folder,
    ROOT,
    visit,
    (each) => NEVER_SAVED.test(each) || (!folder.isExcluded(each) && ++seen > ENTRIES_MAX),
  );
  const paths = included.map((found) => found.path);
  const bytesMax = `${FOLDER_BYTES_MAX / 2 ** 20} MiB`;
  const entriesMax = `${count(FOLDER_ENTRIES_MAX)} files and folders`;
  const size =
    totals.files === 0 && excluded.length === 0
      ? `${path} has no files yet. What the service writes there, also when it stops, will follow it, up to ${bytesMax} and ${entriesMax}.`
      : `${path} has ${seen > ENTRIES_MAX ? 'at least ' : ''}${formatSize(totals.bytes, 1_024)} of the ${bytesMax}, and ${count(totals.entries - 1)} of the ${entriesMax}, that can follow a service.`;
  return {
    excess: findExcess(totals),
    notes: [
      size,
      ...patterns.map((pattern) => describePattern(pattern, paths, excluded)),
      ...describePrograms(paths),
    ],
    warnings: [...describeSplits(paths, excluded), ...(await describeLinks(folder, path, included))],
  };
}

function describePattern(pattern: string, included: readonly string[], excluded: readonly string[]): string {
  const matches = compileExclusions([pattern]);
  const staying = excluded
    .filter((path) => matches(path) || matches(path.replace(JOURNAL_SUFFIX, '')))
    .map(showPath);
  const journals = included.filter(matches).map(showPath);
  const effect = staying.length === 0 ? 'excludes nothing here yet' : `leaves ${some(staying)} on this node`;
  const exception =
    journals.length === 0
      ? ''
      : ` It does not apply to ${some(journals)}, because SQLite’s journals follow their database.`;
  return `--exclude ${shellWord(pattern)} ${effect}.${exception}`;
}

function describePrograms(included: readonly string[]): string[] {
  const counts = new Map<string, number>();
  for (const path of included.flatMap((each) => PROGRAM_FOLDER.exec(each)?.[0] ?? []))
    counts.set(path, (counts.get(path) ?? 0) + 1);
  return [...counts]
    .filter(([, entries]) => entries >= PROGRAM_ENTRIES_MIN)
    .map(
      ([path, entries]) =>
        `${showPath(path)} has ${count(entries)} program files and folders, which slow every save and move. If you install them on each node, and the service never adds any itself, add --exclude ${basename(path)}.`,
    );
}

function describeSplits(included: readonly string[], excluded: readonly string[]): string[] {
  return DATABASES.flatMap(({ kind, sign, parts }) => {
    const homes = new Set(
      [...included, ...excluded].filter((path) => sign.test(basename(path))).map(parentOf),
    );
    return [...homes].flatMap((home) => {
      const prefix = home === ROOT ? '' : `${home}/`;
      const isPart = (path: string): boolean =>
        path.startsWith(prefix) && parts.test(path.slice(prefix.length));
      const missing = excluded.filter(isPart).map(showPath);
      if (missing.length === 0 || !included.some(isPart)) return [];
      return `--exclude splits a ${kind} database, which loses data without ${some(missing)}. Use a narrower pattern, or exclude the whole database.`;
    });
  });
}

/** `given` is the folder's path as the owner wrote it, which may itself lead through a link. */
async function describeLinks(
  folder: LocalFolder,
  given: string,
  included: readonly Found[],
): Promise<string[]> {
  const roots = [folder.path, given].map((root) => resolve(Buffer.from(root).toString('latin1')));
  const outside: string[] = [];
  for (const { path } of included.filter(({ type }) => type === 'link')) {
    const target = (await unlessMissing(readlink(folder.at(path), 'latin1'))) ?? '';
    const absolute = resolve(roots[0] as string, parentOf(path), target);
    if (!roots.some((root) => `${absolute}/`.startsWith(`${root}/`)))
      outside.push(`${showPath(path)} to ${showPath(target)}`);
  }
  if (outside.length === 0) return [];
  return [
    `${outside.length === 1 ? 'a link leads' : 'links lead'} outside the folder: ${some(outside)}. A link follows the service without its target, so move the target into the folder, or provide it on every node.`,
  ];
}
