// What each entry does on a Node that is too old, which `process.versions` pretends here.

import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import library from '../../core/package.json' with { type: 'json' };
import { ROOT } from '../../deploy/build/places.ts';
import manifest from '../../package.json' with { type: 'json' };
import { startProgram } from '../support/processes.ts';

const FLOOR = manifest.engines.node.slice('>='.length);

function runOn(t: ExecutionContext, versions: Record<string, string>, entry: string, ...args: string[]) {
  const pretend = `data:text/javascript,Object.defineProperty(process, 'versions', { value: { ...process.versions, ...${JSON.stringify(versions)} } })`;
  return startProgram(t, process.execPath, ['--import', pretend, join(ROOT, entry), ...args]).ended;
}

test('the command, the library and npm ci name the Node that both manifests declare', async (t) => {
  t.deepEqual(library.engines, manifest.engines);
  for (const [node, entry, exitCode] of [
    ['26.14.9', 'bin/bramble.cjs', 78],
    ['26.0.0', 'bin/main.js', 78],
    ['24.20.0', 'core/index.mjs', 1],
    ['20.19.2', '.ci/prepare.cjs', 1],
  ] as const) {
    const { code, stderr } = await runOn(t, { node }, entry);
    t.is(code, exitCode);
    const message = `Cannot run bramble on Node ${node}: it needs Node ${FLOOR.replace(/\.0$/, '')} or later\n`;
    t.true(stderr.includes(message), stderr);
  }
});

test('the declared Node, a later major version, Bun and Deno are accepted', async (t) => {
  const accepted: Record<string, string>[] = [
    { node: FLOOR },
    { node: '27.0.0' },
    { node: '24.3.0', bun: '1.5.0' },
    { node: '24.2.0', deno: '2.9.11' },
  ];
  for (const versions of accepted)
    t.like(await runOn(t, versions, 'bin/bramble.cjs', 'version'), { code: 0, stderr: '' });
});
