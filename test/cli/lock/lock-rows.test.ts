import test from 'ava';
import { lockRows } from '#cli/commands/lock.ts';
import type { LockInfo } from '#core/index.ts';
import { columns } from '#host/io/record-text.ts';

test('lockRows: adds holder and waiter names on a terminal, and keeps the columns fixed for scripts', (t) => {
  const waiter = (session: number, client?: string) => ({
    session,
    owner: 1,
    mode: 'exclusive' as const,
    ...(client === undefined ? {} : { client }),
  });
  const grant = { session: 8, owner: 1, token: 12, mode: 'exclusive', depth: 1, ttlMs: 2_000 } as const;
  const held = { ...grant, remainingMs: 1_500, address: '10.0.0.7:4242', client: 'backup.sh' };
  const locks: LockInfo[] = [
    { lock: 'files', grants: [held], waiters: [waiter(9, 'alice'), waiter(10)] },
    { lock: 'free', grants: [], waiters: [1, 2, 3, 4, 5, 6, 7].map((at) => waiter(at, `c${at}`)) },
  ];
  t.deepEqual(columns(lockRows(locks, true)), [
    'LOCK   MODE       TOKEN  SESSION  HEARD FROM     LEASE LEFT  WAITERS  HOLDER     QUEUE',
    'files  exclusive  12     8        10.0.0.7:4242  1.5s        2        backup.sh  alice, session 10',
    'free   -          -      -        -              -           7        -          c1, c2, c3, c4, c5 and 2 more',
  ]);
  t.deepEqual(columns(lockRows(locks, false)).slice(1), [
    'files  exclusive  12     8        10.0.0.7:4242  1500ms      2',
    'free   -          -      -        -              -           7',
  ]);
});
