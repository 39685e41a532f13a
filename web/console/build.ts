// Builds the console's page into bundle.json: `npm run console`. A test compares the committed file with this
// output.

import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const browser = import.meta.dirname;
const packages = join(import.meta.dirname, '..', '..', 'node_modules');
const esbuild = join(packages, '.bin', 'esbuild');

function bundled(file: string): string {
  const options = [
    '--bundle',
    '--minify',
    '--target=es2022,chrome109,firefox115,safari16',
    '--log-level=warning',
  ];
  // The legal comments of bundled packages stay.
  const output = execFileSync(esbuild, [join(browser, file), ...options, '--legal-comments=inline'], {
    encoding: 'utf8',
  });
  return output.trim();
}

/** The content that bundle.json should have. */
export function buildBundle(): string {
  const html = readFileSync(join(browser, 'index.html'), 'utf8')
    .replace(/\n\s*/g, '\n')
    .replace('<style></style>', () => `<style>${bundled('style.css')}</style>`)
    .replace('<script></script>', () => `<script>${bundled('main.ts')}</script>`);
  // The page contains copies of these packages, so it must contain their licences too.
  const licences = Object.entries({ uPlot: 'uplot', 'noble-hashes': '@noble/hashes' }).map(
    ([name, folder]) =>
      `<!-- ${name}: ${readFileSync(join(packages, folder, 'LICENSE'), 'utf8').trim()} -->\n`,
  );
  return `${JSON.stringify({ html: `${html.trim()}\n${licences.join('')}` }, null, 2)}\n`;
}

if (import.meta.main) writeFileSync(join(import.meta.dirname, 'bundle.json'), buildBundle());
