// The lists that become jobs, and the line that explains a parked one.

import { spawnSync } from 'node:child_process';
import process from 'node:process';
import { Readable } from 'node:stream';
import test from 'ava';
import { errorLine } from '#cli/recipes/error-line.ts';
import { readTextLines } from '#host/io/text-lines.ts';
import { collect } from '../../support/collect.ts';

/** Delivers one byte at a time, so that every character and line ending is split. */
async function linesOf(input: string | Buffer): Promise<string[]> {
  const stream = Readable.from([...Buffer.from(input)].map((byte) => Buffer.of(byte)));
  return (await collect(readTextLines(stream, 20))).flat().map(({ item }) => Buffer.from(item).toString());
}

test('readTextLines: a list gives the same records however it was saved', async (t) => {
  const windows = '\ufeffä b\r\n \r\n😀 \r\n\r\n';
  for (const input of ['ä b\n😀 ', 'ä b\r😀 \r', '\nä b\r\r\n\ufeff😀 \n', windows])
    t.deepEqual(await linesOf(input), ['ä b\n', '😀 \n']);
});

test('readTextLines: another encoding or an overlong line is refused by its number', async (t) => {
  await t.throwsAsync(linesOf(Buffer.from('a\n\nä', 'latin1')), {
    message: /^Line 3 .* not valid UTF-8.* lines before it were appended/,
  });
  await t.throwsAsync(linesOf(Buffer.from('a\n', 'utf16le')), { message: /^Line 1 .* NUL byte.* as UTF-8/ });
  await t.throwsAsync(linesOf(Buffer.from('\ufeffa\n', 'utf16le')), {
    message: /^Line 1 .* not valid UTF-8/,
  });
  await t.throwsAsync(linesOf('x'.repeat(20)), { message: /^Line 1 .* more than 20 bytes/ });
});

test('errorLine: it is the message, and not what a runtime prints after that', (t) => {
  const { stderr } = spawnSync(process.execPath, ['-e', 'fs.readFileSync("/no/such/file")'], {
    encoding: 'utf8',
    env: {},
  });
  t.regex(errorLine(stderr), /^Error: ENOENT/);
  for (const [text, line] of [
    ['Traceback:\n  File "a.py"\nValueError: no\n', 'ValueError: no'],
    ['java.io.IOException: no\n\tat A.main(A.java:1)\n\t... 3 more\n', 'java.io.IOException: no'],
    ['panic: no\n\ngoroutine 1 [running]:\nmain.main()\n\t/a.go:4 +0x25\n', 'panic: no'],
    ['Error: retrying\ngiving up\n', 'giving up'],
    ['', ''],
  ] as const)
    t.is(errorLine(text), line);
});
