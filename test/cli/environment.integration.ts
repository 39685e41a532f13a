// Commands in unusual but valid environments: a removed folder, an unreadable stdin, and nested npm scripts.

import { existsSync, mkdirSync, realpathSync } from 'node:fs';
import { dirname, join } from 'node:path';
import process from 'node:process';
import test from 'ava';
import { bramble, ENTRY, sharedServer, startServer, temporaryFolder } from '../support/processes.ts';

const server = sharedServer(test);

test.serial(
  'commands work in a folder that was removed, and report a relative path as missing',
  async (t) => {
    const folder = join(temporaryFolder(t), 'release');
    mkdirSync(folder);
    const script = `rmdir "$PWD"
    "$0" "$1" kv put here 1; echo "put $?"
    "$0" "$1" lock here -- sh -c 'exit 7'; echo "lock $?"
    "$0" "$1" lock here --key-file relative.key -- true; echo "key $?"`;
    const ended = await server().script('sh', script, { folder });
    t.regex(ended.stdout.toString(), /^\d+\nput 0\nlock 7\nkey 78\n$/, ended.stderr);
    t.regex(ended.stderr, /relative\.key: there is no such file/);
  },
);

test.serial('in a folder whose name is not UTF-8 CMD runs, and knows where it is', async (t) => {
  const script = `name=$(printf 'caf\\351'); mkdir "$name" && cd "$name" || exit
    "$0" "$1" lock here -- sh -c 'touch made && cd / && ls "$OLDPWD"'; echo "lock $?"`;
  const ended = await server().script('sh', script, { folder: temporaryFolder(t) });
  t.is(ended.stdout.toString(), 'made\nlock 0\n', ended.stderr);
});

test.serial('kv put and append store nothing if stdin cannot be read', async (t) => {
  const script = `"$0" "$1" kv put folder before
    "$0" "$1" kv put folder < /; echo "put $?"
    "$0" "$1" append file_0 < /; echo "append $?"
    "$0" "$1" kv get folder`;
  const ended = await server().script('sh', script);
  t.regex(ended.stdout.toString(), /^\d+\nput 2\nappend 2\nbefore\n$/, ended.stderr);
  t.regex(ended.stderr, /^Cannot read stdin: EISDIR/m);
});

test.serial('a path is relative to the folder that an npm script has changed to', async (t) => {
  const root = realpathSync(join(dirname(ENTRY), '..'));
  const folder = temporaryFolder(t);
  const called = temporaryFolder(t);
  const environment = { INIT_CWD: called, npm_package_json: join(root, 'package.json') };
  const there = await bramble(t, ['key', 'new', 'k'], { folder, environment });
  t.is(there.code, 0, there.stderr);
  t.deepEqual([existsSync(join(folder, 'k')), existsSync(join(called, 'k'))], [true, false]);
  const script = await bramble(t, ['key', 'new', 'k'], { folder: root, environment });
  t.is(script.code, 0, script.stderr);
  t.true(existsSync(join(called, 'k')));
});

test.serial('SIGUSR1 opens no debugger in a server', async (t) => {
  const { pid, running, run } = await startServer(t);
  process.kill(pid, 'SIGUSR1');
  t.is((await run(['ping'])).code, 0);
  process.kill(pid, 'SIGTERM');
  const { code, stderr } = await running.ended;
  t.is(code, 0);
  t.notRegex(stderr, /debugger|inspector/i);
});
