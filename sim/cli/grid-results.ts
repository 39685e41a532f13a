/**
 * Runs the seeds of the grid and the search, and keeps their results in .artifacts/grid until a source that they depend
 * on changes.
 */

import { createHash } from 'node:crypto';
import { existsSync, globSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import process from 'node:process';
import { fileURLToPath } from 'node:url';
import { atOnce } from '../../core/base/steps.ts';
import type { Result, Sampler } from '../grid/comparison.ts';
import { type Cell, simulateCell } from '../grid/simulation.ts';
import { PREVIOUS_RELEASE } from '../release-list.ts';
import type { RunOptions, Steps } from '../runner.ts';
import { simulateBatch } from '../search/batch.ts';
import { simulateCalls } from '../search/calls.ts';
import { simulateReaders } from '../search/readers.ts';
import type { Situation } from '../search/situations.ts';
import type { Release } from '../world/server-process.ts';
import { loadRelease } from './releases.ts';
import { inMacrotask, settle } from './run-seed.ts';

/** The version that stands for the code in this checkout. */
export const TODAY = 'today';
/** The version that it is compared with. */
export const PREVIOUS = PREVIOUS_RELEASE.version;

const ROOT = fileURLToPath(new URL('../..', import.meta.url));

const hashOf = (text: string): string => createHash('sha256').update(text).digest('hex').slice(0, 12);

function hashOfFiles(patterns: string[], exclude: string[] = []): string {
  const files = globSync(patterns, { cwd: ROOT, exclude }).sort();
  return hashOf(files.map((file) => readFileSync(join(ROOT, file), 'utf8')).join(''));
}

const WORLD = [
  'sim/grid/{conditions,scene,simulation}.ts',
  'sim/{runner,api/incarnation,liveness/stage,load/stage}.ts',
  'sim/world/*.ts',
  'core/base/prng.ts',
];
const CORE = ['core/{base,client,raft,server,state-machine,storage,transport,wire}/**/*.ts'];
const HASH_WITHOUT_RECIPES = hashOfFiles(CORE, ['core/client/recipes/**']);

/** The hashes of the sources that each kind of run executes. */
const HASHES = {
  cell: { world: hashOfFiles(WORLD), core: HASH_WITHOUT_RECIPES },
  calls: { world: hashOfFiles([...WORLD, 'sim/search/{calls,changes}.ts']), core: HASH_WITHOUT_RECIPES },
  batch: { world: hashOfFiles([...WORLD, 'sim/search/{batch,changes}.ts']), core: hashOfFiles(CORE) },
  readers: { world: hashOfFiles([...WORLD, 'sim/search/{readers,changes}.ts']), core: hashOfFiles(CORE) },
};

type Simulate<Input, Output> = (input: Input, release: Release | null, options: RunOptions) => Steps<Output>;

function cached<Input, Output>(kind: keyof typeof HASHES, simulate: Simulate<Input, Output>) {
  return async (input: Input, version: string, seed: number): Promise<Output> => {
    const listed = version === TODAY ? undefined : PREVIOUS_RELEASE;
    const [{ world, core }, name] = [HASHES[kind], JSON.stringify(input)];
    const file = join(ROOT, '.artifacts/grid', world, listed?.commit ?? core, `${hashOf(name)},${seed}.json`);
    if (existsSync(file)) return JSON.parse(readFileSync(file, 'utf8'));
    const release = listed === undefined ? null : await loadRelease(listed);
    const result = await inMacrotask(() => atOnce(simulate(input, release, { seed, settle }))).catch(
      ({ message }: Error) =>
        Promise.reject(new Error(`seed ${seed} of ${name} (${version}) failed ${message}`)),
    );
    mkdirSync(dirname(file), { recursive: true });
    // Several processes may run the grid, so the file appears by a rename.
    writeFileSync(`${file}.${process.pid}`, JSON.stringify(result));
    renameSync(`${file}.${process.pid}`, file);
    return result;
  };
}

export const runCell = cached('cell', simulateCell);
const runCalls = cached('calls', simulateCalls);
const runBatch = cached('batch', simulateBatch);
const runReaders = cached('readers', simulateReaders);

function run(input: Cell | Situation, version: string, seed: number): Promise<Result> {
  if (!('type' in input)) return runCell(input, version, seed);
  if (input.type === 'readers') return runReaders(input, version, seed);
  return input.type === 'calls' ? runCalls(input, version, seed) : runBatch(input, version, seed);
}

export function samplerOf(input: Cell | Situation): Sampler {
  return async (version, seeds) => {
    const runs: Result[] = [];
    while (runs.length < seeds) runs.push(await run(input, version, runs.length + 1));
    return runs;
  };
}
