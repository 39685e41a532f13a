// Which commands work on a simulated Windows, and which refuse to run there.

import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import test from 'ava';
import { bramble, type Ended, startServer, temporaryFolder } from '../support/processes.ts';

const PRELOAD = fileURLToPath(new URL('../support/windows.cjs', import.meta.url));

test('on Windows the client’s commands work, and do not warn about the key file’s mode', async (t) => {
  const server = await startServer(t, { secure: true });
  const folder = temporaryFolder(t);
  const environment = { NODE_OPTIONS: `--require "${PRELOAD}"` };
  const run = (...args: string[]): Promise<Ended> => server.run(args, { environment, folder });
  const stdoutOf = async (...args: string[]): Promise<string> => {
    const { code, stdout, stderr } = await run(...args);
    t.deepEqual([code, stderr], [0, ''], args.join(' '));
    return stdout.toString();
  };
  t.is(await stdoutOf('kv', 'put', 'greeting', 'hello'), '1\n');
  t.is(await stdoutOf('kv', 'get', 'greeting'), 'hello\n');
  t.is((await run('log', 'create', 'free')).code, 0);
  t.is(await stdoutOf('append', 'free', 'a record'), '0\n');
  t.is(await stdoutOf('read', 'free'), 'a record\n');
  t.regex(await stdoutOf('status'), /leader/);
  const copy = await run('backup', 'copy');
  t.is(copy.code, 0, copy.stderr);
  t.true(existsSync(join(folder, 'copy')));
  await run('key', 'new', 'new.key');
  t.regex(readFileSync(join(folder, 'new.key'), 'utf8'), /bramble/);
  const held = server.start(['lock', 'mine', '--json'], { environment });
  await held.line(/token/);
  held.kill('SIGINT');
  t.is((await held.ended).code, 0);
});

for (const args of [
  ['server', '--insecure'],
  ['lab'],
  ['agent'],
  ['restore', 'copy'],
  ['lock', 'a', '--', 'ls'],
]) {
  test(`on Windows \`${args.join(' ')}\` refuses to run, and points to WSL2`, async (t) => {
    const environment = {
      NODE_OPTIONS: `--require "${PRELOAD}"`,
      BRAMBLE_INSECURE: '1',
      BRAMBLE_SERVERS: '127.0.0.1:9',
    };
    const { code, stderr } = await bramble(t, args, { environment });
    t.is(code, 2);
    t.regex(stderr, /^bramble [^\n]* does not work on native Windows; use WSL2: run wsl --install[^\n]*\n$/);
  });
}
