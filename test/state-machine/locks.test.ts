import test from 'ava';
import { GRANTS_PER_SESSION_MAX, WAITERS_PER_LOCK_MAX } from '#core/base/limits.ts';
import { acquire, Driver, done, refusal } from './kit.ts';

function withSessions(count: number): { driver: Driver; sessions: number[] } {
  const driver = new Driver();
  return { driver, sessions: Array.from({ length: count }, () => driver.open()) };
}

test('Locks.acquire: a free lock is granted with a new token and the requested TTL', (t) => {
  const { driver, sessions } = withSessions(1);
  t.deepEqual(driver.acquire(sessions[0]!, 'a', { ttlMs: 1_234 }), done(1, 1_234));
  t.deepEqual(driver.effects.granted, [
    { session: 1, owner: 1, lock: 'a', token: 1, mode: 'exclusive', depth: 1, ttlMs: 1_234 },
  ]);
  t.deepEqual(driver.acquire(sessions[0]!, 'b'), done(2, 2_000));
});

test('Locks.acquire: several clients hold a shared lock at once, each with its own token', (t) => {
  const { driver, sessions } = withSessions(3);
  t.is(driver.hold(sessions[0]!, 'a', { mode: 'shared' }), 1);
  t.is(driver.hold(sessions[1]!, 'a', { mode: 'shared' }), 2);
  t.is(driver.acquire(sessions[2]!, 'a'), null);
  t.is(driver.machine.holderOf('a'), null);
  t.is(driver.machine.lock('a')?.grants.length, 2);
});

test('Locks.acquire: a shared request waits behind a queued exclusive one', (t) => {
  const { driver, sessions } = withSessions(4);
  const [first, second, third, fourth] = sessions as [number, number, number, number];
  const token = driver.hold(first, 'a', { mode: 'shared' });
  t.is(driver.acquire(second, 'a'), null);
  t.is(driver.acquire(third, 'a', { mode: 'shared' }), null);
  t.is(driver.acquire(fourth, 'a', { mode: 'shared' }), null);
  driver.release(first, 'a', token);
  t.is(driver.machine.holderOf('a')?.session, second);
  driver.release(second, 'a', 2);
  // Both shared waiters get the lock at once, in their order of arrival.
  t.deepEqual(
    driver.effects.granted.map(({ session, token }) => [session, token]),
    [
      [third, 3],
      [fourth, 4],
    ],
  );
});

test('Locks.acquire: exclusive waiters get the lock in their order of arrival', (t) => {
  const { driver, sessions } = withSessions(5);
  let token = driver.hold(sessions[0]!, 'a');
  for (const session of sessions.slice(1)) t.is(driver.acquire(session, 'a'), null);
  for (const [place, session] of sessions.entries()) {
    t.is(driver.machine.holderOf('a')?.session, session);
    driver.release(session, 'a', token);
    token = place + 2;
  }
  t.is(driver.machine.lock('a'), null);
});

test('Locks.acquire: a holder re-enters in the same or a weaker mode without queueing, and keeps its token', (t) => {
  const { driver, sessions } = withSessions(2);
  const token = driver.hold(sessions[0]!, 'a', { ttlMs: 3_000 });
  driver.acquire(sessions[1]!, 'a');
  t.deepEqual(driver.acquire(sessions[0]!, 'a', { ttlMs: 9_000 }), done(token, 3_000));
  t.deepEqual(driver.acquire(sessions[0]!, 'a', { mode: 'shared' }), done(token, 3_000));
  t.is(driver.effects.granted[0]?.depth, 3);
  t.is(driver.effects.granted[0]?.mode, 'exclusive');
  t.deepEqual(driver.release(sessions[0]!, 'a', token), done(2));
  t.deepEqual(driver.release(sessions[0]!, 'a', token), done(1));
  t.deepEqual(driver.effects.ended, []);
  t.deepEqual(driver.release(sessions[0]!, 'a', token), done(0));
  t.is(driver.machine.holderOf('a')?.session, sessions[1]);
});

test('Locks.acquire: another owner of the same session is another holder', (t) => {
  const { driver, sessions } = withSessions(1);
  driver.hold(sessions[0]!, 'a', { owner: 1 });
  t.is(driver.acquire(sessions[0]!, 'a', { owner: 2 }), null);
});

test('Locks.acquire: a very large owner number is not confused with a small one of the next session', (t) => {
  const { driver, sessions } = withSessions(2);
  for (const owner of [2 ** 32 - 1, 2 ** 32, 2 ** 32 + 1]) {
    driver.hold(sessions[0]!, `of-${owner}`, { owner });
    t.is(driver.acquire(sessions[1]!, `of-${owner}`, { owner: owner % 2 ** 32 || 1 }), null, `${owner}`);
  }
});

test('Locks.acquire: an upgrade from shared to exclusive is refused with code 4, even for the only holder', (t) => {
  const { driver, sessions } = withSessions(1);
  const token = driver.hold(sessions[0]!, 'a', { mode: 'shared' });
  t.deepEqual(driver.acquire(sessions[0]!, 'a'), refusal(4, 'shared-holder-asks-exclusive'));
  t.deepEqual(driver.acquire(sessions[0]!, 'a', { mode: 'shared' }), done(token, 2_000));
});

test('Locks.acquire: an owner that already waits is refused with code 4 and keeps its queue position', (t) => {
  const { driver, sessions } = withSessions(2);
  const token = driver.hold(sessions[0]!, 'a');
  driver.acquire(sessions[1]!, 'a');
  t.deepEqual(driver.acquire(sessions[1]!, 'a'), refusal(4, 'already-waiting'));
  driver.release(sessions[0]!, 'a', token);
  t.is(driver.machine.holderOf('a')?.session, sessions[1]);
});

test('Locks.acquire: without waiting, a busy lock returns code 2 with the exclusive token or 0', (t) => {
  const { driver, sessions } = withSessions(3);
  const [first, second, third] = sessions as [number, number, number];
  const token = driver.hold(first, 'a');
  t.deepEqual(driver.acquire(second, 'a', { wait: false }), refusal(2, 'lock-is-held', token));
  driver.hold(first, 'b', { mode: 'shared' });
  t.deepEqual(driver.acquire(second, 'b', { wait: false }), refusal(2, 'lock-is-held', 0));
  t.is(driver.acquire(second, 'b', { mode: 'shared', wait: false })?.code, 0);
  // A shared try is compatible with the holders, but another client is already waiting.
  driver.acquire(third, 'b');
  t.deepEqual(
    driver.acquire(third, 'b', { owner: 2, mode: 'shared', wait: false }),
    refusal(2, 'lock-is-held', 0),
  );
  t.deepEqual(driver.effects.queued, []);
  t.is(driver.acquire(third, 'c', { wait: false })?.code, 0);
});

test('Locks.acquire: a ttl of 0 or above an hour is code 4', (t) => {
  const { driver, sessions } = withSessions(1);
  for (const ttlMs of [0, 3_600_001]) {
    t.deepEqual(driver.acquire(sessions[0]!, 'a', { ttlMs }), refusal(4, 'bad-ttl'));
  }
  t.is(driver.acquire(sessions[0]!, 'a', { ttlMs: 3_600_000 })?.code, 0);
  t.deepEqual(driver.acquire(sessions[0]!, 'b', { resendMs: 0 }), refusal(4, 'bad-ttl'));
  t.deepEqual(driver.acquire(sessions[0]!, 'b', { owner: 0 }), refusal(4, 'malformed'));
});

test('Locks: tokens come from one counter and are not reset when a lock is removed', (t) => {
  const { driver, sessions } = withSessions(1);
  for (let token = 1; token <= 4; token++) {
    const lock = token % 2 === 0 ? 'a' : 'b';
    t.is(driver.hold(sessions[0]!, lock), token);
    driver.release(sessions[0]!, lock, token);
    t.is(driver.machine.counts.locks, 0);
  }
});

test('Locks.release: a stale token gets code 2 with the current token, or with 0 if the lock is free', (t) => {
  const { driver, sessions } = withSessions(1);
  t.deepEqual(driver.release(sessions[0]!, 'a', 7), refusal(2, 'token-not-current', 0));
  driver.hold(sessions[0]!, 'a');
  t.deepEqual(driver.release(sessions[0]!, 'a', 7), refusal(2, 'token-not-current', 1));
  driver.hold(sessions[0]!, 'b');
  // This token is current, but belongs to another lock.
  t.deepEqual(driver.release(sessions[0]!, 'a', 2), refusal(2, 'token-not-current', 1));
});

test('Locks.expire: ends exactly the named current grants, and only if the command has the term of its entry', (t) => {
  const { driver, sessions } = withSessions(3);
  const [first, second, third] = sessions as [number, number, number];
  const one = driver.hold(first, 'a', { mode: 'shared' });
  const two = driver.hold(second, 'a', { mode: 'shared' });
  driver.acquire(third, 'a');
  driver.term = 5;
  const stale = driver.apply({
    type: 'expire',
    term: 4,
    grants: [{ lock: 'a', token: one }],
    unresponsive: [],
  });
  t.false(stale.executed);
  t.deepEqual(stale.ended, []);
  t.false(driver.expire('b', one).executed);
  t.false(driver.expire('a', 99).executed);
  t.true(driver.expire('a', one).executed);
  t.like(driver.effects.ended, [{ lock: 'a', token: one, cause: 'expired' }]);
  // The other shared holder is still there.
  t.deepEqual(driver.effects.granted, []);
  driver.expire('a', two);
  t.is(driver.machine.holderOf('a')?.session, third);
  t.false(driver.expire('a', two).executed);
});

test('Locks.passOver: the named waiters leave the queue, and the readers behind them join the current readers', (t) => {
  const { driver, sessions } = withSessions(5);
  const [holder, unresponsive, reader, writer, late] = sessions as [number, number, number, number, number];
  driver.hold(holder, 'a', { mode: 'shared' });
  driver.acquire(unresponsive, 'a');
  driver.acquire(reader, 'a', { mode: 'shared' });
  driver.acquire(writer, 'a');
  driver.acquire(late, 'a', { mode: 'shared' });
  const named = [
    { lock: 'a', session: unresponsive, owner: 1 },
    { lock: 'free', session: unresponsive, owner: 1 },
  ];
  t.true(driver.apply({ type: 'skip-waiters', unresponsive: named }).executed);
  t.deepEqual(driver.answerOf(unresponsive, 1), refusal(2, 'waiter-not-heard'));
  t.is(driver.answerOf(reader, 1)?.code, 0);
  t.deepEqual(
    driver.machine.lock('a')?.waiters.map(({ session }) => session),
    [writer, late],
  );
  t.false(driver.apply({ type: 'skip-waiters', unresponsive: named }).executed);
});

test('Locks.expire: one command ends grants of many locks, and grants each lock to its next waiter', (t) => {
  const { driver, sessions } = withSessions(2);
  const [first, second] = sessions as [number, number];
  const grants = ['a', 'b', 'c'].map((lock) => ({ lock, token: driver.hold(first, lock) }));
  driver.run(second, acquire('c', { owner: 1 }));
  driver.run(second, acquire('a', { owner: 2 }));
  driver.apply({ type: 'expire', term: 1, grants, unresponsive: [] });
  t.is(driver.effects.ended.length, 3);
  t.deepEqual(
    driver.effects.granted.map(({ lock, session }) => [lock, session]),
    [
      ['a', second],
      ['c', second],
    ],
  );
  t.is(driver.machine.counts.locks, 2);
});

test('Locks.expire: when a lease ends, the holder loses the lock however often it re-entered', (t) => {
  const { driver, sessions } = withSessions(1);
  const token = driver.hold(sessions[0]!, 'a');
  driver.acquire(sessions[0]!, 'a');
  driver.expire('a', token);
  t.is(driver.machine.lock('a'), null);
});

test('Locks: an unresponsive waiter is skipped only by the entry that frees the lock', (t) => {
  const { driver, sessions } = withSessions(3);
  const [first, second, third] = sessions as [number, number, number];
  const token = driver.hold(first, 'a');
  driver.acquire(first, 'a');
  const silentSequence = driver.next(second);
  driver.acquire(second, 'a');
  driver.acquire(third, 'a');
  const unresponsive = [{ lock: 'a', session: second, owner: 1 }];
  const release = { type: 'release', lock: 'a', owner: 1, token } as const;
  // Depth 2 to 1: the lock stays, and so does the waiter.
  t.deepEqual(driver.run(first, release, unresponsive), done(1));
  t.is(driver.machine.lock('a')?.waiters.length, 2);
  t.deepEqual(driver.run(first, release, unresponsive), done(0));
  t.deepEqual(driver.answerOf(second, silentSequence), refusal(2, 'waiter-not-heard', 0));
  t.is(driver.machine.holderOf('a')?.session, third);
  t.deepEqual(
    driver.effects.dequeued.map(({ session }) => session),
    [second, third],
  );
  t.deepEqual(driver.machine.requestState(second, silentSequence, 1), {
    type: 'answered',
    answer: refusal(2, 'waiter-not-heard', 0),
  });
});

test('Locks: cancel, force-release and the end of a session also skip unresponsive waiters', (t) => {
  const [holder, first, second, heard] = [1, 2, 3, 4];
  const unresponsive = [first, second].map((session) => ({ lock: 'a', session, owner: 1 }));
  const ways: readonly ((driver: Driver) => unknown)[] = [
    (driver) => driver.run(first, { type: 'cancel', lock: 'a', owner: 1 }, unresponsive),
    (driver) => driver.run(heard, { type: 'force-release', lock: 'a' }, unresponsive),
    (driver) => driver.run(holder, { type: 'close-session' }, unresponsive),
    (driver) => driver.apply({ type: 'end-session', session: holder, unresponsive }),
  ];
  for (const [at, passOn] of ways.entries()) {
    const { driver } = withSessions(4);
    driver.hold(holder, 'a', { mode: 'shared' });
    for (const session of [first, second]) driver.acquire(session, 'a');
    driver.acquire(heard, 'a', { mode: 'shared' });
    passOn(driver);
    t.is(driver.machine.lock('a')?.grants.at(-1)?.session, heard, `way ${at}`);
  }
});

test('Locks: a waiter listed as unresponsive is ignored if it does not exist or waits for another lock', (t) => {
  const { driver, sessions } = withSessions(2);
  const [first, second] = sessions as [number, number];
  const a = driver.hold(first, 'a');
  driver.hold(first, 'b');
  driver.acquire(second, 'b');
  driver.expire('a', a, [
    { lock: 'a', session: 77, owner: 1 },
    { lock: 'b', session: second, owner: 1 },
    { lock: 'c', session: second, owner: 1 },
  ]);
  t.is(driver.machine.lock('b')?.waiters.length, 1);
});

test('Locks.cancel: dequeues the waiter, completes its acquire with code 2 and returns code 0', (t) => {
  const { driver, sessions } = withSessions(2);
  const [first, second] = sessions as [number, number];
  const token = driver.hold(first, 'a');
  const waiting = driver.next(second);
  driver.acquire(second, 'a');
  t.deepEqual(driver.run(second, { type: 'cancel', lock: 'a', owner: 1 }), done());
  t.deepEqual(driver.answerOf(second, waiting), refusal(2, 'wait-cancelled', token));
  t.is(driver.machine.counts.waiters, 0);
  // The same owner can queue again.
  t.is(driver.acquire(second, 'a'), null);
});

test('Locks.cancel: returns code 1 with the token if the wait was already granted, and with 0 if there is no wait', (t) => {
  const { driver, sessions } = withSessions(2);
  const [first, second] = sessions as [number, number];
  driver.hold(first, 'a');
  driver.acquire(second, 'a');
  driver.release(first, 'a', 1);
  t.deepEqual(driver.run(second, { type: 'cancel', lock: 'a', owner: 1 }), refusal(1, 'no-such-lock', 2));
  t.deepEqual(driver.run(first, { type: 'cancel', lock: 'a', owner: 1 }), refusal(1, 'no-such-lock'));
  t.deepEqual(driver.run(first, { type: 'cancel', lock: 'z', owner: 1 }), refusal(1, 'no-such-lock'));
});

test('Locks.cancel: when the first waiter leaves, the waiters behind it get the lock if they are compatible', (t) => {
  const { driver, sessions } = withSessions(4);
  const [first, second, third, fourth] = sessions as [number, number, number, number];
  driver.hold(first, 'a', { mode: 'shared' });
  driver.acquire(second, 'a');
  driver.acquire(third, 'a', { mode: 'shared' });
  driver.acquire(fourth, 'a');
  driver.run(second, { type: 'cancel', lock: 'a', owner: 1 });
  t.deepEqual(
    driver.effects.granted.map(({ session }) => session),
    [third],
  );
  t.deepEqual(
    driver.machine.lock('a')?.waiters.map(({ session }) => session),
    [fourth],
  );
});

test("Locks.endSession: ends the session's grants and waits, and grants its locks to the next waiters", (t) => {
  const { driver, sessions } = withSessions(3);
  const [first, second, third] = sessions as [number, number, number];
  const token = driver.hold(first, 'a');
  driver.acquire(second, 'a');
  driver.hold(second, 'b');
  driver.acquire(first, 'b');
  driver.acquire(third, 'b');
  driver.apply({ type: 'end-session', session: first, unresponsive: [] });
  t.like(driver.effects.ended, [{ lock: 'a', token, cause: 'session-ended' }]);
  t.deepEqual(driver.effects.endedSessions, [first]);
  t.is(driver.machine.holderOf('a')?.session, second);
  t.deepEqual(
    driver.machine.lock('b')?.waiters.map(({ session }) => session),
    [third],
  );
  t.is(driver.effects.answers.find(({ session }) => session === first)?.answer.code, 7);
});

test('Locks.forceRelease: ends all grants with cause forced; code 1 if the lock is free', (t) => {
  const { driver, sessions } = withSessions(3);
  const [first, second, third] = sessions as [number, number, number];
  driver.hold(first, 'a', { mode: 'shared' });
  driver.hold(second, 'a', { mode: 'shared' });
  driver.acquire(first, 'a', { mode: 'shared' });
  driver.acquire(third, 'a');
  t.deepEqual(driver.run(third, { type: 'force-release', lock: 'a' }), done());
  t.deepEqual(
    driver.effects.ended.map(({ cause }) => cause),
    ['forced', 'forced'],
  );
  t.is(driver.machine.holderOf('a')?.session, third);
  t.deepEqual(driver.run(third, { type: 'force-release', lock: 'b' }), refusal(1, 'no-such-lock'));
});

test('Locks.forceRelease: with upToToken, spares the holders that came later', (t) => {
  const { driver, sessions } = withSessions(2);
  const [first, second] = sessions as [number, number];
  for (const session of sessions) driver.hold(session, 'a', { mode: 'shared' });
  const [upToToken = 0] = [...driver.machine.grants('a')].map(({ token }) => token);
  const operation = { type: 'force-release', lock: 'a', upToToken } as const;
  t.deepEqual(driver.run(first, operation), done());
  t.like(driver.run(first, operation), { reason: 'token-not-current' });
  t.deepEqual(
    [...driver.machine.grants('a')].map(({ session }) => session),
    [second],
  );
});

test('Machine: the iterators list existing grants and waiters, and nothing for an unknown lock or session', (t) => {
  const { driver, sessions } = withSessions(2);
  const [first, second] = sessions as [number, number];
  driver.hold(first, 'a', { mode: 'shared' });
  driver.hold(first, 'b');
  driver.acquire(second, 'a');
  driver.acquire(first, 'a', { owner: 2, mode: 'shared' });
  const { machine } = driver;
  t.deepEqual([...machine.grants('a')], machine.lock('a')?.grants);
  t.deepEqual(
    Array.from(machine.waiters('a'), ({ session, owner }) => [session, owner]),
    [
      [second, 1],
      [first, 2],
    ],
  );
  t.deepEqual(
    Array.from(machine.grantsOf(first), ({ lock }) => lock),
    ['a', 'b'],
  );
  t.deepEqual(
    Array.from(machine.locks(), ({ lock }) => lock),
    ['a', 'b'],
  );
  t.deepEqual([...machine.grants('z'), ...machine.waiters('z'), ...machine.grantsOf(99)], []);
});

test('Machine.locksAfter: lists the locks by pages, in the order of code units', (t) => {
  const { driver, sessions } = withSessions(1);
  for (const lock of ['b', 'a', 'file_2', 'file_10', 'Z']) driver.hold(sessions[0]!, lock);
  const first = driver.machine.locksAfter('', 2);
  t.deepEqual([first.locks.map(({ lock }) => lock), first.more], [['Z', 'a'], true]);
  const second = driver.machine.locksAfter('a', 3);
  t.deepEqual([second.locks.map(({ lock }) => lock), second.more], [['b', 'file_10', 'file_2'], false]);
  const left = driver.machine.locksAfter('', 2, (token) => token === driver.machine.holderOf('Z')?.token);
  t.deepEqual([left.locks.map(({ lock }) => lock), left.more], [['a', 'b'], true]);
});

test("Locks: a session's grants and waits are limited to GRANTS_PER_SESSION_MAX, and one more is refused with a reason", (t) => {
  const driver = new Driver({ check: false });
  const session = driver.open();
  for (let owner = 1; owner <= GRANTS_PER_SESSION_MAX; owner++) {
    driver.run(session, acquire('a', { owner, mode: 'shared' }));
  }
  t.is(driver.machine.counts.grants, GRANTS_PER_SESSION_MAX);
  t.deepEqual(driver.acquire(session, 'b'), refusal(4, 'too-many-grants'));
  t.is(driver.acquire(driver.open(), 'b')?.code, 0);
  driver.release(session, 'a', 1, 1);
  t.is(driver.acquire(session, 'b'), null);
  t.deepEqual(driver.acquire(session, 'c'), refusal(4, 'too-many-grants'), 'waiters count too');
});

test('Locks: a lock has at most WAITERS_PER_LOCK_MAX waiters; cancelling, ending sessions and handovers stay fast', (t) => {
  const driver = new Driver({ check: false });
  const holder = driver.open();
  const token = driver.hold(holder, 'a');
  const sessions = Array.from({ length: WAITERS_PER_LOCK_MAX / 20 }, () => driver.open());
  for (const session of sessions) {
    for (let owner = 1; owner <= 20; owner++) {
      const sequence = driver.next(session);
      t.is(driver.run(session, acquire('a', { owner })), null, `request ${sequence}`);
    }
  }
  t.is(driver.machine.counts.waiters, WAITERS_PER_LOCK_MAX);
  t.deepEqual(driver.acquire(holder, 'a', { owner: 2 }), refusal(4, 'too-many-waiters'));
  // Every second owner cancels, from the middle outwards, and a tenth of the sessions end.
  for (const session of [...sessions].reverse()) {
    for (let owner = 2; owner <= 20; owner += 2) driver.run(session, { type: 'cancel', lock: 'a', owner });
  }
  t.is(driver.machine.counts.waiters, WAITERS_PER_LOCK_MAX / 2);
  for (const session of sessions.slice(0, sessions.length / 10)) {
    driver.apply({ type: 'end-session', session, unresponsive: [] });
  }
  t.is(driver.machine.counts.waiters, (WAITERS_PER_LOCK_MAX / 2) * 0.9);
  driver.release(holder, 'a', token);
  for (;;) {
    const grant = driver.machine.holderOf('a');
    if (grant === null) break;
    driver.expire('a', grant.token);
  }
  t.is(driver.machine.tokensIssued, 1 + (WAITERS_PER_LOCK_MAX / 2) * 0.9);
});
