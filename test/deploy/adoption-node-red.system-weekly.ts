// Node-RED with the flags, the probe and the setting that the recipe gives, and the default timing.

import { readFileSync } from 'node:fs';
import type { ExecutionContext } from 'ava';
import { WAIT_TIMEOUT_MS } from '../support/processes.ts';
import {
  bed,
  census,
  holderOf,
  nodes,
  onAll,
  otherThan,
  services,
  settled,
  step,
  until,
  use,
  useCluster,
  watch,
} from './folders/cluster.ts';
import { HOLDER_WAIT_MS } from './folders/holder-waits.ts';
import { addModule, FLOW, installNodeRed, nodeRed, request } from './folders/node-red.ts';

const PAGE = readFileSync(new URL('../../docs/recipes/common-services.md', import.meta.url), 'utf8');
const [, FLAGS, PROBE] = /^\| Node-RED \| `(.+?)` \| `(.+?)` \|/m.exec(PAGE)!;
const [, CONTEXT_SETTING] = /`(contextStorage: .+?)`/.exec(PAGE)!;
const TAKEOVER_MS_MAX = 2 * WAIT_TIMEOUT_MS + HOLDER_WAIT_MS;

const stored: string[] = [];
const address = (): string => bed.node(73).address;

async function store(item: string, host = address()): Promise<void> {
  await until('the flow stores the item', () => request(host, '/items', { item }));
  stored.push(item);
}

/** A Node-RED that is killed loses what it has not written yet. */
async function storeAndSave(item: string): Promise<void> {
  await store(item);
  const search = `rm -rf copy && bramble folder export nodered copy && grep -r '${item}' copy/context`;
  await until('a save has the item', () => bed.on(nodes[0]!, search));
}

async function checkState(t: ExecutionContext): Promise<void> {
  // A retried request may have stored its item twice.
  t.deepEqual([...new Set(await use(services[0]!, services[0]!.list))], stored);
}

useCluster(['curl', 'iputils-arping'], installNodeRed);

step('the row adopts a running Node-RED with its flow and its context', async (t) => {
  const first = nodes[0]!;
  await bed.on(first, 'systemctl start nodered');
  await until('Node-RED accepts the flow', () => request(first.address, '/flows', FLOW));
  await bed.on(
    first,
    `set -e; sed -i '/^module.exports = {/a ${CONTEXT_SETTING},' ~pi/.node-red/settings.js; systemctl restart nodered`,
  );
  await store('before the adoption', first.address);
  const enable = `bramble vip enable ${address()} ${FLAGS} --probe '${PROBE}'`;
  await bed.on(first, `${enable} --first`);
  for (const node of nodes.slice(1)) await bed.on(node, `sudo -u pi mkdir ~pi/.node-red && ${enable}`);
  watch([nodeRed(address())]);
  await settled();
  await checkState(t);
});

step('a move keeps the newest context, and a module that was added on the holder', async (t) => {
  const holder = await holderOf(services[0]!);
  await addModule(holder, address());
  await store('before the move');
  await bed.on(holder, 'bramble move nodered');
  await holderOf(services[0]!, holder);
  await checkState(t);
});

step('the probe notices a flow that hangs, and a standby continues with the context', async (t) => {
  await settled();
  await storeAndSave('before the hang');
  const holder = await holderOf(services[0]!);
  await t.throwsAsync(request(address(), '/hang'), { name: 'TimeoutError' });
  await holderOf(services[0]!, holder, TAKEOVER_MS_MAX);
  await checkState(t);
});

step('after a power cut, a standby continues with the saved context', async (t) => {
  await storeAndSave('before the power cut');
  const holder = await holderOf(services[0]!);
  await bed.cutPower(holder);
  await holderOf(services[0]!, holder, TAKEOVER_MS_MAX);
  await checkState(t);
  await bed.start(holder);
  await settled({ discardsNewerFiles: true });
});

step('during a stop, an updater can restart the unit everywhere, and what it changes is kept', async (t) => {
  await store('before the update');
  const holder = await holderOf(services[0]!);
  await bed.on(holder, 'bramble failover stop nodered');
  await onAll('set -e; systemctl stop nodered; hostname >~pi/.node-red/updated; systemctl restart nodered');
  await checkState(t);
  t.deepEqual(census.nodesOf('node-red'), [holder.name]);
  await bed.on(holder, 'bramble failover start nodered');
  const next = otherThan(holder);
  await bed.on(holder, `bramble move nodered ${next.name}`);
  t.is(await bed.on(next, 'cat ~pi/.node-red/updated'), `${holder.name}\n`);
  await checkState(t);
});
