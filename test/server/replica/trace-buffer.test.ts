// A server's Raft trace: every step of an election and samples of the rest, up to a limit.

import test from 'ava';
import type { Role } from '#core/raft/interface.ts';
import type { RaftBody, RaftMessage } from '#core/raft/messages.ts';
import { SAMPLE_GAP_MS, TRACE_EVENTS_MAX, TraceBuffer } from '#core/server/replica/trace-buffer.ts';
import type { RaftNote } from '#core/wire/raft-trace.ts';

function trace() {
  const raft = {
    role: 'follower' as Role,
    term: 1,
    leader: 'n2' as string | null,
    votedFor: null as string | null,
  };
  const book = new TraceBuffer(raft, 0);
  const all = (): RaftNote[] => {
    const notes: RaftNote[] = [];
    for (let page = book.page(0, 0); ; page = book.page(page.next, 0)) {
      notes.push(...page.notes);
      if (!page.more) return notes;
    }
  };
  return { raft, book, all };
}

const from = (node: string, body: RaftBody): RaftMessage => ({
  from: { node, storageId: 'a' },
  to: 'n1',
  term: 1,
  body,
});
const reply = (durableIndex: number): RaftBody => ({ type: 'append-reply', durableIndex });

test('TraceBuffer: records each vote and each state change, and nothing while the state is unchanged', (t) => {
  const { raft, book, all } = trace();
  book.observeState(1);
  for (const now of [2, 3]) book.record('received', from('n3', { type: 'vote-reply', granted: true }), now);
  Object.assign(raft, { term: 2, leader: null, votedFor: 'n3/disk' });
  book.observeState(4);
  const vote = { type: 'received', peer: 'n3', message: 'vote-reply', term: 1, first: 1, last: 1 } as const;
  t.deepEqual(all(), [
    { type: 'state', atMs: 0, term: 1, role: 'follower', leader: 'n2', votedFor: '' },
    { ...vote, atMs: 2 },
    { ...vote, atMs: 3 },
    { type: 'state', atMs: 4, term: 2, role: 'follower', leader: '', votedFor: 'n3' },
  ]);
});

test('TraceBuffer: under load it samples one message per peer and interval, and the first after a state change', (t) => {
  const { raft, book, all } = trace();
  for (let now = 0; now < 2 * SAMPLE_GAP_MS; now += 0.25)
    for (const peer of ['n2', 'n3']) book.record('received', from(peer, reply(now * 4)), now);
  raft.term = 2;
  book.observeState(2 * SAMPLE_GAP_MS - 0.1);
  book.record('received', from('n2', reply(999)), 2 * SAMPLE_GAP_MS - 0.1);
  const noted = all().flatMap((note) => (note.type === 'state' ? [] : [`${note.peer} ${note.first}`]));
  t.deepEqual(noted, ['n2 0', 'n3 0', 'n2 160', 'n3 160', 'n2 999']);
});

test('TraceBuffer: stays within its limit, reports skipped events to a slow reader, and keeps a state event', (t) => {
  const { book, all } = trace();
  for (let now = 0; now < 3 * TRACE_EVENTS_MAX; now++)
    book.record('received', from(`n${now}`, reply(1)), now);
  t.is(all().length, TRACE_EVENTS_MAX);
  t.true(book.page(0, 0).skipped);
  t.true(all().some(({ type }) => type === 'state'));
  t.like(book.page(10 * TRACE_EVENTS_MAX, 7), { notes: [], more: false, nowMs: 7, startedAtMs: 0 });
});
