// How the leader reassigns a lock when its holder or a waiter is unresponsive.

import test from 'ava';
import { CLIENT_RETRY_MS_MAX } from '#core/base/timeouts.ts';
import type { LockMode, Waiter } from '#core/state-machine/commands.ts';
import { acquire as acquireOf } from '../../state-machine/kit.ts';
import { stubbedLeader } from './stubbed-leader.ts';

const TTL_MS = 2_000;
const REQUESTER = { lock: 'a', session: 2, owner: 1, mode: 'exclusive' } as const;

/** Session 1 has just acquired the lock, and no session waits for it. */
function held() {
  const leader = stubbedLeader();
  leader.open(1);
  const [grant] = leader.execute(1, 1, acquireOf('a', { ttlMs: TTL_MS })).granted;
  leader.leaseKeeper.startServing();
  return { ...leader, token: grant?.token ?? 0 };
}

test('LeaseKeeper: the leader also revokes an expired lease for a non-blocking acquire', (t) => {
  const { clock, leaseKeeper, proposed, token } = held();
  clock.advance(TTL_MS - 1);
  t.false(leaseKeeper.mayBecomeFree(REQUESTER), 'it is held');
  clock.advance(1);
  t.deepEqual(proposed, [], 'the lock has no waiter');
  t.true(leaseKeeper.mayBecomeFree(REQUESTER));
  clock.advance(5);
  t.deepEqual(proposed, [{ type: 'expire', term: 1, grants: [{ lock: 'a', token }], unresponsive: [] }]);
  t.false(leaseKeeper.mayBecomeFree(REQUESTER), 'a new acquire is ordered after the expiry entry');
});

test('LeaseKeeper: a renewal that has already arrived takes precedence over a non-blocking acquire', (t) => {
  const { clock, leaseKeeper, proposed, token } = held();
  clock.advance(TTL_MS);
  t.true(leaseKeeper.mayBecomeFree(REQUESTER));
  leaseKeeper.leases.renew(token, clock.now());
  clock.advance(TTL_MS - 1);
  t.deepEqual(proposed, []);
  t.false(leaseKeeper.mayBecomeFree(REQUESTER));
});

test('LeaseKeeper: a holder that re-enters its lock does not end any lease', (t) => {
  const { clock, leaseKeeper } = held();
  clock.advance(TTL_MS);
  t.false(leaseKeeper.mayBecomeFree({ ...REQUESTER, session: 1 }));
});

test('LeaseKeeper: a re-elected leader forgets that a lease was ending in its earlier term', (t) => {
  const { leaseKeeper, token } = held();
  leaseKeeper.markEnding(token, Number.POSITIVE_INFINITY);
  t.is(leaseKeeper.pendingEnds(token), Number.POSITIVE_INFINITY);
  leaseKeeper.stopServing();
  // Another leader may have replaced the entry that ended the lease.
  leaseKeeper.startServing();
  t.is(leaseKeeper.pendingEnds(token), 0);
});

/**
 * Sessions 1 to `holders` share the lock, and as many others wait for exclusive access. `checks` counts how often the
 * keeper checks whether a waiter is unresponsive.
 */
function crowd(holders: number) {
  const leader = stubbedLeader();
  const { leaseKeeper } = leader;
  let checks = 0;
  const { isUnresponsive } = leaseKeeper;
  leaseKeeper.isUnresponsive = (...waiter) => {
    checks += 1;
    return isUnresponsive.apply(leaseKeeper, waiter);
  };
  leaseKeeper.startServing();
  const acquire = (session: number, lock: string, mode: LockMode, ttlMs = TTL_MS, resendMs = 500): void => {
    leader.open(session);
    leader.execute(session, 1, acquireOf(lock, { mode, ttlMs, resendMs }));
  };
  for (let session = 1; session <= 2 * holders; session++)
    acquire(session, 'a', session <= holders ? 'shared' : 'exclusive', 2 * TTL_MS);
  return { ...leader, acquire, checks: () => checks };
}

test('LeaseKeeper: when hundreds become unresponsive at once, the leader lists each waiter once and checks it only a few times', (t) => {
  const { clock, proposed, checks } = crowd(300);
  clock.advance(2 * TTL_MS + 500);
  const before = checks();
  clock.advance(100);
  t.true(checks() - before <= 2 * 300, `${checks() - before} looks at 300 waiters`);
  clock.advance(30_000);
  const unresponsive = proposed.flatMap((command) =>
    command.type === 'end-session' ? command.unresponsive : [],
  );
  t.deepEqual([proposed.length, unresponsive.length], [600, 300]);
  t.is(new Set(unresponsive.map(({ session }) => session)).size, 300);
});

test('LeaseKeeper: a new grant does not make the leader scan all contended locks', (t) => {
  const { clock, machine, acquire } = crowd(1);
  clock.advance(200);
  const checks: string[] = [];
  const grants = machine.grants.bind(machine);
  machine.grants = (lock) => {
    checks.push(lock);
    return grants(lock);
  };
  acquire(3, 'b', 'exclusive');
  clock.advance(10);
  t.deepEqual(checks, []);
  acquire(4, 'b', 'exclusive');
  clock.advance(10);
  t.deepEqual([...new Set(checks)], ['b']);
});

test('LeaseKeeper: an expired short lease ends soon, even if the lock was also shared under a long lease', (t) => {
  const { clock, proposed, acquire, execute } = crowd(0);
  clock.advance(200);
  acquire(1, 'b', 'shared', 3_600_000);
  acquire(2, 'b', 'shared', 1_000);
  acquire(3, 'b', 'exclusive');
  execute(1, 2, { type: 'release', lock: 'b', owner: 1, token: 1 }, 2);
  clock.advance(1_100);
  t.like(proposed, [{ type: 'expire', grants: [{ lock: 'b', token: 2 }] }]);
});

/** Session 1 shares lock b for an hour. Session 2 waits for exclusive access, and is unresponsive. */
function writerGone() {
  const stage = crowd(0);
  stage.acquire(1, 'b', 'shared', 3_600_000);
  stage.acquire(2, 'b', 'exclusive');
  return stage;
}

const GONE = { lock: 'b', session: 2, owner: 1 };

test('LeaseKeeper: a reader joins the current readers once the writer ahead of it is unresponsive', (t) => {
  const { clock, proposed, acquire } = writerGone();
  acquire(3, 'b', 'shared', TTL_MS, 5_000);
  clock.advance(CLIENT_RETRY_MS_MAX);
  t.deepEqual(proposed, [], 'the writer may be alive');
  clock.advance(20);
  t.deepEqual(proposed, [{ type: 'skip-waiters', unresponsive: [GONE] }]);
  clock.advance(1_000);
  t.is(proposed.length, 1, 'proposed only once until it is applied');
});

test('LeaseKeeper: after a pause, the leader gives waiters time to retry before it treats them as unresponsive', (t) => {
  const { clock, leaseKeeper, pauseAwareClock, machine, acquire } = crowd(0);
  for (const session of [1, 2, 3]) acquire(session, 'b', 'exclusive');
  clock.advance(2 * CLIENT_RETRY_MS_MAX);
  const [first] = machine.waiters('b');
  const isUnresponsive = (): boolean => leaseKeeper.isUnresponsive(first as Waiter, pauseAwareClock.now());
  t.true(isUnresponsive(), 'it has not retried');
  clock.stop(60_000);
  clock.advance(CLIENT_RETRY_MS_MAX - 10);
  t.false(isUnresponsive());
  clock.advance(200);
  t.true(isUnresponsive());
});

test('LeaseKeeper: a later or non-blocking reader joins immediately if only an unresponsive writer is ahead of it', (t) => {
  const later = writerGone();
  later.clock.advance(3_000);
  t.deepEqual(later.proposed, [], 'no reader can join');
  later.acquire(3, 'b', 'shared', TTL_MS, 5_000);
  later.clock.advance(20);
  t.deepEqual(later.proposed, [{ type: 'skip-waiters', unresponsive: [GONE] }]);
  const { clock, leaseKeeper, proposed } = writerGone();
  const reader = { lock: 'b', session: 3, owner: 1, mode: 'shared' } as const;
  t.false(leaseKeeper.mayBecomeFree(reader), 'the writer may be alive');
  clock.advance(3_000);
  t.true(leaseKeeper.mayBecomeFree(reader));
  clock.advance(20);
  t.deepEqual(proposed, [{ type: 'skip-waiters', unresponsive: [GONE] }]);
  t.false(leaseKeeper.mayBecomeFree({ ...reader, session: 1 }), 'a current holder reenters');
});

test('LeaseKeeper: a non-blocking acquire revokes only expired leases', (t) => {
  const { clock, leaseKeeper, proposed, acquire } = crowd(0);
  acquire(1, 'b', 'shared');
  clock.advance(TTL_MS);
  t.true(leaseKeeper.mayBecomeFree({ lock: 'b', session: 2, owner: 1, mode: 'exclusive' }));
  clock.advance(20);
  t.like(proposed, [{ type: 'expire', grants: [{ lock: 'b', token: 1 }] }]);
  t.is(proposed.length, 1, 'no waiter needs skipping');
});
