// The recipe for an installed service, with Debian's Mosquitto and the default timing, on three nodes with systemd.

import { WAIT_TIMEOUT_MS } from '../support/processes.ts';
import { followRecipe, installMosquitto } from './folders/adoption.ts';
import { bed, holderOf, nodes, services, settled, step, until, use, useCluster } from './folders/cluster.ts';
import { HOLDER_WAIT_MS } from './folders/holder-waits.ts';

useCluster(['mosquitto', 'mosquitto-clients', 'iputils-arping'], async (node) => {
  await bed.on(node, 'apt-get install mosquitto-clients');
  await installMosquitto(node);
});

step('the recipe adopts a running Mosquitto, which then moves with its retained messages', followRecipe);

step('a mistyped name is refused with a pointer to the right one', async (t) => {
  const refusal = (command: string): Promise<string> => bed.on(nodes[0]!, `! bramble ${command} 2>&1`);
  t.regex(await refusal('failover show mosquito'), /which has .*\.service \(mosquitto\)/);
  t.regex(await refusal('folder restore mosquito last-save'), /Check the name in bramble status/);
  t.regex(await refusal('move mosquito'), /no service has that name/);
});

step('a move to a node on which the start hook fails says so, and the service returns', async (t) => {
  await settled();
  const holder = await holderOf(services[0]!);
  const target = nodes.find((node) => node !== holder)!;
  const dropIn = '/etc/systemd/system/mosquitto.service.d/broken.conf';
  await bed.on(
    target,
    `printf '[Service]\\nRestart=no\\nExecStartPre=sh -c "! sleep 3"\\n' >${dropIn}; systemctl daemon-reload`,
  );
  const said = await bed.on(holder, `! bramble move mosquitto ${target.name} 2>&1`);
  t.regex(said, new RegExp(`it now runs on ${holder.name}. It has failed on ${target.name}`));
  await bed.on(target, `rm ${dropIn}; systemctl daemon-reload`);
});

step(
  'after a power cut, a standby runs it with the saved messages, and the node returns as a standby',
  async (t) => {
    const service = services[0]!;
    await settled();
    await use(service, (holder, other) => service.store('moved', holder, other));
    const victim = await holderOf(service);
    // This signal makes Mosquitto write its file now.
    await bed.on(victim, 'pkill -USR1 -x mosquitto');
    await until('a save has the message', () =>
      bed.on(
        victim,
        `rm -rf copy && bramble folder export ${bed.node(73).address} copy && grep items/moved copy/mosquitto.db`,
      ),
    );
    await bed.cutPower(victim);
    // The lease must expire. A standby that stalls meanwhile also waits for the last holder.
    const successor = await holderOf(service, victim, 2 * WAIT_TIMEOUT_MS + HOLDER_WAIT_MS);
    const client = nodes.find((node) => node !== victim && node !== successor)!;
    const items = await until('the address responds', () => service.list(successor, client));
    t.deepEqual(items.filter(Boolean).sort(), ['before', 'moved']);
    await bed.start(victim);
    await settled({ discardsNewerFiles: true });
    t.is((await bed.ssh(victim, 'systemctl is-active mosquitto')).stdout, 'inactive\n');
  },
);
