// The files of the container image, as two reproducible tar archives: the base, and bramble.

import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { copyrightText } from '../build/copyright.ts';
import type { Architecture } from '../build/node-binary.ts';
import { type Entry, tarArchive } from '../build/tar.ts';
import { baseEntries } from './base.ts';

const USER_ID = 65532;

/** Docker gives a new volume the owner of its mount point in the image, so these must belong to the user. */
const MOUNT_POINTS = ['var/lib/bramble/', 'keys/cluster/', 'keys/client/', 'keys/gateway/', 'keys/observer/'];

export async function imageLayers(architecture: Architecture, program: string): Promise<Buffer[]> {
  const text = (path: string, content: string, mode = 0o644): Entry => ({
    path,
    mode,
    content: Buffer.from(content.replaceAll('\r\n', '\n')),
  });
  const base = [
    ...(await baseEntries(architecture)),
    text('etc/passwd', `root:x:0:0::/:/bin/sh\nbramble:x:${USER_ID}:${USER_ID}::/tmp:/bin/sh\n`),
    text('etc/group', `root:x:0:\nbramble:x:${USER_ID}:\n`),
    text('etc/nsswitch.conf', 'hosts: files dns\n'),
    { path: 'tmp/', mode: 0o1777 },
    ...MOUNT_POINTS.map((path) => ({ path, mode: 0o750, owner: USER_ID })),
  ];
  const script = (name: string): Entry =>
    text(`usr/bin/${name}`, readFileSync(join(import.meta.dirname, `${name}.sh`), 'utf8'), 0o755);
  const bramble = [
    { path: 'usr/bin/bramble', mode: 0o755, content: readFileSync(program) },
    script('bramble-keys'),
    script('bramble-restore'),
    text('usr/share/doc/bramble/copyright', copyrightText()),
  ];
  return [base, bramble].map((entries) => tarArchive(withParents(entries)));
}

function withParents(entries: readonly Entry[]): Entry[] {
  const parents = entries.flatMap(({ path }) =>
    [...path.matchAll(/\/(?!$)/g)].map(({ index }) => path.slice(0, index + 1)),
  );
  const directories = [...new Set(parents)].map((path) => ({ path, mode: 0o755 }));
  return [...directories, ...entries].sort((a, b) => (a.path < b.path ? -1 : 1));
}

/** Lists the files at or below `path`, in order and relative to `root`. Follows symbolic links. */
export function filesUnder(root: string, path: string): string[] {
  if (statSync(join(root, path)).isFile()) return [path];
  return readdirSync(join(root, path))
    .sort()
    .flatMap((name) => filesUnder(root, join(path, name)));
}
