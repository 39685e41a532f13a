// The program as the binary and the npm package have it: split into chunks, which it loads on demand.

import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { splitProgram } from '../../deploy/build/launcher.ts';
import { startProgram, temporaryFolder } from '../support/processes.ts';

const built = splitProgram({ version: '1.2.3', commit: 'test' }, {}, true);

/** Installs the program, and starts a server. `home` is the home folder of all processes. */
async function install(t: ExecutionContext) {
  const { main, assets } = await built;
  const [folder, home] = [temporaryFolder(t), temporaryFolder(t)];
  for (const [name, content] of Object.entries({ ...assets, 'main.js': main, 'package.json': '{}' }))
    writeFileSync(join(folder, name), content);
  const environment: Record<string, string> = { BRAMBLE_INSECURE: '1', HOME: home, XDG_CACHE_HOME: '' };
  const command = [process.execPath, join(folder, 'main.js')] as const;
  const start = (...args: string[]) =>
    startProgram(t, command[0], [command[1], ...args], { folder, environment });
  const serve = async (...args: string[]): Promise<string> =>
    JSON.parse(await start(...args, '--listen', '127.0.0.1:0').line(/"listening"/)).address;
  const server = await serve('server', '--data', 'data');
  environment.BRAMBLE_SERVERS = server;
  return { folder, home, command, server, start, serve };
}

test.serial('a command, a lock’s wrapper and its watcher each write their code cache once', async (t) => {
  const { home, command, start } = await install(t);
  const cache = join(home, '.cache', 'bramble');
  const files = (): Record<string, number> =>
    Object.fromEntries(
      readdirSync(cache).map((name) => [name.split('-').at(-1), statSync(join(cache, name)).ino]),
    );
  const put = async (): Promise<string> => {
    const ended = await start('lock', 'a', '--', ...command, 'kv', 'add', 'n', '1').ended;
    t.like(ended, { code: 0, stderr: '' });
    return ended.stdout.toString();
  };
  t.is(await put(), '1\n');
  const written = files();
  t.deepEqual(Object.keys(written).sort(), ['__watch', 'kv', 'lock']);
  t.is(await put(), '2\n');
  t.is((await start('no-such-command').ended).code, 2);
  t.deepEqual(files(), written);
});

test.serial('the gateway and the agent serve their embedded files', async (t) => {
  const { server, serve } = await install(t);
  const gateway = await serve('gateway');
  const agent = (await serve('agent', '--server', server)).replace(/^(http:\/\/)?/, 'http://');
  const text = async (url: string): Promise<string> => (await fetch(url)).text();
  t.regex(await text(`${gateway}/v1/bramble.py`), /^class /m);
  t.regex(await text(`${gateway}/v1/openapi.json`), /"1\.2\.3"/);
  t.regex(await text(`${agent}/`), /<!doctype html>/i);
  t.regex(await text(`${agent}/metrics`), /^# TYPE bramble_/m);
});

// Other tests pass without libsodium, since node:crypto takes over.
test.serial('every chunk loads, and libsodium starts', async (t) => {
  const { folder } = await install(t);
  const chunks = readdirSync(folder).filter((name) => /-.*\.js$/.test(name));
  const entry = `(function (require) {
    const chunks = ${JSON.stringify(chunks)}.map((name) => require('./' + name));
    const sodium = chunks[${chunks.findIndex((name) => name.startsWith('libsodium'))}];
    sodium.default({ getRandomValue: () => 4 }).then((module) => console.log(module._sodium_init()));
  })`;
  t.regex(readFileSync(join(folder, 'stdin.js'), 'latin1'), /^\(function\(require/);
  writeFileSync(join(folder, 'stdin.js'), entry);
  const ended = await startProgram(t, process.execPath, ['main.js'], { folder }).ended;
  t.like(ended, { code: 0, stderr: '' });
  t.is(ended.stdout.toString(), '0\n');
});
