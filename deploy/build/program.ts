// Builds the binary for one target, and caches it by the hash of its bundles.

import { createHash } from 'node:crypto';
import { existsSync, globSync, mkdirSync, rmSync, statSync, utimesSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { buildBinary } from './binary.ts';
import type { Identity } from './bundle.ts';
import { splitProgram } from './launcher.ts';
import { nodeVersion, type Target } from './node-binary.ts';
import { CACHE } from './places.ts';

/** The number of cached binaries: one for each target, and a few for upgrade tests. Each takes about 110 MB. */
const CACHE_ENTRIES_MAX = 8;

/** The path of the executable in the cache. A caller that wants to change the file must copy it first. */
export async function builtProgram(
  target: Target,
  identity: Identity,
  environment: Readonly<Record<string, string>> = {},
): Promise<string> {
  const { main, assets } = await splitProgram(identity, environment);
  const hash = createHash('sha256').update(nodeVersion(target)).update(main);
  for (const bytes of Object.values(assets)) hash.update(bytes);
  const sum = hash.digest('hex');
  const folder = join(CACHE, 'programs');
  const outfile = join(folder, `${target}-${sum.slice(0, 32)}`);
  if (!existsSync(outfile)) {
    mkdirSync(folder, { recursive: true });
    buildBinary({ target, main, assets, outfile });
  }
  touchAndEvict(outfile);
  return outfile;
}

/** Marks a binary as the most recently used, and evicts the least recently used ones from its folder. */
export function touchAndEvict(outfile: string): void {
  const others = globSync(join(dirname(outfile), '*'))
    .filter((path) => path !== outfile)
    .map((path) => ({ path, usedAt: statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0 }))
    .sort((left, right) => right.usedAt - left.usedAt);
  // The time must be later than the others' even if the machine's clock was set back. Otherwise the next call would
  // delete this program.
  const usedAt = new Date(Math.max(Date.now(), (others[0]?.usedAt ?? 0) + 1));
  utimesSync(outfile, usedAt, usedAt);
  for (const { path } of others.slice(CACHE_ENTRIES_MAX - 1)) rmSync(path, { force: true });
}
