// Which problems follow from a server's statuses over time. One status arrives each second.

import test from 'ava';
import type { ServerStatus } from 'bramble';
import { ServerHistory } from '../../../agent/collectors/server-history.ts';
import { findProblems } from '../../../problems/find.ts';
import { cluster, node } from '../../problems/changes.ts';

type Numbers = Readonly<Record<string, number>>;

/** The codes that n1's history gives after `seconds`, each with `!` if it reaches its alert. */
function codesAfter(seconds: number, numbersAt: (second: number) => Numbers): string[] {
  const history = new ServerHistory();
  const members = ['n1', 'n2', 'n3'].map((id) => ({ id, reachable: true }));
  const statuses = Array.from({ length: seconds + 1 }, (_, second) => {
    const { uptime = 600 + second, ...numbers } = numbersAt(second);
    const idle = { 'peer_silent_ms.n2': 0, 'peer_silent_ms.n3': 0, 'peer_received.n2': 8 * second };
    const metrics = Object.entries({ ...idle, ...numbers }).map(([name, value]) => ({ name, value }));
    const status = { node: 'n1', leader: 'n1', term: 2, uptimeMs: 1_000 * uptime, members, metrics };
    history.observe(status as unknown as ServerStatus, 1_000 * second);
    return status as unknown as ServerStatus;
  });
  const nowMs = 1_000 * seconds;
  const own = { server: history.server(statuses.at(-1)!, nowMs), agent: history.agent(nowMs) };
  return findProblems(cluster(node('*', { agent: {} }), node('n1', own)))
    .filter(({ code, cause }) => cause === undefined && code !== 'no-tolerance')
    .map(({ code, alert }) => (alert === undefined ? code : `${code}!`));
}

test('a steady loss is a problem, but neither one burst nor what a healed cut has cost', (t) => {
  t.deepEqual(
    codesAfter(30, (s) => ({ 'peer_lost.n2': Math.floor(s / 3) })),
    ['link-lossy'],
  );
  t.deepEqual(
    codesAfter(30, (s) => ({ 'peer_lost.n2': 3 * s })),
    ['link-lossy!'],
  );
  t.deepEqual(
    codesAfter(30, (s) => ({ 'peer_lost.n2': s < 15 ? 0 : 30 })),
    [],
  );
  const cut = (s: number) => ({
    'peer_silent_ms.n2': s > 5 && s < 15 ? 1_000 * (s - 5) : 0,
    'peer_lost.n2': 10 * Math.min(Math.max(s - 14, 0), 8),
  });
  for (const seconds of [16, 24, 30, 40]) t.deepEqual(codesAfter(seconds, cut), []);
});

test('a link is slow, and a server starved, only if that lasts', (t) => {
  const delayed = (s: number) => ({ 'peer_round_trip_ms.n2': s > 10 ? 80 : 1 });
  t.deepEqual([codesAfter(15, delayed), codesAfter(21, delayed)], [[], ['link-slow']]);
  t.deepEqual(
    codesAfter(30, () => ({ loop_lag_ms: 800 })),
    ['cpu-starved'],
  );
  t.deepEqual(
    codesAfter(5, () => ({ loop_lag_ms: 800 })),
    [],
  );
  t.deepEqual(
    codesAfter(30, (s) => ({ loop_lag_ms: s % 10 < 4 ? 1_000 : 0 })),
    [],
  );
});

test('a disk is slow from its second slow sync on, and stays stalled from one operation to the next', (t) => {
  const syncs = (count: number, ms: number) => ({
    'fsync_ms.count': count,
    'fsync_ms.sum': count * ms,
    ...Object.fromEntries(
      [100, 300, 1_000].map((bound) => [`fsync_ms.le.${bound}`, ms <= bound ? count : 0]),
    ),
  });
  t.deepEqual(
    codesAfter(10, (s) => syncs(Math.min(s, 1), 900)),
    [],
  );
  t.deepEqual(
    codesAfter(10, (s) => syncs(s, 200)),
    ['disk-slow'],
  );
  t.deepEqual(
    codesAfter(10, (s) => syncs(s, 900)),
    ['disk-slow!'],
  );
  const stalls = (s: number) => ({ disk_stalled_ms: 1_000 * (s % 15) });
  t.deepEqual([codesAfter(9, stalls), codesAfter(18, stalls)], [[], ['disk-stalled!']]);
});

test('requests: late writes, steady repeats and internal errors', (t) => {
  const late = (s: number) => ({ 'request_ms.count': s, last_index: s + 5, commit_index: s });
  t.deepEqual(codesAfter(20, late), ['writes-late!']);
  t.deepEqual(
    codesAfter(20, (s) => ({ ...late(s), 'request_ms.le.10000': Math.floor(s / 2) })),
    [],
  );
  t.deepEqual(
    codesAfter(20, (s) => ({ 'repeated.answered': s })),
    ['missed-responses'],
  );
  t.deepEqual(
    codesAfter(20, (s) => ({ 'repeated.answered': s < 10 ? 0 : 50 })),
    [],
  );
  const failed = (s: number) => ({ 'internal-errors': Math.min(s, 1) });
  t.deepEqual([codesAfter(200, failed), codesAfter(310, failed)], [['internal-errors!'], []]);
});

test('leader changes count, but not those that a restarted server sees again', (t) => {
  t.deepEqual(
    codesAfter(40, (s) => ({ leader_changes: Math.floor(s / 10) })),
    ['leader-flapping!'],
  );
  t.deepEqual(
    codesAfter(65, (s) => ({ uptime: s % 10, leader_changes: 1 })),
    [],
  );
});
