// A network at home: a router, the owner's laptop, and three Debian 13 nodes with NetworkManager, Avahi and a sudo
// password.

import assert from 'node:assert';
import { cpSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { packageFor, programFor } from '../build.ts';
import { eventually, type Teardown } from '../processes.ts';
import { Bed, type TestNode } from './bed.ts';
import { Deployment } from './deployment.ts';
import { SUDO_PASSWORD } from './image.ts';
import { Laptop } from './laptop.ts';

export const NAMES = ['pi1', 'pi2', 'pi3'];

export interface Home {
  readonly bed: Bed;
  readonly laptop: Laptop;
  readonly deployment: Deployment;
  /** Today's Debian package. */
  readonly package: string;
}

export const subnetOf = (address: string): string => address.replace(/\.\d+$/, '');
export const host = ({ laptop }: Home, name: string): TestNode => laptop.hosts.get(name)!;
export const on = (home: Home, name: string, line: string): Promise<string> =>
  home.bed.on(host(home, name), line);
export const onAll = (home: Home, line: string) => Promise.all(NAMES.map((name) => on(home, name, line)));

/** Repeats `line` until it succeeds. A timeout reports its output and the end of the node's journal. */
export async function until(home: Home, name: string, line: string): Promise<void> {
  const run = (command: string) => home.bed.ssh(host(home, name), command);
  try {
    await eventually(async () => (await run(line)).code === 0, `on ${name}: ${line}`);
  } catch (error) {
    const { stdout } = await run(`(${line}) 2>&1; journalctl -o short-precise -u 'bramble*' -n 200`);
    throw new Error(`${(error as Error).message}\n${stdout}`);
  }
}

export async function openHome(suite: Teardown): Promise<Home> {
  const bed = await Bed.openHome(suite);
  const deployment = new Deployment(suite, bed);
  const deb = await packageFor(deployment.packages);
  const laptop = new Laptop(suite, bed, await programFor());
  mkdirSync(join(laptop.folder, 'ansible'));
  const nodes = [1, 2, 3].map((index) => bed.node(index));
  await bed.startRouter(subnetOf(bed.controller), new Map(nodes.map((node) => [node, node.address])));
  for (const node of nodes) laptop.hosts.set(node.name, node);
  const home = { bed, laptop, deployment, package: deb };
  await Promise.all(NAMES.map((name) => boot(home, name)));
  return home;
}

export async function boot(home: Home, name: string): Promise<void> {
  await home.bed.start(host(home, name));
  await until(home, name, 'nmcli device | grep -q "ethernet *connected" && systemctl is-active avahi-daemon');
}

/** Stands in for the manual's `lines` that run a playbook with the laptop's inventory, and returns its output. */
export async function play({ bed, laptop, deployment }: Home, lines: readonly string[]): Promise<string> {
  const [, playbook, options = ''] =
    /^cd ansible\nansible-playbook (\S+) --ask-become-pass(.*)$/.exec(lines.join('\n')) ?? [];
  assert.ok(playbook, lines.join('\n'));
  cpSync(join(laptop.folder, 'ansible'), deployment.folder, { recursive: true });
  const password = join(laptop.folder, 'password');
  writeFileSync(password, SUDO_PASSWORD);
  const variables = {
    ansible_ssh_private_key_file: bed.sshKey,
    ansible_ssh_common_args: `-o UserKnownHostsFile=${bed.knownHosts}`,
    bramble_packages: deployment.packages,
    // The nodes cannot reach Grafana's repository.
    monitoring_grafana: false,
  };
  const args = ['--become-password-file', password, '-e', JSON.stringify(variables)];
  const given = options.replace('~', laptop.folder).match(/\S+/g) ?? [];
  const { output } = await deployment.succeed(playbook, ...args, ...given);
  cpSync(join(deployment.folder, 'keys'), join(laptop.folder, 'ansible/keys'), { recursive: true });
  return output;
}
