// Real servers move to other ports, as nodes move to other addresses. Only a member's own disk may take its place.

import { cpSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { type Client, connect } from '#core/index.ts';
import { formatKeyFile } from '#core/wire/keys.ts';
import { writeFile } from '#host/installation/files.ts';
import { type Progress, Relocation } from '#node-manager/setup/relocation.ts';
import { findServers } from '#node-manager/setup/search.ts';
import { Cluster, type Member } from '../../support/cluster.ts';
import { eventually, freePort, temporaryFolder } from '../../support/processes.ts';
import { previousRelease } from '../../support/releases.ts';

const key = formatKeyFile({ role: 'cluster', bytes: new Uint8Array(32).fill(7) });
const RECORDED = { type: 'recorded' };

class Network {
  /** Every address that a server has had. A search covers them all. */
  readonly #subnet: string[];
  readonly #t: ExecutionContext;
  readonly cluster: Cluster;
  /** Without a router, a node does not know its subnet. */
  hasRouter = true;

  private constructor(t: ExecutionContext, cluster: Cluster) {
    this.#t = t;
    this.cluster = cluster;
    this.#subnet = cluster.addresses;
  }

  static async start(t: ExecutionContext, count: number, entry?: string): Promise<Network> {
    const keyFile = join(temporaryFolder(t), 'cluster.key');
    writeFile(keyFile, key, { mode: 0o600 });
    const run = entry === undefined ? {} : { entry };
    const network = new Network(t, await Cluster.start(t, count, { keyFlags: ['--key-file', keyFile], run }));
    network.cluster.run = {};
    await network.put('before');
    await network.settle();
    return network;
  }

  async client(): Promise<Client> {
    const client = await connect({ servers: this.cluster.addresses, key, timeoutMs: 30_000 });
    this.#t.teardown(() => client.close());
    return client;
  }

  async put(name: string): Promise<void> {
    await using client = await connect({ servers: this.cluster.addresses, key, timeoutMs: 30_000 });
    await client.kv.put(name, 'value');
  }

  /** Starts `member` at `address`. It knows only the addresses that the cluster had before. */
  async start(member: Member, address?: string) {
    const listen = address ?? `127.0.0.1:${await freePort()}`;
    this.#subnet.push(listen);
    Object.assign(member, { listen, address: listen });
    await this.cluster.launch(member, []);
    const contacts: string[] = [];
    const relocation = new Relocation({
      identity: { node: member.id, listen },
      key,
      contacts: [],
      candidates: () => (this.hasRouter ? this.#subnet : []),
      introduce: async (addresses) => {
        contacts.push(...addresses);
        await this.cluster.stop(member);
        await this.cluster.launch(member, ['--join', contacts.join()]);
      },
    });
    const finish = async (): Promise<Progress> => {
      let progress = await relocation.advance();
      await eventually(async () => {
        if (progress.type === 'waiting') progress = await relocation.advance();
        return progress.type !== 'waiting';
      }, `the move of ${member.id} ends`);
      return progress;
    };
    return { relocation, finish };
  }

  /** Waits until all servers have the same log, and list each other as voters at their current addresses. */
  async settle(): Promise<void> {
    const expected = this.cluster.members.map(({ id, address }) => `${id} ${address} true`).join();
    await eventually(async () => {
      const views = (await findServers(this.cluster.addresses, key, 2_000)).map(({ status }) => status);
      const applied = views.map(({ metrics }) => metrics.find(({ name }) => name === 'applied_index')?.value);
      return (
        views.length === this.cluster.members.length &&
        new Set(applied).size === 1 &&
        views.every(
          ({ members }) =>
            members.map(({ id, address, voter }) => `${id} ${address} ${voter}`).join() === expected,
        )
      );
    }, 'all servers agree on the members');
  }

  /** Also checks that no voter was ever demoted or replaced. */
  async verify(): Promise<void> {
    await this.put('after');
    await this.settle();
    this.#t.not(await (await this.client()).kv.get('before'), null);
    for (const { running } of this.cluster.members)
      this.#t.notRegex(running!.stderr, /demoting|as a learner/);
  }

  async stopAll(): Promise<void> {
    await Promise.all(this.cluster.members.map((member) => this.cluster.kill(member)));
  }

  /** Copies the disk of a member, which then continues. */
  async clone(member: Member): Promise<Member> {
    const dataDir = join(temporaryFolder(this.#t), 'clone');
    await this.cluster.stop(member);
    cpSync(member.dataDir, dataDir, { recursive: true });
    await this.cluster.launch(member);
    return { ...member, dataDir, running: null };
  }
}

const trio = ({ cluster }: Network) => cluster.members as [Member, Member, Member];

test.serial(
  'a move that continues after a reboot finds the others when the router comes later',
  async (t) => {
    const network = await Network.start(t, 3);
    await network.stopAll();
    network.hasRouter = false;
    const moves = [];
    for (const member of trio(network)) moves.push(await network.start(member));
    for (const { relocation } of moves) t.like(await relocation.advance(), { type: 'waiting' });
    network.hasRouter = true;
    t.deepEqual(await Promise.all(moves.map(({ finish }) => finish())), [RECORDED, RECORDED, RECORDED]);
    await network.verify();
  },
);

test.serial('all servers move one after another, and the first waits for a majority', async (t) => {
  const network = await Network.start(t, 3);
  const [n1, n2, n3] = trio(network);
  await network.stopAll();
  const first = await network.start(n3);
  t.deepEqual(await first.relocation.advance(), { type: 'waiting', missing: [] }, 'one search is no proof');
  await eventually(async () => {
    const progress = await first.relocation.advance();
    return progress.type === 'waiting' && progress.missing.join() === 'n1,n2';
  }, 'the second search reports n1 and n2 as missing');
  const second = await network.start(n1);
  t.deepEqual(await Promise.all([first.finish(), second.finish()]), [RECORDED, RECORDED]);
  t.deepEqual(await (await network.start(n2)).finish(), RECORDED);
  await network.verify();
});

test.serial('servers that get each other’s addresses move at the same time', async (t) => {
  const network = await Network.start(t, 3);
  const { addresses, members } = network.cluster;
  await network.stopAll();
  const moves = members.map(async (member, at) =>
    (await network.start(member, addresses[(at + 1) % 3])).finish(),
  );
  t.deepEqual(await Promise.all(moves), [RECORDED, RECORDED, RECORDED]);
  await network.verify();
});

for (const swaps of [false, true]) {
  test.serial(
    `a server that was off while the others ${swaps ? 'swapped addresses' : 'moved'} finds its leader`,
    async (t) => {
      const network = await Network.start(t, 3);
      const [n1, n2, n3] = trio(network);
      const targets = swaps ? [n2.address, n1.address] : [];
      await network.stopAll();
      const moves = [n1, n2].map(async (member, at) => (await network.start(member, targets[at])).finish());
      t.deepEqual(await Promise.all(moves), [RECORDED, RECORDED]);
      await network.cluster.launch(n3, []);
      await network.verify();
    },
  );
}

test.serial('a server that was off moves later, although another has taken its address', async (t) => {
  const network = await Network.start(t, 3);
  const [n1, n2, n3] = trio(network);
  await network.stopAll();
  const moves = [await network.start(n1, n3.address), await network.start(n2)];
  t.deepEqual(await Promise.all(moves.map(({ finish }) => finish())), [RECORDED, RECORDED]);
  const { members } = await (await network.client()).status();
  t.deepEqual(
    members.map(({ reachable }) => reachable),
    [true, true, false],
  );
  t.deepEqual(await (await network.start(n3)).finish(), RECORDED);
  await network.verify();
});

test.serial('a single server moves', async (t) => {
  const network = await Network.start(t, 1);
  await network.stopAll();
  t.deepEqual(await (await network.start(trio(network)[0])).finish(), RECORDED);
  await network.verify();
});

test.serial('a minority and then a majority move beside a server of the previous release', async (t) => {
  const network = await Network.start(t, 3, (await previousRelease()).entry);
  const [n1, n2] = trio(network);
  await network.cluster.kill(n1);
  t.deepEqual(await (await network.start(n1)).finish(), RECORDED);
  await network.settle();
  for (const member of [n1, n2]) await network.cluster.kill(member);
  t.deepEqual(await (await network.start(n2)).finish(), RECORDED);
  t.deepEqual(await (await network.start(n1)).finish(), RECORDED);
  await network.verify();
});

test.serial(
  'a clone is refused while the original responds, and when it lacks acknowledged entries',
  async (t) => {
    const network = await Network.start(t, 3);
    const { cluster } = network;
    const client = await network.client();
    const original = trio(network)[2];
    const clone = await network.clone(original);
    t.deepEqual(await (await network.start(clone)).finish(), {
      type: 'clone',
      evidence: `n3 responds at ${original.address}`,
    });
    await cluster.kill(clone);
    await client.members.transferLeader('n1');
    await network.verify();
    await cluster.kill(original);
    t.regex(JSON.stringify(await (await network.start(clone)).finish()), /"clone".*but this disk has only/);
    await cluster.kill(clone);
    await cluster.launch(original);
    await network.verify();
  },
);

test.serial('a move does not bring back a removed server', async (t) => {
  const network = await Network.start(t, 3);
  const removed = trio(network)[2];
  await network.cluster.stop(removed);
  await (await network.client()).members.remove('n3');
  t.deepEqual(await (await network.start(removed)).finish(), { type: 'removed' });
  network.cluster.members.pop();
  await network.verify();
});
