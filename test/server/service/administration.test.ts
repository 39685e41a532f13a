// Cluster changes with a sequence number. The leader executes each once, however often its request arrives.

import test from 'ava';
import type { Reason } from '#core/base/codes.ts';
import type { ClusterChange } from '#core/state-machine/commands.ts';
import { Machine } from '#core/state-machine/machine.ts';
import { stubbedLeader } from './stubbed-leader.ts';

/** A leader that applies its log at once. `machine` is the state that an earlier leader left. */
function lead(machine = new Machine()) {
  const begun: { readonly change: ClusterChange; readonly done: (refused: Reason | null) => void }[] = [];
  const request = (change: ClusterChange, done: (refused: Reason | null) => void) =>
    begun.push({ change, done });
  const {
    apply,
    applyLog,
    send,
    responses: bodies,
  } = stubbedLeader({ machine, stubs: { membership: { request } } });
  if (machine.index === 0)
    apply({ type: 'open-session', nonce: '1'.repeat(32), profile: 'default', hasTable: true });
  const remove = (sequence: number): void => {
    const operation = { type: 'administer', change: { type: 'member-remove', node: 'n2' } } as const;
    send({ type: 'operation', operation, slot: 0 }, { sequence });
    applyLog();
  };
  const responses = () =>
    bodies.map((body) => (body.type === 'answer' ? `${body.answer.code} ${body.answer.reason}` : body.type));
  return { machine, begun, responses, remove };
}

test('Administration: the leader executes a change once, and gives every retry the same response', (t) => {
  const { begun, responses, remove } = lead();
  remove(1);
  remove(1);
  t.is(begun.length, 1);
  t.deepEqual(responses(), ['ack'], 'it is in progress');
  begun[0]?.done(null);
  remove(1);
  t.deepEqual(responses().slice(1), ['0 none', '0 none']);
  t.is(begun.length, 1);
});

test('Administration: the leader ignores a delayed or replayed duplicate of a request whose response the client has received', (t) => {
  const { begun, responses, remove } = lead();
  remove(1);
  begun[0]?.done('too-few-left');
  remove(2);
  const before = responses().length;
  remove(1);
  t.is(begun.length, 2);
  t.is(responses().length, before);
});

test('Administration: the next leader does not restart a change, and reports that it may still be in progress', (t) => {
  const first = lead();
  first.remove(1);
  const next = lead(first.machine);
  next.remove(1);
  t.deepEqual(next.begun, []);
  t.deepEqual(next.responses(), ['3 change-under-way']);
});
