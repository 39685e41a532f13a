// The Debian packages and playbooks of earlier releases.

import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { CACHE, ROOT } from '../../../deploy/build/places.ts';
import { acquireMutex, Scope } from '../processes.ts';
import { inHostNetwork } from './private-network.ts';

/** Returns a cached checkout of the release, with its package in dist/. It has its own dependencies and Node. */
export async function buildRelease(commit: string): Promise<string> {
  const scope = new Scope();
  try {
    await acquireMutex(scope, `release-${commit}`);
    return await inHostNetwork(async () => buildUnlessCached(commit));
  } finally {
    await scope.close();
  }
}

function buildUnlessCached(commit: string): string {
  const folder = join(CACHE, `release-${commit}`);
  if (existsSync(join(folder, 'complete'))) return folder;
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  const script = `git archive "$0" | tar -x -C "$1" && cd "$1" && npm ci &&
    node_modules/.bin/node deploy/build/main.ts --arch ${process.arch} --no-image`;
  execFileSync('sh', ['-c', script, commit, folder], { cwd: ROOT });
  // Tools that search this checkout must not find the release's settings and tests.
  for (const name of ['biome.json', 'biome.jsonc', 'test', '.artifacts'])
    rmSync(join(folder, name), { recursive: true, force: true });
  writeFileSync(join(folder, 'complete'), '');
  return folder;
}
