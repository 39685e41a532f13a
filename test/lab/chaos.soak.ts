// `bramble chaos` as a whole: a scenario on a lab of its own, its report, and what it refuses.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { bramble, temporaryFolder } from '../support/processes.ts';

test('chaos: leader-killed gives a verdict, a report, and a history that the checker accepts', async (t) => {
  const folder = temporaryFolder(t);
  const files = ['--report', 'report.html', '--history', 'history.jsonl'];
  const ended = await bramble(
    t,
    ['chaos', 'leader-killed', '--duration', '1ms', '--seed', '1', '--json', ...files],
    {
      folder,
    },
  );
  const told = ended.stdout.toString();
  t.is(ended.code, 0, told + ended.stderr);
  const verdict = JSON.parse(told.trim().split('\n').at(-1) as string) as {
    event: string;
    passed: boolean;
    verdict: string;
    operations: number;
    faults: readonly { what: string; hand: string }[];
  };
  t.like(verdict, { event: 'verdict', passed: true, verdict: 'linearizable' });
  t.regex(verdict.faults[0]?.what ?? '', /^n\d killed$/);
  t.is(verdict.faults[0]?.hand, 'process');
  t.true(verdict.operations > 20);
  const report = readFileSync(join(folder, 'report.html'), 'utf8');
  t.regex(report, /<title>leader-killed: passed<\/title>/);
  t.regex(report, /n\d killed/);
  const checked = await bramble(t, ['check', 'history.jsonl', '--json'], { folder });
  t.is((JSON.parse(checked.stdout.toString()) as typeof verdict).operations, verdict.operations);
});

for (const [name, lasting] of [
  ['distant-member', /delayed by/],
  ['slow-cards', /disk slower/],
] as const) {
  test.serial(`chaos: ${name} gets a new leader and a write while its faults last`, async (t) => {
    const ended = await bramble(t, ['chaos', name, '--duration', '1ms', '--seed', '1']);
    const output = ended.stdout.toString();
    t.is(ended.code, 0, output + ended.stderr);
    t.regex(output, lasting);
    t.regex(output, /(n\d) killed.*is leader.*acknowledged without \1.*\1 is up.*recovered/s);
  });
}

test('chaos: --list names every scenario; another name is wrong usage', async (t) => {
  const listed = await bramble(t, ['chaos', '--list', '--json']);
  const names = listed.stdout.toString().trim().split('\n');
  t.true(names.length >= 10);
  const refused = await bramble(t, ['chaos', 'leader-kiled']);
  t.is(refused.code, 2);
  t.regex(refused.stderr, /there is no scenario "leader-kiled"; there are .*leader-killed/);
});

test('chaos: refuses a report or history file that it cannot write, before it injects any fault', async (t) => {
  for (const flag of ['--report', '--history']) {
    const refused = await bramble(t, ['chaos', 'leader-killed', flag, '/absent/file']);
    t.deepEqual([refused.code, refused.stdout.toString()], [2, '']);
    t.regex(refused.stderr, /^Cannot write \/absent\/file: /);
  }
});

test('chaos: a folder without a running lab, and servers without a key, are bad configuration', async (t) => {
  const folder = temporaryFolder(t);
  const files = ['--report', 'report.html', '--history', 'history.jsonl'];
  const noLab = await bramble(t, ['chaos', '--dir', '.', ...files], { folder });
  t.is(noLab.code, 78);
  t.deepEqual(readdirSync(folder), [], 'no file of a run that did not begin');
  t.regex(noLab.stderr, /Cannot read .*lab\.json/);
  const noKey = await bramble(t, ['chaos', '--servers', '127.0.0.1:1']);
  t.is(noKey.code, 78);
  t.regex(noKey.stderr, /There is no key/);
});
