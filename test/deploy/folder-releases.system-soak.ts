// A node with 0.12.0 shares services and their folders with today's build, as during an upgrade or a rollback.

import { globSync } from 'node:fs';
import { join } from 'node:path';
import type { TestNode } from '../support/nodes/bed.ts';
import { buildRelease } from '../support/nodes/release-package.ts';
import {
  bed,
  holderOf,
  install,
  nodes,
  services,
  settled,
  step,
  units,
  until,
  useCluster,
} from './folders/cluster.ts';
import {
  checkItems,
  enableDatabases,
  gatherOn,
  installDatabases,
  PACKAGES,
  storeItem,
} from './folders/databases.ts';

const [released] = globSync(join(await buildRelease('b2578a75'), 'dist/*.deb'));

/** A save is of one moment, so one that has a new file also has everything before it. */
async function saveAll(holder: TestNode): Promise<void> {
  const mark = `saved-by-${holder.name}`;
  await bed.on(
    holder,
    `set -e; redis-cli -e save
    for folder in /var/lib/redis /var/lib/postgresql/*/main; do runuser -u $(stat -c %U $folder) touch $folder/${mark}; done`,
  );
  for (const { lock } of services)
    await until(`${lock} is saved`, () =>
      bed.on(holder, `rm -rf copy && bramble folder export ${lock} copy && ls copy/${mark}`),
    );
}

/** Each resolves to the function that brings the node back. */
const EVENTS: Record<string, (node: TestNode) => Promise<() => Promise<unknown>>> = {
  async 'a planned move'(node) {
    await bed.on(node, `systemctl stop ${units()}`);
    return () => bed.on(node, `systemctl start ${units()}`);
  },
  async 'a power cut'(node) {
    await saveAll(node);
    await bed.cutPower(node);
    return () => bed.start(node);
  },
};

useCluster(PACKAGES, async (node) => {
  await installDatabases(node);
  if (node !== nodes[0]) return;
  await install(node, released!);
  await bed.on(node, 'systemctl restart bramble bramble-agent bramble-gateway');
});

step('today’s build stands by for a holder with 0.12.0', async (t) => {
  await enableDatabases();
  for (const service of services) t.is(await holderOf(service), nodes[0]!);
});

for (const [event, begin] of Object.entries(EVENTS))
  for (const [direction, order] of [
    ['from', [0, 1, 2]],
    ['to', [1, 0, 2]],
  ] as const)
    step(`the files follow ${direction} 0.12.0 after ${event}`, async (t) => {
      const [holder, successor, third] = order.map((at) => nodes[at]) as [TestNode, TestNode, TestNode];
      await gatherOn(holder);
      // This puts the successor at the front of the queue.
      await bed.on(third, `systemctl restart ${units()}`);
      await settled();
      await storeItem();
      const end = await begin(holder);
      for (const service of services) t.is(await holderOf(service, holder), successor);
      await checkItems(t);
      await end();
      await settled();
    });
