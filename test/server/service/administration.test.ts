// Cluster changes that are numbered in a session. The leader carries each out once, however often its request arrives.

import test from 'ava';
import type { Reason } from '#core/base/codes.ts';
import { Counters } from '#core/server/counters.ts';
import { SessionMemory } from '#core/server/service/session-memory.ts';
import type { ClusterChange, Command } from '#core/state-machine/commands.ts';
import { Machine } from '#core/state-machine/machine.ts';
import type { Remote } from '#core/transport/interface.ts';
import { decodeResponse, encodeRequest } from '#core/wire/client-codec.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { stubbedClientService } from './stubbed-client-service.ts';

const REMOTE: Remote = { boot: '1'.repeat(32), keyClass: 'client', address: '10.1.0.1:1' } as Remote;

/** A leader that applies its log at once. `machine` is the state that an earlier leader left. */
function lead(machine = new Machine()) {
  const begun: { readonly change: ClusterChange; readonly done: (refused: Reason | null) => void }[] = [];
  const answers: string[] = [];
  const apply = (command: Command) => {
    const index = machine.index + 1;
    service.applied(index, command, machine.apply({ index, term: 1, command }));
    return { index };
  };
  const service = stubbedClientService({
    memory: new SessionMemory(),
    clock: new ManualClock(),
    counters: new Counters(),
    leaseKeeper: { silentWaiters: () => [] },
    propose: apply,
    telemetry: { recordLatency: () => {} },
    replica: {
      machine: machine,
      term: 1,
      get lastIndex() {
        return machine.index;
      },
      get appliedIndex() {
        return machine.index;
      },
    },
    membership: {
      request: (change: ClusterChange, done: (refused: Reason | null) => void) =>
        begun.push({ change, done }),
    },
    sender: {
      reply: (_to: Remote, message: Uint8Array) => {
        const response = decodeResponse(message);
        if (!response.ok) return;
        const { body } = response.value;
        answers.push(body.type === 'answer' ? `${body.answer.code} ${body.answer.reason}` : body.type);
      },
    },
    serving: { leadership: { serving: true, leader: '', reason: 'none' } },
  });
  if (machine.index === 0)
    apply({ type: 'open-session', nonce: '1'.repeat(32), profile: 'default', hasTable: true });
  let request = 0;
  const remove = (sequence: number): void => {
    request += 1;
    const operation = { type: 'administer', change: { type: 'member-remove', node: 'n2' } } as const;
    const numbers = { request, attempt: 1, session: 1, sequence, answeredBelow: 1 };
    service.receive(REMOTE, encodeRequest({ ...numbers, body: { type: 'operation', operation, slot: 0 } }));
  };
  return { machine, begun, answers, remove };
}

test('Administration: the leader carries a change out once, and gives every repetition the same answer', (t) => {
  const { begun, answers, remove } = lead();
  remove(1);
  remove(1);
  t.is(begun.length, 1);
  t.deepEqual(answers, ['ack'], 'it is under way');
  begun[0]?.done(null);
  remove(1);
  t.deepEqual(answers.slice(1), ['0 none', '0 none']);
  t.is(begun.length, 1);
});

test('Administration: the leader ignores a late or replayed copy of a request whose answer the client has received', (t) => {
  const { begun, answers, remove } = lead();
  remove(1);
  begun[0]?.done('too-few-left');
  remove(2);
  const before = answers.length;
  remove(1);
  t.is(begun.length, 2);
  t.is(answers.length, before);
});

test('Administration: the next leader does not begin a change again, and answers that it may still be under way', (t) => {
  const first = lead();
  first.remove(1);
  const next = lead(first.machine);
  next.remove(1);
  t.deepEqual(next.begun, []);
  t.deepEqual(next.answers, ['3 change-under-way']);
});
