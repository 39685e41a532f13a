// What a leader keeps of its log behind a snapshot, and how often it makes one for a member.

import test from 'ava';
import { Stage, T } from './stage.ts';

/** `a` leads and has committed entries with `b`. What it sends to `c` is on its way. */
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

/** As the server says when a snapshot of all that is applied is durable. Returns where it ends. */
function save(stage: Stage): number {
  const { commitIndex } = stage.raft('a');
  stage.raft('a').compact(commitIndex, stage.now);
  stage.pump('a');
  return commitIndex;
}

/** Every other server falls silent. */
function beat(stage: Stage, among: string): void {
  for (let round = 0; round < 4; round++) {
    stage.now += T / 2;
    stage.tick('a');
    stage.settle(among);
  }
}

test('Raft: a member that is there gets the last entries although a snapshot stands for them by now', (t) => {
  const stage = scene();
  const index = save(stage);
  t.is(stage.raft('a').snapshotIndex, index);
  t.is(stage.raft('a').log.snapshotIndex, 0);
  stage.take();
  beat(stage, 'a,b,c');
  t.is(stage.raft('a').progress('c')?.matchIndex, index);
  t.is(stage.raft('a').log.snapshotIndex, index, 'nobody needs them any more');
});

test('Raft: entries are kept for a member that is there, however many snapshots are taken meanwhile', (t) => {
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

test('Raft: for a member that fetches a snapshot, what comes after it is kept until it has that or is gone', (t) => {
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
  t.is(stage.raft('a').log.snapshotIndex, last, 'it has gone away');
});

test('Raft: an old acknowledgement of a member that needs a snapshot begins no other one', (t) => {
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
