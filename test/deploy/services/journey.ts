// A journey runs several playbooks on one copy of a cluster with every kind of unit. No step needs an earlier one, so
// `npm test -- FILE -m 'restore.yml*' -m 'every unit*'` runs only the steps with those titles.

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { type DeployedCluster, deployedCluster } from '../../support/nodes/deployed-cluster.ts';
import { shared, type Teardown } from '../../support/processes.ts';
import { DeclaredCluster } from './cluster.ts';

export const UNCHANGED = { pi1: 0, pi2: 0, pi3: 0 };

async function deploy({ bed, deployment, nodes }: DeployedCluster): Promise<void> {
  const cluster = new DeclaredCluster(bed, deployment);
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

type Step = (t: ExecutionContext, cluster: DeclaredCluster, scope: Teardown) => Promise<unknown>;

export interface Journey {
  /** The title begins with the playbook that `run` plays. `scope` lasts until the end of the journey. */
  step(title: string, run: Step): void;
  /** Moves every service, which takes too long to follow each step. */
  checkFailover(): void;
}

/** Boots the cluster before the file's first test. */
export function journey(): Journey {
  const setUp = shared(test, async (scope) => {
    const inputs = [import.meta.filename, join(import.meta.dirname, 'cluster.ts')];
    const { bed, deployment } = await deployedCluster(scope, { inputs, deploy });
    const cluster = new DeclaredCluster(bed, deployment);
    cluster.marks.push('mark-0');
    cluster.describe();
    await cluster.settle();
    return { cluster, scope };
  });
  const step = (title: string, run: Step): void =>
    test.serial(title, async (t) => {
      t.timeout(20 * 60_000);
      await run(t, setUp().cluster, setUp().scope);
      t.pass();
    });
  return {
    step,
    checkFailover: () =>
      step('every unit works, has its data, and fails over', (_, cluster) => cluster.verify()),
  };
}
