import assert from 'node:assert/strict';
import { eventually } from '../../support/processes.ts';
import { step, UNCHANGED } from './step.ts';

step('upgrade.yml refuses while saves fail, and then restarts every unit', async (cluster) => {
  const { bed, deployment, notes } = cluster;
  const upgrade = await cluster.offerUpgrade();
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
});
