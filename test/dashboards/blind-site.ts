// A cluster for the blind test's incidents. Unlike in a lab, nothing restarts a process, and each can be started with
// another key or environment.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type LocalServer, localServer, serverArguments } from '../../lab/local/servers.ts';
import {
  bramble,
  freePort,
  type Running,
  startBramble,
  startProgram,
  type Teardown,
  temporaryFolder,
} from '../support/processes.ts';
import { memoryFolder } from './memory-folder.ts';
import { startPrometheus } from './prometheus.ts';
import { type LabJson, Testbed } from './testbed.ts';

export type Part = 'server' | 'agent' | 'gateway' | 'exporter';

interface Changes {
  readonly keyFile?: string;
  readonly environment?: Readonly<Record<string, string>>;
}

interface Node extends LocalServer {
  readonly agent: string;
  readonly gateway: string;
  readonly exporter: string;
}

const freeAddress = async (): Promise<string> => `127.0.0.1:${await freePort()}`;

export class Site {
  readonly t: Teardown;
  readonly folder: string;
  readonly #nodes: Node[] = [];
  readonly #running = new Map<string, Running>();

  constructor(t: Teardown) {
    this.t = t;
    this.folder = memoryFolder(t);
  }

  get description(): LabJson {
    return {
      servers: this.#nodes,
      agents: this.#nodes.map(({ id, agent }) => ({ id, url: `http://${agent}` })),
      keyFile: join(this.folder, 'cluster.key'),
      tokenFile: join(this.folder, 'agent.token'),
    };
  }

  /** Starts a server and an agent on each node, and a Prometheus. */
  async open(size: number) {
    const { t, folder } = this;
    await bramble(t, ['key', 'new', this.description.keyFile]);
    writeFileSync(this.description.tokenFile, 'the-agent-token-of-the-blind-test\n', { mode: 0o600 });
    for (let number = 1; number <= size; number++) {
      const [agent, gateway, exporter] = [await freeAddress(), await freeAddress(), await freeAddress()];
      this.#nodes.push({ ...localServer(folder, `n${number}`, await freePort()), agent, gateway, exporter });
    }
    const parts = ['server', 'agent', 'exporter'] as const;
    await Promise.all(this.#nodes.flatMap(({ id }) => parts.map((part) => this.start(part, id))));
    await this.start('gateway', 'n1');
    const targets = temporaryFolder(t);
    for (const [file, part] of [
      ['agents', 'agent'],
      ['nodes', 'exporter'],
    ] as const) {
      const list = this.#nodes.map((node) => ({
        targets: [node[part]],
        labels: { cluster: 'bramble', node: node.id },
      }));
      writeFileSync(join(targets, `${file}-site.yml`), JSON.stringify(list));
    }
    const prometheus = await startPrometheus(t, targets, { isBlind: true });
    return { testbed: new Testbed(prometheus, folder, this.description), prometheus };
  }

  /** Starts a process without waiting for it. Only n1 has a gateway. */
  launch(
    part: Part,
    id: string,
    { keyFile = this.description.keyFile, environment = {} }: Changes = {},
  ): Running {
    const all = this.#nodes;
    const node = all.find((each) => each.id === id)!;
    const args = {
      server: [...serverArguments(node, all), '--allow-fault-injection'],
      gateway: [
        'gateway',
        '--open',
        '--listen',
        node.gateway,
        '--servers',
        `${all.map(({ address }) => address)}`,
      ],
      agent: [
        ...[
          'agent',
          '--node',
          id,
          '--listen',
          node.agent,
          '--server',
          node.address,
          '--data',
          `${node.dataDir}-agent`,
        ],
        ...['--agents', `${all.map(({ agent }) => agent)}`, '--token-file', this.description.tokenFile],
        ...(id === 'n1' ? ['--gateway', `http://${node.gateway}`] : []),
      ],
      // This machine's disks and clock are not the subject.
      exporter: ['--collector.disable-defaults', `--web.listen-address=${node.exporter}`],
    }[part];
    const running =
      part === 'exporter'
        ? startProgram(this.t, 'prometheus-node-exporter', args)
        : startBramble(this.t, [...args, '--key-file', keyFile], { environment });
    this.#running.set(`${part} ${id}`, running);
    return running;
  }

  async start(part: Part, id: string, changes?: Changes): Promise<void> {
    const running = this.launch(part, id, changes);
    await (part === 'exporter' ? running.errorLine(/Listening on/) : running.line(/listening/));
  }

  signal(part: Part, id: string, signal: NodeJS.Signals): void {
    this.#running.get(`${part} ${id}`)!.kill(signal);
  }

  async stop(part: Part, id: string, signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    this.signal(part, id, signal);
    await this.#running.get(`${part} ${id}`)!.ended;
  }

  /** Restarts a node's server and agent in an orderly way. */
  async restart(id: string, changes?: Changes): Promise<void> {
    await Promise.all([this.stop('server', id), this.stop('agent', id)]);
    await Promise.all([this.start('server', id, changes), this.start('agent', id, changes)]);
  }
}
