// On a node with a real systemd, the sandboxed agent, `status` and `doctor` tell a holder from an unhealthy, a failed and
// a stopped unit.

import test from 'ava';
import { deployedCluster } from '../support/nodes/deployed-cluster.ts';
import { offerPackages } from '../support/nodes/repository.ts';
import { eventually } from '../support/processes.ts';

test('the metrics, status and doctor follow the state of an address’s unit', async (t) => {
  t.timeout(20 * 60_000);
  const { bed } = await deployedCluster(t);
  const [node, { address }] = [bed.node(1), bed.node(43)];
  await offerPackages(bed, node, ['iputils-arping']);
  await bed.on(node, 'apt-get install --yes iputils-arping');
  const unit = `bramble-vip@${address}`;
  const read = async (path: string): Promise<string> =>
    (await fetch(`http://${node.address}:7710${path}`)).text();
  for (const [command, state, status, doctor] of [
    [
      `bramble vip enable ${address} --check '! cat /etc/broken'`,
      'holder',
      / no standby +pi1$/m,
      /^warning +address: no node can take over /m,
    ],
    [
      'echo secret >/etc/broken',
      'unhealthy',
      / no holder +– +pi1 is unhealthy: the check exited with 1$/m,
      /^wrong +address: no node holds /m,
    ],
    [
      `echo BRAMBLE_TTL=soon >>/etc/bramble/vip/${address}.env; systemctl restart ${unit}`,
      'failed',
      / no holder +– +pi1 has a failed unit: exited with 2 /,
      /^warning +unit: bramble-vip@\S+ has failed: exited with 2 /m,
    ],
    [`systemctl reset-failed ${unit}`, 'stopped', /pi1 has a stopped unit/, /no node holds /],
  ] as const) {
    await bed.on(node, command);
    const metric = new RegExp(`^bramble_vip_state.*state="${state}".* 1$`, 'm');
    await eventually(async () => metric.test(await read('/metrics')), `the unit is ${state}`);
    await eventually(async () => status.test(await bed.on(node, 'bramble status')), `status says ${status}`);
    t.regex(await bed.on(node, 'bramble doctor'), doctor);
    t.notRegex(await read('/api/services'), /secret/);
  }
  await bed.on(node, 'systemctl stop bramble');
  t.regex(await read('/api/services'), /"state":"stopped"/);
});
