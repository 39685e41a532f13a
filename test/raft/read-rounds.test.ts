// A read is confirmed by the fastest majority. The other members hear of it only if that majority is late.

import test from 'ava';
import { Stage } from './stage.ts';

function leaderOf(names: readonly string[]) {
  const stage = new Stage(names);
  stage.elect('a');
  const recipients = () => stage.mail.filter(({ body }) => body.type === 'heartbeat').map(({ to }) => to);
  const read = (id: number) => {
    stage.raft('a').confirm(id);
    stage.pump('a');
    return recipients();
  };
  return { stage, read, recipients, confirmed: stage.actor('a').confirmed };
}

test('a read goes to the voters that replied first, and needs all of them', (t) => {
  const { stage, read, confirmed } = leaderOf(['a', 'b', 'c', 'd', 'e']);
  stage.now = stage.raft('a').nextTickAt;
  stage.tick('a');
  stage.settle('a,d,e');
  stage.take();
  t.deepEqual(read(1), ['d', 'e']);
  stage.settle('a,d');
  t.deepEqual(confirmed, []);
  stage.settle();
  t.deepEqual(confirmed, [1]);
});

test('if the chosen voter is late, this read and the next ones go to all', (t) => {
  const { stage, read, recipients, confirmed } = leaderOf(['a', 'b', 'c']);
  const heartbeatAt = stage.raft('a').nextTickAt;
  t.deepEqual(read(1), ['b']);
  stage.take();
  stage.now = stage.raft('a').nextTickAt;
  t.true(stage.now < heartbeatAt);
  stage.tick('a');
  t.deepEqual(recipients(), ['b', 'c']);
  stage.settle('a,c');
  stage.take();
  t.deepEqual(confirmed, [1]);
  t.deepEqual(read(2), ['b', 'c']);
});

test('a steady stream of reads does not keep heartbeats from the other voter', (t) => {
  const { stage, read } = leaderOf(['a', 'b', 'c']);
  for (let id = 1; id < 500; id++, stage.now++) {
    read(id);
    stage.settle();
    stage.tick('c');
    t.is(stage.raft('c').leader, 'a');
  }
});

test('a read waits for the round in flight for only a quarter of the heartbeat interval', (t) => {
  const { stage, read, confirmed } = leaderOf(['a', 'b', 'c']);
  read(1);
  stage.take();
  stage.now += 7;
  t.deepEqual(read(2), []);
  stage.now += 1;
  t.deepEqual(read(3), ['b', 'c']);
  stage.settle();
  t.deepEqual(confirmed, [1, 2, 3]);
});
