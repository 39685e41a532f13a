// Runs the simulator with one mistake planted, in a process of its own:
//
//   node test/sim/mutations/run-mutant.ts NUMBER [--first SEED] [--within SEEDS]
//
// The mistake is put into the source while it is loaded, so that no file changes. Prints one line of JSON: after how many
// seeds it was found, and how; or that it was not.

import { registerHooks } from 'node:module';
import process from 'node:process';
import { parseArgs } from 'node:util';
import { MISTAKES } from '../../../sim/mutations/index.ts';
import { editsOf } from '../../../sim/mutations/mutation.ts';

/** What this program prints. `found` is null if no seed has found the mistake. */
export interface Planted {
  readonly title: string;
  readonly within: number;
  readonly found: { readonly seeds: number; readonly seed: number; readonly failure: string } | null;
}

const { values, positionals } = parseArgs({
  options: { first: { type: 'string' }, within: { type: 'string' } },
  allowPositionals: true,
});
const mistake = MISTAKES[Number(positionals[0])];
if (mistake === undefined) throw new Error(`there is no mistake ${positionals[0]}`);
const { step = 1 } = mistake;
const edits = editsOf(mistake);
const unplanted = new Set(edits);

registerHooks({
  load(url, context, nextLoad) {
    let loaded = nextLoad(url, context);
    for (const edit of edits.filter(({ file }) => new URL(url).pathname.endsWith(`/${file}`))) {
      const pieces = String(loaded.source).split(edit.from);
      if (pieces.length !== 2) throw new Error(`${edit.file} has ${pieces.length - 1} times: ${edit.from}`);
      unplanted.delete(edit);
      loaded = { ...loaded, source: pieces.join(edit.to) };
    }
    return loaded;
  },
});

// Only now, so that the hook sees every file.
const { failureOf } = await import('./failure.ts');

const first = Number(values.first ?? mistake.first ?? 1);
const within = Number(values.within ?? mistake.within);
let found: Planted['found'] = null;
for (let count = 1; count <= within && found === null; count++) {
  const seed = first + (count - 1) * step;
  const failure = await failureOf(seed, mistake);
  for (const { file } of unplanted) throw new Error(`${file} is not loaded by the simulator`);
  if (failure !== null) found = { seeds: count, seed, failure: failure.split('\n', 1)[0] as string };
}
const planted: Planted = { title: mistake.title, within, found };
process.stdout.write(`${JSON.stringify(planted)}\n`);
