// Many separate clients on slow servers, in simulated time. Their retransmissions must not overload the servers.

import test from 'ava';
import type { LockHandle } from '#core/index.ts';
import { Cluster, simulated } from '../support/simulated.ts';

interface Load {
  readonly clients: number;
  /** The CPU time that a server spends on one datagram. */
  readonly datagramMs: number;
  readonly killsLeader: boolean;
  readonly withinMs: number;
}

/** All clients have begun by this time. */
const SLOW_AT_MS = 4_000;

const LOADS: readonly Load[] = [
  { clients: 20, datagramMs: 8, killsLeader: true, withinMs: 6_000 },
  { clients: 200, datagramMs: 0.5, killsLeader: true, withinMs: 2_500 },
  { clients: 500, datagramMs: 0.5, killsLeader: true, withinMs: 6_000 },
  { clients: 500, datagramMs: 0.5, killsLeader: false, withinMs: 10_000 },
];

/** Slows the servers down and has all clients write a key within 200 ms. Returns the number of timeouts. */
function unanswered(seed: number, { clients, datagramMs, killsLeader, withinMs }: Load): number {
  const cluster = new Cluster(seed);
  const { events, prng } = cluster;
  const pause = (ms: number) => new Promise<void>((resolve) => events.after(ms, null, resolve));
  cluster.pass(() => cluster.leader !== null);
  const slow = pause(SLOW_AT_MS);
  let left = clients;
  for (let number = 0; number < clients; number++) {
    cluster.client(async (client) => {
      await pause(3 * number);
      await client.kv.put('key', 'before');
      await slow;
      await pause(200 * prng.fraction());
      await client.kv.put('key', 'after');
      left -= 1;
    });
  }
  cluster.advance(SLOW_AT_MS);
  for (const { life } of cluster.servers) if (life !== null) life.datagramMs = datagramMs;
  if (killsLeader) cluster.leader?.kill();
  cluster.pass(() => left === 0, withinMs);
  return left;
}

for (const load of LOADS) {
  const leader = load.killsLeader ? 'the leader dies' : 'the leader lives';
  test(`overload: ${load.clients} clients are served at ${load.datagramMs} ms per datagram, and ${leader}`, async (t) => {
    for (let seed = 1; seed <= 4; seed++)
      t.is(await simulated(() => unanswered(seed, load)), 0, `seed ${seed}`);
  });
}

/** Each client holds a lock with the default ttl when the leader of slow servers dies. Returns how many lose it. */
function lostLocks(seed: number, clients: number): number {
  const cluster = Cluster.formed(seed);
  const { events, prng } = cluster;
  const locks: LockHandle[] = [];
  for (let number = 0; number < clients; number++) {
    cluster.client(async (client) => {
      await new Promise<void>((resolve) => events.after(2_000 * prng.fraction(), null, resolve));
      locks.push(await client.lock(`lock-${number}`));
    });
  }
  cluster.pass(() => locks.length === clients);
  for (const { life } of cluster.servers) if (life !== null) life.datagramMs = 0.5;
  cluster.advance(2_000);
  cluster.leader?.kill();
  cluster.advance(6_000);
  return locks.filter(({ held }) => !held).length;
}

test('overload: 200 holders keep their locks across a leader crash at 0.5 ms per datagram', async (t) => {
  for (let seed = 1; seed <= 14; seed++) t.is(await simulated(() => lostLocks(seed, 200)), 0, `seed ${seed}`);
});
