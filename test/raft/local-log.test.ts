import test from 'ava';
import { LocalLog } from '#core/raft/local-log.ts';
import { RaftLog } from '#core/raft/log.ts';
import type { LogEntry } from '#core/raft/types.ts';

const entry = (index: number, term: number): LogEntry => ({
  index,
  term,
  type: 'command',
  data: new Uint8Array(),
});

const configuration = { clusterId: '', clusterName: '', version: 1, members: [] };

/** A log that was recovered with entries of these terms. */
function recovered(terms: readonly number[], writtenCommitIndex: number): LocalLog {
  const entries = terms.map((term, at) => entry(at + 1, term));
  return new LocalLog(
    new RaftLog({ snapshotIndex: 0, snapshotTerm: 0, configuration, entries }),
    writtenCommitIndex,
  );
}

/** An append message with entries of these terms, which follow `previous`. */
function append(previous: { readonly index: number; readonly term: number }, terms: readonly number[]) {
  const entries = terms.map((term, at) => entry(previous.index + 1 + at, term));
  const { index: previousIndex, term: previousTerm } = previous;
  return { type: 'append', previousIndex, previousTerm, commitIndex: 0, entries } as const;
}

test('LocalLog: a committed entry is never replaced, whatever a leader sends', (t) => {
  const local = recovered([1, 1, 1], 2);
  t.deepEqual(local.receive(append({ index: 0, term: 0 }, [2, 2, 2])), {
    type: 'append-reply',
    durableIndex: 3,
  });
  t.deepEqual(local.take('leader'), { entries: [entry(3, 2)], committed: [entry(1, 1), entry(2, 1)] });
});

test('LocalLog: a follower commits only entries that it knows to match the leader’s log', (t) => {
  const local = recovered([1, 1, 1], 0);
  local.commitReceived(3);
  t.is(local.commitIndex, 0);
  local.receive(append({ index: 0, term: 0 }, [1, 1]));
  local.commitReceived(3);
  t.is(local.commitIndex, 2);
  local.commitReceived(1);
  t.is(local.commitIndex, 2);
});

test('LocalLog: returns each entry for writing once, including an entry that replaces another', (t) => {
  const local = recovered([1], 1);
  local.receive(append({ index: 1, term: 1 }, [1, 1]));
  t.deepEqual(local.take('leader').entries, [entry(2, 1), entry(3, 1)]);
  t.deepEqual(local.take('leader').entries, []);
  local.persisted({ term: 1, index: 3, entryTerm: 1 });
  t.is(local.durableIndex, 3);
  local.forgetLeader();
  local.receive(append({ index: 2, term: 1 }, [2]));
  t.is(local.durableIndex, 2);
  t.deepEqual(local.take('leader').entries, [entry(3, 2)]);
});

test('LocalLog: a follower delays applying committed entries for the current write, but not for the next one', (t) => {
  const local = recovered([1], 1);
  t.deepEqual(local.take('follower').committed, [entry(1, 1)]);
  local.receive(append({ index: 1, term: 1 }, [1]));
  local.take('follower');
  local.commitReceived(2);
  t.deepEqual(local.take('follower').committed, []);
  local.receive(append({ index: 2, term: 1 }, [1]));
  local.persisted({ term: 1, index: 2, entryTerm: 1 });
  t.deepEqual(local.take('follower'), { entries: [entry(3, 1)], committed: [entry(2, 1)] });
  local.commitReceived(3);
  t.deepEqual(local.take('follower').committed, []);
  t.deepEqual(local.take('leader').committed, [entry(3, 1)]);
});

test('LocalLog: applies nothing while it installs a snapshot, and then applies the committed entries that follow it', (t) => {
  const local = recovered([1, 1, 1], 1);
  t.deepEqual(local.take('follower').committed, [entry(1, 1)]);
  local.receive(append({ index: 3, term: 1 }, []));
  local.installing = true;
  local.commitReceived(3);
  t.deepEqual(local.take('follower').committed, []);
  local.installing = false;
  local.install({ index: 2, term: 1, configuration });
  t.is(local.commitIndex, 3);
  t.deepEqual(local.take('follower').committed, [entry(3, 1)]);
  t.throws(() => local.install({ index: 3, term: 1, configuration }), {
    message: /snapshot at 3: the applied index is 3/,
  });
});

test('LocalLog: a snapshot that conflicts with the log discards the later entries, and new entries are written', (t) => {
  const local = recovered([1, 1, 1, 1], 0);
  local.install({ index: 2, term: 2, configuration });
  t.deepEqual([local.receivedIndex, local.durableIndex], [2, 2]);
  t.is(local.receive(append({ index: 4, term: 1 }, [])).type, 'append-gap');
  local.receive(append({ index: 2, term: 2 }, [2]));
  t.deepEqual(local.take('follower').entries, [entry(3, 2)]);
});

test('LocalLog: compacts only entries that this server has made durable and applied', (t) => {
  const local = recovered([1, 1], 1);
  t.throws(() => local.compact(1), { message: /cannot compact to 1: the applied index is 0/ });
  local.take('leader');
  t.notThrows(() => local.compact(1));
  t.throws(() => local.compact(3), { message: /cannot compact to 3: the durable index is 2/ });
});

test('LocalLog: a saved snapshot makes its entries durable, even if the report of their write names a replaced entry', (t) => {
  const local = recovered([1], 1);
  local.receive({ ...append({ index: 1, term: 1 }, [1, 1, 1]), commitIndex: 3 });
  local.take('follower');
  // While that write is in flight another leader replaces its last entry.
  local.forgetLeader();
  local.receive(append({ index: 3, term: 1 }, [2]));
  local.persisted({ term: 1, index: 4, entryTerm: 1 });
  local.take('follower');
  t.is(local.durableIndex, 1, 'the completed write alone does not prove it');
  local.saved(3);
  t.is(local.durableIndex, 3);
  t.notThrows(() => local.compact(3));
});
