// Two servers that ask each other for a pre-vote at the same time must not split the vote.

import test from 'ava';
import { Stage } from './stage.ts';

/** Lets the pre-votes of `b` and `c` cross, and loses their replies. Returns whether `c` has yielded. */
function cross(stage: Stage): boolean {
  stage.timeout('b');
  stage.tick('c');
  stage.deliver('b,c pre-vote');
  stage.take();
  return stage.raft('c').role === 'follower';
}

function scene(): Stage {
  const stage = new Stage(['a', 'b', 'c']);
  stage.elect('a');
  return stage;
}

test('Raft: the server whose name sorts later yields, but only once, because the other may be unable to win', (t) => {
  const stage = scene();
  t.deepEqual([cross(stage), cross(stage)], [true, false]);
});

test('Raft: a server that has yielded in a term yields again after it has heard the leader of that term', (t) => {
  const stage = scene();
  t.true(cross(stage));
  stage.propose('a', 'x');
  stage.settle();
  t.is(stage.raft('c').leader, 'a');
  t.true(cross(stage));
});
