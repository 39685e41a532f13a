// Searches for a seed that detects a mutation. Each attempt runs in its own process.

import { execFile } from 'node:child_process';
import { availableParallelism } from 'node:os';
import process from 'node:process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { MUTATIONS, type Mutation } from '../../../sim/mutations/index.ts';
import { CONTROL } from '../../../sim/mutations/liveness.ts';
import { findFailure } from './failure.ts';
import type { MutantResult } from './run-mutant.ts';

type Found = MutantResult['found'];

const RUN_MUTANT = fileURLToPath(new URL('./run-mutant.ts', import.meta.url));

/** The number of free worker slots. Callers start all searches at once. */
let free = availableParallelism();
const waiting: (() => void)[] = [];

async function withWorkerSlot<T>(work: () => Promise<T>): Promise<T> {
  if (free === 0) await new Promise<void>((resolve) => waiting.push(resolve));
  else free -= 1;
  try {
    return await work();
  } finally {
    const next = waiting.shift();
    if (next === undefined) free += 1;
    else next();
  }
}

/** Whether a seed fails on unmodified code, by seed and fault kinds. Many mutations share a seed. */
const failures = new Map<string, Promise<boolean>>();

function failsAnyway(seed: number, mutation: Mutation): Promise<boolean> {
  const key = `${seed} ${mutation.kinds} ${mutation.scenarios} ${mutation.isApi} ${mutation.isLiveness}`;
  const cached = failures.get(key) ?? findFailure(seed, mutation).then((failure) => failure !== null);
  failures.set(key, cached);
  return cached;
}

/** Tries the mutation's seeds in order. A seed that also fails without the mutation does not count. */
export function search(mutation: Mutation): Promise<Found> {
  return withWorkerSlot(async () => {
    const number = [...MUTATIONS, CONTROL].indexOf(mutation);
    for (let tried = 0; ;) {
      const { stdout } = await promisify(execFile)(process.execPath, [
        RUN_MUTANT,
        `${number}`,
        '--skip',
        `${tried}`,
      ]);
      const { found } = JSON.parse(stdout) as MutantResult;
      if (found === null || !(await failsAnyway(found.seed, mutation))) return found;
      tried = found.seeds;
    }
  });
}
