// What happens while the end of a session is in the log but not applied yet.

import test from 'ava';
import { SESSION_TIMEOUT_MS } from '#core/base/limits.ts';
import { acquire } from '../../state-machine/kit.ts';
import { stubbedLeader } from './stubbed-leader.ts';

const WAIT = acquire('a', { ttlMs: 60_000, resendMs: 15_000 });

/** A leader with two sessions: 1 holds the lock, 2 waits for it. */
function contended() {
  const leader = stubbedLeader();
  for (const session of [1, 2]) {
    leader.open(session);
    const operation = session === 1 ? acquire('a') : WAIT;
    leader.send({ type: 'operation', operation }, { session, sequence: 1 });
    leader.applyLog();
  }
  leader.take();
  return leader;
}

test('when a lock passes to a session whose end is in the log, the leader confirms neither the grant nor a renewal', (t) => {
  const { memory, leaseKeeper, send, execute, responses } = contended();
  leaseKeeper.startServing();
  send({ type: 'operation', operation: WAIT }, { session: 2, sequence: 1, attempt: 2 });
  memory.markEnding(2);
  const [grant] = execute(1, 2, { type: 'release', lock: 'a', owner: 1, token: 1 }).granted;
  t.is(grant?.session, 2);
  t.is(leaseKeeper.pendingEnds(grant?.token ?? 0), Number.POSITIVE_INFINITY, 'no renewal is granted');
  t.like(responses.at(-1), { answer: { code: 0 }, grantAttempt: 0 }, 'so the client must renew');
});

test('the leader refuses a request of a session whose end is in the log, and the request blocks no renewal', (t) => {
  const { machine, memory, leaseKeeper, proposed, send, take } = contended();
  leaseKeeper.startServing();
  memory.markEnding(2);
  send({ type: 'operation', operation: { type: 'force-release', lock: 'a' } }, { session: 2, sequence: 2 });
  t.deepEqual(take(), ['session-ending']);
  t.deepEqual(proposed, []);
  const [grant] = machine.grants('a');
  t.is(leaseKeeper.pendingEnds(grant?.token ?? 0), 0, 'its holder still renews');
});

test('a new leader starts the session timeouts when it begins to serve', (t) => {
  const { clock, leaseKeeper, proposed } = contended();
  clock.advance(2 * SESSION_TIMEOUT_MS);
  leaseKeeper.startServing();
  const ended = () => proposed.filter(({ type }) => type === 'end-session').length;
  clock.advance(SESSION_TIMEOUT_MS);
  t.is(ended(), 0);
  clock.advance(2_000);
  t.is(ended(), 2);
});

test('sessions survive a pause of their server, even if their messages are lost meanwhile', (t) => {
  const { clock, leaseKeeper, proposed } = contended();
  const ended = (): number => proposed.filter(({ type }) => type === 'end-session').length;
  leaseKeeper.startServing();
  for (let times = 0; times < 3; times++) {
    clock.advance(500);
    clock.stop(60_000);
    clock.advance(8_000);
  }
  t.is(ended(), 0);
  clock.advance(SESSION_TIMEOUT_MS);
  t.is(ended(), 2, 'sessions time out while the server runs');
});
