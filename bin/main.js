// The first file of the bramble program. It turns on Node's compile cache, with which a command starts from a checkout in
// a third of the time. Then it runs the program.
//
// The cache lies in node_modules, so only users who may change the program can write to it. Root keeps no cache in another
// user's checkout, since that user's next npm ci could not remove it.
//
// This file is JavaScript, because Node reads it before the cache is on. To strip its types, Node would load a compiler,
// which takes as long as the rest of the start.

import { statSync } from 'node:fs';
import { enableCompileCache } from 'node:module';
import process from 'node:process';
import { isSea } from 'node:sea';
import { fileURLToPath } from 'node:url';

if (!isSea()) {
  const packages = fileURLToPath(new URL('../node_modules', import.meta.url));
  const owner = statSync(packages, { throwIfNoEntry: false })?.uid;
  if (process.getuid === undefined || owner === process.getuid())
    enableCompileCache(`${packages}/.cache/bramble`);
}

const words = process.argv.slice(2);
if ((words[0] === 'lock' || words[0] === 'elect') && words.includes('--')) {
  const { startWrapper } = await import('../core/cli/start-wrapper.ts');
  await startWrapper({ argv: words, entry: fileURLToPath(import.meta.url), checkout: import.meta.dirname });
}

// Imported only now: what is imported statically is compiled before the first line runs.
const { start } = await import('./commands.ts');
await start();
