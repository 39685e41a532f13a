// The event list collapses repeated events into one row and retains the important ones.

import test from 'ava';
import type { TimelineEvent } from '../../../agent/api.ts';
import { addEvent, NO_ROWS, type Rows } from '../../../web/console/events/event-rows.ts';
import { describeEvent } from '../../../web/console/events/event-text.ts';
import { visibleSlice } from '../../../web/console/events/virtual-list.ts';
import { faultView } from '../../support/cluster-view.ts';

const SECOND = 1_000;

interface Timed {
  readonly atMs: number;
  readonly happening: TimelineEvent;
}

let ids = 0;
const at = (seconds: number, changes: Partial<TimelineEvent>): Timed => ({
  atMs: seconds * SECOND,
  happening: { id: ++ids, kind: 'leader', node: null, text: '', msAgo: 0, ...changes },
});

const refused = (seconds: number, client: string, token = seconds): Timed => {
  const late = { lock: 'files', token, client, currentToken: token + 1, times: 1 };
  return at(seconds, { kind: 'append-refused', node: 'n1', text: `token ${token}`, late });
};

const rowsOf = (events: readonly Timed[]): Rows =>
  events.reduce((rows, { happening, atMs }) => addEvent(rows, happening, atMs) ?? rows, NO_ROWS);

const shown = ({ rows }: Rows): string[] =>
  rows.map(({ event, times }) => `${event.late?.client ?? event.text} ${times}`);

test('rows: an hour of refused writes by one client takes one row, and the first leader is still listed', (t) => {
  const loop = Array.from({ length: 7_200 }, (_, at) => refused(10 + at / 2, 'loop.py'));
  const events = [
    at(1, { text: 'n3 is leader, term 1' }),
    ...loop.slice(0, 3_600),
    at(1_810, { kind: 'fault', node: 'n3', text: 'n3 killed' }),
    at(1_811, { text: 'n2 is leader, term 2 (n3 killed)' }),
    at(1_830, { kind: 'verdict', text: 'lab: nothing got lost' }),
    ...loop.slice(3_600),
  ].sort((one, other) => one.atMs - other.atMs);
  const rows = rowsOf(events);
  t.deepEqual(shown(rows), [
    'loop.py 7200',
    'lab: nothing got lost 1',
    'n2 is leader, term 2 (n3 killed) 1',
    'n3 killed 1',
    'n3 is leader, term 1 1',
  ]);
  t.like(rows.rows[0], { firstMs: 10 * SECOND, lastMs: (10 + 7_199 / 2) * SECOND });
  t.is(rows.rows[0]?.event.late?.token, 10 + 7_199 / 2, 'the newest token');
});

test('rows: two clients that repeat at the same time keep their rows, each with its own count', (t) => {
  const events = [1, 2, 3, 4].flatMap((second) => [refused(second, 'a'), refused(second + 0.5, 'b')]);
  t.deepEqual(shown(rowsOf(events)), ['b 4', 'a 4']);
});

test('rows: an equal event that comes much later gets a new row', (t) => {
  t.deepEqual(shown(rowsOf([refused(1, 'a'), refused(2, 'a'), refused(5_000, 'a')])), ['a 1', 'a 2']);
});

test('rows: counts repeats even if the agent gives their number only in the text', (t) => {
  const write = (seconds: number, text: string) => at(seconds, { kind: 'append-refused', text });
  const rows = rowsOf([write(1, 'a write was refused'), write(2, 'a write was refused (3 times)')]);
  t.is(rows.rows.length, 1);
  t.is(rows.rows[0]?.times, 4);
});

test('rows: the number of rows is limited, and repeating events never push out other events', (t) => {
  const leaders = Array.from({ length: 2_100 }, (_, second) => at(second, { text: `leader ${second}` }));
  const loops = Array.from({ length: 600 }, (_, one) => refused(3_000, `client ${one}`));
  const { rows } = rowsOf([...leaders, ...loops]);
  t.is(rows.filter(({ event }) => event.kind === 'leader').length, 2_000);
  t.is(rows.filter(({ event }) => event.kind === 'append-refused').length, 500);
});

test('describeEvent: names the client of a fenced write, its token, and the current token', (t) => {
  const late = {
    lock: 'files',
    token: 2_466,
    client: 'backup.sh',
    currentToken: 2_467,
    currentClient: 'alice',
    times: 1,
  };
  const words = (changes: Partial<typeof late> | { currentToken: null }): string =>
    describeEvent({ ...refused(1, '').happening, late: { ...late, ...changes } });
  t.is(
    words({}),
    'A stale write by backup.sh with token 2,466 was rejected: alice held “files” with token 2,467.',
  );
  t.is(
    words({ currentToken: null }),
    'A stale write by backup.sh with token 2,466 was rejected: no client held “files”.',
  );
});

test('describeEvent: formats faults, leader loss, unresponsive nodes and verdicts as sentences', (t) => {
  const words = (kind: TimelineEvent['kind'], text: string, changes: Partial<TimelineEvent> = {}): string =>
    describeEvent({ id: 1, kind, node: null, text, msAgo: 0, ...changes });
  t.is(words('healed', 'over: n1 killed', { fault: faultView({ kind: 'kill' }) }), 'Ended: n1 killed');
  t.is(words('fault', 'the holder of a lock is paused'), 'The holder of a lock is paused');
  t.is(words('no-leader', 'no leader (n1 killed)'), 'No leader (n1 killed)');
  t.is(words('node-lost', 'n1 is silent', { node: 'n1' }), 'n1 is down');
  t.is(words('verdict', 'lab: nothing got lost: all is well'), 'Verdict: nothing got lost: all is well');
  t.is(words('verdict', 'rolling-crash: passed'), 'Verdict on rolling-crash: passed');
});

test('visibleSlice: draws only the visible rows, and reserves space for the others', (t) => {
  const heights = Array.from({ length: 2_000 }, () => 30);
  const slice = visibleSlice(heights, 30_015, 300);
  t.true(slice.from < 1_000 && slice.to > 1_010 && slice.to - slice.from < 30);
  t.is(slice.above + slice.below + 30 * (slice.to - slice.from), 60_000);
  t.like(slice, { top: 1_000, hidden: 15 });
  t.deepEqual(visibleSlice([], 0, 300), { from: 0, to: 0, above: 0, below: 0, top: 0, hidden: 0 });
  t.is(visibleSlice(heights, 59_700, 300).below, 0, 'the last row can be reached');
});
