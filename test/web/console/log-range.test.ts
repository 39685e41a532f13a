import test from 'ava';
import type { NodeView } from '../../../agent/api.ts';
import { LogAligner } from '../../../web/console/panels/log-range.ts';

const node = (id: string, index: number, heardMsAgo: number | null): NodeView => ({
  id,
  address: '',
  agent: null,
  role: 'follower',
  voter: true,
  term: 1,
  health: 'ok',
  lastIndex: index,
  commitIndex: index,
  appliedIndex: index,
  snapshotIndex: 0,
  heardMsAgo,
});

test('LogAligner: logs that grow at the same rate look equally long, whichever server reported last', (t) => {
  const moment = new LogAligner();
  // Both append an entry every 10 ms; b is always polled 800 ms before a.
  const view = (at: number): NodeView[] => [node('a', at / 10, 0), node('b', (at - 800) / 10, 800)];
  const shown = (at: number): number[] => moment.align(view(at), at).map(({ commitIndex }) => commitIndex);
  shown(10_000);
  t.deepEqual(shown(11_000), [1_020, 1_020]);
  t.deepEqual(shown(11_000), [1_020, 1_020], 'drawn again');
  t.deepEqual(shown(12_000), [1_120, 1_120]);
});

test('LogAligner: a leader is never behind its followers, though it may have been polled before them', (t) => {
  const leader = { ...node('a', 100, 0), role: 'leader' } as const;
  const cutOff = { ...node('c', 110, 0), role: 'candidate' } as const;
  const shown = new LogAligner().align([leader, { ...node('b', 102, 0), commitIndex: 101 }, cutOff], 10_000);
  t.like(shown[0], { lastIndex: 102, commitIndex: 101 });
});

test('LogAligner: an unresponsive server does not hold back the others, and shows its last report', (t) => {
  const moment = new LogAligner();
  const nodes = [node('a', 500, 0), node('b', 100, 60_000), node('c', 0, null)];
  t.deepEqual(
    moment.align(nodes, 10_000).map(({ commitIndex }) => commitIndex),
    [500, 100, 0],
  );
});
