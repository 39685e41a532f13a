import test from 'ava';
import type { Reason } from '#core/base/codes.ts';
import { HOLDERS_MAX, SESSION_WINDOW } from '#core/base/limits.ts';
import { Counters } from '#core/server/counters.ts';
import { PauseAwareClock } from '#core/server/pause-aware-clock.ts';
import { LeaseKeeper } from '#core/server/service/leases/lease-keeper.ts';
import { SessionMemory } from '#core/server/service/sessions/session-memory.ts';
import type { Command, Operation } from '#core/state-machine/commands.ts';
import { Machine } from '#core/state-machine/machine.ts';
import type { Remote } from '#core/transport/interface.ts';
import { decodeResponse, encodeRequest } from '#core/wire/client-codec.ts';
import type { RequestBody } from '#core/wire/client-messages.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { stubbedClientService } from './stubbed-client-service.ts';
import { UNGUARDED } from './unguarded.ts';

/**
 * A server with an empty log that believes it is the leader. `confirm` completes the leadership confirmation: null
 * means that another server leads.
 */
function unconfirmedLeader(): {
  send: (body: RequestBody) => void;
  confirm: (index: number | null) => void;
  stopServing: () => void;
  responses: string[];
  proposed: Command[];
} {
  const proposed: Command[] = [];
  const responses: string[] = [];
  const confirmations: ((index: number | null) => void)[] = [];
  let reason: Reason = 'none';
  const options = {
    guard: UNGUARDED,
    counters: new Counters(),
    propose: (command: Command) => ({ index: proposed.push(command) }),
    leaseKeeper: { serving: false },
    replica: {
      machine: new Machine(),
      version: 5,
      confirm: (done: (index: number | null) => void) => confirmations.push(done),
    },
    sender: {
      reply: (_to: Remote, message: Uint8Array) => {
        const response = decodeResponse(message);
        responses.push(
          response.ok && response.value.body.type === 'refused' ? response.value.body.reason : '?',
        );
      },
    },
    serving: {
      get leadership() {
        return { serving: reason === 'none', leader: '', reason };
      },
    },
  };
  const service = stubbedClientService(options);
  const remote: Remote = { boot: '1'.repeat(32), keyClass: 'client', address: '10.1.0.1:1' };
  let request = 0;
  return {
    responses,
    proposed,
    stopServing: () => service.stopServing(),
    send: (body) => {
      request += 1;
      const sequence = body.type === 'operation' ? 1 : 0;
      service.receive(
        remote,
        encodeRequest({ request, attempt: 1, session: 7, sequence, answeredBelow: 1, body }),
      );
    },
    confirm: (index) => {
      if (index === null) reason = 'no-leader';
      for (const done of confirmations.splice(0)) done(index);
    },
  };
}

const REQUESTS: readonly RequestBody[] = [
  { type: 'keep-alive' },
  { type: 'renew', lock: 'files', owner: 1, token: 3 },
  { type: 'operation', operation: { type: 'kv-delete', key: 'a' } },
];

for (const body of REQUESTS) {
  test(`ClientService: ${body.type}: a server returns session-unknown only after a majority has confirmed that it leads`, (t) => {
    const former = unconfirmedLeader();
    former.send(body);
    t.deepEqual(former.responses, [], 'it may have been paused while the session was opened');
    former.confirm(null);
    t.deepEqual(former.responses, ['no-leader']);

    const leader = unconfirmedLeader();
    leader.send(body);
    leader.confirm(0);
    t.deepEqual(leader.responses, ['session-unknown']);
  });
}

test('ClientService: a leader that lost its leadership during an open-session proposes it again when the client retries', (t) => {
  const open: RequestBody = { type: 'open-session', nonce: 'a'.repeat(32), profile: 'default' };
  const { send, stopServing, proposed } = unconfirmedLeader();
  send(open);
  send(open);
  t.is(proposed.length, 1, 'it is in the log');
  // The next leader may have put another entry in its place.
  stopServing();
  send(open);
  t.is(proposed.length, 2);
});

test('ClientService: a token alone cannot renew a lock; the session and the owner must match the grant', (t) => {
  const machine = new Machine();
  const acquire = { type: 'acquire', lock: 'a', owner: 1, mode: 'exclusive', wait: true } as const;
  const commands: Command[] = [
    ...['1', '2'].map(
      (digit) => ({ type: 'open-session', nonce: digit.repeat(32), profile: 'default' }) as const,
    ),
    {
      type: 'request',
      session: 1,
      sequence: 1,
      answeredBelow: 1,
      silent: [],
      operation: { ...acquire, ttlMs: 2_000, resendMs: 500 },
    },
  ];
  for (const [at, command] of commands.entries()) machine.apply({ index: at + 1, term: 1, command });
  const clock = new ManualClock();
  const memory = new SessionMemory();
  const leaseKeeper = new LeaseKeeper({
    memory,
    pauseAwareClock: new PauseAwareClock(clock),
    replica: { machine: machine, term: 1, version: 2 },
    proposer: { propose: () => ({ refused: 'not-leader' }) },
  });
  const responses: string[] = [];
  const service = stubbedClientService({
    guard: UNGUARDED,
    memory,
    leaseKeeper,
    clock,
    counters: new Counters(),
    replica: { machine: machine, confirm: (done: (index: number | null) => void) => done(0) },
    sender: {
      reply: (_to: Remote, message: Uint8Array) => {
        const response = decodeResponse(message);
        if (response.ok) responses.push(response.value.body.type);
      },
    },
    serving: { leadership: { serving: true, leader: '', reason: 'none' } },
  });
  const remote: Remote = { boot: '1'.repeat(32), keyClass: 'client', address: '10.1.0.1:1' };
  const renew = (session: number, owner: number): void => {
    const body = { type: 'renew', lock: 'a', owner, token: 1 } as const;
    service.receive(
      remote,
      encodeRequest({ request: 1, attempt: 1, session, sequence: 0, answeredBelow: 1, body }),
    );
  };
  renew(1, 1);
  renew(2, 1);
  renew(1, 2);
  t.deepEqual(responses, ['renewed', 'refused', 'refused']);
});

test('ClientService: a large append that becomes valid during the confirmation is proposed with all its bytes', (t) => {
  const machine = new Machine();
  const proposed: Command[] = [];
  const responses: string[] = [];
  const confirmations: ((index: number | null) => void)[] = [];
  const apply = (command: Command): void => {
    machine.apply({ index: machine.index + 1, term: 1, command });
  };
  apply({ type: 'open-session', nonce: '1'.repeat(32), profile: 'default' });
  const service = stubbedClientService({
    guard: UNGUARDED,
    memory: new SessionMemory(),
    clock: new ManualClock(),
    counters: new Counters(),
    propose: (command: Command) => ({ index: proposed.push(structuredClone(command)) }),
    leaseKeeper: { silentWaiters: () => [] },
    replica: {
      machine: machine,
      lastIndex: 2,
      appliedIndex: 2,
      confirm: (done: (index: number | null) => void) => confirmations.push(done),
    },
    sender: {
      reply: (_to: Remote, message: Uint8Array) => {
        const response = decodeResponse(message);
        if (response.ok && response.value.body.type === 'refused') responses.push(response.value.body.reason);
      },
    },
    serving: { leadership: { serving: true, leader: '', reason: 'none' } },
  });
  const operation = { type: 'append', log: 'a', data: new Uint8Array(100_000).fill(7), fence: null } as const;
  const sequence = SESSION_WINDOW + 1;
  const numbers = { request: 1, attempt: 1, session: 1, sequence, answeredBelow: 1 };
  service.receive(
    { boot: '1'.repeat(32), keyClass: 'client', address: '10.1.0.1:1' },
    encodeRequest({ ...numbers, body: { type: 'operation', operation } }).slice(),
  );
  t.deepEqual(responses, [], 'its number is too high, and a majority has to confirm that');
  const earlier = { type: 'kv-delete', key: 'a' } as const;
  apply({ type: 'request', session: 1, sequence: 2, answeredBelow: 2, silent: [], operation: earlier });
  for (const done of confirmations) done(0);
  t.deepEqual(responses, []);
  t.like(proposed, [{ operation }]);
});

test('ClientService: an observer that names a session neither keeps it alive nor makes the leader write its releases', (t) => {
  const machine = new Machine();
  machine.apply({
    index: 1,
    term: 1,
    command: { type: 'open-session', nonce: '1'.repeat(32), profile: 'default' },
  });
  const clock = new ManualClock();
  const memory = new SessionMemory();
  let writes = 0;
  const options = {
    guard: UNGUARDED,
    clock,
    memory,
    counters: new Counters(),
    reads: { serve: () => {} },
    deferredReleases: {
      whenApplied: () => {
        writes++;
        return null;
      },
    },
    replica: { machine: machine },
    serving: { leadership: { serving: true, leader: '', reason: 'none' } },
  };
  const service = stubbedClientService(options);
  const list = { type: 'lock-list', after: '', limit: 1 } as const;
  const send = (keyClass: 'client' | 'observer') =>
    service.receive(
      { boot: '2'.repeat(32), keyClass, address: '10.1.0.1:1' },
      encodeRequest({ request: 1, attempt: 1, session: 1, sequence: 0, answeredBelow: 0, body: list }),
    );
  clock.advance(1_000);
  send('observer');
  t.deepEqual([memory.lastContactAt(1), writes], [0, 0]);
  send('client');
  t.deepEqual([memory.lastContactAt(1), writes], [clock.now(), 1]);
});

test('ClientService: the leader limits grants and waiters across all sessions, and still accepts releases at the limit', (t) => {
  const machine = new Machine();
  machine.apply({
    index: 1,
    term: 1,
    command: { type: 'open-session', nonce: '1'.repeat(32), profile: 'default' },
  });
  const acquire = { type: 'acquire', lock: 'a', owner: 1, mode: 'shared', wait: true } as const;
  const held = { ...acquire, lock: 'held', ttlMs: 2_000, resendMs: 500 } as const;
  const request = { type: 'request', session: 1, sequence: 1, answeredBelow: 1, silent: [] } as const;
  machine.apply({ index: 2, term: 1, command: { ...request, operation: held } });
  const counts = { ...machine.counts, grants: HOLDERS_MAX - 1, waiters: 0 };
  Object.defineProperty(machine, 'counts', { get: () => counts });
  const proposed: string[] = [];
  const refused: string[] = [];
  const service = stubbedClientService({
    guard: UNGUARDED,
    memory: new SessionMemory(),
    clock: new ManualClock(),
    counters: new Counters(),
    leaseKeeper: { silentWaiters: () => [], markEnding() {} },
    propose: (command: Command) => {
      if (command.type === 'request') proposed.push(command.operation.type);
      return { index: 2 };
    },
    replica: {
      machine: machine,
      lastIndex: 1,
      appliedIndex: 1,
      confirm: (done: (index: number | null) => void) => done(0),
    },
    sender: {
      reply: (_to: Remote, message: Uint8Array) => {
        const response = decodeResponse(message);
        if (response.ok && response.value.body.type === 'refused') refused.push(response.value.body.reason);
      },
    },
    serving: { leadership: { serving: true, leader: '', reason: 'none' } },
  });
  const remote: Remote = { boot: '1'.repeat(32), keyClass: 'client', address: '10.1.0.1:1' };
  let sequence = 1;
  const send = (operation: Operation): void => {
    const numbers = { request: ++sequence, attempt: 1, session: 1, sequence, answeredBelow: 1 };
    service.receive(remote, encodeRequest({ ...numbers, body: { type: 'operation', operation } }));
  };
  send({ ...acquire, ttlMs: 2_000, resendMs: 500 });
  counts.waiters = 1;
  send({ ...acquire, ttlMs: 2_000, resendMs: 500 });
  send({ type: 'release', lock: 'a', owner: 1, token: 1 });
  t.deepEqual([proposed, refused], [['acquire', 'release'], ['too-many-grants']]);
  send(held);
  t.is(proposed.length, 3, 'a holder may reenter its lock');
});

test('ClientService: an append under the wrong lock gets code 2, while the state keeps code 4 as earlier releases do', (t) => {
  const machine = new Machine();
  const memory = new SessionMemory();
  const clock = new ManualClock();
  const codes: number[] = [];
  const apply = (command: Command) => {
    const index = machine.index + 1;
    return { index, effects: machine.apply({ index, term: 1, command }) };
  };
  const service = stubbedClientService({
    guard: UNGUARDED,
    memory,
    clock,
    counters: new Counters(),
    leaseKeeper: { silentWaiters: () => [] },
    telemetry: { recordLatency: () => {} },
    propose: (command: Command) => {
      const { index, effects } = apply(command);
      service.applied(index, command, effects);
      return { index };
    },
    replica: {
      machine: machine,
      get lastIndex() {
        return machine.index;
      },
      get appliedIndex() {
        return machine.index;
      },
    },
    sender: {
      reply: (_to: Remote, message: Uint8Array) => {
        const response = decodeResponse(message);
        if (response.ok && response.value.body.type === 'answer') codes.push(response.value.body.answer.code);
      },
    },
    serving: { leadership: { serving: true, leader: '', reason: 'none' } },
  });
  apply({ type: 'bootstrap', files: 1 });
  apply({ type: 'open-session', nonce: '1'.repeat(32), profile: 'default' });
  const remote: Remote = { boot: '1'.repeat(32), keyClass: 'client', address: '10.1.0.1:1' };
  const fence = { lock: 'another', token: 1 };
  const operation = { type: 'append', log: 'file_0', data: new Uint8Array(1), fence } as const;
  for (const attempt of [1, 2]) {
    const body = { type: 'operation', operation } as const;
    const request = { request: 1, attempt, session: 1, sequence: 1, answeredBelow: 1, body };
    service.receive(remote, encodeRequest(request));
  }
  t.deepEqual(codes, [2, 2], 'at once, and on a retry');
  t.is(machine.session(1)?.requests[0]?.answer?.code, 4);
});
