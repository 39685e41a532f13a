/**
 * Makes the playground's page: one file of HTML that holds the page's script and style, the program that its worker
 * runs, and the changes that plant a mistake in that program.
 *
 * The page is made anew when it is needed, and not kept in the repository: it holds the servers themselves, so every
 * change of core would change it.
 */

import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { build, type Plugin } from 'esbuild';
import { PLANTED, type PlantedMistake } from './mutations.ts';
import { SCENES } from './scenes/scenes.ts';

const ROOT = join(import.meta.dirname, '..', '..');
const TARGET = ['es2022', 'chrome109', 'firefox115', 'safari16.4'];

/** Puts a mistake into its file while the file is loaded. */
function plant({ file, from, to }: PlantedMistake): Plugin {
  return {
    name: 'mistake',
    setup: (builder) => {
      builder.onLoad({ filter: /\.ts$/ }, ({ path }) => {
        if (path !== join(ROOT, file)) return null;
        const pieces = readFileSync(path, 'utf8').split(from);
        if (pieces.length !== 2) throw new Error(`${file} has ${pieces.length - 1} times: ${from}`);
        return { contents: pieces.join(to), loader: 'ts' };
      });
    },
  };
}

async function bundle(file: string, plugins: Plugin[] = [], hasShortNames = true): Promise<string> {
  const result = await build({
    entryPoints: [join(import.meta.dirname, file)],
    absWorkingDir: ROOT,
    plugins,
    bundle: true,
    write: false,
    format: 'iife',
    target: TARGET,
    charset: 'utf8',
    legalComments: 'none',
    logLevel: 'warning',
    minifyWhitespace: true,
    minifySyntax: true,
    minifyIdentifiers: hasShortNames,
  });
  return result.outputFiles[0]!.text.trim();
}

/** A change of a text: what stands there from `at` on, `length` characters, gives way to `text`. */
export interface Patch {
  readonly at: number;
  readonly length: number;
  readonly text: string;
}

export function difference(before: string, after: string): Patch {
  const shorter = Math.min(before.length, after.length);
  let at = 0;
  while (at < shorter && before[at] === after[at]) at += 1;
  let behind = 0;
  while (behind < shorter - at && before.at(-1 - behind) === after.at(-1 - behind)) behind += 1;
  return { at, length: before.length - at - behind, text: after.slice(at, after.length - behind) };
}

/** The longest change that one planted line may make in the bundle. */
const PATCH_CHARACTERS_MAX = 1_000;

async function patches(worker: string): Promise<Record<string, Patch & PlantedMistake>> {
  const made = Array.from(PLANTED, async ([name, mistake]) => {
    // Names stay as they are in the sources: a bundler chooses short ones by how often they occur, so that one changed
    // line could change them all.
    const patch = difference(worker, await bundle('worker.ts', [plant(mistake)], false));
    const size = patch.length + patch.text.length;
    if (size === 0 || size > PATCH_CHARACTERS_MAX)
      throw new Error(`mistake ${name} changes ${size} characters`);
    const { file, from, to } = mistake;
    return [name, { ...patch, file, from, to }] as const;
  });
  return Object.fromEntries(await Promise.all(made));
}

/** A text that a script element may hold. */
function kept(text: string): string {
  if (/<\/script|<!--/i.test(text)) throw new Error('the text would end its script element');
  return text;
}

export async function buildPlayground(): Promise<string> {
  const [worker, script, style] = await Promise.all([
    bundle('worker.ts', [], false),
    bundle('page/main.ts'),
    bundle('page/style.css'),
  ]);
  const planted = JSON.stringify(await patches(worker)).replaceAll('<', '\\u003c');
  // What a link's interventions mean depends on the program and on the scenes' clusters, not on the page's words.
  const settings = JSON.stringify(SCENES.map(({ name, setting }) => [name, setting]));
  const version = createHash('sha256')
    .update(worker)
    .update(planted)
    .update(settings)
    .digest('hex')
    .slice(0, 8);
  const licence = readFileSync(join(ROOT, 'LICENSE'), 'utf8').trim();
  return readFileSync(join(import.meta.dirname, 'page', 'index.html'), 'utf8')
    .replace(/\n\s*/g, '\n')
    .replace('<!-- licence -->', () => `<!--\n${licence}\n-->`)
    .replace('data-version=""', () => `data-version="${version}"`)
    .replace('<style></style>', () => `<style>${style}</style>`)
    .replace(
      '<script id="worker"></script>',
      () => `<script id="worker" type="text/plain">${kept(worker)}</script>`,
    )
    .replace(
      '<script id="mistakes"></script>',
      () => `<script id="mistakes" type="application/json">${planted}</script>`,
    )
    .replace('<script></script>', () => `<script>${kept(script)}</script>`);
}
