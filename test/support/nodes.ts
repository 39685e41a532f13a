// Client processes on a simulated cluster that a test can kill, pause and cut off, each with its own wall clock.

import { SILENT_LOGGER } from '#core/base/ports.ts';
import { Client } from '#core/client/client.ts';
import { createEndpoint } from '#core/transport/endpoint.ts';
import { clientKeyRing } from '#core/wire/keys.ts';
import { DriftingClock } from '#sim/world/clock.ts';
import { simulatedCrypto } from '#sim/world/crypto.ts';
import { Life } from '#sim/world/events.ts';
import type { Cluster } from '../sim/cluster.ts';

export interface TestNode {
  readonly client: Client;
  kill(): void;
  /** `pause` and `cutOff` return the function that ends the fault. */
  pause(): () => void;
  cutOff(): () => void;
}

let lastPort = 10_000;

/** Starts a client whose wall clock now shows `time`. */
export function startNode(cluster: Cluster, name: string, time = '2027-01-10T03:00:00Z'): TestNode {
  const { events, network } = cluster;
  const life = new Life(name);
  const clock = new DriftingClock(events, life, { rate: 1, origin: 0 });
  const entropy = cluster.prng.fork();
  const endpoint = createEndpoint({
    clock,
    entropy,
    logger: SILENT_LOGGER,
    crypto: simulatedCrypto,
    role: 'client',
    socket: network.bind(`10.2.0.1:${++lastPort}`, name, life),
    keys: clientKeyRing(simulatedCrypto, cluster.key),
  });
  const offsetMs = Date.parse(time) - events.now;
  const host = { name, now: () => events.now + offsetMs };
  const cut = (change: 1 | -1): void => {
    for (const { node } of cluster.servers) {
      network.cut(name, node, change);
      network.cut(node, name, change);
    }
  };
  return {
    client: new Client({ endpoint, clock, entropy, servers: cluster.addresses, host }),
    kill() {
      life.dead = true;
    },
    pause() {
      life.paused = true;
      return () => events.resume(life);
    },
    cutOff() {
      cut(1);
      return () => cut(-1);
    },
  };
}

export const forever = (): Promise<never> => new Promise(() => {});
