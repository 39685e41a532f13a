/**
 * The lab's local cluster: a server and an agent process for each node, and one gateway, on free ports and with their
 * own encryption key and agent token.
 *
 * Invariants: a process that exits unexpectedly is restarted, as by a service manager. All processes exit with the lab.
 */

import { randomBytes, randomInt } from 'node:crypto';
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import type { Socket } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { labApiToken } from '../../agent/console/lab-api-token.ts';
import { heldForMs } from '../../agent/faults/process.ts';
import { LAB_FOLDER_VARIABLE } from '../../agent/lab-variable.ts';
import { hmac } from '../../agent/token.ts';
import { main } from '../../cli/main.ts';
import { withJsonField } from '../../core/node/user-file.ts';
import { parseEntries, RIGHTS, readTokensFile } from '../../gateway/access/tokens.ts';
import type { Context } from '../../host/parsing/command.ts';
import { EXIT } from '../../host/process/exit.ts';
import { Child, type ChildOptions, StartError } from './child.ts';
import { labVariable } from './lab-command.ts';
import { freePorts, loadPorts, PORT_DEFAULT, savePorts } from './ports.ts';
import { type LocalServer, localServers, serverArguments } from './servers.ts';

const HOST = '127.0.0.1';
/** Delay before a process is restarted. */
const RESTART_MS = 1_000;
/** How many port ranges the lab tries if another program takes a port during startup. */
const PORT_TRIES = 5;
const PORTS_APART_MAX = 100;
const HOLD_POLL_MS = 100;

/** The gateway's port is this far above the first node's, as their defaults 7780 and 7710 are. */
const GATEWAY_PORT_OFFSET = 70;
const PORT_MAX = 65_535;

/** The content of lab.json. */
export interface LabDescription {
  readonly servers: readonly {
    readonly id: string;
    readonly address: string;
    readonly pid: number;
    readonly dataDir: string;
  }[];
  readonly agents: readonly { readonly id: string; readonly url: string; readonly pid: number }[];
  readonly gateway: { readonly url: string; readonly pid: number };
  readonly console: string;
  readonly keyFile: string;
  readonly tokenFile: string;
  readonly historyFile: string;
}

export interface ClusterOptions {
  readonly context: Context;
  readonly directory: string;
  /** The directory is kept while any process holds this pipe open. Null for a permanent directory. */
  readonly hold: Socket | null;
  readonly nodes: number;
  /** The first node's port, or null for the first free one. */
  readonly port: number | null;
  /** Additional flags for every agent. */
  readonly agentFlags?: readonly string[];
  /** Called with a message when a process exits or restarts, which makes lab.json outdated. */
  readonly onChange: (text: string) => void;
  /** Called when a server cannot be kept running. */
  readonly onFailure: (text: string) => void;
}

interface Node extends LocalServer {
  /** The agent's own folder. */
  readonly agentDir: string;
  readonly server: Child;
  readonly agent: Child;
}

interface ExitedProcess {
  readonly what: string;
  readonly child: Child;
  readonly agentDir: string | null;
  readonly how: string;
}

export class LabCluster {
  readonly #options: ClusterOptions;
  readonly keyFile: string;
  readonly tokenFile: string;
  /** The agent token, which authorizes fault injection. */
  readonly token = randomBytes(16).toString('hex');
  #nodes: readonly Node[] = [];
  #gateway: { readonly url: string; readonly child: Child } | null = null;
  #stopping = false;

  constructor(options: ClusterOptions) {
    this.#options = options;
    this.keyFile = join(options.directory, 'cluster.key');
    this.tokenFile = join(options.directory, 'agent.token');
  }

  get addresses(): string[] {
    return this.#nodes.map((node) => node.address);
  }

  /** The console URL of the first agent. The token is in the fragment, which browsers never send to a server. */
  get console(): string {
    return `http://${this.#nodes[0]?.address}/#token=${this.token}`;
  }

  /** The URL of the gateway, which requires no token. */
  get gateway(): string {
    return this.#gateway?.url ?? '';
  }

  describe(): LabDescription {
    const { directory } = this.#options;
    return {
      servers: this.#nodes.map(({ id, address, dataDir, server }) => ({
        id,
        address,
        pid: server.pid,
        dataDir,
      })),
      agents: this.#nodes.map(({ id, address, agent }) => ({ id, url: `http://${address}`, pid: agent.pid })),
      gateway: { url: this.gateway, pid: this.#gateway?.child.pid ?? 0 },
      console: this.console,
      keyFile: this.keyFile,
      tokenFile: this.tokenFile,
      historyFile: join(directory, 'history.jsonl'),
    };
  }

  /** Starts all processes, and resolves when they are listening. */
  async start(): Promise<void> {
    const { port, nodes, directory } = this.#options;
    const savedPorts = loadPorts(directory);
    let first = port ?? PORT_DEFAULT;
    let firstForGateway = Math.min(first + GATEWAY_PORT_OFFSET, PORT_MAX - nodes);
    for (let tries = 1; ; tries++) {
      const ports = savedPorts ?? (await freePorts(first, nodes));
      if (ports.length < nodes) throw new StartError('Too few ports are free; name others with --port');
      // Save the ports first: their file marks the keys in this folder as belonging to a lab.
      savePorts(directory, ports);
      await this.#makeKey();
      writeFileSync(this.tokenFile, `${this.token}\n`, { mode: 0o600 });
      this.#gateway = await this.#makeGateway(firstForGateway, ports);
      this.#nodes = localServers(directory, ports).map((server, _, all) => this.#node(server, all));
      const started = await Promise.allSettled(this.#children.map((child) => child.start()));
      const failed = started.flatMap((item) => (item.status === 'rejected' ? [item.reason as Error] : []));
      if (failed.length === 0) return;
      await Promise.all(this.#children.map((child) => child.stop()));
      const taken = failed.every((error) => error instanceof StartError && error.portTaken);
      // A server of a lab that was killed may still be closing its files.
      const mayBeClosing = savedPorts !== null && tries === 1;
      if (!(taken || mayBeClosing) || tries === PORT_TRIES) throw failed[0];
      // Use random offsets, so that two labs that start simultaneously do not collide again.
      if (taken && tries > 1) firstForGateway += 1 + randomInt(PORTS_APART_MAX);
      if (savedPorts !== null) {
        await sleep(RESTART_MS);
        continue;
      }
      // The servers may already have formed a cluster, which would look for them at the old ports.
      for (const { dataDir } of this.#nodes) rmSync(dataDir, { recursive: true, force: true });
      first = (ports.at(-1) as number) + 1 + randomInt(PORTS_APART_MAX);
    }
  }

  async stop(): Promise<void> {
    this.#stopping = true;
    // Stop the agents first, because they clear the active faults.
    await Promise.all([...this.#nodes.map((node) => node.agent.stop()), this.#gateway?.child.stop()]);
    await Promise.all(this.#nodes.map((node) => node.server.stop()));
  }

  get #children(): Child[] {
    const gateway = this.#gateway === null ? [] : [this.#gateway.child];
    return [...this.#nodes.flatMap(({ server, agent }) => [server, agent]), ...gateway];
  }

  /** `ports` are the nodes' ports. */
  async #makeGateway(first: number, ports: readonly number[]): Promise<{ url: string; child: Child }> {
    const free = await freePorts(first, ports.length + 1);
    const port = free.find((item) => !ports.includes(item));
    if (port === undefined) throw new StartError('No port is free for the gateway');
    const servers = ports.map((item) => `${HOST}:${item}`).join(',');
    const child = this.#child({
      what: 'gateway',
      logName: 'gateway',
      args: [
        ...['gateway', '--listen', `${HOST}:${port}`, '--servers', servers],
        ...['--key-file', this.keyFile, '--open', '--optional-tokens', this.#writeApiTokens()],
      ],
    });
    return { url: `http://${HOST}:${port}`, child };
  }

  /** Registers the console's API token, keeps those that the user has added, and returns their file. */
  #writeApiTokens(): string {
    const file = join(this.#options.directory, 'tokens.json');
    const bytes = existsSync(file) ? readTokensFile(file) : Buffer.from('{}');
    parseEntries(bytes, file, this.#options.context.output.message);
    const entry = { token: labApiToken(this.token, hmac), may: RIGHTS };
    writeFileSync(file, withJsonField(bytes, 'lab', entry), { mode: 0o600 });
    return file;
  }

  /** A process that is restarted when it exits. */
  #child(
    options: Pick<ChildOptions, 'what' | 'args' | 'env'> & { logName: string; agentDir?: string },
  ): Child {
    const { context, directory, hold } = this.#options;
    const { what, logName, agentDir = null } = options;
    const logFile = join(directory, `${logName}.log`);
    const onEnd = (how: string): void => void this.#restart({ what, child, agentDir, how });
    const child = new Child({ ...options, entry: context.entry, hold, logFile, onEnd });
    return child;
  }

  #node(local: LocalServer, all: readonly LocalServer[]): Node {
    const { id, address } = local;
    const agentDir = `${local.dataDir}-agent`;
    const agents = all.map((each) => each.address).join(',');
    const args = [...serverArguments(local, all), '--key-file', this.keyFile, '--allow-fault-injection'];
    if (all.length === 1) args.push('--new-cluster');
    const server = this.#child({ what: `server ${id}`, logName: id, args, agentDir });
    // Only the first node's agent exports the gateway's metrics.
    const gateway = [local === all[0] ? '--gateway' : '--console-gateway', this.gateway];
    const agent = this.#child({
      what: `agent of ${id}`,
      args: [
        ...['agent', '--node', id, '--listen', address, '--server', address, '--agents', agents],
        ...['--key-file', this.keyFile, '--token-file', this.tokenFile, '--data', agentDir],
        ...gateway,
        ...(this.#options.agentFlags ?? []),
      ],
      env: { ...labVariable(), [LAB_FOLDER_VARIABLE]: this.#options.directory },
      logName: `${id}-agent`,
    });
    return { ...local, agentDir, server, agent };
  }

  /** Restarts a process. A server that a fault killed stays down until the hold file in `agentDir` expires. */
  async #restart(ended: ExitedProcess): Promise<void> {
    const { what, child, agentDir, how } = ended;
    if (this.#stopping) return;
    this.#options.onChange(`${what} ended ${how}; restarting it`);
    await sleep(RESTART_MS);
    while (agentDir !== null && !this.#stopping && (await heldForMs(agentDir)) > 0) await sleep(HOLD_POLL_MS);
    if (this.#stopping) return;
    try {
      await child.start();
      this.#options.onChange(`${what} is up again, pid ${child.pid}`);
    } catch (error) {
      // The process can also be killed while it starts.
      if (error instanceof StartError && error.signal !== null)
        await this.#restart({ ...ended, how: `by ${error.signal}` });
      else if (!this.#stopping) this.#options.onFailure((error as Error).message);
    }
  }

  async #makeKey(): Promise<void> {
    if (existsSync(this.keyFile)) return;
    const { context } = this.#options;
    const quiet = { ...context.output, message: () => {}, onClosed: () => {} };
    const exit = await main(['key', 'new', this.keyFile], { ...context, output: quiet });
    if (exit !== EXIT.fine) throw new Error(`Cannot create the key ${this.keyFile}`);
  }
}
