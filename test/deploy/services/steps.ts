// What an owner does to a cluster with services, in order. A title begins with the playbook that its step runs.

import assert from 'node:assert/strict';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { eventually, type Teardown } from '../../support/processes.ts';
import type { DeclaredCluster } from './cluster.ts';

export const NEXT_VERSION = '99.0.0';
const UNCHANGED = { pi1: 0, pi2: 0, pi3: 0 };

export const STEPS: Readonly<
  Record<string, (cluster: DeclaredCluster, scope: Teardown) => Promise<unknown>>
> = {
  async 'site.yml sets everything up'(cluster) {
    const keys = join(cluster.deployment.folder, 'keys');
    mkdirSync(keys, { recursive: true, mode: 0o700 });
    writeFileSync(join(keys, 'tokens.limits.json'), JSON.stringify({ first: { keys: 271 } }));
    cluster.describe();
    await cluster.deployment.succeed('site.yml');
    await cluster.run('bramble log create jobs');
  },

  async 'upgrade.yml refuses while saves fail, and then restarts every unit'(cluster) {
    const { bed, deployment, notes } = cluster;
    const upgrade = ['upgrade.yml', '-e', `bramble_version=${NEXT_VERSION}`] as const;
    const holder = (await cluster.settle())(notes);
    await bed.on(holder, 'truncate --size=200M /srv/notes/large');
    await eventually(
      async () => (await bed.ssh(holder, `sleep 1; test -e /run/bramble-vip/${notes}/unsaved`)).code === 0,
      'the saves fail',
    );
    const refused = await deployment.play(...upgrade);
    await bed.on(holder, 'rm /srv/notes/large');
    assert.notEqual(refused.code, 0);
    assert.match(refused.output, /cannot\s+save.*bramble_force_restart=true/s);
    assert.deepEqual(refused.changed, UNCHANGED);
    await cluster.settle();
    await deployment.succeed(...upgrade);
  },
};
