/** Extracts earlier releases from git history into .artifacts/releases, and loads their servers and client libraries. */

import { execFileSync } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { CLUSTER_VERSION } from '../../core/base/cluster-version.ts';
import { RELEASES } from '../release-list.ts';
import { earlierRelease } from '../world/earlier-release.ts';
import type { Release } from '../world/server-process.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const CACHE = join(ROOT, '.artifacts', 'releases');

/** The releases that share today's cluster version, so that a server may move between any of them. */
export const SIMULATED = RELEASES.filter(({ clusterVersion }) => clusterVersion === CLUSTER_VERSION);

export function loadReleases(): Promise<Release[]> {
  return Promise.all(SIMULATED.map(loadRelease));
}

export async function loadRelease({
  version,
  commit,
}: Record<'version' | 'commit', string>): Promise<Release> {
  const load = (file: string) => import(pathToFileURL(join(extractRelease(commit), file)).href);
  const [{ ServerProcess }, { Client }, { createEndpoint }, { clientKeyRing }, { simulatedCrypto }] =
    await Promise.all([
      load('sim/world/server-process.ts'),
      load('core/client/client.ts'),
      load('core/transport/endpoint.ts'),
      load('core/wire/keys.ts'),
      load('sim/world/crypto.ts'),
    ]);
  return earlierRelease(version, ServerProcess, { Client, createEndpoint, clientKeyRing, simulatedCrypto });
}

/** Returns the folder with a release's sources. */
export function extractRelease(commit: string): string {
  const folder = join(CACHE, commit);
  if (!existsSync(folder)) extract(commit, folder);
  return folder;
}

/** A server of 0.9.0 sometimes exits when two logs create the same directory, which would fail tests at random. */
function removeDirectoryRace(folder: string): void {
  const file = join(folder, 'core/storage/fs/real-file-system.ts');
  writeFileSync(file, readFileSync(file, 'utf8').replace(' || fs.existsSync(parent)', ''));
}

/** Test files run in parallel, so the folder appears by a rename. */
function extract(commit: string, folder: string): void {
  mkdirSync(CACHE, { recursive: true });
  const temporary = mkdtempSync(`${folder}-`);
  try {
    const archive = join(temporary, 'sources.tar');
    execFileSync('git', ['archive', '-o', archive, commit, '.', ':!test', ':!docs'], { cwd: ROOT });
    execFileSync('tar', ['-xf', archive, '-C', temporary]);
    rmSync(archive);
    if (commit === 'c07638f2') removeDirectoryRace(temporary);
    // Its agent must import its own core. Other packages resolve to this checkout's.
    mkdirSync(join(temporary, 'node_modules'));
    symlinkSync('../core', join(temporary, 'node_modules', 'bramble'));
    renameSync(temporary, folder);
  } catch (cause) {
    rmSync(temporary, { recursive: true, force: true });
    if (existsSync(folder)) return;
    throw new Error(`Cannot extract release ${commit}; a shallow clone needs \`git fetch --unshallow\``, {
      cause,
    });
  }
}
