// Runs every playbook on a cluster with every kind of unit, and checks after each that all of them work and fail over.

import test from 'ava';
import { identityOfCheckout } from '../../deploy/build/identity.ts';
import { programFor } from '../support/build.ts';
import { Bed } from '../support/nodes/bed.ts';
import { Deployment } from '../support/nodes/deployment.ts';
import { installDocker } from '../support/nodes/docker.ts';
import { shared } from '../support/processes.ts';
import { DeclaredCluster } from './services/cluster.ts';
import { NEXT_VERSION, STEPS } from './services/steps.ts';

const setUp = shared(test, async (scope) => {
  const bed = await Bed.open(scope);
  const cluster = new DeclaredCluster(bed, new Deployment(scope, bed));
  for (const version of [identityOfCheckout().version, NEXT_VERSION])
    await cluster.deployment.package(version, { program: await programFor() });
  for (const node of cluster.nodes) {
    await bed.start(node);
    if (node.name !== 'pi1') await installDocker(bed, node);
    await cluster.prepare(node);
  }
  return { cluster, scope };
});

let unfinished: string | null = null;

for (const [title, step] of Object.entries(STEPS))
  test.serial(title, async (t) => {
    t.timeout(30 * 60_000);
    t.is(unfinished, null, 'each step needs the ones before it');
    unfinished = title;
    const { cluster, scope } = setUp();
    await step(cluster, scope);
    if (!title.startsWith('reset.yml')) await cluster.verify();
    unfinished = null;
  });
