/** Extracts a commit from git history into .artifacts/releases, and loads its server and client library. */

import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { PREVIOUS_RELEASE } from '../release-list.ts';
import { earlierRelease } from '../world/earlier-release.ts';
import type { Release } from '../world/server-process.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const CACHE = join(ROOT, '.artifacts', 'releases');

/** The releases whose servers and clients may run beside today's. */
export async function loadReleases(): Promise<Release[]> {
  return [await loadRelease(PREVIOUS_RELEASE)];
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

/** Test files run in parallel, so the folder appears by a rename. */
function extract(commit: string, folder: string): void {
  mkdirSync(CACHE, { recursive: true });
  const temporary = mkdtempSync(`${folder}-`);
  try {
    const archive = join(temporary, 'sources.tar');
    execFileSync('git', ['archive', '-o', archive, commit, '.', ':!test', ':!docs'], { cwd: ROOT });
    execFileSync('tar', ['-xf', archive, '-C', temporary]);
    rmSync(archive);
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
