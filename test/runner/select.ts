// Chooses the test files for a run, and groups them into processes.

import { type Kind, kindOf } from './kinds.ts';

/** Test files that run in one process. */
export interface Group {
  readonly name: string;
  readonly kind: Kind;
  readonly files: readonly string[];
}

/**
 * Returns the tests among `paths` that are of one of the `kinds` and match one of the `filters`, if there are any.
 * A filter is a folder at any depth (`storage`, `gateway`, `test/cli/lock`) or a file, which may be of any kind.
 */
export function selectFiles(
  paths: readonly string[],
  kinds: readonly Kind[],
  filters: readonly string[],
): string[] {
  const tests = paths.filter((path) => kindOf(path) !== undefined).sort();
  const ofKinds = tests.filter((path) => kinds.includes(kindOf(path) as Kind));
  if (filters.length === 0) return ofKinds;
  const matches = filters.flatMap((filter) => {
    const name = filter.replace(/^\.\/|\/$/g, '');
    const found = name.endsWith('.ts')
      ? tests.filter((path) => `/${path}`.endsWith(`/${name}`))
      : ofKinds.filter((path) => `/${path}`.includes(`/${name}/`));
    if (found.length > 0) return found;
    const areas = [...new Set(tests.map(areaOf))];
    if (areas.includes(name))
      throw new Error(`"${filter}" has tests only in other tiers; try npm run test:release -- ${name}`);
    throw new Error(`no test file matches "${filter}"; the areas are ${areas.join(', ')}`);
  });
  return [...new Set(matches)];
}

function areaOf(path: string): string {
  return path.split('/')[1] as string;
}

/**
 * What would affect the tests of every file in the process: hooks, helpers that declare hooks such as
 * `sharedServer(test)`, and listeners on the process.
 */
const PROCESS_WIDE = /\btest\.(?:serial\.)?(?:before|after)|\bshared\w*\(test\b|^process\.on\(/m;

/** An area with fewer quick files is not worth a process of its own. */
const AREA_FILES_MIN = 7;

/** The quick tests of an area share a process, and so do those of all small areas. Every other file has its own. */
export function groupFiles(files: readonly string[], read: (path: string) => string): Group[] {
  const sharing = files.filter((file) => kindOf(file) === 'test' && !PROCESS_WIDE.test(read(file)));
  const areas = Map.groupBy(sharing, areaOf);
  const keyOf = (file: string): string => {
    if (!sharing.includes(file)) return file;
    return (areas.get(areaOf(file)) ?? []).length >= AREA_FILES_MIN ? areaOf(file) : '';
  };
  return [...Map.groupBy(files, keyOf).values()].map((members) => {
    const first = members[0] as string;
    const name = members.length === 1 ? first : [...new Set(members.map(areaOf))].join(', ');
    return { name, kind: kindOf(first) as Kind, files: members };
  });
}
