// The file systems of test nodes. Building one takes minutes and downloads Debian packages, so it is cached outside the
// repository and rebuilt only when its script changes.

import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { promisify } from 'node:util';
import { DEBIAN, DEFAULT_END, type End } from '../versions.ts';
import { inHostNetwork } from './private-network.ts';

export const CACHE = '/var/cache/bramble-test';

/** Returns the path of the image that `sh SCRIPT PATH ARGS` builds. Callers never write to it. */
export async function cachedImage(name: string, script: string, ...args: readonly string[]): Promise<string> {
  const digest = createHash('sha256').update(readFileSync(script)).digest('hex').slice(0, 12);
  const path = join(CACHE, `${name}-${digest}`);
  if (existsSync(path)) return path;
  mkdirSync(CACHE, { recursive: true });
  // A concurrent test run waits for the lock, and then finds the finished image. Without a mount namespace, an
  // interrupted mmdebstrap would leave /proc and /sys mounted in the folder, and every later build would fail.
  const make = `[ -e "$1" ] || unshare --mount sh "$0" "$@"`;
  await inHostNetwork(() =>
    promisify(execFile)('flock', [`${path}.lock`, 'sh', '-c', make, script, path, ...args], {
      timeout: 45 * 60_000,
      maxBuffer: 64 * 1024 * 1024,
    }),
  );
  return path;
}

/** The root folder of a node with the oldest or the newest supported Debian. */
export async function nodeImage(end: End = DEFAULT_END): Promise<string> {
  const { suite } = DEBIAN[end];
  return cachedImage(`nodes-${suite}`, join(import.meta.dirname, 'image.sh'), suite);
}

export const SUDO_PASSWORD = 'raspberry';

/** The newest Debian, with the services and the sudo password of Raspberry Pi OS. */
export async function homeImage(): Promise<string> {
  const base = await nodeImage('newest');
  return cachedImage(
    `${basename(base)}+home`,
    join(import.meta.dirname, 'home-image.sh'),
    base,
    SUDO_PASSWORD,
  );
}
