// Settings for ava, whether test/runner starts it or a developer does. A file that is named on the command line runs
// whatever its tier. Otherwise ava runs the quick tests, or the tiers and kinds in BRAMBLE_TEST_TIER.

import process from 'node:process';
import { compileCache, isOwnCheckout } from './test/runner/compile-cache.ts';
import { kindsNamed } from './test/runner/kinds.ts';

const named = process.argv
  .slice(2)
  .flatMap((argument) => /^([^!].*\.ts)(?::[\d,-]+)?$/.exec(argument)?.[1] ?? []);
const kinds = kindsNamed(process.env.BRAMBLE_TEST_TIER ?? 'quick');

export default {
  cache: isOwnCheckout,
  // Node strips the types itself, so ava needs no loader.
  extensions: ['ts'],
  files: named.length > 0 ? named : kinds.map((kind) => `test/**/*.${kind}.ts`),
  require: ['./test/runner/open-handles.ts'],
  // Counted from the last result of any test.
  timeout: '10m',
  // Worker threads now and then crash Node when they end.
  workerThreads: false,
  // ava would otherwise run only a part of the files on a CI service that has parallel builds.
  utilizeParallelBuilds: false,
  environmentVariables: { NODE_COMPILE_CACHE: compileCache() },
};
