// Each test in this folder runs a playbook on its own copy of a cluster with every kind of unit, and then checks that
// all of them work and fail over.

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { type DeployedCluster, deployedCluster } from '../../support/nodes/deployed-cluster.ts';
import { installDocker } from '../../support/nodes/docker.ts';
import type { Teardown } from '../../support/processes.ts';
import { DeclaredCluster } from './cluster.ts';

export const UNCHANGED = { pi1: 0, pi2: 0, pi3: 0 };

async function deploy({ bed, deployment, nodes }: DeployedCluster): Promise<void> {
  const cluster = new DeclaredCluster(bed, deployment);
  await Promise.all(nodes.slice(1).map((node) => installDocker(bed, node)));
  await Promise.all(nodes.map((node) => cluster.prepare(node)));
  mkdirSync(deployment.keys, { mode: 0o700 });
  writeFileSync(join(deployment.keys, 'tokens.limits.json'), JSON.stringify({ first: { ttl: '1m' } }));
  cluster.describe();
  await deployment.succeed('site.yml');
  await cluster.run('bramble log create jobs');
  // The next boot would repair a unit that the playbook has not started. This also leaves the first mark.
  await cluster.verify();
  // The holders need a majority for their final saves.
  await cluster.onAll("systemctl stop 'bramble-*@*'");
}

/** The title begins with the playbook that `run` plays. */
export function step(
  title: string,
  run: (cluster: DeclaredCluster, scope: Teardown) => Promise<unknown>,
): void {
  test(title, async (t) => {
    t.timeout(45 * 60_000, 'the cluster may have to be deployed first');
    const inputs = [import.meta.filename, join(import.meta.dirname, 'cluster.ts')];
    const { bed, deployment } = await deployedCluster(t, { inputs, deploy });
    const cluster = new DeclaredCluster(bed, deployment);
    cluster.marks.push('mark-0');
    cluster.describe();
    await cluster.settle();
    await run(cluster, t);
    if (!title.startsWith('reset.yml')) await cluster.verify();
    t.pass();
  });
}
