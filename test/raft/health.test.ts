import test from 'ava';
import { Health } from '#core/raft/health.ts';

/** Runs for ten seconds, in which a peer is heard every 100 ms unless `isSilent`. Returns the outages of n2 and n3. */
function outagesWith(isSilent: (node: string, now: number) => boolean, health = new Health()): number[] {
  for (let now = 0; now < 10_000; now += 100)
    for (const node of ['n2', 'n3']) if (!isSilent(node, now)) health.recordContact(node, now);
  return ['n2', 'n3'].map((node) => health.peer(node).outages.count(10_000));
}

test('Health: each gap in the messages of one peer is an outage, and is forgotten after a day', (t) => {
  const health = new Health();
  t.deepEqual(
    outagesWith((node, now) => node === 'n2' && now % 4_000 > 3_000, health),
    [2, 0],
  );
  t.is(health.peer('n2').outages.count(2 * 86_400_000), 0);
});

test('Health: a server that was cut off or paused blames no peer', (t) => {
  t.deepEqual(
    outagesWith((_, now) => now % 4_000 > 3_000),
    [0, 0],
  );
});

test('Health: a peer that starts later has had no outage', (t) => {
  t.deepEqual(
    outagesWith((node, now) => node === 'n2' && now < 5_000),
    [0, 0],
  );
});

test('Health: a leader that times out, stays away and returns with a new process has had one outage', (t) => {
  const health = new Health();
  const isSilent = (node: string, now: number): boolean => {
    if (node === 'n2' && (now === 3_200 || now === 5_000)) health.peer(node).recordOutage(now);
    return node === 'n2' && now > 3_000 && now < 5_000;
  };
  t.deepEqual(outagesWith(isSilent, health), [1, 0]);
});

test('Health: a pause of this server counts once, and not as the silence of a peer', (t) => {
  const health = new Health();
  t.deepEqual(
    [500, 501, 1_000].map((now) => health.liveness(0, now)),
    ['responsive', 'late', 'down'],
  );
  health.recordPause(100, 60_000, 900);
  health.recordPause(150, 60_100, 900);
  t.is(health.since(0, 60_400), 400);
  t.is(health.since(60_300, 60_400), 100, 'time after the pause counts normally');
  t.deepEqual([health.lagMs(60_400), health.lagMs(70_000)], [60_000, 0]);
});

test('Health: the third stall within half a minute raises the election timeout, unless it is too long to outlast', (t) => {
  const health = new Health();
  const timeoutsMs = [300, 5_000, 20, 200, 400].map((forMs, at) => {
    health.recordPause(6_000 * at, 6_000 * at + forMs, 900);
    return health.stallTimeoutMs(6_000 * at + forMs);
  });
  t.deepEqual([...timeoutsMs, health.stallTimeoutMs(31_000)], [0, 0, 0, 0, 400, 0]);
});

test('Health: a server is loaded while most probes wait behind its requests, but not after some bursts', (t) => {
  const health = new Health();
  let now = 0;
  const isLoadedWith = (backlogEvery: number): boolean => {
    for (let count = 0; count < 40; count++, now += 150) {
      if (count % backlogEvery === 0) health.recordBacklog(now - 100, now);
      health.recordLoad(false, now - 100, now);
    }
    return health.isLoaded;
  };
  t.deepEqual([1, 3].map(isLoadedWith), [true, false]);
});
