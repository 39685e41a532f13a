// How a leader responds while requests are in its log and not applied yet.

import test from 'ava';
import { SESSION_TIMEOUT_MS } from '#core/base/limits.ts';
import type { Operation } from '#core/state-machine/commands.ts';
import { acquire } from '../../state-machine/kit.ts';
import { stubbedLeader } from './stubbed-leader.ts';

const ENTER = acquire('a');
const RELEASE: Operation = { type: 'release', lock: 'a', owner: 1, token: 1 };

/** A leader with session 1. `apply` applies its log. While `isBusy` is set, it admits no request. */
function leader() {
  const stubbed = stubbedLeader();
  stubbed.open(1);
  stubbed.leaseKeeper.startServing();
  const types = () => stubbed.responses.splice(0).map(({ type }) => type);
  // Each of these sends one message, and returns all responses that the leader has sent since the last call.
  const perform = (...request: Parameters<typeof stubbed.perform>) => {
    stubbed.perform(...request);
    return types();
  };
  const renew = () => {
    stubbed.send({ type: 'renew', lock: 'a', owner: 1, token: 1 });
    return types();
  };
  return { ...stubbed, apply: stubbed.applyLog, perform, renew };
}

test('when the leader has refused to admit a request, the retry proposes it', (t) => {
  const { state, perform, apply, take } = leader();
  state.isBusy = true;
  t.deepEqual(perform(1, ENTER), ['refused']);
  state.isBusy = false;
  t.deepEqual(perform(1, ENTER), []);
  t.deepEqual(perform(1, ENTER), ['ack']);
  apply();
  t.deepEqual(take(), ['answer']);
});

test('the leader renews a lock that was entered twice and released once', (t) => {
  const { perform, renew, apply } = leader();
  perform(1, ENTER);
  perform(2, ENTER);
  apply();
  perform(3, RELEASE);
  t.deepEqual(renew().at(-1), 'renewed');
  apply();
  t.deepEqual(renew().at(-1), 'renewed');
});

for (const end of [RELEASE, { type: 'force-release', lock: 'a' }, { type: 'close-session' }] as const) {
  test(`while a ${end.type} is in the log but not applied, the leader neither grants nor refuses a renewal`, (t) => {
    const { perform, renew, apply } = leader();
    perform(1, ENTER);
    apply();
    t.deepEqual(renew(), ['answer', 'renewed']);
    perform(2, end);
    t.deepEqual(renew(), []);
    apply();
    t.deepEqual(renew(), ['answer', 'refused']);
  });
}

test('the leader grants no renewal once the end of an expired session is in the log', (t) => {
  const { perform, renew, apply, clock } = leader();
  perform(1, ENTER);
  apply();
  t.deepEqual(renew(), ['answer', 'renewed']);
  clock.advance(SESSION_TIMEOUT_MS + 2_000);
  t.deepEqual(renew(), []);
  apply();
  t.deepEqual(renew(), ['refused']);
});

test('the leader forgets a grant’s attempt once the client has acknowledged the response', (t) => {
  const { perform, apply, memory } = leader();
  perform(1, ENTER);
  apply();
  t.is(memory.grantAttempt(1, 1), 1);
  perform(2, RELEASE, 2);
  t.is(memory.grantAttempt(1, 1), 0);
});

test('the leader forgets a delayed duplicate if the client closed its sequence number while the duplicate was in the log', (t) => {
  const { perform, apply, memory } = leader();
  const trim: Operation = { type: 'trim-log', log: 'a', before: 0 };
  perform(2, trim, 2);
  perform(1, trim);
  t.not(memory.pending(1, 1), null);
  apply();
  t.is(memory.pending(1, 1), null);
});
