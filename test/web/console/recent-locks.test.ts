import test from 'ava';
import type { LockView } from '../../../agent/api.ts';
import { RecentLocks } from '../../../web/console/panels/recent-locks.ts';
import { clusterView, nodeView } from '../../support/cluster-view.ts';

const held = (name: string): LockView => ({
  name,
  mode: 'exclusive',
  waiters: 0,
  queue: [],
  holders: [{ session: 1, token: 1, remainingMs: 2_000 }],
});

test('RecentLocks: a released lock keeps its place as free for a while, and then disappears', (t) => {
  const recent = new RecentLocks();
  const shown = (atMs: number, names: readonly string[]): string[] =>
    recent
      .update(clusterView({ locks: names.map(held) }), atMs, 12)
      .map(({ name, holders }) => (holders.length > 0 ? name : `(${name})`));
  t.deepEqual(shown(0, ['a', 'b']), ['a', 'b']);
  t.deepEqual(shown(300, ['b']), ['(a)', 'b']);
  t.deepEqual(shown(4_000, ['a']), ['a', '(b)']);
  t.deepEqual(shown(8_000, []), ['(a)']);
  t.deepEqual(shown(20_000, []), []);
});

test('RecentLocks: when there are more locks than the list holds, it keeps showing the same ones', (t) => {
  const recent = new RecentLocks();
  const shown = (atMs: number, names: readonly string[]): string[] =>
    recent.update(clusterView({ locks: names.map(held) }), atMs, 3).map(({ name }) => name);
  t.deepEqual(shown(0, ['a', 'b', 'c']), ['a', 'b', 'c']);
  t.deepEqual(shown(300, ['b', 'c', 'd']), ['a', 'b', 'c']);
  t.deepEqual(shown(600, ['a', 'd', 'e']), ['a', 'b', 'c']);
});

test('RecentLocks: shows no lock as free while no leader reports', (t) => {
  for (const changes of [{ leader: null }, { nodes: [nodeView('n1', { role: 'unknown' })] }]) {
    const recent = new RecentLocks();
    recent.update(clusterView({ locks: [held('a')] }), 0, 12);
    t.deepEqual(recent.update(clusterView(changes), 300, 12), []);
  }
});
