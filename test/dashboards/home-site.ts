// A cluster as an owner has it: three nodes in network namespaces, each with a server, an agent, a gateway and
// `bramble vip`, beside a Prometheus. The recipes run on it, and each situation is something that the owner must see.

import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Client, connect } from 'bramble';
import { KernelNetwork } from '../support/kernel-network.ts';
import { ENTRY, type Running, type Teardown } from '../support/processes.ts';
import { runJob } from './failure-causes.ts';
import { memoryFolder } from './memory-folder.ts';
import { type Prometheus, startPrometheus } from './prometheus.ts';

const NODES = [1, 2, 3];
export const ADDRESS = '192.168.77.53';
export const API_TOKEN = 'an-api-token-for-tests';

export interface HomeSite {
  readonly network: KernelNetwork;
  readonly client: Client;
  readonly prometheus: Prometheus;
  setHealth(node: number, isHealthy: boolean): void;
  /** Kills every process of a node. */
  switchOff(node: number): Promise<void>;
}

/** n1 is the Raft leader, and holds the address. */
export async function startHomeSite(t: Teardown): Promise<HomeSite> {
  const folder = memoryFolder(t);
  const rootOf = (node: number): string => join(folder, `n${node}`);
  const runtimeOf = (node: number): string => join(rootOf(node), 'run/bramble-vip', ADDRESS);
  const tokens = join(folder, 'tokens.json');
  writeFileSync(tokens, JSON.stringify({ owner: { token: API_TOKEN } }), { mode: 0o600 });
  const setHealth = (node: number, isHealthy: boolean): void =>
    isHealthy ? writeFileSync(join(rootOf(node), 'healthy'), '') : rmSync(join(rootOf(node), 'healthy'));
  for (const node of NODES) {
    // What systemd creates for an enabled unit that runs.
    const unit = join(
      rootOf(node),
      `etc/systemd/system/multi-user.target.wants/bramble-vip@${ADDRESS}.service`,
    );
    for (const path of [unit, runtimeOf(node)]) mkdirSync(path, { recursive: true });
    setHealth(node, true);
  }
  const network = await KernelNetwork.start(t, {
    subnet: 9,
    agents: NODES,
    data: Object.fromEntries(NODES.map((node) => [node, join(folder, `data${node}`)])),
    // For a kernel without netem.
    serverFlags: ['--allow-fault-injection'],
    agentFlags: (node) => [
      '--sys-root',
      rootOf(node),
      '--gateway',
      'http://127.0.0.1:7720',
      '--allow-http-sign-in',
    ],
  });
  const client = await connect({ servers: [...network.servers], insecure: true });
  t.teardown(() => client.close());
  await client.members.transferLeader('n1');
  await client.logs.create('readings');
  await client.jobs.once('backup', { everyMs: 86_400_000, node: 'n2' }, () => {});
  const programs = new Map<number, Running[]>(NODES.map((node) => [node, []]));
  const start = (node: number, words: string, ...rest: string[]): Running => {
    const environment = [
      `BRAMBLE_SERVERS=${network.servers}`,
      'BRAMBLE_INSECURE=1',
      `BRAMBLE_UNIT=bramble-vip@${ADDRESS}.service`,
      `RUNTIME_DIRECTORY=${runtimeOf(node)}`,
    ];
    const running = network.startOn(
      node,
      'env',
      ...environment,
      process.execPath,
      ENTRY,
      ...words.split(' '),
      ...rest,
    );
    programs.get(node)?.push(running);
    return running;
  };
  for (const node of NODES) {
    const lan = `ip link add lan0 type veth peer name lan1 && ip addr add 192.168.77.${node}/24 dev lan0`;
    network.on(node, 'sh', '-c', `${lan} && ip link set lan0 up && ip link set lan1 up`);
    start(node, 'gateway --listen 127.0.0.1:7720 --tokens', tokens);
    const check = `test -e ${join(rootOf(node), 'healthy')}`;
    await start(node, `vip ${ADDRESS} --json --check`, check).line(node === 1 ? /holding/ : /standby/);
    if (node === 3) continue;
    start(node, 'elect scheduler -- sleep 3600');
    start(node, `service register web ${network.hostOf(node)}:8080`);
  }
  start(2, 'consume readings --name archiver -- true');
  const targets = NODES.map((node) => ({
    targets: [network.agentAddressOf(node)],
    labels: { cluster: 'bramble', node: `n${node}` },
  }));
  writeFileSync(join(folder, 'agents-bramble.yml'), JSON.stringify(targets));
  const switchOff = async (node: number): Promise<void> => {
    for (const running of [network.runningServers.get(node), ...programs.get(node)!])
      running?.kill('SIGKILL');
    await network.killAgent(node);
  };
  return { network, client, prometheus: await startPrometheus(t, folder), setHealth, switchOff };
}

export interface Situation {
  /** Resolves to the repair. */
  cause(site: HomeSite): Promise<() => unknown>;
  /** All rows of the dashboard's list of problems. */
  readonly problems: readonly string[];
  /** What the console's Services page says. */
  readonly page: RegExp;
}

const fault =
  (request: object): Situation['cause'] =>
  async ({ network }) => {
    await network.add({ ttlSeconds: 300, ...request });
    return () => network.clear();
  };

const unhealthy =
  (...nodes: number[]): Situation['cause'] =>
  async ({ setHealth }) => {
    for (const node of nodes) setHealth(node, false);
    return () => nodes.map((node) => setHealth(node, true));
  };

const failing = (...nodes: number[]): string[] =>
  nodes.map((node) => `Health check fails: ${ADDRESS} on n${node}`);

/** In an order in which each can follow the repair of the one before. */
export const SITUATIONS: Readonly<Record<string, Situation>> = {
  healthy: {
    cause: async () => () => {},
    problems: ['No problem: bramble'],
    page: /ok 192\S+ virtual address n1 held for .*standbys: n2, n3 ok scheduler election n\d .*standby: n\d.* 2 instances.* consumer n2 lag 0/,
  },
  'a slow link': {
    cause: fault({ kind: 'delay', node: 'n1', peer: 'n3', delayMs: 60 }),
    problems: ['Link is slow: n1 → n3', 'Link is slow: n3 → n1'],
    page: /The link from n1 to n3 is slow/,
  },
  'an overdue job': {
    async cause({ client }) {
      await runJob(client, 1_500);
      return () => client.jobs.delete('report');
    },
    problems: ['Job is overdue: report'],
    page: /Details overdue report periodic job/,
  },
  'an address without a standby': {
    cause: unhealthy(2, 3),
    problems: [`Address has no standby: ${ADDRESS}`, ...failing(2, 3)],
    page: /Details no standby 192\S+ virtual address n1 n2 is unhealthy: the check .* n3 is unhealthy/,
  },
  'an address without a holder': {
    cause: unhealthy(1, 2, 3),
    problems: [`Address has no holder: ${ADDRESS}`, ...failing(1, 2, 3)],
    page: /Details no holder 192\S+ virtual address – n1 is unhealthy/,
  },
  'a dead node': {
    async cause({ switchOff }) {
      await switchOff(3);
      return () => {};
    },
    problems: ['Node is down: n3'],
    page: /failure n3 is down.* degraded 192\S+ virtual address n[12] n3 is down/,
  },
};
