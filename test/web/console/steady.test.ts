// What the console shows while the cluster changes: steady rows, the running outage, and the history before page load.

import test from 'ava';
import { applyTrend, applyView, NO_HISTORY } from '../../../web/console/history.ts';
import { steadyRows } from '../../../web/console/pages/steady-rows.ts';
import { RecentLocks } from '../../../web/console/panels/recent-locks.ts';
import { describeStall } from '../../../web/console/panels/stall-line.ts';
import { clusterView } from '../../support/cluster-view.ts';

const SCENARIO = {
  name: 'lab',
  state: 'running',
  text: '',
  operations: { ok: 1, refused: 0, unknown: 0 },
  violations: 0,
  recoveredAfterMs: 216,
} as const;

test('steadyRows: rows keep their places when others come and go', (t) => {
  const rows = steadyRows(steadyRows([], ['b', 'c'], String), ['a', 'c'], String);
  t.deepEqual(
    rows.map(({ key, isGone }) => (isGone ? `(${key})` : key)),
    ['(b)', 'c', 'a'],
  );
});

test('RecentLocks: a pausable lock stays listed while it is free, during a pause, and without a leader', (t) => {
  const recent = new RecentLocks();
  const shown = (pausable: string[], leader: string | null) =>
    recent
      .pausable(clusterView({ leader, scenario: { ...SCENARIO, pausable } }))
      .map((lock) => [lock.name, lock.pausable]);
  t.deepEqual(shown(['a'], 'n1'), [['a', true]]);
  t.deepEqual(shown([], 'n1'), [['a', undefined]]);
  t.deepEqual(shown(['a'], null), [['a', true]]);
});

test('describeStall: an outage in progress replaces the earlier stall', (t) => {
  const text = (leader: string | null, changes = {}): string => {
    const view = clusterView({ leader });
    const frame = { view, elapsedMs: 0, nowMs: 13_000, history: applyView(NO_HISTORY, view, 1_000) };
    return describeStall({ ...SCENARIO, ...changes }, frame).text.replace('\u00a0', ' ');
  };
  t.is(text('n1', { recoveredAfterMs: 396 }), 'At the last fault, writes stalled for 396 ms.');
  t.is(text('n1'), 'At the last fault, writes continued.', 'as the event list says of 216 ms');
  t.is(text(null), 'Writes are stalled, for 12 s so far.');
  t.is(text('n1', { stalledForMs: 4_000 }), 'Writes are stalled, for 4 s so far.');
});

test('applyTrend: the timeline begins with what the agent recorded before the page was loaded', (t) => {
  const sample = (clockMs: number, leader: string) => ({
    clockMs,
    leader,
    committedPerSecond: 5,
    requestMs: 1,
    commitIndex: 90,
  });
  const trend = [sample(1_000, 'n2'), sample(2_000, 'n2'), sample(3_000, 'n1'), sample(9_000, 'n1')];
  const { samples, changes } = applyTrend(applyView(NO_HISTORY, clusterView(), 100), trend, -5_000);
  t.deepEqual(
    samples.map(({ atMs }) => atMs),
    [-4_000, -3_000, -2_000, 0],
  );
  t.deepEqual(
    changes.map(({ leader }) => leader),
    ['n2', 'n1', 'n1'],
  );
});
