/** Visits everything below a folder, each folder before its content. It follows no symbolic link. */

import { constants } from 'node:fs';
import { isMissing, readAhead, slices, tryEach } from './file-calls.ts';
import { blockCount, type Entry, ROOT } from './format.ts';

const TYPES: Readonly<Record<number, Entry['type']>> = {
  [constants.S_IFREG]: 'file',
  [constants.S_IFDIR]: 'folder',
  [constants.S_IFLNK]: 'link',
};

export interface Found extends Pick<Entry, 'mode' | 'uid' | 'gid' | 'mtimeUs'> {
  readonly path: string;
  /** `special` is a socket, a FIFO or a device. */
  readonly type: Entry['type'] | 'special';
  readonly size: number;
  readonly device: string;
  /** The inode's number, its size and its two times. */
  readonly stamp: string;
}

interface Tree {
  at(path: string): Buffer | string;
}

export const childOf = (parent: string, name: string): string =>
  parent === ROOT ? name : `${parent}/${name}`;

function parse(path: string, line: string): Found {
  let at = 0;
  const next = (): string => {
    const from = at;
    at = line.indexOf(' ', at) + 1;
    return line.slice(from, at - 1);
  };
  const mode = Number(next());
  const uid = Number(next());
  const gid = Number(next());
  const device = next();
  const stamp = line.slice(at);
  // The inode counts only as a part of the stamp.
  next();
  const size = Number(next());
  const mtimeNs = next();
  const limitUs = Number.MAX_SAFE_INTEGER;
  const mtimeUs = Math.max(-limitUs, Math.min(limitUs, Number(mtimeNs.slice(0, -3)) || 0));
  return {
    path,
    type: TYPES[mode & constants.S_IFMT] ?? 'special',
    mode: mode & 0o7777,
    uid,
    gid,
    device,
    size,
    mtimeUs,
    stamp,
  };
}

/** `visit` begins with `root`, and returns whether to enter a folder. Paths that vanish, or that `skips` names, are left out. */
export async function walk(
  tree: Tree,
  root: string,
  visit: (found: Found) => boolean | Promise<boolean>,
  skips: (path: string) => boolean = () => false,
): Promise<void> {
  const isThere = <T>(result: T | Error): result is T => {
    if (result instanceof Error && !isMissing(result)) throw result;
    return !(result instanceof Error);
  };
  const folders: string[] = [];
  const at = (path: string): Buffer | string => tree.at(path);
  const stat = (paths: readonly string[]) => tryEach<string>('lstat', paths.map(at), { bigint: true });
  const visitAll = async (all: readonly string[]): Promise<void> => {
    for await (const [paths, lines] of readAhead(slices(all), stat)) {
      for (let index = 0; index < paths.length; index++) {
        const line = lines[index] as string | Error;
        if (!isThere(line)) continue;
        const found = parse(paths[index] as string, line);
        const enters = visit(found);
        if ((typeof enters === 'boolean' ? enters : await enters) && found.type === 'folder')
          folders.push(found.path);
      }
    }
  };
  await visitAll([root]);
  for (const parents of slices(folders)) {
    const lists = await tryEach<string[]>('readdir', parents.map(at), { encoding: 'latin1' });
    const children: string[] = [];
    for (const [index, names] of lists.entries())
      if (isThere(names)) for (const name of names) children.push(childOf(parents[index] as string, name));
    await visitAll(children.filter((path) => !skips(path)));
  }
}

/** Groups paths by their depth, the shallowest first, so that no group has both a folder and its content. */
export function byDepth(paths: readonly string[]): string[][] {
  const levels: string[][] = [];
  for (const path of paths) {
    const depth = path === ROOT ? 0 : path.split('/').length;
    levels[depth] ??= [];
    levels[depth].push(path);
  }
  return Object.values(levels);
}

/** Adds up entries. */
export class Totals {
  entries = 0;
  /** Includes the links. */
  files = 0;
  bytes = 0;
  /** The room on a disk, in blocks of 4 KiB. */
  blocks = 0;
  /** The latest modification, in milliseconds since 1970. */
  changedAt = 0;

  constructor(items: Iterable<{ readonly entry: Entry }> = []) {
    for (const { entry } of items) this.add(entry);
  }

  add(entry: Entry | Found): void {
    if (entry.type === 'special') return;
    this.entries++;
    if (entry.type !== 'folder') this.files++;
    if (entry.type === 'file') this.bytes += entry.size;
    this.blocks += entry.type === 'file' ? blockCount(entry.size) : 1;
    this.changedAt = Math.max(this.changedAt, Math.floor(entry.mtimeUs / 1_000));
  }
}

export async function measure(
  tree: Tree,
  root: string,
  skips?: (path: string) => boolean,
  datesRoot = true,
): Promise<Totals> {
  const totals = new Totals();
  const add = (found: Found): boolean => {
    totals.add(datesRoot || found.path !== root ? found : { ...found, mtimeUs: 0 });
    return true;
  };
  await walk(tree, root, add, skips);
  return totals;
}
