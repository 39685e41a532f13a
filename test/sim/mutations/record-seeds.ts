// Writes into last-seeds.json the seed that currently detects each mutation:
//
//   node test/sim/mutations/record-seeds.ts
//
// A change of core may change what a seed does. mutations.sim.ts still passes with an outdated file, but takes longer.
// If a bug takes more than about 20 seeds to find, write its sequence of events as a script in sim/liveness/races.ts.

import { writeFileSync } from 'node:fs';
import process from 'node:process';
import { MUTATIONS } from '../../../sim/mutations/index.ts';
import { search } from './search.ts';

const seeds = await Promise.all(
  MUTATIONS.map(async (mutation) => {
    const { title, within } = mutation;
    const found = await search(mutation);
    const outcome = found === null ? `none of ${within} seeds finds it` : `seed ${found.seed}`;
    process.stdout.write(`${title}: ${outcome}\n`);
    if (found === null) process.exitCode = 1;
    return [title, found?.seed] as const;
  }),
);
const text = `${JSON.stringify(Object.fromEntries(seeds), null, 2)}\n`;
writeFileSync(new URL('last-seeds.json', import.meta.url), text);
