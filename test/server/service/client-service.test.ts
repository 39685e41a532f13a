import test from 'ava';
import { HOLDERS_MAX, SESSION_WINDOW } from '#core/base/limits.ts';
import type { RequestBody } from '#core/wire/client-messages.ts';
import { acquire } from '../../state-machine/kit.ts';
import { same } from '../../support/same.ts';
import { REMOTE, stubbedLeader } from './stubbed-leader.ts';

const REQUESTS: readonly RequestBody[] = [
  { type: 'keep-alive' },
  { type: 'renew', lock: 'files', owner: 1, token: 3 },
  { type: 'operation', operation: { type: 'kv-delete', key: 'a' } },
];

for (const body of REQUESTS) {
  test(`ClientService: ${body.type}: a server returns session-unknown only after a majority has confirmed that it leads`, (t) => {
    for (const isDeposed of [true, false]) {
      const { state, send, take } = stubbedLeader();
      state.confirmations = [];
      send(body, { session: 7, sequence: body.type === 'operation' ? 1 : 0 });
      t.deepEqual(take(), [], 'it may have been paused while the session was opened');
      if (isDeposed) state.leadership = { serving: false, leader: '', reason: 'no-leader' };
      for (const done of state.confirmations.splice(0)) done(isDeposed ? null : 0);
      t.deepEqual(take(), [isDeposed ? 'no-leader' : 'session-unknown']);
    }
  });
}

test('ClientService: a leader that lost its leadership during an open-session proposes it again when the client retries', (t) => {
  const open: RequestBody = { type: 'open-session', nonce: 'a'.repeat(32), profile: 'default' };
  const { send, service, proposed } = stubbedLeader();
  send(open, { wantsTable: true });
  send(open, { wantsTable: true });
  t.is(proposed.length, 1, 'it is in the log');
  // The next leader may have put another entry in its place.
  service.stopServing();
  send(open, { wantsTable: true });
  t.is(proposed.length, 2);
});

test('ClientService: an open-session that does not request a table is refused', (t) => {
  const { send, proposed, take } = stubbedLeader();
  send({ type: 'open-session', nonce: 'a'.repeat(32), profile: 'default' });
  t.deepEqual([take(), proposed], [['malformed'], []]);
});

test('ClientService: a token alone cannot renew a lock; the session and the owner must match the grant', (t) => {
  const { open, execute, send, responses } = stubbedLeader();
  for (const session of [1, 2]) open(session);
  execute(1, 1, acquire('a'));
  const renew = (session: number, owner: number) =>
    send({ type: 'renew', lock: 'a', owner, token: 1 }, { session });
  renew(1, 1);
  renew(2, 1);
  renew(1, 2);
  t.deepEqual(
    responses.map(({ type }) => type),
    ['renewed', 'refused', 'refused'],
  );
});

test('ClientService: a large append that becomes valid during the confirmation is proposed with all its bytes', (t) => {
  const { state, open, execute, perform, responses, proposed } = stubbedLeader();
  open(1);
  state.confirmations = [];
  const operation = { type: 'append', log: 'a', data: new Uint8Array(100_000).fill(7), fence: null } as const;
  perform(SESSION_WINDOW + 1, operation);
  t.deepEqual(responses, [], 'its number is too high, and a majority has to confirm that');
  execute(1, 2, { type: 'kv-delete', key: 'a' }, 2);
  for (const done of state.confirmations) done(0);
  t.false(responses.some(({ type }) => type === 'refused'));
  same(
    t,
    proposed.map((command) => command.type === 'request' && command.operation),
    [operation],
  );
});

test('ClientService: an observer that names a session neither keeps it alive nor makes the leader write its releases', (t) => {
  let writes = 0;
  const whenApplied = () => {
    writes++;
    return null;
  };
  const stubs = { reads: { serve: () => {} }, deferredReleases: { whenApplied } };
  const { clock, memory, open, send } = stubbedLeader({ stubs });
  open(1);
  const openedAt = memory.lastContactAt(1);
  const list = { type: 'lock-list', after: '', limit: 1 } as const;
  clock.advance(1_000);
  send(list, { answeredBelow: 0 }, { ...REMOTE, keyClass: 'observer' });
  t.deepEqual([memory.lastContactAt(1), writes], [openedAt, 0]);
  send(list, { answeredBelow: 0 });
  t.deepEqual([memory.lastContactAt(1), writes], [clock.now(), 1]);
});

test('ClientService: the leader limits grants and waiters across all sessions, and still accepts releases at the limit', (t) => {
  const { machine, open, execute, perform, proposed, take } = stubbedLeader();
  open(1);
  const held = acquire('held', { mode: 'shared' });
  execute(1, 1, held);
  const counts = { ...machine.counts, grants: HOLDERS_MAX - 1, waiters: 0 };
  Object.defineProperty(machine, 'counts', { get: () => counts });
  perform(2, { ...held, lock: 'a' });
  counts.waiters = 1;
  perform(3, { ...held, lock: 'a' });
  perform(4, { type: 'release', lock: 'a', owner: 1, token: 1 });
  const types = proposed.map((command) => command.type === 'request' && command.operation.type);
  t.deepEqual([types, take()], [['acquire', 'release'], ['too-many-grants']]);
  perform(5, held);
  t.is(proposed.length, 3, 'a holder may reenter its lock');
});

test('ClientService: an append under the wrong lock gets code 2, while the state keeps code 4', (t) => {
  const { machine, apply, applyLog, open, perform, responses } = stubbedLeader();
  apply({ type: 'bootstrap', files: 1 });
  open(1);
  for (const when of ['at once', 'on a retry']) {
    perform(1, {
      type: 'append',
      log: 'file_0',
      data: new Uint8Array(1),
      fence: { lock: 'another', token: 1 },
    });
    applyLog();
    t.like(responses.pop(), { answer: { code: 2 } }, when);
  }
  t.is(machine.session(1)?.requests[0]?.answer?.code, 4);
});
