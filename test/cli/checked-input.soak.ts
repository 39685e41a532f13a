// A regular file on stdin is validated before its first line takes effect.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { RECORD_BYTES_MAX } from '#core/base/limits.ts';
import { KEPT_BYTES_MAX } from '#host/io/checked-input.ts';
import { type Ended, sharedServer, temporaryFolder } from '../support/processes.ts';

const server = sharedServer(test);

/** The shell reads a header first, so the command's input does not begin at the start of the file. */
function runWithFile(t: ExecutionContext, command: string, input: Buffer): Promise<Ended> {
  const folder = temporaryFolder(t);
  writeFileSync(join(folder, 'list'), Buffer.concat([Buffer.from('header\n'), input]));
  return server().script('sh', `{ read -r header; "$0" "$1" ${command}; } < list`, { folder });
}

const outputOf = async (command: string): Promise<string> =>
  `${(await server().run(command.split(' '))).stdout}`;

for (const [name, write, read, valid, invalid] of [
  ['text', 'append text --text', 'read text', 'one\r\n', 'caf\xe9\r\n'],
  ['lines', 'append lines --lines', 'read lines', 'one\n', 'x'.repeat(RECORD_BYTES_MAX + 1)],
  ['json', 'append json --from-json', 'read json', '{"data":"one"}\n', '{"data":\n'],
  ['keys', 'kv import -', 'kv get key', '{"key":"key","value":"one"}\n', '{"key":\n'],
] as const) {
  test.serial(`${write} applies all of a file or nothing`, async (t) => {
    await server().run(['log', 'create', name]);
    const { code, stderr } = await runWithFile(t, write, Buffer.from(valid + invalid, 'latin1'));
    t.deepEqual([code, await outputOf(read)], [2, '']);
    t.regex(stderr, /line 2/i);
    t.notRegex(stderr, /were appended/);
    t.like(await runWithFile(t, write, Buffer.from(valid)), { code: 0 });
    t.is((await outputOf(read)).trim(), 'one');
  });
}

test.serial('a file that is too large to keep is read again from where it began', async (t) => {
  await server().run(['log', 'create', 'large']);
  const blank = `${' '.repeat(1_023)}\n`.repeat(KEPT_BYTES_MAX / 1_024);
  t.like(await runWithFile(t, 'append large --text', Buffer.from(`one\n${blank}two`)), { code: 0 });
  t.is(await outputOf('read large'), 'one\ntwo\n');
});

test.serial('a pipe is appended up to its invalid line, and the message says so', async (t) => {
  await server().run(['log', 'create', 'pipe']);
  const input = Buffer.from('one\ncaf\xe9\n', 'latin1');
  const { code, stderr } = await server().run(['append', 'pipe', '--text'], { input });
  t.deepEqual([code, await outputOf('read pipe')], [2, 'one\n']);
  t.regex(stderr, /lines before it were appended/);
});
