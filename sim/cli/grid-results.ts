/** Runs the seeds of the grid, and keeps their results in .artifacts/grid until a source that they depend on changes. */

import { createHash } from 'node:crypto';
import { existsSync, globSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import process from 'node:process';
import { fileURLToPath } from 'node:url';
import { atOnce } from '../../core/base/steps.ts';
import type { Sampler } from '../grid/comparison.ts';
import { type Cell, type Measured, simulateCell } from '../grid/simulation.ts';
import { RELEASES } from '../release-list.ts';
import { loadRelease } from './releases.ts';
import { inMacrotask, settle } from './run-seed.ts';

/** The version that stands for the code in this checkout. */
export const TODAY = 'today';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));

function hashOf(...patterns: string[]): string {
  const hash = createHash('sha256');
  for (const file of globSync(patterns, { cwd: ROOT }).sort()) hash.update(readFileSync(join(ROOT, file)));
  return hash.digest('hex').slice(0, 12);
}

const WORLD_HASH = hashOf(
  'sim/grid/{conditions,scene,simulation}.ts',
  'sim/{runner,api/incarnation,liveness/stage,load/stage}.ts',
  'sim/world/*.ts',
  'core/base/prng.ts',
);
const CORE_HASH = hashOf('core/{base,client,raft,server,state-machine,storage,transport,wire}/**/*.ts');

export async function runCell(cell: Cell, version: string, seed: number): Promise<Measured> {
  const listed = RELEASES.find((release) => release.version === version);
  const file = join(ROOT, '.artifacts/grid', WORLD_HASH, listed?.commit ?? CORE_HASH, `${cell},${seed}.json`);
  if (existsSync(file)) return JSON.parse(readFileSync(file, 'utf8'));
  const release = listed === undefined ? null : await loadRelease(listed);
  const measured = await inMacrotask(() => atOnce(simulateCell(cell, release, { seed, settle })));
  mkdirSync(dirname(file), { recursive: true });
  // Several processes may run the grid, so the file appears by a rename.
  writeFileSync(`${file}.${process.pid}`, JSON.stringify(measured));
  renameSync(`${file}.${process.pid}`, file);
  return measured;
}

export function samplerOf(cell: Cell): Sampler {
  return async (version, seeds) => {
    const runs: Measured[] = [];
    while (runs.length < seeds) runs.push(await runCell(cell, version, runs.length + 1));
    return runs;
  };
}
