// Programs from conda-forge, for tests. Each package is installed once, in the build's cache.

import { execFile } from 'node:child_process';
import { existsSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { CACHE } from '../../deploy/build/places.ts';

/** Returns the path of `program`. The packages share one folder, which is named after all of them. */
export async function condaProgram(packages: string | readonly string[], program: string): Promise<string> {
  const names = [packages].flat();
  const prefix = join(CACHE, names.join('+'));
  const path = join(prefix, 'bin', program);
  mkdirSync(CACHE, { recursive: true });
  // Another test may be installing the same packages, so wait for the lock even if the program exists.
  const create = ['micromamba', 'create', '--yes', '--quiet', '--prefix', prefix, '--channel', 'conda-forge'];
  const unlessInstalled = ['sh', '-c', '[ -e "$0" ] || exec "$@"', path];
  await promisify(execFile)('flock', [`${prefix}.lock`, ...unlessInstalled, ...create, ...names]);
  if (!existsSync(path)) throw new Error(`${names.join(', ')} from conda-forge has no program ${program}`);
  return path;
}
