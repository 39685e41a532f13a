// Runs the simulator with one mutation, in its own process:
//
//   node test/sim/mutations/run-mutant.ts NUMBER [--skip SEEDS] [--within SEEDS]
//
// The mutation is applied while the source is loaded, so no file changes. Prints one line of JSON that says whether the
// mutation was detected, after how many seeds, and by which violation.

import { registerHooks } from 'node:module';
import process from 'node:process';
import { parseArgs } from 'node:util';
import { MUTATIONS } from '../../../sim/mutations/index.ts';
import { CONTROL } from '../../../sim/mutations/liveness.ts';
import { mutationEdits } from '../../../sim/mutations/mutation.ts';
import { seedsOf } from './seeds.ts';

/** This program's output. `found` is null if no seed detected the mutation. */
export interface MutantResult {
  readonly title: string;
  readonly found: { readonly seeds: number; readonly seed: number; readonly failure: string } | null;
}

const { values, positionals } = parseArgs({
  options: { skip: { type: 'string' }, within: { type: 'string' } },
  allowPositionals: true,
});
const mutation = [...MUTATIONS, CONTROL][Number(positionals[0])];
if (mutation === undefined) throw new Error(`there is no mutation ${positionals[0]}`);
const edits = mutationEdits(mutation);
const unapplied = new Set(edits);

registerHooks({
  load(url, context, nextLoad) {
    let loaded = nextLoad(url, context);
    if (url.includes('/.artifacts/releases/')) return loaded;
    for (const edit of edits.filter(({ file }) => new URL(url).pathname.endsWith(`/${file}`))) {
      const pieces = String(loaded.source).split(edit.from);
      if (pieces.length !== 2)
        throw new Error(`${edit.file} has ${pieces.length - 1} occurrences of: ${edit.from}`);
      unapplied.delete(edit);
      loaded = { ...loaded, source: pieces.join(edit.to) };
    }
    return loaded;
  },
});

// Import after registering the hook, so that it sees every file.
const { findFailure: failureOf } = await import('./failure.ts');

const seeds = seedsOf(mutation).slice(0, Number(values.within ?? mutation.within));
let found: MutantResult['found'] = null;
for (let at = Number(values.skip ?? 0); at < seeds.length && found === null; at++) {
  const seed = seeds[at] as number;
  const failure = await failureOf(seed, mutation);
  for (const { file } of unapplied) throw new Error(`${file} is not loaded by the simulator`);
  if (failure !== null) found = { seeds: at + 1, seed, failure: failure.split('\n', 1)[0] as string };
}
const result: MutantResult = { title: mutation.title, found };
process.stdout.write(`${JSON.stringify(result)}\n`);
