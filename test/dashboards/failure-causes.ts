// Causes each failure of the monitoring page's table, without the agents' knowledge.

import { spawnSync } from 'node:child_process';
import { rmSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Client } from 'bramble';
import type { KernelNetwork } from '../support/kernel-network.ts';
import { eventually, startProgram, type Teardown } from '../support/processes.ts';
import type { PiNode } from './pi-node.ts';

export interface Site {
  readonly t: Teardown;
  readonly network: KernelNetwork;
  readonly client: Client;
  /** The mount point of the small file system that has n5's data. */
  readonly disk: string;
}

/** Resolves to the repair. */
type Cause = (site: Site) => Promise<() => unknown>;

const crash =
  (...nodes: number[]): Cause =>
  async ({ network }) => {
    for (const node of nodes) network.runningServers.get(node)?.kill('SIGKILL');
    return () => Promise.all(nodes.map((node) => network.startServer(node)));
  };

const firewall =
  (nodes: readonly number[], hook: 'input' | 'output', match = ''): Cause =>
  async ({ network }) => {
    const rule = `udp sport 7700 udp dport 7700 ${match} drop`;
    const table = `table inet owner { chain rules { type filter hook ${hook} priority 0; ${rule}; }; }`;
    for (const node of nodes) network.on(node, 'nft', table);
    return () => nodes.map((node) => network.on(node, 'nft', 'delete table inet owner'));
  };

const freezeDisk: Cause = async ({ t, disk, client }) => {
  // The subshell survives the teardown's SIGKILL, and thaws the file system when the pipe closes.
  const script = 'fsfreeze -f "$0" && (echo frozen; cat; fsfreeze -u "$0"); true';
  const freezer = startProgram(t, 'sh', ['-c', script, disk], { keepStdin: true });
  await freezer.line(/frozen/);
  // The write times out if the majority needs this disk.
  await client.kv.put('after-stall', 'value').catch(() => {});
  return () => freezer.child.stdin?.end();
};

/** Failures in a cluster of five, which n1 leads. */
export const CAUSES: Readonly<Record<string, Cause>> = {
  'a server crashes': crash(5),
  'a server hangs': async ({ network }) => {
    network.runningServers.get(5)?.kill('SIGSTOP');
    return () => network.runningServers.get(5)?.kill('SIGCONT');
  },
  'an agent stops': async ({ network }) => {
    await network.killAgent(5);
    return () => network.startAgent(5);
  },
  'a node loses datagrams': firewall([5], 'output', 'numgen inc mod 3 == 0'),
  'a server receives nothing': firewall([5], 'input'),
  'a server is not heard': firewall([5], 'output'),
  'one link breaks': (site) => firewall([5], 'input', `ip saddr ${site.network.hostOf(4)}`)(site),
  'a link takes seconds': async ({ network }) => {
    const program = join(import.meta.dirname, 'slow_link.py');
    const relays = [4, 5].map((node) =>
      network.startOn(node, 'python3', program, network.hostOf(9 - node), '2.5'),
    );
    await Promise.all(relays.map((relay) => relay.line(/ready/)));
    return () => relays.map((relay) => relay.kill('SIGKILL'));
  },
  'only a bare majority is left': crash(4, 5),
  'a majority is down': crash(3, 4, 5),
  'no majority is connected': firewall([1, 2, 3], 'input'),
  'a disk is full': async ({ disk }) => {
    // This fails once it has taken all space.
    spawnSync('fallocate', ['-l', '1G', join(disk, 'filler')]);
    return () => rmSync(join(disk, 'filler'));
  },
  'a disk stalls': freezeDisk,
  'no majority can write': async (site) => {
    const restart = await crash(3, 4)(site);
    const thaw = await freezeDisk(site);
    return () => Promise.all([thaw(), restart()]);
  },
};

const SENSORS = {
  power: { path: 'sys/class/hwmon/hwmon1/in0_lcrit_alarm', good: '0', bad: '1' },
  heat: { path: 'sys/class/thermal/thermal_zone0/temp', good: '45000', bad: '84000' },
};

export function setSensor({ files }: PiNode, name: keyof typeof SENSORS, state: 'good' | 'bad'): void {
  writeFileSync(join(files, SENSORS[name].path), SENSORS[name][state]);
}

/** Lets the periodic job succeed once. */
export function runJob(client: Client, overdueAfterMs = 3_600_000): Promise<void> {
  let hasRun = false;
  return eventually(async () => {
    await client.jobs.once('report', { everyMs: 1_000, overdueAfterMs }, () => {
      hasRun = true;
    });
    return hasRun;
  }, 'the job runs');
}

/** Failures beside a server that stays healthy. */
export const NODE_CAUSES: Readonly<Record<string, (pi: PiNode, client: Client) => ReturnType<Cause>>> = {
  'a power supply is too weak': async (pi) => {
    setSensor(pi, 'power', 'bad');
    return () => setSensor(pi, 'power', 'good');
  },
  'a board overheats': async (pi) => {
    setSensor(pi, 'heat', 'bad');
    return () => setSensor(pi, 'heat', 'good');
  },
  'a gateway hangs': async ({ gateway }) => {
    gateway.running.kill('SIGSTOP');
    return () => gateway.running.kill('SIGCONT');
  },
  'backups fail': async ({ backups, backUp }) => {
    const yesterday = new Date(Date.now() - 86_400_000);
    utimesSync(join(backups, 'local'), yesterday, yesterday);
    await backUp(join(backups, 'unplugged-disk'));
    return () => backUp();
  },
  'a periodic job stops running': async (_, client) => {
    await runJob(client, 1_500);
    return () => runJob(client);
  },
};
