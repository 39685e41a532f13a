// How the terminal and the report show the result of a run, and the offending operations if it failed.

import test from 'ava';
import { checkHistory, readHistory } from '#sim/index.ts';
import { EventLog } from '../../../lab/chaos/event-log.ts';
import { report } from '../../../lab/chaos/report.ts';
import type { Result } from '../../../lab/chaos/result.ts';
import { scenarioNamed } from '../../../lab/chaos/scenarios.ts';
import { summary } from '../../../lab/chaos/summary.ts';
import type { Operation } from '../../../lab/clients/history.ts';
import { Tally } from '../../../lab/clients/tally.ts';

const ms = (at: number): string => String(Math.round(at * 1e6));

function get(client: number, key: string, result: string | null, from: number): Operation {
  const times = { invokeNs: ms(from), completeNs: ms(from + 1) };
  return { client, op: 'get', key, arg: null, result, code: 0, definite: true, ...times };
}

function put(client: number, key: string, arg: string, from: number): Operation {
  const times = { invokeNs: ms(from), completeNs: ms(from + 1) };
  return { client, op: 'put', key, arg, result: null, code: 0, definite: true, ...times };
}

function resultOf(lines: readonly Operation[], problems: readonly string[] = []): Result {
  const verdict = checkHistory(readHistory(lines.map((line) => JSON.stringify(line))));
  const tally = new Tally();
  for (const line of lines) tally.add(line);
  const chronicle = new EventLog();
  chronicle.record(100, 'leader', 'n1 is leader, term 2', 'n1');
  chronicle.record(400, 'leader', 'n2 is leader, term 3', 'n2');
  chronicle.faults.push({
    what: 'n1 <killed>',
    node: 'n1',
    hand: 'process',
    fromMs: 300,
    toMs: 900,
    stillMs: 340,
  });
  return {
    scenario: scenarioNamed('leader-killed'),
    seed: 5,
    verdict,
    problems,
    tally,
    eventLog: chronicle,
    nodes: ['n1', 'n2', 'n3'],
    clients: 2,
    tookMs: 1_000,
    passed: verdict.verdict === 'linearizable' && problems.length === 0,
  };
}

const GOOD = [put(1, 'x', 'a', 0), get(2, 'x', 'a', 5)];
const STALE = [put(1, 'x', 'a', 0), put(1, 'x', 'b', 5), get(2, 'x', 'a', 10)];

test('report: a run without violations passes, and shows its faults and write stalls', (t) => {
  const result = resultOf(GOOD);
  const page = report(result);
  t.regex(page, /<title>leader-killed: passed<\/title>/);
  t.regex(page, /Writes stalled for 340 ms at most \(n1 &lt;killed&gt;\)/);
  t.notRegex(page, /<killed>/);
  t.regex(page, /<td>a signal<\/td>/, 'as the console calls it');
  t.notRegex(page, /Conflicting operations/);
  t.is(summary(result).at(-1), 'PASSED');
});

test('report: a failed run lists the operations that contradict each other, and only those', (t) => {
  const result = resultOf([...STALE, put(3, 'other', 'z', 20)]);
  const page = report(result);
  t.regex(page, /<title>leader-killed: failed<\/title>/);
  t.regex(page, /Conflicting operations/);
  t.regex(page, /put &quot;b&quot;/);
  t.notRegex(page, /put &quot;z&quot;/);
  const lines = summary(result);
  t.is(lines.at(-1), 'FAILED');
  t.regex(lines.join('\n'), /client 2 read "a" from register x/i);
});

test('summary: a problem outside the history also fails the run', (t) => {
  const lines = summary(resultOf(GOOD, ['n1 did not come back']));
  t.is(lines.at(-1), 'FAILED');
  t.true(lines.includes('  n1 did not come back'));
});

test('report: names the kinds of fault that the run has left out', (t) => {
  const result = resultOf(GOOD);
  t.notRegex(summary(result).join(), /Left out/);
  result.eventLog.leftOut = ['slow-disk', 'full-disk'];
  for (const text of [report(result), summary(result).join('\n')])
    t.regex(text, /Left out, because the cluster refused them: slow-disk, full-disk\./);
});
