// The number of datagrams per operation on each link, in simulated time. Encrypting and decrypting each one adds to the
// latency of a single client.

import test from 'ava';
import type { Client } from '#core/client/client.ts';
import { Cluster, simulated } from '../support/simulated.ts';

const put = async (client: Client, caller: number): Promise<void> =>
  void (await client.kv.put(`${caller}`, 'x'));
const cycle = async (client: Client, name: string): Promise<void> => (await client.lock(name)).release();

/** Datagrams per operation, by link between the client, the leader and one follower. */
function datagrams(callers: number, operation: (client: Client, caller: number) => Promise<void>) {
  const cluster = Cluster.formed(1, { latencyMs: [0.1, 0.2], syncMs: [0.15, 0.2] });
  const leader = cluster.leader?.address;
  const follower = cluster.followers[0]?.address;
  let operations = 0;
  const repeat = async (client: Client, caller: number): Promise<void> => {
    for (;;) {
      await operation(client, caller);
      operations++;
    }
  };
  cluster.client(async (client) => {
    await Promise.all(Array.from({ length: callers }, (_, caller) => repeat(client, caller)));
  });
  cluster.advance(200);
  const before = operations;
  const sent = { request: 0, answer: 0, entry: 0, acknowledgement: 0 };
  const { network } = cluster;
  const carry = network.carry.bind(network);
  network.carry = (datagram, way) => {
    if (way.from === leader && way.to === follower) sent.entry++;
    else if (way.from === follower && way.to === leader) sent.acknowledgement++;
    else if (way.from === leader && !cluster.addresses.includes(way.to)) sent.answer++;
    else if (way.to === leader && !cluster.addresses.includes(way.from)) sent.request++;
    return carry(datagram, way);
  };
  cluster.advance(300);
  return Object.entries(sent).map(([way, count]) => [way, count / (operations - before)] as const);
}

const WORKS = [
  { name: 'a write by one client', each: 1, run: () => datagrams(1, put) },
  {
    name: 'a lock that one client takes and releases',
    each: 2,
    run: () => datagrams(1, (client) => cycle(client, 'a')),
  },
  {
    name: 'a lock that 16 callers contend for',
    each: 1,
    run: () => datagrams(16, (client) => cycle(client, 'a')),
  },
];

for (const { name, each, run } of WORKS) {
  test(`${name}: ${each} per link, excluding heartbeats`, async (t) => {
    for (const [way, count] of await simulated(run)) {
      t.log(`${way}: ${count.toFixed(2)}`);
      t.true(count < 1.1 * each, way);
    }
  });
}
