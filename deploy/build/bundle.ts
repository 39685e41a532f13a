// The whole program as one CommonJS file. A single binary can hold only one, unless it has a file system of its
// own. The npm package needs no more either.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { build, type OutputFile } from 'esbuild';
import { buildPage } from '../../web/playground/build.ts';
import { ROOT } from './places.ts';

/** What `bramble version` prints. */
export interface Identity {
  readonly version: string;
  readonly commit: string;
}

/** The playground is made from the same sources, so one is enough for all bundles of this process. */
let playground: Promise<string> | null = null;

async function mainOf(identity: Identity): Promise<string> {
  playground ??= buildPage();
  return `import { start } from './agent/commands/program.ts';
import { carryPlayground } from './agent/pages/embedded.ts';
carryPlayground(() => '${gzipSync(await playground).toString('base64')}');
void start(${JSON.stringify(identity)});`;
}

/** The variable that replaces `import.meta.url` in a file that runs by itself. */
const OWN_URL = 'bundleUrl';

/**
 * `environment`: variables that the program finds set, whatever the machine's own environment says. `isFile`: the
 * machine's own Node runs the bundle, from a file called main.js.
 */
export async function bundleProgram(
  identity: Identity,
  environment: Readonly<Record<string, string>> = {},
  isFile = false,
): Promise<Uint8Array> {
  const fixed = Object.entries(environment).map(
    ([name, value]) => `process.env.${name} = ${JSON.stringify(value)};`,
  );
  if (isFile) fixed.push(`const ${OWN_URL} = require('node:url').pathToFileURL(__filename).href;`);
  const result = await build({
    stdin: {
      contents: await mainOf(identity),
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
    // Node keeps the whole text in memory: a byte for each character, or two if a single one is not ASCII.
    charset: 'ascii',
    minifyWhitespace: true,
    lineLimit: 120,
    legalComments: 'none',
    logLevel: 'warning',
    define: {
      // Only a checkout uses these two.
      'import.meta.url': isFile ? OWN_URL : 'undefined',
      'import.meta.dirname': 'undefined',
      // In a checkout the gateway reads this file.
      BRAMBLE_PY: JSON.stringify(readFileSync(join(ROOT, 'agent', 'gateway', 'bramble.py'), 'utf8')),
    },
    banner: { js: fixed.join('\n') },
  });
  const { text } = result.outputFiles[0] as OutputFile;
  // esbuild escapes other characters everywhere but in regular expressions.
  return Buffer.from(text.replace(/[^\0-\x7f]/g, escaped), 'latin1');
}

function escaped(character: string): string {
  return `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
}
