// The npm package runs on the host's Node, so its sources may use only what the oldest declared Node has. The bundler
// lowers syntax, but it cannot see a missing function. The type checker can, with that version's declarations.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { ROOT } from '../../deploy/build/places.ts';
import { npmTools, OLDEST_NODE } from '../support/npm-tools.ts';
import { startProgram, temporaryFolder } from '../support/processes.ts';

const ENTRIES = ['bin/start.ts', 'core/index.ts', 'core/rpc.ts', 'core/testing/index.ts'];

/** Node 20 has the well-formed strings of ES2024, and deploy/build/node20.ts supplies the other two. */
const LIBRARIES = ['es2023', 'es2024.string', 'es2024.promise', 'es2024.collection', 'esnext.disposable'];

/** The compiler's errors for a name, an export or a property that does not exist. */
const MISSING =
  /^(\S+)\(\d+,\d+\): error TS(?:2304|2305|2339|2550|2551|2724): .*?(?:Property|member|named|name) '(\w+)'/gm;

const ACCEPTED = [
  // Only a checkout builds pages, and it runs on the pinned Node.
  'agent/pages/checkout.ts: glob',
  // These three are used only where they exist.
  'core/base/bytes.ts: transfer',
  'core/storage/fs/disk-space.ts: frsize',
  'core/transport/udp.ts: bindSync',
  // Node has this option since version 18, but the declarations lack it.
  'http/server.ts: headersTimeout',
];

test('the npm package uses nothing that its oldest Node lacks', async (t) => {
  const declarations = await npmTools([`@types/node@${OLDEST_NODE}`]);
  const project = join(temporaryFolder(t), 'tsconfig.json');
  writeFileSync(
    project,
    JSON.stringify({
      extends: join(ROOT, 'tsconfig.json'),
      compilerOptions: { lib: LIBRARIES, typeRoots: [join(declarations, 'node_modules/@types')] },
      include: [],
      files: ENTRIES.map((entry) => join(ROOT, entry)),
    }),
  );
  const compiler = join(ROOT, 'node_modules/typescript/bin/tsc');
  const { stdout } = await startProgram(t, process.execPath, [compiler, '-p', project], { folder: ROOT })
    .ended;
  const missing = [...stdout.toString().matchAll(MISSING)].map(([, file, name]) => `${file}: ${name}`);
  t.deepEqual([...new Set(missing)].sort(), ACCEPTED);
});

test('the library declares the same Node as the npm package', (t) => {
  const { engines } = JSON.parse(readFileSync(join(ROOT, 'core/package.json'), 'utf8'));
  t.is(engines.node, `>=${OLDEST_NODE}`);
});
