// Searches for a seed that detects a mutation. Each attempt runs in its own process.

import { execFile } from 'node:child_process';
import { availableParallelism } from 'node:os';
import process from 'node:process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { MISTAKES, type Mistake } from '../../../sim/mutations/index.ts';
import { failureOf } from './failure.ts';
import LAST_SEEDS from './last-seeds.json' with { type: 'json' };
import type { Planted } from './run-mutant.ts';

type Found = Planted['found'];

const PLANT = fileURLToPath(new URL('./run-mutant.ts', import.meta.url));

/** The number of free worker slots. Callers start all searches at once. */
let free = availableParallelism();
const waiting: (() => void)[] = [];

async function inTurn<T>(work: () => Promise<T>): Promise<T> {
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

function failsAnyway(seed: number, mistake: Mistake): Promise<boolean> {
  const key = `${seed} ${mistake.kinds} ${mistake.isApi}`;
  const known = failures.get(key) ?? failureOf(seed, mistake).then((failure) => failure !== null);
  failures.set(key, known);
  return known;
}

/** Tries `count` seeds starting at `first`. A seed that also fails without the mutation does not count. */
async function tryFrom(mistake: Mistake, first: number, count: number): Promise<Found> {
  const { step = 1 } = mistake;
  for (let tried = 0; tried < count; ) {
    const range = ['--first', `${first + tried * step}`, '--within', `${count - tried}`];
    const args = [PLANT, `${MISTAKES.indexOf(mistake)}`, ...range];
    const { stdout } = await promisify(execFile)(process.execPath, args);
    const { found } = JSON.parse(stdout) as Planted;
    if (found === null) return null;
    tried += found.seeds;
    if (!(await failsAnyway(found.seed, mistake))) return { ...found, seeds: tried };
  }
  return null;
}

/** The seed that last detected the mutation, or null if it is not among the mutation's seeds. */
function lastSeedOf({ title, first = 1, step = 1, within }: Mistake): number | null {
  const seed = (LAST_SEEDS as Readonly<Record<string, number>>)[title];
  if (seed === undefined) return null;
  const place = (seed - first) / step;
  return Number.isInteger(place) && place >= 0 && place < within ? seed : null;
}

/** Tries the seed that last detected the mutation, then all of the mutation's seeds in order. */
export function search(mistake: Mistake): Promise<Found> {
  return inTurn(async () => {
    const last = lastSeedOf(mistake);
    const again = last === null ? null : await tryFrom(mistake, last, 1);
    return again ?? tryFrom(mistake, mistake.first ?? 1, mistake.within);
  });
}
