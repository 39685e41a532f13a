// One client appends to three servers over a simulated network that loses datagrams. This measures the simulated time
// and the datagrams of each append. Neither depends on the machine or its load.

import { HEALTHY } from '#sim/world/network.ts';
import { Cluster, type Settings, simulated } from '../support/simulated.ts';

export interface Appends extends Settings {
  readonly seed: number;
  readonly count: number;
  /** The share of datagrams that is lost in each direction. */
  readonly loss: number;
  /** Partition one follower, so that each commit depends on the other one. */
  readonly isOneAway?: boolean;
}

export interface Took {
  /** How long each append took, in milliseconds. */
  readonly tookMs: readonly number[];
  /** How many datagrams client and servers sent for one append, heartbeats included. */
  readonly datagrams: number;
  /** How many elections followed the first one. */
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
  cluster.run(async (client) => {
    const text = 'x'.repeat(100);
    await client.logs.create('log', {});
    // Let both ends measure their round-trip times before the packet loss starts.
    for (let left = WARM_UP; left > 0; left--) await client.append('log', text);
    network.conditions = { ...HEALTHY, loss };
    if (isOneAway === true) cluster.isolate(cluster.followers[0]?.node as string);
    before = { datagrams: network.sent, term: cluster.term };
    while (tookMs.length < count) {
      const from = events.now;
      await client.append('log', text);
      tookMs.push(events.now - from);
    }
  }, Number.POSITIVE_INFINITY);
  return {
    tookMs,
    datagrams: (network.sent - before.datagrams) / count,
    elections: cluster.term - before.term,
  };
}
