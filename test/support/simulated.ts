// Runs a scenario with clients of three shipped servers in simulated time.

import { CLUSTER_VERSION } from '#core/base/cluster-version.ts';
import type { Client } from '#core/client/client.ts';
import { Cluster, simulated } from '../sim/cluster.ts';

export interface Scene {
  readonly cluster: Cluster;
  readonly a: Client;
  readonly b: Client;
  readonly pause: (ms: number) => Promise<void>;
  readonly logged: readonly string[];
}

/** Resolves to the scenario's result, and rejects if it throws, a server fails, or two simulated hours pass. */
export function inCluster<T>(scenario: (scene: Scene) => Promise<T>, version = CLUSTER_VERSION): Promise<T> {
  return simulated(() => {
    const logged: string[] = [];
    const log = (_who: string, message: string) => void logged.push(message);
    const cluster = new Cluster(1, { latencyMs: [0.1, 0.5], syncMs: [0.5, 2], log });
    for (const server of cluster.servers) server.foundingVersion = version;
    const clients: Client[] = [];
    for (let count = 0; count < 2; count++) cluster.client(async (client) => void clients.push(client));
    cluster.pass(() => clients.length === 2);
    const [a, b] = clients as [Client, Client];
    let result: Promise<T> | null = null;
    const run = cluster.client(async ({ clock }) => {
      const pause = (ms: number) => new Promise<void>((resolve) => clock.after(ms, resolve));
      result = scenario({ cluster, a, b, pause, logged });
      await result.catch(() => {});
    });
    cluster.pass(() => run.isDone, 7_200_000);
    if (!run.isDone || result === null) throw new Error('the scenario did not end');
    return result as Promise<T>;
  }).then((result) => result);
}

/** 'done', or the reason with which the call fails. */
export function reasonOf(call: Promise<unknown>): Promise<string> {
  return call.then(
    () => 'done',
    (error) => error.reason ?? String(error),
  );
}
