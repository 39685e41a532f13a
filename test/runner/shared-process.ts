// An ava file that runs the test files in BRAMBLE_TEST_FILES (a JSON array) in one process. Starting a process for a
// file takes longer than most unit tests do.

import { registerHooks } from 'node:module';
import { pathToFileURL } from 'node:url';
import test from 'ava';
import { type Declaration, recorded } from './recording-ava.ts';

const RECORDING_AVA = new URL('recording-ava.ts', import.meta.url).href;

registerHooks({
  resolve: (specifier, context, next) => next(specifier === 'ava' ? RECORDING_AVA : specifier, context),
});

/** A file that cannot be loaded, or that declares nothing, becomes one failing test. The other files still run. */
async function declarationsOf(file: string): Promise<Declaration[]> {
  try {
    await import(pathToFileURL(file).href);
    if (recorded.length === 0) throw new Error(`No tests found in ${file}`);
    return recorded.splice(0);
  } catch (error) {
    recorded.length = 0;
    return [{ modifiers: [], args: ['loads', () => Promise.reject(error)] }];
  }
}

const files = new Map<string, Declaration[]>();
for (const file of JSON.parse(process.env.BRAMBLE_TEST_FILES ?? '[]') as string[]) {
  files.set(file, await declarationsOf(file));
}

for (const [file, declarations] of files) {
  for (const { modifiers, args } of declarations) {
    const declare = modifiers.reduce((chain, name) => Reflect.get(chain, name), test as CallableFunction);
    const [title, ...rest] = args;
    declare(typeof title === 'string' ? `${file} › ${title}` : title, ...rest);
  }
}
