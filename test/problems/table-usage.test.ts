import test from 'ava';
import { tableRows } from '#cli/status-report.ts';
import type { Client, ServerStatus } from '#core/index.ts';
import { Machine } from '#core/state-machine/machine.ts';
import { warning } from '#node-manager/doctor/finding.ts';
import { heaviestPrefix, withCulprit } from '#node-manager/doctor/tables.ts';
import { tableUsage } from '../../problems/table-usage.ts';

function server(numbers: Record<string, number> | null) {
  const metrics = Object.entries(numbers ?? {}).map(([name, value]) => ({ name, value }));
  return {
    address: '',
    problem: null,
    status: numbers === null ? null : ({ metrics } as unknown as ServerStatus),
  };
}

const reporting = (appliedIndex: number, sessions: number) =>
  server({
    applied_index: appliedIndex,
    'table_used.sessions': sessions,
    'table_limit.sessions': 10,
    'table_used.values': 1_999,
    'table_limit.values': 2_000,
  });

test('tableUsage: takes the most current server that responds', (t) => {
  t.deepEqual(tableUsage({ servers: [server(null), reporting(3, 1), reporting(8, 2)] }), [
    { table: 'sessions', used: 2, limit: 10, unit: 'entries' },
    { table: 'values', used: 1_999, limit: 2_000, unit: 'bytes' },
  ]);
  t.deepEqual(tableRows(tableUsage({ servers: [server(null)] })), []);
});

test('tableRows: marks a table that is full or nearly full', (t) => {
  const rows = (sessions: number) => tableRows(tableUsage({ servers: [reporting(1, sessions)] })).slice(1);
  t.deepEqual(rows(8), [
    ['sessions', '8', '10', '80%'],
    ['values (bytes)', '1999', '2000', '99%, full'],
  ]);
  t.is(rows(9)[0]?.[3], '90%, nearly full');
  t.is(rows(10)[0]?.[3], '100%, full');
});

test('withCulprit: gives every table its own remedy, also if its names cannot be read', async (t) => {
  for (const { table } of new Machine().usage) {
    const { remedy } = await withCulprit({} as Client, { ...warning('tables', 'full', 'any'), where: table });
    t.notRegex(remedy ?? '', /^(any|see bramble status)$/, table);
  }
});

test('heaviestPrefix: names the longest prefix that has most of the heaviest first part', (t) => {
  const numbered = (start: string, count: number): string[] =>
    Array.from({ length: count }, (_, at) => start + at);
  const heaviest = (...names: string[]) => heaviestPrefix(new Map(names.map((name) => [name, 1])));
  t.deepEqual(heaviest(...numbered('home/reading/', 90), 'home/mode', 'app/a'), ['home/reading/', 90]);
  t.deepEqual(heaviest(...numbered('home/a/', 9), ...numbered('home/b/', 9)), ['home/', 18]);
  t.deepEqual(heaviest(...numbered('team1/', 9), ...numbered('team10/', 8)), ['team1/', 9]);
  t.deepEqual(heaviest(...numbered('reading', 20)), ['reading', 20]);
  t.deepEqual(heaviest(), ['', 0]);
});
