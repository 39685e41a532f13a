// The main script of the single binary, and the assets that it chooses from.
//
// Node keeps a script's source in private memory for as long as it runs, but maps an asset from the executable. A lock's
// wrapper and watcher run for as long as the user's service does, so each gets a small bundle of its own.

import { build, type OutputFile, type Plugin } from 'esbuild';
import { WATCHER_ARGUMENT } from '../../core/cli/job/watch-protocol.ts';
import { ROOT } from './places.ts';

/** `startWatcher` and `startWrapper` return only if the command line needs the whole program. */
export const LAUNCHER = `function load(name) {
  const source = Buffer.from(require('node:sea').getRawAsset(name)).toString('latin1');
  const module = { exports: {} };
  const options = { filename: 'bramble-' + name + '.cjs' };
  require('node:vm').compileFunction(source, ['require', 'module', 'exports'], options)(require, module, module.exports);
  return module.exports;
}
(async () => {
  const program = { argv: process.argv.slice(2), entry: null, checkout: null };
  if (program.argv[0] === '${WATCHER_ARGUMENT}') await load('watcher').startWatcher(program);
  else if (program.argv.includes('--')) await load('wrapper').startWrapper(program);
  load('program');
})();
`;

/** The wrapper only parses a command line, so it never reaches the lazy imports that execute one. */
const WITHOUT_LAZY_IMPORTS: Plugin = {
  name: 'without-lazy-imports',
  setup(bundler) {
    bundler.onResolve({ filter: /./ }, ({ kind }) => (kind === 'dynamic-import' ? { external: true } : null));
  },
};

/** Returns the assets by name. `program` is the bundle of the whole program. */
export async function launcherAssets(program: Uint8Array): Promise<Record<string, Uint8Array>> {
  return {
    program,
    wrapper: await bundle('core/cli/start-wrapper.ts', [WITHOUT_LAZY_IMPORTS]),
    watcher: await bundle('core/cli/start-watcher.ts', []),
  };
}

async function bundle(entry: string, plugins: Plugin[]): Promise<Uint8Array> {
  const result = await build({
    entryPoints: [entry],
    absWorkingDir: ROOT,
    write: false,
    bundle: true,
    platform: 'node',
    conditions: ['bramble-sources'],
    format: 'cjs',
    target: 'node24',
    charset: 'ascii',
    minifyWhitespace: true,
    minifySyntax: true,
    lineLimit: 120,
    legalComments: 'none',
    logLevel: 'warning',
    define: { 'import.meta.url': 'undefined', 'import.meta.dirname': 'undefined' },
    // Only a busy process loads libsodium, and it falls back to node:crypto.
    external: ['libsodium'],
    plugins,
  });
  // esbuild escapes non-ASCII characters everywhere except in regular expressions.
  const escapeCharacter = (character: string): string =>
    `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
  return Buffer.from(
    (result.outputFiles[0] as OutputFile).text.replace(/[^\0-\x7f]/g, escapeCharacter),
    'latin1',
  );
}
