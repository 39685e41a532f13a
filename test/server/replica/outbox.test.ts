import test from 'ava';
import type { RaftBody, RaftMessage } from '#core/raft/messages.ts';
import { Outbox } from '#core/server/replica/outbox.ts';

const message = (body: RaftBody, term = 2): RaftMessage => ({
  from: { node: 'b', storageId: '2' },
  to: 'a',
  term,
  body,
});
const acknowledges = (durableIndex: number): RaftMessage => message({ type: 'append-reply', durableIndex });
const held = (one: RaftMessage) => ({ message: one, followsWrite: true });

function outbox(): { box: Outbox; sent: RaftMessage[] } {
  const sent: RaftMessage[] = [];
  let writes = 0;
  const box = new Outbox({
    raft: { recordInTransit: () => () => {} },
    storage: { write: () => ++writes },
    peers: { sendRaft: (message) => sent.push(message) },
    trace: { record: () => {} },
    clock: { now: () => 0 },
  });
  return { box, sent };
}

test('Outbox: sends messages that depend on a write in order once the write is durable, and other messages at once', (t) => {
  const { box, sent } = outbox();
  const hardState = { term: 3, votedFor: null, commitIndex: 0 };
  const vote = message({ type: 'vote-reply', granted: true }, 3);
  const gap = message({ type: 'append-gap', from: 1, to: 2 });
  box.put({ hardState, entries: [], messages: [held(vote), { message: gap, followsWrite: false }] });
  const entry = { index: 1, term: 3, type: 'no-op', data: new Uint8Array() } as const;
  box.put({ hardState: null, entries: [entry], messages: [held(acknowledges(1))] });
  t.deepEqual(sent, [gap]);
  t.is(box.durable(1), 3, 'the term that is durable now');
  t.deepEqual(sent, [gap, vote]);
  t.is(box.durable(2), 0);
  t.deepEqual(sent, [gap, vote, acknowledges(1)]);
  box.put({ hardState: null, entries: [], messages: [held(acknowledges(1))] });
  t.is(sent.length, 4, 'nothing is waited for');
});

test('Outbox: while the disk is stalled, it keeps only the newest message of each kind for each server and write', (t) => {
  const { box, sent } = outbox();
  const answers = (to: number): RaftMessage => message({ type: 'append-gap', from: 1, to });
  const entry = { index: 1, term: 2, type: 'no-op', data: new Uint8Array() } as const;
  box.put({ hardState: null, entries: [entry], messages: [held(acknowledges(1))] });
  for (let round = 1; round <= 1_000; round++)
    box.put({ hardState: null, entries: [], messages: [held(acknowledges(1)), held(answers(round))] });
  box.put({ hardState: null, entries: [{ ...entry, index: 2 }], messages: [held(acknowledges(2))] });
  box.durable(1);
  t.deepEqual(sent, [acknowledges(1), answers(1_000)]);
  box.durable(2);
  t.deepEqual(sent.slice(2), [acknowledges(2)]);
});

test('Outbox: drops the waiting messages of older terms when the server writes a newer term', (t) => {
  const { box, sent } = outbox();
  const vote = (term: number): RaftMessage => message({ type: 'vote-reply', granted: true }, term);
  for (let term = 3; term < 1_000; term++)
    box.put({
      hardState: { term, votedFor: 'a/1', commitIndex: 0 },
      entries: [],
      messages: [held(vote(term))],
    });
  t.is(box.durable(997), 999);
  t.deepEqual(sent, [vote(999)]);
});
