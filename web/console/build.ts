// Builds the console as one HTML document. `npm run console` fills the cache that a checkout's agents serve the page
// from; `--out FILE` writes the page to a file instead, and `--out -` to stdout.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import { parseArgs } from 'node:util';
import { build } from 'esbuild';
import { checkoutPage } from '../../agent/pages/checkout.ts';
import { BROWSERS } from '../browsers.ts';

const NODE_MODULES = join(import.meta.dirname, '..', '..', 'node_modules');

async function bundle(file: string): Promise<string> {
  const result = await build({
    entryPoints: [join(import.meta.dirname, file)],
    bundle: true,
    write: false,
    minify: true,
    target: BROWSERS,
    legalComments: 'inline',
    logLevel: 'warning',
  });
  return result.outputFiles[0]!.text.trim();
}

export async function buildConsole(): Promise<string> {
  const [style, script] = await Promise.all([bundle('style.css'), bundle('main.ts')]);
  const html = readFileSync(join(import.meta.dirname, 'index.html'), 'utf8')
    .replace(/\n\s*/g, '\n')
    .replace('<style></style>', () => `<style>${style}</style>`)
    .replace('<script></script>', () => `<script>${script}</script>`);
  // The page contains copies of these packages, so it must contain their licences too.
  const licences = Object.entries({ uPlot: 'uplot', Preact: 'preact', 'noble-hashes': '@noble/hashes' }).map(
    ([name, folder]) =>
      `<!-- ${name}: ${readFileSync(join(NODE_MODULES, folder, 'LICENSE'), 'utf8').trim()} -->\n`,
  );
  return `${html.trim()}\n${licences.join('')}`;
}

if (import.meta.main) {
  const { out } = parseArgs({ options: { out: { type: 'string' } } }).values;
  if (out === undefined) await checkoutPage('console');
  else if (out === '-') process.stdout.write(await buildConsole());
  else writeFileSync(out, await buildConsole());
}
