/** Digests the contents of some files and folders. It reads a file again only after that has changed. */

import type { Stats } from 'node:fs';
import { readdir, readFile, stat } from 'node:fs/promises';
import type { Installation } from '../records/set-ups.ts';

export type Digest = (content: string | Uint8Array) => string;

const ENTRIES_MAX = 2_000;
/** A larger file is data, such as a blocklist, and only its size counts. */
const FILE_BYTES_MAX = 8 * 1024 * 1024;
/** A package's upgrade and an editor leave these behind, and bramble writes the guard itself. */
const IGNORED = /(\.(dpkg|ucf)-\w+|\.swp|~|\/zz-bramble-guard\.conf)$/;

/** A service could not read such a file either, so it counts as missing. */
const unlessUnreadable = <T>(call: Promise<T>): Promise<T | null> =>
  call.catch((error: NodeJS.ErrnoException) => (error.syscall === undefined ? Promise.reject(error) : null));

const identityOf = ({ dev, ino }: Stats): string => `${dev} ${ino}`;

/** Changes whenever the file does. */
export const stampOf = (stats: Stats | null): string =>
  stats === null ? '' : `${identityOf(stats)} ${stats.size} ${stats.ctimeMs}`;

export const statOrNull = (path: string): Promise<Stats | null> => unlessUnreadable(stat(path));

interface File {
  readonly path: string;
  readonly stamp: string;
  readonly digest: string;
}

export class FileDigests {
  /** How many files and folders the last call has visited. */
  entries = 0;
  readonly #digest: Digest;
  #known = new Map<string, File>();

  constructor(digest: Digest) {
    this.#digest = digest;
  }

  /** `folder` follows the service, so it is left out: a standby's copy of it is always stale. */
  async read(roots: readonly string[], folder: string | null): Promise<Omit<Installation, 'version'>> {
    const skipped = folder === null ? null : await statOrNull(folder);
    const paths: Record<string, string> = {};
    const all: File[] = [];
    this.entries = 0;
    for (const root of roots.filter((root) => folder === null || !root.startsWith(`${folder}/`))) {
      const files = await this.#walk(root, skipped === null ? [] : [identityOf(skipped)]);
      if (files.length > 0)
        paths[root] = this.#digest(files.map(({ path, digest }) => path + digest).join('\0'));
      all.push(...files);
    }
    this.#known = new Map(all.map((file) => [file.path, file]));
    return { paths, files: Object.fromEntries(all.map(({ path, digest }) => [path, digest])) };
  }

  /** It follows links, as the service does. `skipped` includes the parent folders, to which a link may lead back. */
  async #walk(path: string, skipped: readonly string[]): Promise<File[]> {
    if (IGNORED.test(path) || this.entries >= ENTRIES_MAX) return [];
    this.entries++;
    const stats = await statOrNull(path);
    if (stats?.isFile()) return this.#readFile(path, stats);
    if (!stats?.isDirectory() || skipped.includes(identityOf(stats))) return [];
    const files: File[] = [];
    for (const name of ((await unlessUnreadable(readdir(path))) ?? []).sort())
      files.push(...(await this.#walk(`${path}/${name}`, [...skipped, identityOf(stats)])));
    return files;
  }

  async #readFile(path: string, stats: Stats): Promise<File[]> {
    const stamp = stampOf(stats);
    const known = this.#known.get(path);
    if (known?.stamp === stamp) return [known];
    // A file in /proc has no size, and may never end.
    const isRead = stats.size > 0 && stats.size <= FILE_BYTES_MAX;
    const content = isRead ? await unlessUnreadable(readFile(path)) : `\0${stats.size}`;
    return content === null ? [] : [{ path, stamp, digest: this.#digest(content) }];
  }
}
