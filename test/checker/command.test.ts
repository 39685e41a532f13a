// `bramble check`: exit codes, what it prints, and the page that it writes.

import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { CHECK } from '#checker/command.ts';
import { runCli } from '../cli/support.ts';
import { ENTRY, startProgram } from '../support/processes.ts';
import { type Line, line } from './history-kit.ts';

const stale: readonly Line[] = [
  line(1, ['put', 'x', 'a'], [0, 1]),
  line(2, ['put', 'x', 'b'], [2, 4]),
  line(3, ['get', 'x', null], [7, 8], { result: 'a' }),
];
const text = (lines: readonly Line[]): string => lines.map((each) => `${JSON.stringify(each)}\n`).join('');

async function check(t: ExecutionContext, content: string, ...flags: string[]) {
  const folder = await mkdtemp(join(tmpdir(), 'bramble-check-'));
  t.teardown(() => rm(folder, { recursive: true, force: true }));
  await writeFile(join(folder, 'history.jsonl'), content);
  const said = await runCli(['check', 'history.jsonl', ...flags], { commands: [CHECK], folder });
  return { ...said, folder };
}

test('check: exits with 0 and prints one line for a correct history', async (t) => {
  const { exit, stdout, stderr } = await check(t, text(stale.slice(0, 2)));
  t.is(exit, 0);
  t.is(stdout, 'linearizable: 2 operations in 1 partition\n');
  t.is(stderr, '');
});

test('check: ignores a leading byte order mark', async (t) => {
  t.is((await check(t, `\ufeff${text(stale.slice(0, 2))}`)).exit, 0);
});

test('check: exits with 2 for a file without operations, and for a JSON array on one line or many', async (t) => {
  for (const content of ['', '\n\n']) {
    const { exit, stdout, stderr } = await check(t, content);
    t.deepEqual([exit, stdout, stderr], [2, '', 'Cannot check history.jsonl: it holds no operations\n']);
  }
  for (const content of [JSON.stringify(stale), JSON.stringify(stale, null, 2)]) {
    const { exit, stderr } = await check(t, `${content}\n`);
    t.is(exit, 2);
    t.regex(stderr, /line 1: begins a JSON array, but a history has one JSON object per line/);
  }
});

test('check: exits with 1 for a non-linearizable history, and prints the reason and a minimal counterexample', async (t) => {
  const { exit, stdout } = await check(t, text(stale));
  t.is(exit, 1);
  t.regex(stdout, /^not linearizable: register x\n/);
  t.regex(stdout, /Client 3 read "a" from register x, but that value had been overwritten/);
  t.regex(stdout, /✗ +3 {2}get → "a"/);
});

test('check: --json prints one object and nothing else', async (t) => {
  const { exit, stdout, stderr } = await check(t, text(stale), '--json');
  t.is(exit, 1);
  t.like(JSON.parse(stdout), { verdict: 'not-linearizable', operations: 3, partition: 'register x' });
  t.deepEqual(JSON.parse(stdout).shortest, stale);
  t.is(stderr, '');
});

test('check: exits with 1 for a non-linearizable history even if its output is not read', async (t) => {
  const script = `"$0" "$1" check - <<< "$2" | true; exit "\${PIPESTATUS[0]}"`;
  const args = ['-c', script, process.execPath, ENTRY, text(stale)];
  const { code, stderr } = await startProgram(t, 'bash', args).ended;
  t.deepEqual([code, stderr], [1, '']);
});

test('check: a file that ends in the middle of a line is reported as unfinished', async (t) => {
  t.is((await check(t, text(stale.slice(0, 2)).trimEnd())).exit, 0, 'only the last newline is missing');
  const { exit, stderr } = await check(t, text(stale).slice(0, -9));
  t.is(exit, 2);
  t.regex(stderr, /line 3: is incomplete/);
});

test('check: checks the complete prefix of a history that is still being written', async (t) => {
  const seen = {
    ...line(2, ['get', 'x', null], [2, 3], { result: 'not written yet' }),
    underWaySinceNs: '1000000',
  };
  const { exit, stdout } = await check(t, `${text([line(1, ['put', 'y', 'a'], [0, 1]), seen])}{"client":`);
  t.is(exit, 0);
  t.is(
    stdout,
    'linearizable: 1 operations in 1 partition\nNot checked yet: 1 operation at the end, because the history lacks concurrent operations that were still in flight.\n',
  );
});

test('check: exits with 3 when it runs out of time', async (t) => {
  const { exit, stdout } = await check(t, text(stale), '--timeout', '0ms');
  t.is(exit, 3);
  t.regex(stdout, /^unknown: could not check register x\n/);
});

test('check: exits with 2 for a file that is not a history, and names the line and the reason', async (t) => {
  const { exit, stdout, stderr } = await check(t, `${text(stale)}{"op":"get"}\n`);
  t.is(exit, 2);
  t.is(stdout, '');
  t.regex(stderr, /Cannot check history.jsonl: line 4: "client" must be a whole number/);
});

test('check: exits with 2 for a missing file, and for a page that it cannot write', async (t) => {
  const missing = await runCli(['check', 'nowhere.jsonl'], { commands: [CHECK], folder: tmpdir() });
  t.is(missing.exit, 2);
  t.regex(missing.stderr, /Cannot read .*nowhere\.jsonl/);
  const { exit, stderr } = await check(t, text(stale), '--html', 'no/such/folder.html');
  t.is(exit, 2);
  t.regex(stderr, /Cannot write/);
});

test('check: reads a last line that has no newline', async (t) => {
  t.is((await check(t, text(stale).trimEnd())).exit, 1);
});

test('check: --html writes the page', async (t) => {
  const { folder } = await check(t, text(stale), '--html', 'page.html');
  t.regex(await readFile(join(folder, 'page.html'), 'utf8'), /<svg/);
});

test('check: refuses a long line that is no object before its end, and reads a long operation', async (t) => {
  const long = 'x'.repeat(3 * 1_048_576);
  t.regex((await check(t, long)).stderr, /line 1: is not JSON: x/);
  const puts = [line(1, ['put', 'x', long], [0, 1]), line(1, ['put', 'x', long], [2, 3])];
  t.is((await check(t, ` ${text(puts)}`)).exit, 0);
});
