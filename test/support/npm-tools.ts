// Packages that only a few tests need, and that are too large for `npm ci`. They are installed into the build's cache.

import { execFile } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { CACHE } from '../../deploy/build/places.ts';
import manifest from '../../package.json' with { type: 'json' };

/** The oldest version that the npm package declares. */
export const OLDEST_NODE = manifest.engines.node.slice('>='.length);

/** The tools with which programmers test applications and check packages. */
export const APPLICATION_TOOLS = [
  'vitest@5.1.2',
  'jest@30.5.2',
  'publint@0.3.25',
  '@arethetypeswrong/cli@0.18.6',
];

const INSTALL = `[ -e complete ] && exit
npm install --prefix . --ignore-scripts --no-audit --no-fund --loglevel=error "$@" && touch complete`;

/** Resolves to a folder whose node_modules has `packages`. Concurrent callers wait for one installation. */
export async function npmTools(packages: readonly string[]): Promise<string> {
  const folder = join(CACHE, packages.join('+').replace(/[@/]/g, '-').replace(/^-/, ''));
  mkdirSync(folder, { recursive: true });
  await promisify(execFile)('flock', [`${folder}.lock`, 'sh', '-c', INSTALL, 'sh', ...packages], {
    cwd: folder,
  });
  return folder;
}
