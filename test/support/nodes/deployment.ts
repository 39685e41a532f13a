// Runs the playbooks of ansible/ against test nodes as an operator would, with this machine as the controller. The
// inventory, the keys and the packages are in a temporary folder.

import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { stringify } from 'yaml';
import { ANSIBLE_ENVIRONMENT, refuseDeprecations, useAnsible } from '../ansible.ts';
import { packageFor } from '../build.ts';
import {
  type Running,
  type RunOptions,
  startBramble,
  startProgram,
  type Teardown,
  temporaryFolder,
} from '../processes.ts';
import type { Bed, TestNode } from './bed.ts';

await useAnsible();

export const PLAYBOOKS = fileURLToPath(new URL('../../../ansible', import.meta.url));

/** Programs that the playbooks must not need on the controller. */
const UNAVAILABLE = ['node', 'npm', 'sudo', 'dpkg', 'dpkg-deb', 'sha256sum', 'systemctl'];

export interface Played {
  readonly code: number | null;
  /** Ansible's output, including the recap. */
  readonly output: string;
  /** The number of tasks that changed something, by node. */
  readonly changed: Readonly<Record<string, number>>;
}

/** The end of Ansible's output without the successful tasks, for the message of a failed assertion. */
export function problems({ output }: Played): string {
  return output.replace(/^(?:ok|skipping|included): .*\n/gm, '').slice(-6_000);
}

type Login = Pick<Bed, 'sshKey' | 'knownHosts'>;
type Described = Pick<TestNode, 'name' | 'address'>;

export class Deployment {
  readonly folder: string;
  readonly #t: Teardown;
  readonly #bed: Login;
  #nodes: readonly Described[] = [];
  /** Ansible's working directory. */
  #playbooks = PLAYBOOKS;

  constructor(t: Teardown, bed: Login) {
    this.#t = t;
    this.#bed = bed;
    this.folder = temporaryFolder(t);
    for (const folder of [this.packages, this.#connections, this.#stubs]) mkdirSync(folder);
    for (const name of UNAVAILABLE) {
      const script = `#!/bin/sh\necho "the controller has no ${name}" >&2\nexit 127\n`;
      writeFileSync(join(this.#stubs, name), script, { mode: 0o755 });
    }
    t.teardown(() => this.disconnect());
  }

  get #connections(): string {
    return join(this.folder, 'ssh');
  }

  get #stubs(): string {
    return join(this.folder, 'bin');
  }

  /** Closes the SSH connections that Ansible keeps open for a minute. */
  disconnect(): void {
    for (const socket of readdirSync(this.#connections)) {
      const path = join(this.#connections, socket);
      spawnSync('ssh', ['-o', `ControlPath=${path}`, '-O', 'exit', 'node'], { timeout: 10_000 });
    }
  }

  get packages(): string {
    return join(this.folder, 'packages');
  }

  /** Builds a package that the playbooks can install. */
  async package(version: string, options: Parameters<typeof packageFor>[1] = {}): Promise<void> {
    await packageFor(this.packages, { ...options, version });
  }

  get inventory(): string {
    return join(this.folder, 'inventory.yml');
  }

  /** Writes the inventory, with `variables` for all nodes. The first `monitors` nodes run the monitoring. */
  describe(
    nodes: readonly Described[],
    { prometheus = true, monitors = Number(prometheus), variables = {} }: InventoryOptions = {},
  ): void {
    this.#nodes = nodes;
    const hosts = Object.fromEntries(nodes.map(({ name, address }) => [name, { ansible_host: address }]));
    const monitoring = Object.fromEntries(nodes.slice(0, monitors).map(({ name }) => [name, null]));
    const inventory = {
      all: {
        children: { bramble: { hosts }, monitoring: { hosts: monitoring } },
        vars: {
          ansible_user: 'pi',
          ansible_ssh_private_key_file: this.#bed.sshKey,
          ansible_ssh_common_args: `-o UserKnownHostsFile=${this.#bed.knownHosts} -o StrictHostKeyChecking=accept-new`,
          bramble_packages: this.packages,
          // The nodes cannot reach Grafana's repository.
          monitoring_grafana: false,
          ...variables,
        },
      },
    };
    writeFileSync(this.inventory, stringify(inventory, { version: '1.1' }));
  }

  /** From now on, runs the playbooks in `folder`. */
  usePlaybooks(folder: string): void {
    this.#playbooks = folder;
  }

  /**
   * Installs the collection from the file `source`, or else builds it first. From then on, Ansible runs in
   * `folder` and sees nothing of the checkout.
   */
  installCollection(source?: string): void {
    const galaxy = (...args: string[]) =>
      execFileSync('ansible-galaxy', ['collection', ...args], { cwd: this.folder, stdio: 'pipe' });
    if (source === undefined) galaxy('build', PLAYBOOKS);
    const archive = source ?? (readdirSync(this.folder).find((name) => name.endsWith('.tar.gz')) as string);
    galaxy('install', archive, '--collections-path', 'collections');
    writeFileSync(join(this.folder, 'ansible.cfg'), '[defaults]\ncollections_path = collections\n');
    this.#playbooks = this.folder;
  }

  /** Runs a playbook to its end. */
  async play(playbook: string, ...args: readonly string[]): Promise<Played> {
    const command = ['-i', this.inventory, playbook, ...args];
    const environment = {
      ...ANSIBLE_ENVIRONMENT,
      PATH: `${this.#stubs}:${process.env.PATH}`,
      ANSIBLE_LOCAL_TEMP: join(this.folder, 'ansible'),
      ANSIBLE_SSH_CONTROL_PATH_DIR: this.#connections,
      // The nodes share a machine that may be busy, so sudo can be slow to start.
      ANSIBLE_TIMEOUT: '120',
    };
    const options = { folder: this.#playbooks, environment };
    const { code, stdout, stderr } = await startProgram(this.#t, 'ansible-playbook', command, options).ended;
    const output = `${stdout}${stderr}`;
    refuseDeprecations(output);
    const recap = output.matchAll(/^(?!localhost )(\S+)\s+: ok=\d+\s+changed=(\d+)/gm);
    const changed = Object.fromEntries([...recap].map(([, node, count]) => [node as string, Number(count)]));
    return { code, output, changed };
  }

  /** The same, but throws if the playbook fails. */
  async succeed(playbook: string, ...args: readonly string[]): Promise<Played> {
    const played = await this.play(playbook, ...args);
    if (played.code !== 0) throw new Error(`${playbook} failed:\n${problems(played)}`);
    return played;
  }

  /** Starts `bramble ARGS` on the controller, with the client key. */
  start(args: readonly string[], options: RunOptions = {}): Running {
    const environment = { BRAMBLE_SERVERS: this.servers.join(','), BRAMBLE_KEY_FILE: this.clientKey };
    return startBramble(this.#t, args, {
      ...options,
      environment: { ...environment, ...options.environment },
    });
  }

  get servers(): string[] {
    return this.#nodes.map(({ address }) => `${address}:7700`);
  }

  get keys(): string {
    return join(this.folder, 'keys');
  }

  get clientKey(): string {
    return join(this.keys, 'client.key');
  }

  get tokenFile(): string {
    return join(this.keys, 'agent.token');
  }
}

interface InventoryOptions {
  readonly prometheus?: boolean;
  readonly monitors?: number;
  readonly variables?: object;
}
