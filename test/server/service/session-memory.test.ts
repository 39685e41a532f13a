import test from 'ava';
import { SessionMemory } from '#core/server/service/sessions/session-memory.ts';
import type { Remote } from '#core/transport/interface.ts';

const REMOTE: Remote = { boot: '1'.repeat(32), keyClass: 'client', address: '10.1.0.1:1' };
const KEY = { session: 1, sequence: 1 };

/** A SessionMemory that has received attempts 1, 2, …, each at the given last log index. */
function heard(...arrivals: readonly { readonly lastIndex: number; readonly appliedIndex: number }[]) {
  const memory = new SessionMemory();
  for (const [index, at] of arrivals.entries())
    memory.received(KEY, { remote: REMOTE, request: 1, attempt: index + 1 }, { now: index, ...at });
  return memory;
}

test('SessionMemory: a grant names the newest attempt that came before its entry was appended', (t) => {
  const arrivals = [4, 6, 9].map((lastIndex) => ({ lastIndex, appliedIndex: 3 }));
  for (const [entry, attempt] of [
    [4, 0],
    [5, 1],
    [7, 2],
    [9, 2],
    [10, 3],
  ] as const)
    t.is(heard(...arrivals).complete(KEY, entry)?.grantAttempt, attempt, `granted by entry ${entry}`);
});

test('SessionMemory: for a long wait, it keeps only the newest of the attempts below the applied index', (t) => {
  const arrivals = [4, 6, 9, 12].map((lastIndex) => ({ lastIndex, appliedIndex: lastIndex }));
  t.is(heard(...arrivals).pending(KEY.session, KEY.sequence)?.received.length, 2);
  t.is(heard(...arrivals).complete(KEY, 13)?.grantAttempt, 4);
});
