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

/** An append of entries of these terms, after an entry. */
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

test('LocalLog: of what the leader has committed only that counts which is known to agree', (t) => {
  const local = recovered([1, 1, 1], 0);
  local.commitReceived(3);
  t.is(local.commitIndex, 0);
  local.receive(append({ index: 0, term: 0 }, [1, 1]));
  local.commitReceived(3);
  t.is(local.commitIndex, 2);
  local.commitReceived(1);
  t.is(local.commitIndex, 2);
});

test('LocalLog: an entry is handed out once for the disk, and the one that replaces it, too', (t) => {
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

test('LocalLog: a follower lets what is committed wait for the write under way, but not for the one after it', (t) => {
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

test('LocalLog: nothing is applied while a snapshot takes the place of all; what was committed behind it is, after it', (t) => {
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
    message: /snapshot at 3, applied is 3/,
  });
});

test('LocalLog: a snapshot that it does not agree with leaves nothing behind it, and what comes then is written', (t) => {
  const local = recovered([1, 1, 1, 1], 0);
  local.install({ index: 2, term: 2, configuration });
  t.deepEqual([local.receivedIndex, local.durableIndex], [2, 2]);
  t.is(local.receive(append({ index: 4, term: 1 }, [])).type, 'append-gap');
  local.receive(append({ index: 2, term: 2 }, [2]));
  t.deepEqual(local.take('follower').entries, [entry(3, 2)]);
});

test('LocalLog: only what is durable and applied here can be compacted', (t) => {
  const local = recovered([1, 1], 1);
  t.throws(() => local.compact(1), { message: /cannot compact to 1: applied is 0/ });
  local.take('leader');
  t.notThrows(() => local.compact(1));
  t.throws(() => local.compact(3), { message: /cannot compact to 3: durable is 2/ });
});

test('LocalLog: a durable snapshot stands for its entries, also where the news of their write names one that was replaced', (t) => {
  const local = recovered([1], 1);
  local.receive({ ...append({ index: 1, term: 1 }, [1, 1, 1]), commitIndex: 3 });
  local.take('follower');
  // While that write is under way another leader replaces its last entry.
  local.forgetLeader();
  local.receive(append({ index: 3, term: 1 }, [2]));
  local.persisted({ term: 1, index: 4, entryTerm: 1 });
  local.take('follower');
  t.is(local.durableIndex, 1, 'the news of the write alone does not say it');
  local.saved(3);
  t.is(local.durableIndex, 3);
  t.notThrows(() => local.compact(3));
});
