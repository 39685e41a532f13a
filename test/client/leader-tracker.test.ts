// How the client chooses the server for a request.

import test from 'ava';
import { AssertionError } from '#core/base/assert.ts';
import { RESEND_FLOOR_MS, RESEND_INITIAL_MS } from '#core/base/limits.ts';
import { LeaderTracker } from '#core/client/request/leader-tracker.ts';

test('LeaderTracker: moves to the next server in the list whenever a request rotates away from the current one', (t) => {
  const tracker = new LeaderTracker(['a:1', 'b:1', 'c:1']);
  t.is(tracker.current, 'a:1');
  tracker.rotateFrom('a:1');
  t.is(tracker.current, 'b:1');
  // A second exchange that reports the same server does not cause another rotation.
  tracker.rotateFrom('a:1');
  t.is(tracker.current, 'b:1');
  tracker.rotateFrom('b:1');
  tracker.rotateFrom('c:1');
  t.is(tracker.current, 'a:1');
});

test('LeaderTracker: during an election the client does not go back to the leader that has just timed out', (t) => {
  const tracker = new LeaderTracker(['a:1', 'b:1', 'c:1']);
  tracker.onTimeout('a:1', 0);
  const requested = [100, 125, 150, 175, 400, 425].map((now) => {
    tracker.onUnavailable(tracker.current, now);
    return tracker.current;
  });
  t.deepEqual(requested, ['c:1', 'b:1', 'c:1', 'b:1', 'c:1', 'a:1']);
});

test('LeaderTracker: if all other servers have just timed out, the client stays with the one that responds', (t) => {
  const tracker = new LeaderTracker(['a:1', 'b:1', 'c:1']);
  tracker.onTimeout('a:1', 0);
  tracker.onTimeout('b:1', 50);
  tracker.onUnavailable('c:1', 100);
  t.is(tracker.current, 'c:1');
});

test('LeaderTracker: after all servers timed out, the one that responds as the leader becomes the current server', (t) => {
  const tracker = new LeaderTracker(['a:1', 'b:1', 'c:1']);
  tracker.onTimeout('a:1', 0);
  tracker.onLeaderResponse('a:1');
  t.is(tracker.current, 'b:1', 'a late response from the one server that timed out changes nothing');
  for (const address of ['b:1', 'c:1', 'a:1']) tracker.onTimeout(address, 0);
  tracker.onLeaderResponse('elsewhere:9');
  t.is(tracker.current, 'b:1');
  tracker.onLeaderResponse('a:1');
  t.is(tracker.current, 'a:1');
});

test('LeaderTracker: follows a leader inside or outside its list, and returns to the list if that leader is unresponsive', (t) => {
  const tracker = new LeaderTracker(['a:1', 'b:1', 'c:1']);
  tracker.follow('c:1');
  t.is(tracker.current, 'c:1');
  tracker.rotateFrom('c:1');
  t.is(tracker.current, 'b:1');
  tracker.follow('elsewhere:9');
  t.is(tracker.current, 'elsewhere:9');
  tracker.rotateFrom('elsewhere:9');
  t.is(tracker.current, 'c:1');
});

test('LeaderTracker: the client reaches the other servers even if a removed server keeps naming an old leader', (t) => {
  const tracker = new LeaderTracker(['a:1', 'b:1', 'c:1']);
  tracker.estimate('a:1').sample(1);
  tracker.rotateFrom('a:1');
  t.is(tracker.current, 'b:1');
  tracker.follow('a:1');
  tracker.rotateFrom('a:1');
  t.is(tracker.current, 'c:1');
});

test('LeaderTracker: if the leader is unreachable at the address that the cluster names, the client tries each given address', (t) => {
  const tracker = new LeaderTracker(['a:1', 'b:1', 'c:1']);
  tracker.setMembers(['a:9', 'b:9', 'c:9']);
  for (const given of ['a:1', 'b:1', 'c:1']) {
    t.is(tracker.current, given);
    tracker.estimate(given).sample(1);
    tracker.follow('b:9');
    tracker.rotateFrom('b:9');
  }
});

test('LeaderTracker: stays with its only server, and refuses an empty list', (t) => {
  const tracker = new LeaderTracker(['a:1']);
  tracker.rotateFrom('a:1');
  t.is(tracker.current, 'a:1');
  t.throws(() => new LeaderTracker([]), { instanceOf: AssertionError });
});

test('LeaderTracker: keeps a round-trip estimate for each address, and drops old ones when hints name many addresses', (t) => {
  const tracker = new LeaderTracker(['a:1']);
  tracker.estimate('a:1').sample(5);
  t.is(tracker.estimate('a:1').smoothedMs, 5);
  t.is(tracker.estimate('b:1').smoothedMs, null);
  for (let port = 0; port < 1_000; port++) tracker.estimate(`hint:${port}`).sample(1);
  t.is(tracker.estimate('hint:0').smoothedMs, null);
});

test('LeaderTracker: also tries the members from the latest list that it has learned', (t) => {
  const tracker = new LeaderTracker(['a:1']);
  const unknownServers: string[] = [];
  tracker.onUnknownServer = (address) => void unknownServers.push(address);
  tracker.onNoLeader('a:1', 0, 1);
  tracker.follow('b:1');
  t.deepEqual(unknownServers, ['a:1', 'b:1']);
  tracker.setMembers(['b:1', 'c:1']);
  tracker.follow('c:1');
  t.is(unknownServers.length, 2, 'a known server is not reported as unknown');
  tracker.estimate('c:1').sample(1);
  tracker.rotateFrom('c:1');
  t.is(tracker.current, 'a:1');
  tracker.setMembers(['d:1']);
  tracker.rotateFrom('a:1');
  t.is(tracker.current, 'd:1');
  tracker.rotateFrom('d:1');
  t.is(tracker.current, 'a:1');
});

test('LeaderTracker: counts a failed round once all servers timed out, and resets the count when a request is served', (t) => {
  const tracker = new LeaderTracker(['a:1', 'b:1']);
  tracker.onTimeout('a:1', 0);
  // When a second exchange finds the same server unresponsive, that does not count again.
  tracker.onTimeout('a:1', 0);
  t.deepEqual([tracker.current, tracker.failedRounds], ['b:1', 0]);
  tracker.onTimeout('b:1', 0);
  t.deepEqual([tracker.current, tracker.failedRounds], ['a:1', 1]);
  tracker.onServed();
  t.is(tracker.failedRounds, 0);
});

test('LeaderTracker: a server that has never responded gets the timeout of the slowest other server', (t) => {
  const tracker = new LeaderTracker(['a:1', 'b:1', 'c:1']);
  t.is(tracker.timeoutMs('c:1'), RESEND_INITIAL_MS);
  tracker.estimate('a:1').sample(1);
  tracker.estimate('b:1').sample(30);
  t.is(tracker.timeoutMs('a:1'), RESEND_FLOOR_MS);
  t.is(tracker.timeoutMs('c:1'), tracker.timeoutMs('b:1'));
  t.true(tracker.timeoutMs('c:1') < RESEND_INITIAL_MS);
});

test('LeaderTracker: when a name resolves to a new address, the client tries that address next and keeps the learned members', (t) => {
  const tracker = new LeaderTracker(['a:1', 'b:1']);
  let requested = 0;
  tracker.onAllTimedOut = () => {
    requested += 1;
  };
  tracker.setMembers(['c:1']);
  for (const address of ['a:1', 'b:1']) tracker.onTimeout(address, 0);
  t.is(requested, 0, 'one is left');
  tracker.onTimeout('c:1', 0);
  t.is(requested, 1);
  tracker.replace(['a:1', 'b:1']);
  t.deepEqual([tracker.current, tracker.failedRounds], ['a:1', 1], 'nothing has changed');
  tracker.replace(['a:1', 'b:2']);
  t.deepEqual([tracker.current, tracker.failedRounds, tracker.seeds], ['b:2', 0, [['a:1'], ['b:2']]]);
  tracker.onTimeout('b:2', 0);
  t.is(tracker.current, 'c:1');
});
