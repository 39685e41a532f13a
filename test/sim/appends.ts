// One client's appends to three shipped servers on the simulated network, which loses datagrams: what each takes in simulated
// time, and what it costs the network. Neither depends on the machine or its load.

import { FINE } from '#core/sim/world/network.ts';
import { Cluster, simulated, type Times } from './cluster.ts';

export interface Appends extends Times {
  readonly seed: number;
  readonly count: number;
  /** Of the datagrams of each direction. */
  readonly loss: number;
  /** One follower is cut off meanwhile, so that everything hangs on the other. */
  readonly isOneAway?: boolean;
}

export interface Took {
  /** Each append, in milliseconds. */
  readonly tookMs: readonly number[];
  /** Sent by client and servers for one append, heartbeats included. */
  readonly datagrams: number;
  /** After the first. */
  readonly elections: number;
}

const WARM_UP = 20;

export function appends(options: Appends): Promise<Took> {
  return simulated(() => run(options));
}

function run({ seed, count, loss, isOneAway, ...times }: Appends): Took {
  const cluster = new Cluster(seed, times);
  const { events, network } = cluster;
  const tookMs: number[] = [];
  let before = { datagrams: 0, term: 0 };
  const appending = cluster.client(async (client) => {
    const text = 'x'.repeat(100);
    await client.logs.create('log', {});
    // Both ends know their round trips when the loss begins.
    for (let left = WARM_UP; left > 0; left--) await client.append('log', text);
    network.conditions = { ...FINE, loss };
    if (isOneAway === true) cluster.isolate(cluster.followers[0]?.node as string);
    before = { datagrams: network.sent, term: cluster.term };
    while (tookMs.length < count) {
      const from = events.now;
      await client.append('log', text);
      tookMs.push(events.now - from);
    }
  });
  cluster.pass(() => appending.isDone);
  return {
    tookMs,
    datagrams: (network.sent - before.datagrams) / count,
    elections: cluster.term - before.term,
  };
}
