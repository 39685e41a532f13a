// Redis, and PostgreSQL with a connected client, lose nothing on an ordinary day: in a planned move, while the switch
// is off, and when all nodes are shut down.

import { once } from 'node:events';
import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ExecutionContext } from 'ava';
import type { TestNode } from '../support/nodes/bed.ts';
import {
  bed,
  census,
  holderOf,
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
  enablePostgres,
  gatherOn,
  installDatabases,
  PACKAGES,
  storeItem,
} from './folders/databases.ts';

const OUTAGE_MS = 45_000;
/** How long two nodes have a majority before the third returns. The lease ends in this time, but not the wait for its holder. */
const HEAD_START_MS = 30_000;
/** Its length, protocol version 3.0, and the user. */
const POSTGRES_STARTUP = '\0\0\0\x17\0\x03\0\0user\0postgres\0\0';

type Roles = Readonly<Record<'holder' | 'one' | 'other', TestNode>>;

/** After SIGTERM, PostgreSQL waits for such a client for ever. */
async function connectIdleClient(t: ExecutionContext, { address }: TestNode): Promise<void> {
  const socket = connect(5_432, address).on('error', () => {});
  t.teardown(() => void socket.destroy());
  socket.write(POSTGRES_STARTUP);
  t.true(String(await once(socket, 'data')).startsWith('R\0\0\0\x08\0\0\0\0'), 'the client is authenticated');
}

async function losesNothing(t: ExecutionContext, event: (roles: Roles) => Promise<void>): Promise<void> {
  const holder = await holderOf(services[1]!);
  const [one, other] = nodes.filter((node) => node !== holder) as [TestNode, TestNode];
  await gatherOn(holder);
  await storeItem();
  await connectIdleClient(t, holder);
  await event({ holder, one, other });
  await checkItems(t);
  await settled();
}

async function move({ holder }: Roles): Promise<void> {
  await bed.on(holder, `systemctl stop ${units()}`);
  for (const service of services) await holderOf(service, holder);
  await bed.on(holder, `systemctl start ${units()}`);
}

async function giveHeadStart(node: TestNode): Promise<void> {
  await until('two nodes have a majority', () => bed.on(node, 'bramble lock list'));
  await sleep(HEAD_START_MS);
}

useCluster(PACKAGES, installDatabases);

step('a planned move loses nothing, although PostgreSQL must be killed', async (t) => {
  await enableDatabases('--stop-timeout 10s');
  await losesNothing(t, move);
});

step('with --stop-signal, PostgreSQL shuts down in order for a planned move', async (t) => {
  for (const node of nodes) {
    await enablePostgres(node, '--stop-signal SIGINT --stop-timeout 10s');
    await settled();
  }
  await losesNothing(t, async (roles) => {
    const since = Math.floor(Date.now() / 1_000);
    await move(roles);
    const journal = await bed.on(roles.holder, `journalctl --unit=${services[1]!.unit} --since=@${since}`);
    t.regex(journal, /received fast shutdown request.*database system is shut down/s);
    t.notRegex(journal, /smart shutdown/);
  });
});

step('a network outage of 45 s loses nothing, although the holder returns last', (t) =>
  losesNothing(t, async ({ holder, one, other }) => {
    for (const node of nodes) bed.setLink(node, 'down');
    await sleep(OUTAGE_MS);
    const running = services.flatMap(({ program }) => census.nodesOf(program));
    for (const node of [one, other]) bed.setLink(node, 'up');
    await giveHeadStart(one).finally(() => bed.setLink(holder, 'up'));
    t.deepEqual(running, []);
  }),
);

// This order is the hardest: the holder is left without a majority, and the others then have one without its files.
step('a power-off and a boot lose nothing, although the holder is the last node in both', (t) =>
  losesNothing(t, async ({ holder, one, other }) => {
    await bed.powerOff(one);
    await storeItem();
    for (const node of [other, holder]) await bed.powerOff(node);
    for (const node of [one, other]) await bed.start(node);
    await giveHeadStart(other);
    await bed.start(holder);
  }),
);
