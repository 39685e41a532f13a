/** Compares a container's mounts with the folder that follows it. Only what the container writes there is saved. */

import { realpath, stat } from 'node:fs/promises';
import { posix } from 'node:path';
import { escapeControls } from '../../core/base/printable.ts';
import type { Container } from './container.ts';
import type { Mount } from './engine.ts';

type Subject = Pick<Container, 'name'> & { readonly engine: Pick<Container['engine'], 'deviceOf'> };

export interface MountReview {
  /** Null if the container mounts the folder, a part of it or a parent. */
  readonly problem: string | null;
  /** Names the writable mounts outside the folder; null if there are none. */
  readonly leftBehind: string | null;
}

const isWithin = (parent: string, path: string): boolean => !/^\.\.(\/|$)/.test(posix.relative(parent, path));
const statOrNull = (path: string) => stat(path, { bigint: true }).catch(() => null);

/** `path` relative to `parent`, or null if it is outside. A link or a bind mount gives a folder a second path. */
async function locate(parent: string, path: string): Promise<string | null> {
  const wanted = await statOrNull(parent);
  const real = await realpath(path).catch(() => path);
  for (let at = real; ; at = posix.dirname(at)) {
    const found = await statOrNull(at);
    if (wanted !== null && found?.ino === wanted.ino && found.dev === wanted.dev)
      return posix.relative(at, real);
    if (at === posix.dirname(at)) return null;
  }
}

async function reaches(folder: string, mount: Mount, mounts: readonly Mount[]): Promise<boolean> {
  // A mount of the whole machine serves to monitor it.
  if (mount.source === '' || mount.source === '/') return false;
  if ((await locate(folder, mount.source)) !== null) return true;
  const below = await locate(mount.source, folder);
  if (below === null) return false;
  // An image's VOLUME hides that part of a parent's mount.
  const inside = posix.join(mount.destination, below);
  return !mounts.some(
    ({ destination }) => destination.length > mount.destination.length && isWithin(destination, inside),
  );
}

/** Sockets and devices have none. A source that the unit's sandbox hides may. */
async function mayHaveData({ source, isWritable }: Mount): Promise<boolean> {
  if (!isWritable || /^\/(dev|proc|sys)(\/|$)/.test(source)) return false;
  const found = await statOrNull(source);
  return found === null || found.isDirectory() || found.isFile();
}

function describe({ volume, source, destination }: Mount): string {
  if (volume === null) return `${source} at ${destination}`;
  return `${/^[\da-f]{64}$/.test(volume) ? 'an anonymous volume' : `volume ${volume}`} at ${destination}`;
}

export async function reviewMounts(
  { name, engine }: Subject,
  mounts: readonly Mount[],
  folder: string,
): Promise<MountReview> {
  let isMounted = false;
  const others: string[] = [];
  for (const mount of mounts) {
    const source = (mount.volume && (await engine.deviceOf(mount.volume))) ?? mount.source;
    if (await reaches(folder, { ...mount, source }, mounts)) isMounted = true;
    else if (await mayHaveData(mount)) others.push(escapeControls(describe(mount)));
  }
  const list = others.sort().join(', ');
  const problem = `container ${name} does not mount ${folder}, so its files are neither restored nor saved`;
  return {
    problem: isMounted ? null : problem + (list && `; it writes to ${list}`),
    leftBehind: list === '' ? null : `these writable mounts of container ${name} do not follow it: ${list}`,
  };
}
