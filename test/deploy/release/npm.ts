// The npm package, installed into an empty project in each way that the manual names.

import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { ROOT } from '../../../deploy/build/places.ts';
import { npmTools, OLDEST_NODE } from '../../support/npm-tools.ts';
import { acquireMutex, temporaryFolder } from '../../support/processes.ts';
import { file, NPM_PACKAGE, release, run, serve, takesLock } from './files.ts';

/** `import` and `require` must give the same classes. */
const PROGRAM = `import { createRequire } from 'node:module';
import { connect, BrambleError } from 'bramble';
import { RpcConnection } from 'bramble/rpc';
const client = await connect();
const { token } = await client.lock('npm');
await client.close();
console.log(process.version, token > 0, typeof RpcConnection, createRequire(import.meta.url)('bramble').BrambleError === BrambleError);`;

const TYPED = `import { type Client, connect } from 'bramble';
export { RpcConnection } from 'bramble/rpc';
export const client: Promise<Client> = connect({ servers: ['a'], insecure: true });
// @ts-expect-error the types are really there
export const wrong: string = connect;`;

async function installed(t: ExecutionContext, ...source: string[]): Promise<string> {
  const folder = temporaryFolder(t);
  writeFileSync(join(folder, 'package.json'), '{}');
  writeFileSync(join(folder, 'use.mjs'), PROGRAM);
  await run(t, ['npm', 'install', ...source], { folder });
  return folder;
}

const installedPackage = (t: ExecutionContext) =>
  installed(t, '--ignore-scripts', '--offline', file(NPM_PACKAGE));

async function commandAndLibraryWork(t: ExecutionContext, folder: string): Promise<void> {
  await takesLock(t, [join(folder, 'node_modules/.bin/bramble')]);
  const output = await run(t, [process.execPath, 'use.mjs'], { folder, environment: release().environment });
  t.is(output, `${process.version} true function true\n`);
}

export function testNpmPackage(): void {
  test.serial(
    'npm: the command and the library of the package take a lock, and its types need only the language',
    async (t) => {
      const folder = await installedPackage(t);
      await commandAndLibraryWork(t, folder);
      const files = ['typed.mts', 'typed.cts'];
      for (const name of files) writeFileSync(join(folder, name), TYPED);
      const compilerOptions = { module: 'nodenext', target: 'es2022', strict: true, noEmit: true, types: [] };
      writeFileSync(join(folder, 'tsconfig.json'), JSON.stringify({ compilerOptions, files }));
      await run(t, [process.execPath, join(ROOT, 'node_modules/typescript/bin/tsc'), '-p', '.'], { folder });
    },
  );

  test.serial('npm: a checkout can be installed from its folder and from its git address', async (t) => {
    // npm builds the package inside the checkout, where another test may build it too.
    await acquireMutex(t, 'npm-package');
    for (const source of [ROOT, `git+file://${ROOT}`])
      await commandAndLibraryWork(t, await installed(t, '--prefer-offline', source));
  });

  // Other tests pass without libsodium, since node:crypto takes over.
  test.serial('npm: every chunk of the program loads, and libsodium starts', async (t) => {
    const folder = join(await installedPackage(t), 'node_modules/bramble/bin/program');
    const chunks = readdirSync(folder).filter((name) => /-.*\.js$/.test(name));
    const entry = `(function (require) {
    const chunks = ${JSON.stringify(chunks)}.map((name) => require('./' + name));
    const sodium = chunks[${chunks.findIndex((name) => name.startsWith('libsodium'))}];
    sodium.default({ getRandomValue: () => 4 }).then((module) => console.log(module._sodium_init()));
  })`;
    t.regex(readFileSync(join(folder, 'stdin.js'), 'latin1'), /^\(function\(require/);
    writeFileSync(join(folder, 'stdin.js'), entry);
    const environment = { NODE_DISABLE_COMPILE_CACHE: '1' };
    t.is(await run(t, [process.execPath, 'main.js'], { folder, environment }), '0\n');
  });

  test.serial(
    'npm: the oldest declared Node runs the server, the commands, the gateway and the library',
    async (t) => {
      const name = `node-linux-${process.arch}`;
      const node = join(await npmTools([`${name}@${OLDEST_NODE}`]), 'node_modules', name, 'bin/node');
      const folder = await installedPackage(t);
      const command = [node, 'node_modules/bramble/bin/bramble.cjs'];
      const { address } = await serve(t, [...command, 'server', '--insecure', '--data', 'data'], { folder });
      const options = { folder, environment: { ...release().environment, BRAMBLE_SERVERS: address } };
      const bramble = (...args: string[]) => run(t, [...command, ...args], options);
      t.is(await bramble('lock', 'outer', '--', node, 'use.mjs'), `v${OLDEST_NODE} true function true\n`);

      mkdirSync(join(folder, 'notes'));
      writeFileSync(join(folder, 'notes', 'a'), 'text');
      await bramble('folder', 'init', 'notes', 'notes');
      await bramble('elect', 'notes', '--folder', 'notes', '--', 'true');
      await bramble('folder', 'export', 'notes', 'copy');
      t.is(readFileSync(join(folder, 'copy', 'a'), 'utf8'), 'text');

      const gateway = await serve(t, [...command, 'gateway'], options);
      const response = await fetch(`${gateway.address}/v1/locks/by-http`, { method: 'POST' });
      t.is(response.status, 200);
      await response.body?.cancel();
      await run(t, [...command, 'chaos', '--duration', '2s', '--seed', '1'], { folder });
    },
  );
}
