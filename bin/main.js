// The program's entry point. It enables Node's compile cache, which cuts the startup time in a checkout to a third.
//
// The cache is in node_modules, so only users who may change the program can write to it. Root keeps no cache in
// another user's checkout, because that user's next npm ci could not remove it.
//
// This file is JavaScript because Node reads it before the cache is enabled. Stripping its types would load a compiler,
// which takes as long as the rest of the startup.

import { statSync } from 'node:fs';
import module from 'node:module';
import process from 'node:process';
import { isSea } from 'node:sea';
import { fileURLToPath } from 'node:url';
import nodeVersionProblem from '../core/node-version.cjs';

const problem = nodeVersionProblem(process.versions);
if (problem !== null) {
  process.stderr.write(`${problem}\n`);
  process.exit(78);
}

if (!isSea()) {
  const packages = fileURLToPath(new URL('../node_modules', import.meta.url));
  const owner = statSync(packages, { throwIfNoEntry: false })?.uid;
  if (process.getuid === undefined || owner === process.getuid())
    module.enableCompileCache(`${packages}/.cache/bramble`);
}

// A dynamic import, because static imports are compiled before the cache is enabled.
const { startProgram } = await import('./start.ts');
await startProgram({ entry: fileURLToPath(import.meta.url), checkout: import.meta.dirname });
