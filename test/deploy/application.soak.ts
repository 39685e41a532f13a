// The packed npm package in an application: its checkers, a bundler, TypeScript and three test runners.

import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import test from 'ava';
import { build } from 'esbuild';
import { ROOT, readText } from '../../docs/tools/files.ts';
import { stepsOf } from '../docs/page.ts';
import { ENCRYPTED_PROGRAM, installedApplication } from '../support/application.ts';
import { APPLICATION_TOOLS, npmTools } from '../support/npm-tools.ts';
import { shared, startServer, temporaryFolder } from '../support/processes.ts';

const installed = shared(test, async (scope) => {
  const [tools, application] = await Promise.all([npmTools(APPLICATION_TOOLS), installedApplication(scope)]);
  symlinkSync(join(tools, 'node_modules/vitest'), join(application.folder, 'node_modules/vitest'));
  const tool = (name: string, ...args: string[]) =>
    application.run(join(tools, 'node_modules/.bin', name), ...args);
  return { ...application, tool };
});

test.serial('publint and arethetypeswrong find no problem', async (t) => {
  const { tool, tarball } = installed();
  await t.notThrowsAsync(tool('publint', 'run', tarball, '--strict'));
  await t.notThrowsAsync(tool('attw', tarball, '--no-definitely-typed'));
});

test.serial('every entry has types, whose classes are those of the library', async (t) => {
  const { write, run } = installed();
  const text = `import type { Client } from 'bramble';
    import { RpcConnection } from 'bramble/rpc';
    import { startServer } from 'bramble/testing';
    export const open = async (): Promise<Client> => (await startServer()).connect();
    // @ts-expect-error
    export const wrong: string = RpcConnection;`;
  const files = ['typed.mts', 'typed.cts'];
  for (const file of files) write(file, text);
  const typeRoots = [join(ROOT, 'node_modules/@types')];
  const compilerOptions = { module: 'nodenext', target: 'es2022', strict: true, noEmit: true, typeRoots };
  write('tsconfig.json', JSON.stringify({ compilerOptions, files }));
  await t.notThrowsAsync(run(process.execPath, join(ROOT, 'node_modules/typescript/bin/tsc'), '-p', '.'));
});

test.serial('a bundle runs by itself in both formats, and has each class once', async (t) => {
  const { folder, write, run } = installed();
  const server = await startServer(t, { secure: true });
  write('required.cjs', `module.exports = require('bramble');`);
  write(
    'main.mjs',
    `import { LockLostError } from 'bramble';
    import { LockLostError as RpcError } from 'bramble/rpc';
    import required from './required.cjs';
    if (required.LockLostError !== LockLostError || RpcError !== LockLostError) process.exit(3);
    ${ENCRYPTED_PROGRAM}`,
  );
  const args = [server.address, server.environment.BRAMBLE_KEY_FILE!];
  t.is(await run(process.execPath, 'main.mjs', ...args), '500000\n');
  for (const format of ['esm', 'cjs'] as const) {
    const outfile = join(temporaryFolder(t), format === 'esm' ? 'bundle.mjs' : 'bundle.cjs');
    const entryPoints = [join(folder, 'main.mjs')];
    const { warnings } = await build({ entryPoints, outfile, format, bundle: true, platform: 'node' });
    t.deepEqual(warnings, []);
    t.is(await run(process.execPath, outfile, ...args), '500000\n');
  }
});

test.serial('bramble/testing in a bundle uses the program on the PATH', async (t) => {
  const { folder, write, run } = installed();
  write(
    'starts.mjs',
    `import { startServer } from 'bramble/testing';
    process.env.PATH = 'node_modules/.bin:' + process.env.PATH;
    const server = await startServer();
    console.log(server.options.servers.length);
    await server.stop();`,
  );
  const outfile = join(temporaryFolder(t), 'bundle.mjs');
  await build({
    entryPoints: [join(folder, 'starts.mjs')],
    outfile,
    format: 'esm',
    bundle: true,
    platform: 'node',
  });
  t.is(await run(process.execPath, outfile), '1\n');
});

/** Uses a client while the timers are fake, and after `RESTORE`. Losing the lock in an outage needs real timers. */
const underFakeTimers = (restore: string): string => `async () => {
  const server = await startServer();
  const client = await server.connect();
  const lock = await client.lock('a');
  await new Promise((resolve) => lock.onRenewed(resolve));
  await server.disconnect();
  await new Promise((resolve) => lock.signal.addEventListener('abort', resolve));
  await server.reconnect();
  await client.kv.put('a', '1');
  ${restore};
  await client.kv.get('a');
  await server.stop();
}`;

test('Vitest: the examples of the manual pass, and so does a client loaded under fake timers', async (t) => {
  const { write, tool } = installed();
  for (const step of stepsOf(readText('docs/recipes/testing.md')))
    if (step.type === 'file') write(step.name, step.text);
  write(
    'timers.spec.mjs',
    `import { test, vi } from 'vitest';
    vi.useFakeTimers();
    const { startServer } = await import('bramble/testing');
    test('fake timers', ${underFakeTimers('vi.useRealTimers()')});`,
  );
  const output = await tool('vitest', 'run', '--testTimeout=60000', 'revoke.test.mjs', 'timers.spec.mjs');
  t.regex(output, /Tests +2 passed/);
});

test('Jest: a client works that is loaded under fake timers', async (t) => {
  const { write, tool } = installed();
  write(
    'timers.jest.cjs',
    `jest.useFakeTimers();
    const { startServer } = require('bramble/testing');
    test('fake timers', ${underFakeTimers('jest.useRealTimers()')}, 60_000);`,
  );
  await t.notThrowsAsync(tool('jest', '--testMatch', '**/*.jest.cjs', '--no-cache', '--no-watchman'));
});

test('node:test: a client works under fake timers, and a forgotten server keeps no process alive', async (t) => {
  const { write, run } = installed();
  write(
    'timers.mjs',
    `import { mock } from 'node:test';
    import { startServer } from 'bramble/testing';
    mock.timers.enable();
    await (${underFakeTimers('mock.timers.reset()')})();
    await startServer();`,
  );
  await t.notThrowsAsync(run(process.execPath, 'timers.mjs'));
});

test('core/pack.ts: refuses an import that resolves only in the checkout, and leaves nothing half built', (t) => {
  const folder = temporaryFolder(t);
  const core = join(folder, 'core');
  mkdirSync(join(core, 'testing'), { recursive: true });
  writeFileSync(join(core, 'testing', 'index.ts'), 'export {};\n');
  for (const name of ['tsconfig.json', 'LICENSE']) cpSync(join(ROOT, name), join(folder, name));
  for (const name of ['package.json', 'pack.ts', 'pack-rewrites.ts', 'tsconfig.pack.json'])
    cpSync(join(ROOT, 'core', name), join(core, name));
  symlinkSync(join(ROOT, 'node_modules'), join(folder, 'node_modules'));
  writeFileSync(join(core, 'index.ts'), '// The entry.\nexport const one = 1;\n');
  writeFileSync(join(core, 'rpc.ts'), `// The other entry.\nexport type { One } from '#core/index.ts';\n`);
  const { status, stderr } = spawnSync(process.execPath, ['pack.ts'], { cwd: core, encoding: 'utf8' });
  t.is(status, 1);
  t.regex(stderr, /rpc\.ts/);
  t.deepEqual(
    readdirSync(core).filter((name) => name.startsWith('lib')),
    [],
  );
});
