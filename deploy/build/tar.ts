// Encodes a reproducible tar archive, for the Debian package, the container image, the chart and the Compose files.

import { Header } from 'tar';

/** A regular file has `content`, a symbolic link has `linkTarget`, and a directory has neither. */
export interface Entry {
  /** Relative to the root, with forward slashes. The path of a directory ends with one. */
  readonly path: string;
  readonly mode: number;
  readonly content?: Buffer;
  readonly linkTarget?: string;
  /** The user and group id, by default root's. */
  readonly owner?: number;
  /** The name of that user and group, which dpkg prefers to the id. */
  readonly ownerName?: string;
}

export const TIMESTAMP = new Date('2026-01-01T00:00:00Z');
const BLOCK_BYTES = 512;

export function tarArchive(entries: readonly Entry[]): Buffer {
  return Buffer.concat([...entries.flatMap(tarRecord), Buffer.alloc(2 * BLOCK_BYTES)]);
}

function tarRecord({ path, mode, content, linkTarget, owner = 0, ownerName = '' }: Entry): Buffer[] {
  const header = Buffer.alloc(BLOCK_BYTES);
  const size = content?.length ?? 0;
  const needsPax = new Header({
    path,
    type: linkTarget !== undefined ? 'SymbolicLink' : content !== undefined ? 'File' : 'Directory',
    linkpath: linkTarget ?? '',
    mode,
    size,
    mtime: TIMESTAMP,
    uid: owner,
    gid: owner,
    uname: ownerName,
    gname: ownerName,
  }).encode(header);
  if (needsPax) throw new Error(`Cannot archive ${path}: it needs a PAX header, which dpkg does not support`);
  return [header, content ?? Buffer.alloc(0), Buffer.alloc(-size & (BLOCK_BYTES - 1))];
}
