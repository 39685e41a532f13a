/**
 * Builds the playground as one HTML file that contains the page's script and styles, the worker's code, and the patches
 * that inject bugs into that code.
 *
 * The page is not committed: it contains the server code, so every change to core would change it.
 */

import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { build, type Plugin } from 'esbuild';
import { BROWSERS } from '../browsers.ts';
import { SCENE_MUTATIONS, type SourceMutation } from './mutations.ts';
import type { MutatedCode } from './protocol.ts';
import { SCENES } from './scenes/scenes.ts';

const ROOT = join(import.meta.dirname, '..', '..');

/** An esbuild plugin that applies a mutation when its file is loaded. */
function mutationPlugin({ file, from, to }: SourceMutation): Plugin {
  return {
    name: 'mutation',
    setup: (builder) => {
      builder.onLoad({ filter: /\.ts$/ }, ({ path }) => {
        if (path !== join(ROOT, file)) return null;
        const pieces = readFileSync(path, 'utf8').split(from);
        if (pieces.length !== 2)
          throw new Error(`Expected one match in ${file}, found ${pieces.length - 1}: ${from}`);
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
    target: BROWSERS,
    charset: 'utf8',
    legalComments: 'none',
    logLevel: 'warning',
    minifyWhitespace: true,
    minifySyntax: true,
    minifyIdentifiers: hasShortNames,
  });
  return result.outputFiles[0]!.text.trim();
}

/** Replaces `length` characters at offset `at` with `text`. */
export interface Patch {
  readonly at: number;
  readonly length: number;
  readonly text: string;
}

export function difference(before: string, after: string): Patch {
  const lengthMin = Math.min(before.length, after.length);
  let at = 0;
  while (at < lengthMin && before[at] === after[at]) at += 1;
  let suffixLength = 0;
  while (suffixLength < lengthMin - at && before.at(-1 - suffixLength) === after.at(-1 - suffixLength))
    suffixLength += 1;
  return {
    at,
    length: before.length - at - suffixLength,
    text: after.slice(at, after.length - suffixLength),
  };
}

/** The largest change that one mutation may cause in the bundle. */
const PATCH_CHARACTERS_MAX = 1_000;

const CONTEXT_LINES = 4;
const CONTEXT_LINES_MAX = 12;

/**
 * Returns the context to show before a mutated line. It starts at a nearby documentation comment if there is one,
 * because that explains the code.
 */
function leadingContext(lines: readonly string[]): readonly string[] {
  const nearbyLines = lines.slice(-CONTEXT_LINES_MAX);
  const comment = nearbyLines.findLastIndex((line) => line.trimStart().startsWith('/**'));
  return nearbyLines.slice(comment === -1 ? -CONTEXT_LINES : comment);
}

/** The source lines that a mutation changes, and those around them, without their common indentation. */
function excerpt(source: string, { file, from, to }: SourceMutation): MutatedCode {
  const start = source.lastIndexOf('\n', source.indexOf(from) + from.search(/\S/)) + 1;
  const end = source.indexOf('\n', source.indexOf(from) + from.trimEnd().length);
  const linesBefore = source.slice(0, start).split('\n').slice(0, -1);
  const mutated = source.replace(from, () => to);
  const parts = [
    leadingContext(linesBefore),
    source.slice(start, end).split('\n'),
    mutated.slice(start, Math.max(start, end + to.length - from.length)).split('\n'),
    source
      .slice(end + 1)
      .split('\n')
      .slice(0, CONTEXT_LINES),
  ];
  const indent = Math.min(
    ...parts
      .flat()
      .map((line) => line.search(/\S/))
      .filter((at) => at >= 0),
  );
  const [before = [], correct = [], buggy = [], after = []] = parts.map((lines) =>
    lines.map((line) => line.slice(indent)),
  );
  return { file, line: linesBefore.length + 1, before, correct, buggy, after };
}

async function patches(worker: string): Promise<Record<string, Patch & MutatedCode>> {
  const entries = Array.from(SCENE_MUTATIONS, async ([name, mutation]) => {
    // Do not minify identifiers: short names are assigned by frequency, so one changed line could change them all.
    const patch = difference(worker, await bundle('worker.ts', [mutationPlugin(mutation)], false));
    const size = patch.length + patch.text.length;
    if (size === 0 || size > PATCH_CHARACTERS_MAX)
      throw new Error(`mutation ${name} changes ${size} characters`);
    return [
      name,
      { ...patch, ...excerpt(readFileSync(join(ROOT, mutation.file), 'utf8'), mutation) },
    ] as const;
  });
  return Object.fromEntries(await Promise.all(entries));
}

/** Checks that the code can be inlined in a script element. */
function assertInlinable(text: string): string {
  if (/<\/script|<!--/i.test(text)) throw new Error('the code would terminate its script element');
  return text;
}

export async function buildPlayground(): Promise<string> {
  const [worker, script, style] = await Promise.all([
    bundle('worker.ts', [], false),
    bundle('page/main.ts'),
    bundle('page/style.css'),
  ]);
  const patchesJson = JSON.stringify(await patches(worker)).replaceAll('<', '\\u003c');
  // A link's interventions depend on the worker's code and the scenes' settings, but not on the page's text.
  const settings = JSON.stringify(SCENES.map(({ name, setting }) => [name, setting]));
  const version = createHash('sha256')
    .update(worker)
    .update(patchesJson)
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
      () => `<script id="worker" type="text/plain">${assertInlinable(worker)}</script>`,
    )
    .replace(
      '<script id="mutations"></script>',
      () => `<script id="mutations" type="application/json">${patchesJson}</script>`,
    )
    .replace('<script></script>', () => `<script>${assertInlinable(script)}</script>`);
}
