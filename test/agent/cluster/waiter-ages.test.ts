import test from 'ava';
import type { LockView } from '../../../agent/api.ts';
import { WaiterAges } from '../../../agent/cluster/waiter-ages.ts';

const lock = (holder: number, token: number, sessions: number[], waiters = sessions.length): LockView => ({
  name: 'files',
  mode: 'exclusive',
  holders: [{ session: holder, token, remainingMs: 1_000 }],
  waiters,
  queue: sessions.map((session) => ({ session, mode: 'exclusive' })),
});

const observe = (ages: WaiterAges, view: LockView, nowMs: number): string[] =>
  ages.observe(view, nowMs).map(({ age }) => `${age.isLowerBound ? 'over ' : ''}${age.ms}`);

test('WaiterAges: a wait is as old as its first observation, or older if its start was not observed', (t) => {
  const ages = new WaiterAges();
  ages.observeAll([lock(1, 7, [2])], true, 0);
  ages.observeAll([lock(1, 7, [2, 3, 4])], true, 1_000);
  t.deepEqual(observe(ages, lock(1, 7, [2, 4]), 2_000), ['over 2000', '1000']);
  t.deepEqual(observe(ages, lock(1, 7, [2, 4, 5]), 20_000), ['over 20000', '19000', 'over 0']);
  ages.observeAll([], true, 21_000);
  t.deepEqual(observe(ages, lock(1, 7, [2]), 22_000), ['0']);
});

test('WaiterAges: a client that got the lock and queued again starts a new wait', (t) => {
  const ages = new WaiterAges();
  ages.observeAll([], true, 0);
  ages.observeAll([lock(1, 7, [2, 3, 4])], true, 1_000);
  t.deepEqual(observe(ages, lock(3, 9, [4, 1, 2]), 2_000), ['1000', '0', '0']);
  observe(ages, lock(1, 7, [2, 3, 4]), 2_100);
  t.deepEqual(
    observe(ages, lock(3, 9, [4, 1, 2]), 3_000),
    ['2000', '1000', '1000'],
    'a late view has no effect',
  );
  t.deepEqual(observe(ages, lock(3, 13, [4, 1, 2]), 4_000), ['0', '0', '0']);
});

test('WaiterAges: a truncated queue keeps the ages of the waiters that it omits', (t) => {
  const ages = new WaiterAges();
  ages.observeAll([], true, 0);
  ages.observeAll([lock(1, 7, [2], 3)], true, 1_000);
  t.deepEqual(observe(ages, lock(1, 7, [2, 3, 4]), 2_000), ['1000', 'over 0', 'over 0']);
  ages.observeAll([lock(2, 8, [3], 2)], true, 3_000);
  t.deepEqual(observe(ages, lock(2, 8, [3, 4]), 4_000), ['over 2000', 'over 2000']);
});
