// Tests the test bed that the deployment tests depend on.

import { execFileSync } from 'node:child_process';
import test from 'ava';
import { Bed } from '../support/nodes/bed.ts';

test('test nodes: run systemd, keep their disk without power, lose it when wiped, and leave nothing', async (t) => {
  t.timeout(20 * 60_000, 'the image may have to be built first');
  const undos: (() => Promise<void> | void)[] = [];
  const bed = await Bed.open({ teardown: (undo) => void undos.push(undo) });
  const close = async (): Promise<void> => {
    for (const undo of undos.splice(0).reverse()) await undo();
  };
  t.teardown(close);
  const [one, two] = [bed.node(1), bed.node(2)];
  await Promise.all([bed.start(one), bed.start(two)]);
  t.is((await bed.on(one, 'systemctl is-system-running --wait || systemctl --failed')).trim(), 'running');
  t.is((await bed.on(one, 'hostname')).trim(), 'pi1');
  await bed.on(one, `ping -c 1 -W 5 ${two.address}`);
  await bed.on(one, 'echo kept > /var/lib/mark');

  await bed.cutPower(one);
  t.is((await bed.ssh(one, 'true')).code, 255, 'the node is unreachable');
  await bed.start(one);
  t.is(await bed.on(one, 'cat /var/lib/mark'), 'kept\n');

  await bed.cutPower(one);
  await bed.wipe(one);
  await bed.start(one);
  t.not((await bed.ssh(one, 'cat /var/lib/mark')).code, 0);

  await close();
  // Other tests may have nodes of their own.
  const left = [
    `grep --no-messages --files-with-matches ${bed.name}- /proc/[0-9]*/cgroup`,
    `ls -d /sys/fs/cgroup/${bed.name}-* /sys/fs/cgroup/*/${bed.name}-* 2>/dev/null`,
    `ip -brief link | grep --word-regexp ${bed.name}`,
  ];
  t.is(execFileSync('sh', ['-c', `${left.join('; ')}; true`], { encoding: 'utf8' }), '');
});
