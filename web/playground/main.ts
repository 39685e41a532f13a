/**
 * `npm run playground` builds the playground, prints its URL and opens it. The page runs a whole cluster and needs no
 * server. See `--help` for options.
 */

import { spawn } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import { pathToFileURL } from 'node:url';
import { parseArgs } from 'node:util';
import { buildPlayground } from './build.ts';

const HELP = `Usage: npm run playground -- [--seed S [--faults 2,5]] [--out FILE] [--no-open]

Builds the playground, one HTML file that runs a whole cluster, prints its URL and opens it in the browser.

  --seed S       show this seed of \`npm run sim\` at its end, or at its failure
  --faults 2,5   inject only these faults from the seed's schedule
  --out FILE     output file (default .artifacts/playground/bramble-playground.html); - for stdout
  --no-open      only print the URL
`;

const FOLDER = join(import.meta.dirname, '..', '..', '.artifacts', 'playground');

/** Opens a URL in the default browser, if there is one. */
function openBrowser(address: string): void {
  const command = process.platform === 'darwin' ? 'open' : 'xdg-open';
  // Without a browser, the printed URL is enough.
  spawn(command, [address], { stdio: 'ignore', detached: true })
    .on('error', () => {})
    .unref();
}

async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      seed: { type: 'string' },
      faults: { type: 'string' },
      out: { type: 'string' },
      'no-open': { type: 'boolean' },
      help: { type: 'boolean', short: 'h' },
    },
  });
  if (values.help === true) {
    process.stdout.write(HELP);
    return;
  }
  const { seed, faults, out = join(FOLDER, 'bramble-playground.html') } = values;
  if (seed !== undefined && !/^\d{1,15}$/.test(seed))
    throw new Error(`--seed is ${seed}, not a whole number`);
  if (faults !== undefined && !/^(none|\d+(,\d+)*)$/.test(faults))
    throw new Error(`--faults is ${faults}, not a list of whole numbers such as 2,5, or none`);
  if (out === '-') {
    process.stdout.write(await buildPlayground());
    return;
  }
  if (out.startsWith(FOLDER)) mkdirSync(FOLDER, { recursive: true });
  writeFileSync(out, await buildPlayground());
  const address = pathToFileURL(out);
  if (seed !== undefined)
    address.hash = `seed=${seed}${faults === undefined ? '' : `&faults=${faults.replaceAll(',', '.')}`}`;
  process.stdout.write(`${address.href}\n`);
  if (values['no-open'] !== true) openBrowser(address.href);
}

main().catch((error: unknown) => {
  process.stderr.write(`${(error as Error).message}\n`);
  process.exitCode = 2;
});
