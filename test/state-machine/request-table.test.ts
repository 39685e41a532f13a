// Sessions with a request table: what a slot caches, what closes a request, and how an acquire is cancelled.

import test from 'ava';
import { SESSION_SLOTS_MAX } from '#core/base/limits.ts';
import type { Operation } from '#core/state-machine/commands.ts';
import { acquire, Driver, done, nonce, refusal } from './kit.ts';

const put = (value: string): Operation => ({ type: 'kv-put', key: 'k', value });

/** A session with a request table, and a function that sends requests in it. */
function withTable(driver = new Driver()) {
  const { opened } = driver.apply({
    type: 'open-session',
    nonce: nonce(99),
    profile: 'default',
    hasTable: true,
  });
  const session = opened?.session ?? 0;
  const send = (slot: number, sequence: number, operation: Operation) => {
    driver.apply({ type: 'request', session, sequence, answeredBelow: 0, slot, operation, unresponsive: [] });
    return driver.answerOf(session, sequence);
  };
  const state = (slot: number, sequence: number) => driver.machine.requestState(session, sequence, 0, slot);
  return { driver, session, send, state };
}

test('RequestTable: a completed request gets the cached result until its slot is reused, and never runs again', (t) => {
  const { driver, send, state } = withTable();
  t.deepEqual(send(0, 1, put('first')), done(1));
  t.is(send(0, 1, put('again')), null);
  t.deepEqual(state(0, 1), { type: 'answered', answer: done(1) });
  t.deepEqual(send(0, 2, put('second')), done(2));
  t.is(state(0, 1).type, 'below');
  t.is(send(0, 1, put('late')), null);
  t.is(driver.machine.kv.get('k')?.value, 'second');
});

test('RequestTable: the next request in a slot closes an abandoned one, even if that one never arrived', (t) => {
  const { send, state } = withTable();
  send(0, 7, put('next'));
  t.is(state(0, 3).type, 'below');
  t.is(send(0, 3, put('late')), null);
});

test('RequestTable: a waiting request blocks only its own slot', (t) => {
  const driver = new Driver();
  const holder = driver.open();
  const token = driver.hold(holder, 'a');
  const { send, state } = withTable(driver);
  t.is(send(0, 1, acquire('a')), null);
  for (let sequence = 2; sequence < 200; sequence++) t.is(send(1, sequence, put('v'))?.code, 0);
  t.is(state(0, 1).type, 'pending');
  t.is(send(0, 200, put('past one that waits')), null);
  t.is(send(2, 1, put('with the number of one that waits')), null);
  driver.release(holder, 'a', token);
  t.is(state(0, 1).type, 'answered');
});

test('RequestTable: slots beyond the last, and requests without one, are refused', (t) => {
  const { driver, session, state } = withTable();
  t.is(state(SESSION_SLOTS_MAX - 1, 1).type, 'unseen');
  t.is(state(SESSION_SLOTS_MAX, 1).type, 'above');
  t.is(state(0, 0).type, 'below');
  t.is(driver.machine.requestState(session, 1, 1).type, 'above');
  t.is(driver.machine.requestState(driver.open(), 1, 1, 0).type, 'above');
});

test('cancel-acquire: cancels a waiting acquire, and both requests get the same result', (t) => {
  const driver = new Driver();
  const reader = driver.open();
  driver.hold(reader, 'a', { mode: 'shared' });
  const { send, session } = withTable(driver);
  send(0, 1, acquire('a'));
  driver.acquire(driver.open(), 'a', { mode: 'shared' });
  const answer = refusal(2, 'wait-cancelled');
  t.deepEqual(send(1, 2, { type: 'cancel-acquire', lock: 'a', owner: 1, slot: 0, sequence: 1 }), answer);
  t.deepEqual(driver.answerOf(session, 1), answer);
  t.is(driver.machine.lock('a')?.grants.length, 2, 'the reader behind it has the lock');
});

test('cancel-acquire: an acquire that arrives after its cancel-acquire never waits', (t) => {
  const driver = new Driver();
  driver.hold(driver.open(), 'a');
  const { send, state } = withTable(driver);
  const answer = refusal(2, 'wait-cancelled');
  t.deepEqual(send(1, 2, { type: 'cancel-acquire', lock: 'a', owner: 1, slot: 0, sequence: 1 }), answer);
  t.is(send(0, 1, acquire('a')), null);
  t.deepEqual(state(0, 1), { type: 'answered', answer });
  t.is(driver.machine.counts.waiters, 0);
});

test('cancel-acquire: if the lock was already granted, the grant stays and is the result', (t) => {
  const { driver, send } = withTable();
  const granted = send(0, 1, acquire('a'));
  t.deepEqual(send(1, 2, { type: 'cancel-acquire', lock: 'a', owner: 1, slot: 0, sequence: 1 }), granted);
  t.is(driver.machine.holderOf('a')?.token, granted?.value);
});

test('cancel-acquire: is malformed if it names another lock, itself or a closed request', (t) => {
  const driver = new Driver();
  driver.hold(driver.open(), 'a');
  const { send } = withTable(driver);
  send(0, 1, acquire('a'));
  send(1, 2, put('v'));
  send(1, 3, put('v'));
  const wrong = refusal(4, 'malformed');
  const takeBack = { type: 'cancel-acquire', lock: 'a', owner: 1, slot: 0, sequence: 1 } as const;
  t.deepEqual(send(2, 4, { ...takeBack, lock: 'b' }), wrong);
  t.deepEqual(send(2, 5, { ...takeBack, slot: 2, sequence: 5 }), wrong);
  t.deepEqual(send(2, 6, { ...takeBack, slot: 1, sequence: 2 }), wrong);
  t.is(driver.machine.counts.waiters, 1);
});
