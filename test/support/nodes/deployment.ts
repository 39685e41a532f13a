// The playbooks of ansible/ as a person runs them, against test nodes: an inventory and packages in a folder of their own, and
// this machine as the controller.

import { spawnSync } from 'node:child_process';
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { stringify } from 'yaml';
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

const PLAYBOOKS = fileURLToPath(new URL('../../../ansible', import.meta.url));

export interface Played {
  readonly code: number | null;
  /** What Ansible printed, with what it did in total at the end. */
  readonly output: string;
  /** Tasks that changed something, by node. */
  readonly changed: Readonly<Record<string, number>>;
}

/** What lets this machine log in on the nodes. */
type Login = Pick<Bed, 'sshKey' | 'knownHosts'>;
type Described = Pick<TestNode, 'name' | 'address'>;

export class Deployment {
  readonly folder: string;
  readonly #t: Teardown;
  readonly #bed: Login;
  #nodes: readonly Described[] = [];

  constructor(t: Teardown, bed: Login) {
    this.#t = t;
    this.#bed = bed;
    this.folder = temporaryFolder(t);
    mkdirSync(this.packages);
    mkdirSync(this.#connections);
    t.teardown(() => {
      for (const socket of readdirSync(this.#connections)) {
        const path = join(this.#connections, socket);
        spawnSync('ssh', ['-o', `ControlPath=${path}`, '-O', 'exit', 'node'], { timeout: 10_000 });
      }
    });
  }

  /** Ansible keeps its connections open for a minute; these are ended with the test. */
  get #connections(): string {
    return join(this.folder, 'ssh');
  }

  get packages(): string {
    return join(this.folder, 'packages');
  }

  /** Makes a package that the playbooks can bring. */
  async package(version: string, options: Parameters<typeof packageFor>[1] = {}): Promise<void> {
    await packageFor(this.packages, { ...options, version });
  }

  get inventory(): string {
    return join(this.folder, 'inventory.yml');
  }

  /** Writes the inventory, with further `variables` for all nodes; Prometheus runs on the first node, or nowhere. */
  describe(nodes: readonly Described[], { prometheus = true, variables = {} } = {}): void {
    this.#nodes = nodes;
    const hosts = Object.fromEntries(nodes.map(({ name, address }) => [name, { ansible_host: address }]));
    const inventory = {
      all: {
        children: {
          bramble: { hosts },
          monitoring: { hosts: prometheus ? { [nodes[0]?.name as string]: null } : {} },
        },
        vars: {
          ansible_user: 'pi',
          ansible_ssh_private_key_file: this.#bed.sshKey,
          ansible_ssh_common_args: `-o UserKnownHostsFile=${this.#bed.knownHosts}`,
          bramble_packages: this.packages,
          // Grafana's packages come from its makers, and the nodes have no way out.
          monitoring_grafana: false,
          ...variables,
        },
      },
    };
    writeFileSync(this.inventory, stringify(inventory));
  }

  /** Runs a playbook to its end. */
  async play(playbook: string, ...args: readonly string[]): Promise<Played> {
    const command = ['-i', this.inventory, playbook, ...args];
    const environment = {
      ANSIBLE_LOCAL_TEMP: join(this.folder, 'ansible'),
      ANSIBLE_SSH_CONTROL_PATH_DIR: this.#connections,
      ANSIBLE_NOCOLOR: '1',
      // How long sudo on a node may take to begin; the nodes share a machine that may be busy.
      ANSIBLE_TIMEOUT: '120',
    };
    const running = startProgram(this.#t, 'ansible-playbook', command, { folder: PLAYBOOKS, environment });
    const { code, stdout, stderr } = await running.ended;
    const output = `${stdout}${stderr}`;
    const recap = output.matchAll(/^(\S+)\s+: ok=\d+\s+changed=(\d+)/gm);
    const changed = Object.fromEntries([...recap].map(([, node, count]) => [node as string, Number(count)]));
    return { code, output, changed };
  }

  /** Starts `bramble ARGS` on the controller, with a client's key. */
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

  get clientKey(): string {
    return join(this.folder, 'keys', 'client.key');
  }

  get tokenFile(): string {
    return join(this.folder, 'keys', 'agent.token');
  }
}
