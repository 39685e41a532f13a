// Which entries a leader keeps after a snapshot, and how often it takes a snapshot for a member.

import test from 'ava';
import { Stage, T } from './stage.ts';

/** `a` leads and has committed entries with `b`. Its messages to `c` are not delivered yet. */
function scene(): Stage {
  const stage = new Stage(['a', 'b', 'c']);
  stage.elect('a', 'a,b');
  commit(stage);
  return stage;
}

function commit(stage: Stage): void {
  for (let count = 0; count < 10; count++) stage.propose('a', 'x');
  stage.settle('a,b');
}

/** Notifies the leader that a snapshot of all applied entries is durable. Returns the snapshot's index. */
function save(stage: Stage): number {
  const { commitIndex } = stage.raft('a');
  stage.raft('a').compact(commitIndex, stage.now);
  stage.pump('a');
  return commitIndex;
}

/** Runs four heartbeat rounds among these servers. The others are unresponsive. */
function beat(stage: Stage, among: string): void {
  for (let round = 0; round < 4; round++) {
    stage.now += T / 2;
    stage.tick('a');
    stage.settle(among);
  }
}

test('Raft: a live member gets the last entries even though a snapshot already covers them', (t) => {
  const stage = scene();
  const index = save(stage);
  t.is(stage.raft('a').snapshotIndex, index);
  t.is(stage.raft('a').log.snapshotIndex, 0);
  stage.take();
  beat(stage, 'a,b,c');
  t.is(stage.raft('a').progress('c')?.matchIndex, index);
  t.is(stage.raft('a').log.snapshotIndex, index, 'no member needs them any more');
});

test('Raft: the leader keeps the entries that a live member needs, however many snapshots it takes meanwhile', (t) => {
  const stage = scene();
  save(stage);
  commit(stage);
  const second = save(stage);
  t.is(stage.raft('a').log.snapshotIndex, 0);
  stage.take();
  beat(stage, 'a,b,c');
  t.is(stage.raft('a').progress('c')?.matchIndex, second);
  t.is(stage.raft('a').log.snapshotIndex, second);
});

test('Raft: while a member fetches a snapshot, the leader keeps the entries that follow it', (t) => {
  const stage = scene();
  beat(stage, 'a,b');
  const first = save(stage);
  stage.take();
  beat(stage, 'a,b,c');
  t.is(stage.raft('a').progress('c')?.state, 'snapshot');
  let last = first;
  for (let count = 0; count < 3; count++) {
    commit(stage);
    last = save(stage);
  }
  t.is(stage.raft('a').log.snapshotIndex, first);
  beat(stage, 'a,b');
  t.is(stage.raft('a').log.snapshotIndex, first);
  stage.raft('a').snapshotFinished('c', null);
  stage.pump('a');
  t.is(stage.raft('a').log.snapshotIndex, last, 'the member is down');
});

test('Raft: a stale acknowledgement from a member that needs a snapshot does not start another snapshot', (t) => {
  const stage = scene();
  beat(stage, 'a,b');
  const index = save(stage);
  const a = stage.raft('a');
  const snapshots = (durableIndex: number): readonly string[] => {
    const from = stage.actor('c').id;
    a.step({ from, to: 'a', term: a.term, body: { type: 'append-reply', durableIndex } }, stage.now);
    return a.ready(stage.now).snapshots;
  };
  t.deepEqual(snapshots(1), []);
  stage.take();
  beat(stage, 'a,b,c');
  t.is(a.progress('c')?.state, 'snapshot');
  t.deepEqual(snapshots(1), []);
  t.is(a.progress('c')?.state, 'snapshot');
  t.deepEqual(snapshots(index), []);
  t.is(a.progress('c')?.state, 'replicate');
});
