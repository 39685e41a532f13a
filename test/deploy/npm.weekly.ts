// Installs the package `bramble` into an empty project in each way that npm offers: packed, from a git address and from
// a folder. The command must run a server. The library must take a lock there, from ES modules, CommonJS and
// TypeScript.

import { type SpawnSyncOptions, spawnSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, readdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import process from 'node:process';
import test, { type ExecutionContext } from 'ava';
import {
  acquireMutex,
  cleanEnvironment,
  freePort,
  startProgram,
  temporaryFolder,
} from '../support/processes.ts';

const ROOT = join(import.meta.dirname, '..', '..');
const COMPILER = join(ROOT, 'node_modules', 'typescript', 'bin', 'tsc');

function run(t: ExecutionContext, cwd: string, [command, ...args]: readonly string[]): string {
  const options: SpawnSyncOptions = { cwd, encoding: 'utf8', env: cleanEnvironment() };
  const { status, stdout, stderr, error } = spawnSync(command as string, args, options);
  if (status !== 0)
    t.fail(`${command} ${args.join(' ')} ended with ${status}:\n${error ?? ''}${stdout}${stderr}`);
  return String(stdout);
}

/** Every Node on the PATH, by version: the pinned one and, where there is one, the machine's own. */
function nodes(): readonly string[] {
  const found = new Map<string, string>([[process.version, process.execPath]]);
  for (const folder of (process.env.PATH ?? '').split(delimiter)) {
    const path = join(folder, 'node');
    if (!existsSync(path)) continue;
    const version = spawnSync(path, ['--version'], { encoding: 'utf8' }).stdout.trim();
    if (Number(/^v(\d+)/.exec(version)?.[1]) >= 20) found.set(version, path);
  }
  return [...found.values()];
}

const USE = `
  const { connect, LockLostError } = library;
  const client = await connect({ servers: [process.argv[2]], insecure: true });
  const lock = await client.lock('files');
  await client.append('file_7', 'x', { lock });
  await lock.release();
  await client.close();
  console.log(typeof LockLostError, typeof RpcConnection);`;

/** `import` and `require` give the same classes. */
const PROGRAMS: Readonly<Record<string, string>> = {
  'use.mjs': `import * as library from 'bramble'; import { RpcConnection } from 'bramble/rpc';
    import { createRequire } from 'node:module';
    if (createRequire(import.meta.url)('bramble').BrambleError !== library.BrambleError) process.exit(3);
    ${USE}`,
  'use.cjs': `const library = require('bramble'); const { RpcConnection } = require('bramble/rpc');
    (async () => { ${USE} })();`,
};

const TYPED = `import { type Client, connect } from 'bramble'; import { RpcConnection } from 'bramble/rpc';
  export const client: Promise<Client> = connect({ servers: ['a'], insecure: true });
  // @ts-expect-error the types are really there
  export const wrong: string = connect; export { RpcConnection };`;

function checkTypes(t: ExecutionContext, project: string): void {
  const files = ['typed.mts', 'typed.cts'];
  for (const file of files) writeFileSync(join(project, file), TYPED);
  // Without @types/node and skipLibCheck, the compiler fails if the declarations need more than the language.
  const compilerOptions = { module: 'nodenext', target: 'es2022', strict: true, noEmit: true, types: [] };
  writeFileSync(join(project, 'tsconfig.json'), JSON.stringify({ compilerOptions, files }));
  run(t, project, [process.execPath, COMPILER, '-p', '.']);
}

const SOURCES: Readonly<Record<string, (t: ExecutionContext) => readonly string[]>> = {
  'the packed file, without install scripts': (t) => {
    const folder = temporaryFolder(t);
    run(t, ROOT, ['npm', 'pack', '--pack-destination', folder]);
    return [join(folder, readdirSync(folder)[0] as string), '--ignore-scripts', '--offline'];
  },
  'a folder': () => [ROOT],
  // This installs only what is committed.
  'a git address': () => [`git+file://${ROOT}`],
};

for (const [source, packageOf] of Object.entries(SOURCES)) {
  test.serial(`npm install of ${source}: the command serves, and the library takes a lock`, async (t) => {
    // The package is built inside the checkout, where another test may build it too.
    await acquireMutex(t, 'npm-package');
    const project = temporaryFolder(t);
    writeFileSync(join(project, 'package.json'), '{ "name": "empty", "private": true }');
    run(t, project, ['npm', 'install', ...packageOf(t)]);
    const address = `127.0.0.1:${await freePort()}`;
    const command = join(project, 'node_modules', '.bin', 'bramble');
    const flags = ['server', '--insecure', '--listen', address, '--data', join(project, 'data')];
    const server = startProgram(t, command, flags, { folder: project });
    await server.line(/listening/);
    for (const [file, text] of Object.entries(PROGRAMS)) {
      writeFileSync(join(project, file), text);
      for (const node of nodes()) t.is(run(t, project, [node, file, address]), 'function function\n', node);
    }
    checkTypes(t, project);
  });
}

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
