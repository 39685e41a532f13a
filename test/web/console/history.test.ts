// The history behind the console's timeline.

import test from 'ava';
import type { TimelineEvent } from '../../../agent/api.ts';
import {
  applyEvent,
  applyView,
  type History,
  leaderPeriods,
  NO_HISTORY,
  RETENTION_MS,
} from '../../../web/console/history.ts';
import { clusterView, faultView, nodeView } from '../../support/cluster-view.ts';

const led = (leader: string | null) => clusterView({ leader });
const committed = (commitIndex: number) => clusterView({ nodes: [nodeView('n1', { commitIndex })] });

function happening(changes: Partial<TimelineEvent>): TimelineEvent {
  return { id: 1, kind: 'leader', node: 'n2', text: 'n2 is leader', msAgo: 0, ...changes };
}

test('applyView: records a change of leader, and a time without a leader as a gap', (t) => {
  let history: History = NO_HISTORY;
  for (const [atMs, leader] of [
    [1_000, 'n1'],
    [2_000, 'n1'],
    [3_000, null],
    [3_400, 'n2'],
  ] as const) {
    history = applyView(history, led(leader), atMs);
  }
  t.deepEqual(leaderPeriods(history.changes, 5_000), [
    { leader: 'n1', fromMs: 1_000, toMs: 3_000 },
    { leader: 'n2', fromMs: 3_400, toMs: 5_000 },
  ]);
});

test('applyEvent: places a change of leader that is reported late at its real time, and merges it with the views', (t) => {
  let history = applyView(NO_HISTORY, led('n2'), 10_000);
  history = applyEvent(history, happening({ id: 2, msAgo: 4_000 }), 10_000);
  history = applyEvent(history, happening({ id: 1, node: 'n1', msAgo: 9_000 }), 10_000);
  t.deepEqual(leaderPeriods(history.changes, 11_000), [
    { leader: 'n1', fromMs: 1_000, toMs: 6_000 },
    { leader: 'n2', fromMs: 6_000, toMs: 11_000 },
  ]);
});

test('applyEvent: ignores an event that is resent after a reconnection, but not a new event with the same id', (t) => {
  let history = applyEvent(NO_HISTORY, happening({ text: 'a' }), 1_000);
  history = applyEvent(history, happening({ text: 'a', msAgo: 30_050 }), 31_000);
  t.is(history.events.rows.length, 1);
  history = applyEvent(history, happening({ text: 'a' }), 60_000);
  t.is(history.events.rows.length, 2);
  t.deepEqual(
    history.events.rows.map(({ lastMs }) => lastMs),
    [60_000, 1_000],
  );
});

test('applyView: a fault has a beginning and, once it is gone, an end', (t) => {
  const fault = faultView({ id: 'f', expiresInMs: 15_000 });
  let history = applyView(NO_HISTORY, clusterView({ faults: [fault] }), 50_000);
  const span = { id: 'f', text: 'n1 cut off from n2', shortText: 'cut', fromMs: 50_000, expiresAtMs: 65_000 };
  t.deepEqual(history.faults, [{ ...span, toMs: null }]);
  const away = applyView(history, clusterView(), 100_000);
  t.deepEqual(away.faults, [{ ...span, toMs: 65_000 }], 'no view arrived for a while');
  history = applyView(history, clusterView(), 60_000);
  t.deepEqual(history.faults, [{ ...span, toMs: 60_000 }]);
  t.deepEqual(applyView(history, clusterView(), 60_000 + RETENTION_MS).faults, []);
});

test('applyEvent: places a fault from before the page was opened at its real time, whether it is over or not', (t) => {
  const fault = faultView({ id: 'f' });
  const begun = happening({ kind: 'fault', text: 'cut', fault, msAgo: 50_000 });
  const healed = happening({ kind: 'healed', text: 'over: cut', fault, msAgo: 30_000 });
  const span = { id: 'f', text: 'n1 cut off from n2', fromMs: 50_000 };
  const over = applyEvent(applyEvent(NO_HISTORY, begun, 100_000), healed, 100_000);
  t.like(over.faults, { length: 1, 0: { ...span, toMs: 70_000 } });
  const activeFaults = applyView(NO_HISTORY, clusterView({ faults: [fault] }), 100_000);
  t.like(applyEvent(activeFaults, begun, 100_000).faults, { length: 1, 0: { ...span, toMs: null } });
});

test('applyView: samples the commit rate at most once a second, and leaves a gap where no view arrived', (t) => {
  let history: History = NO_HISTORY;
  for (const [atMs, commitIndex] of [
    [0, 100],
    [300, 130],
    [1_000, 200],
    [3_000, 300],
    [20_000, 900],
  ] as const) {
    history = applyView(history, committed(commitIndex), atMs);
  }
  t.deepEqual(
    history.samples.map(({ committedPerSecond }) => committedPerSecond),
    [null, 100, 50, null],
  );
});

test('applyView: the commit rate starts over when the lab restarts, however long it was away', (t) => {
  for (const backAtMs of [4_000, 60_000]) {
    let history = applyView(NO_HISTORY, committed(9_000), 1_000);
    history = applyView(history, committed(40), backAtMs);
    history = applyView(history, committed(140), backAtMs + 1_000);
    t.deepEqual(
      history.samples.map(({ committedPerSecond }) => committedPerSecond),
      [null, null, 100],
    );
  }
});

test('applyView: the old log of restarted servers does not count as new commits', (t) => {
  const view = (commitIndex: number, committedPerSecond: number | null) =>
    clusterView({ committedPerSecond, nodes: [nodeView('n1', { commitIndex, heardMsAgo: 0 })] });
  for (const [isKnown, rates] of [
    [true, [40, 0, 0, 42]],
    // Without the leader’s agent, the view has no rate.
    [false, [null, null, null, 42]],
  ] as const) {
    let history: History = NO_HISTORY;
    for (const [atMs, commitIndex, rate] of [
      [0, 8_000, 40],
      [3_000, 0, 0],
      [4_000, 8_000, 0],
      [5_000, 8_042, 42],
    ] as const) {
      history = applyView(history, view(commitIndex, isKnown ? rate : null), atMs);
    }
    t.deepEqual(
      history.samples.map(({ committedPerSecond }) => committedPerSecond),
      rates,
    );
  }
});

test('applyView: shows no leader between the end of one lab and the start of the next', (t) => {
  const view = (leader: string, commitIndex: number) =>
    clusterView({ leader, nodes: [nodeView('n1', { commitIndex, heardMsAgo: 0 })] });
  let history = applyView(NO_HISTORY, view('n3', 9_000), 1_000);
  history = applyView(history, view('n3', 9_100), 2_000);
  history = applyView(history, view('n3', 40), 30_000);
  t.deepEqual(leaderPeriods(history.changes, 31_000), [
    { leader: 'n3', fromMs: 1_000, toMs: 2_000 },
    { leader: 'n3', fromMs: 30_000, toMs: 31_000 },
  ]);
});

test('applyView: a report that the agent resends between polls does not count as a stall', (t) => {
  const told = (commitIndex: number, heardMsAgo: number) =>
    clusterView({ nodes: [nodeView('n1', { commitIndex, heardMsAgo })] });
  let history = applyView(NO_HISTORY, told(100, 0), 0);
  history = applyView(history, told(100, 1_000), 1_000);
  history = applyView(history, told(300, 0), 2_000);
  // After a longer gap, the commit rate counts as zero.
  history = applyView(history, told(300, 5_000), 7_000);
  t.deepEqual(
    history.samples.map(({ committedPerSecond }) => committedPerSecond),
    [null, 100, 0],
  );
});

test('applyView: drops old samples, but still knows a leader that was elected before them', (t) => {
  let history: History = NO_HISTORY;
  for (let atMs = 0; atMs <= 3 * RETENTION_MS; atMs += 1_000) history = applyView(history, led('n1'), atMs);
  t.is(history.samples.length, RETENTION_MS / 1_000);
  t.is(leaderPeriods(history.changes, 3 * RETENTION_MS)[0]?.leader, 'n1');
});
