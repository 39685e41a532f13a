// The Debian packages and playbooks of earlier releases.

import { execFileSync } from 'node:child_process';
import { copyFileSync, existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { CACHE, ROOT } from '../../../deploy/build/places.ts';
import { acquireMutex, Scope } from '../processes.ts';

/** Returns a cached checkout of the release, with its package in dist/. It hard-links this checkout's dependencies. */
export async function buildRelease(commit: string): Promise<string> {
  const scope = new Scope();
  try {
    await acquireMutex(scope, `release-${commit}`);
    return buildUnlessCached(commit);
  } finally {
    await scope.close();
  }
}

function buildUnlessCached(commit: string): string {
  const folder = join(CACHE, `release-${commit}`);
  if (existsSync(join(folder, 'complete'))) return folder;
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  const script = 'git archive "$0" | tar -x -C "$1" && cp --archive --link node_modules "$1"';
  execFileSync('sh', ['-c', script, commit, folder], { cwd: ROOT });
  // The build takes its Node version from the lock file, which must therefore describe these dependencies.
  copyFileSync(join(ROOT, 'package-lock.json'), join(folder, 'package-lock.json'));
  const flags = existsSync(join(folder, 'deploy/container')) ? ['--no-image'] : [];
  execFileSync(process.execPath, ['deploy/build/main.ts', '--arch', process.arch, ...flags], { cwd: folder });
  // Tools that search this checkout must not find the release's settings and tests.
  for (const name of ['biome.json', 'biome.jsonc', 'test', '.artifacts'])
    rmSync(join(folder, name), { recursive: true, force: true });
  writeFileSync(join(folder, 'complete'), '');
  return folder;
}
