// The bundler's options and the embedded web pages, which the single binary and the npm package share (launcher.ts).

import { gzipSync } from 'node:zlib';
import type { BuildOptions } from 'esbuild';
import { bundlePython } from '../../gateway/python-bundle.ts';
import { packFiles } from '../../lab/monitoring/files.ts';
import { buildConsole } from '../../web/console/build.ts';
import { buildPlayground } from '../../web/playground/build.ts';
import { ROOT } from './places.ts';

/** What `bramble version` prints. */
export interface Identity {
  readonly version: string;
  readonly commit: string;
}

/** The variable that replaces `import.meta.url` if the program is a file. */
const OWN_URL = 'bundleUrl';

/** The pages are built once and shared by all bundles that this process creates. */
let pages: Promise<[string, string]> | null = null;

/** Returns the web pages, gzipped and base64-encoded. */
export async function embeddedPages(): Promise<{ console: string; playground: string }> {
  pages ??= Promise.all([buildConsole(), buildPlayground()]);
  const [consolePage, playgroundPage] = await pages;
  const pack = (html: string): string => gzipSync(html).toString('base64');
  return { console: pack(consolePage), playground: pack(playgroundPage) };
}

/** Returns the statements that set these environment variables. */
export function setEnvironment(environment: Readonly<Record<string, string>>): string {
  return Object.entries(environment)
    .map(([name, value]) => `process.env.${name} = ${JSON.stringify(value)};`)
    .join('\n');
}

export function bundleOptions(isFile: boolean) {
  return {
    absWorkingDir: ROOT,
    write: false,
    bundle: true,
    platform: 'node',
    conditions: ['bramble-sources'],
    format: 'cjs',
    target: 'node26',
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
      // In a checkout the gateway builds this file itself.
      BRAMBLE_PY: JSON.stringify(bundlePython()),
      BRAMBLE_MONITORING_FILES: JSON.stringify(packFiles()),
    },
  } satisfies BuildOptions;
}

/** esbuild escapes non-ASCII characters everywhere except in regular expressions. */
export function asciiBytes(code: string): Uint8Array {
  const escaped = (character: string): string =>
    `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
  return Buffer.from(code.replace(/[^\0-\x7f]/g, escaped), 'latin1');
}
