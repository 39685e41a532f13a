import test from 'ava';
import type { RaftLog } from '#core/raft/log.ts';
import { Stash } from '#core/raft/stash.ts';

const append = (previousIndex: number, count: number) => {
  const entries = Array.from({ length: count }, (_, at) => ({
    index: previousIndex + 1 + at,
    term: 1,
    type: 'command' as const,
    data: new Uint8Array(9),
  }));
  return { type: 'append', previousIndex, previousTerm: 1, commitIndex: 0, entries } as const;
};

test('Stash: an empty append does not displace stashed entries at the same index', (t) => {
  const stash = new Stash();
  for (const count of [0, 3, 2]) stash.add(append(5, count));
  const log = { term: (index: number) => (index === 5 ? 1 : null) } as RaftLog;
  t.is(stash.take(log)?.entries.length, 3);
  t.is(stash.take(log), null);
});
