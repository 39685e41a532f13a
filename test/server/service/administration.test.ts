// Cluster changes with a sequence number. The leader executes each once, however often its request arrives.

import test from 'ava';
import type { Reason } from '#core/base/codes.ts';
import { Counters } from '#core/server/counters.ts';
import { SessionMemory } from '#core/server/service/sessions/session-memory.ts';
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
  const responses: string[] = [];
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
        responses.push(body.type === 'answer' ? `${body.answer.code} ${body.answer.reason}` : body.type);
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
  return { machine, begun, responses, remove };
}

test('Administration: the leader executes a change once, and gives every retry the same response', (t) => {
  const { begun, responses, remove } = lead();
  remove(1);
  remove(1);
  t.is(begun.length, 1);
  t.deepEqual(responses, ['ack'], 'it is in progress');
  begun[0]?.done(null);
  remove(1);
  t.deepEqual(responses.slice(1), ['0 none', '0 none']);
  t.is(begun.length, 1);
});

test('Administration: the leader ignores a delayed or replayed duplicate of a request whose response the client has received', (t) => {
  const { begun, responses, remove } = lead();
  remove(1);
  begun[0]?.done('too-few-left');
  remove(2);
  const before = responses.length;
  remove(1);
  t.is(begun.length, 2);
  t.is(responses.length, before);
});

test('Administration: the next leader does not restart a change, and reports that it may still be in progress', (t) => {
  const first = lead();
  first.remove(1);
  const next = lead(first.machine);
  next.remove(1);
  t.deepEqual(next.begun, []);
  t.deepEqual(next.responses, ['3 change-under-way']);
});
