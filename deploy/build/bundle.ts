// Bundles the whole program, with its web pages, into one CommonJS file for the single binary and the npm package. A
// single binary can embed only one script.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { build, type OutputFile } from 'esbuild';
import { packFiles } from '../../lab/monitoring/files.ts';
import { buildConsole } from '../../web/console/build.ts';
import { buildPlayground } from '../../web/playground/build.ts';
import { ROOT } from './places.ts';

/** What `bramble version` prints. */
export interface Identity {
  readonly version: string;
  readonly commit: string;
}

/** The pages are built once and shared by all bundles that this process creates. */
let pages: Promise<[string, string]> | null = null;

async function entrySource(identity: Identity): Promise<string> {
  pages ??= Promise.all([buildConsole(), buildPlayground()]);
  const [consolePage, playgroundPage] = (await pages).map((html) => gzipSync(html).toString('base64'));
  return `import { start } from './bin/commands.ts';
import { embedPages } from './agent/pages/embedded.ts';
embedPages({ console: () => '${consolePage}', playground: () => '${playgroundPage}' });
void start(${JSON.stringify(identity)});`;
}

/** The variable that replaces `import.meta.url` in the npm package's bundle. */
const OWN_URL = 'bundleUrl';

/**
 * Returns the bundle. `environment`: variables that it sets at startup, overriding the host's. `isFile`: the bundle
 * is for the npm package, where the host's Node runs it from the file main.js.
 */
export async function bundleProgram(
  identity: Identity,
  environment: Readonly<Record<string, string>> = {},
  isFile = false,
): Promise<Uint8Array> {
  const preamble = Object.entries(environment).map(
    ([name, value]) => `process.env.${name} = ${JSON.stringify(value)};`,
  );
  if (isFile) preamble.push(`const ${OWN_URL} = require('node:url').pathToFileURL(__filename).href;`);
  const result = await build({
    stdin: {
      contents: await entrySource(identity),
      resolveDir: ROOT,
      sourcefile: 'bramble.ts',
    },
    absWorkingDir: ROOT,
    write: false,
    bundle: true,
    platform: 'node',
    conditions: ['bramble-sources'],
    format: 'cjs',
    target: isFile ? 'node20' : 'node24',
    // Node keeps the source in memory at one byte per character, or two if any character is not ASCII.
    charset: 'ascii',
    minifyWhitespace: true,
    lineLimit: 120,
    legalComments: 'none',
    logLevel: 'warning',
    define: {
      // Only a checkout needs import.meta.dirname, and the single binary has no URL.
      'import.meta.url': isFile ? OWN_URL : 'undefined',
      'import.meta.dirname': 'undefined',
      // In a checkout the gateway reads this file.
      BRAMBLE_PY: JSON.stringify(readFileSync(join(ROOT, 'agent', 'gateway', 'bramble.py'), 'utf8')),
      BRAMBLE_MONITORING_FILES: JSON.stringify(packFiles()),
    },
    banner: { js: preamble.join('\n') },
  });
  const { text } = result.outputFiles[0] as OutputFile;
  // esbuild escapes non-ASCII characters everywhere except in regular expressions.
  return Buffer.from(text.replace(/[^\0-\x7f]/g, escaped), 'latin1');
}

function escaped(character: string): string {
  return `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
}
