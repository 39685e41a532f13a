// Searches for a seed with which the simulator finds a planted mistake. Each try runs in a process of its own.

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

/** The callers start all searches at once; this many work at a time. */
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

/** Whether a seed fails in the shipped code, by the seed and the faults that strike. Many mistakes share a seed. */
const failures = new Map<string, Promise<boolean>>();

function failsAnyway(seed: number, mistake: Mistake): Promise<boolean> {
  const key = `${seed} ${mistake.kinds} ${mistake.isApi}`;
  const known = failures.get(key) ?? failureOf(seed, mistake).then((failure) => failure !== null);
  failures.set(key, known);
  return known;
}

/** Tries `count` seeds from `first` on. A seed that fails without the mistake, too, finds nothing. */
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

/** The seed that found the mistake last time, or null if that is none of the mistake's seeds. */
function lastSeedOf({ title, first = 1, step = 1, within }: Mistake): number | null {
  const seed = (LAST_SEEDS as Readonly<Record<string, number>>)[title];
  if (seed === undefined) return null;
  const place = (seed - first) / step;
  return Number.isInteger(place) && place >= 0 && place < within ? seed : null;
}

/** Tries the seed that found the mistake last time, and then all of the mistake's seeds in order. */
export function search(mistake: Mistake): Promise<Found> {
  return inTurn(async () => {
    const last = lastSeedOf(mistake);
    const again = last === null ? null : await tryFrom(mistake, last, 1);
    return again ?? tryFrom(mistake, mistake.first ?? 1, mistake.within);
  });
}
