// A cluster of real server processes on loopback, which tests can kill, stop and restart individually.

import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { type Client, type ClusterStatus, connect } from '#core/index.ts';
import { type LocalServer, localServer, serverArguments } from '../../lab/local/servers.ts';
import { CheckedHistory } from './checked-history.ts';
import {
  eventually,
  freePort,
  type Running,
  type RunOptions,
  startBramble,
  temporaryFolder,
} from './processes.ts';
import { Relay } from './relay.ts';

export interface Member extends LocalServer {
  readonly relay: Relay | null;
  running: Running | null;
}

export interface ClusterOptions {
  /** Each server is reached through a relay, so that a test can cut or degrade links. */
  readonly relayed?: boolean;
  readonly run?: RunOptions;
  readonly flags?: readonly string[];
  /** The default is `--insecure`. */
  readonly keyFlags?: readonly string[];
}

export class Cluster {
  readonly members: Member[] = [];
  readonly #t: ExecutionContext;
  readonly #folder: string;
  /** The options for servers that are started from now on. */
  run: RunOptions;
  keyFlags: readonly string[];
  /** The one-way delay between two relayed servers. */
  delayMs: (a: Member, b: Member) => number = () => 0;
  readonly #options: ClusterOptions;
  /** Links that are cut, each `from>to`. */
  readonly #cut = new Set<string>();

  private constructor(t: ExecutionContext, options: ClusterOptions) {
    this.#t = t;
    this.#options = options;
    this.run = options.run ?? {};
    this.keyFlags = options.keyFlags ?? ['--insecure'];
    this.#folder = temporaryFolder(t);
  }

  static async start(t: ExecutionContext, count: number, options: ClusterOptions = {}): Promise<Cluster> {
    const cluster = new Cluster(t, options);
    for (let number = 1; number <= count; number++) await cluster.#make(`n${number}`);
    await Promise.all(cluster.members.map((member) => cluster.launch(member)));
    return cluster;
  }

  async #make(id: string): Promise<Member> {
    const server = localServer(this.#folder, id, await freePort());
    const relay = this.#options.relayed === true ? await Relay.open(this.#t, server.listen) : null;
    const member: Member = { ...server, address: relay?.address ?? server.address, relay, running: null };
    relay?.tap(({ direction, client, deliver }) => {
      const other = this.members.find((one) => one.listen === client);
      if (other === undefined) return 'pass';
      const link = direction === 'up' ? `${other.id}>${id}` : `${id}>${other.id}`;
      if (this.#cut.has(link)) return 'drop';
      const delayMs = this.delayMs(member, other);
      if (delayMs === 0) return 'pass';
      setTimeout(deliver, delayMs).unref();
      return 'drop';
    });
    this.members.push(member);
    return member;
  }

  /** From now on nothing that `from` sends reaches `to`. The other direction still works. */
  cut(from: Member, to: Member): void {
    this.#cut.add(`${from.id}>${to.id}`);
  }

  heal(): void {
    this.#cut.clear();
  }

  get addresses(): string[] {
    return this.members.map((member) => member.address);
  }

  /** The environment that points client commands at this cluster. */
  get environment(): Record<string, string> {
    return { BRAMBLE_SERVERS: this.addresses.join(), BRAMBLE_INSECURE: '1' };
  }

  /** Starts a server with the list of all members, and waits until it listens. */
  async launch(member: Member, flags?: readonly string[]): Promise<void> {
    await this.begin(member, flags).line(/"event":"listening"/);
  }

  /** Like `launch`, but does not wait. */
  begin(member: Member, flags?: readonly string[]): Running {
    const args = [...serverArguments(member, flags ? [] : this.members), ...this.keyFlags, ...(flags ?? [])];
    // A test run that is killed leaves no servers behind: they end with the pipe.
    const environment = { BRAMBLE_NEW_CLUSTER: '1', ...this.run.environment, BRAMBLE_PARENT_PIPE: '1' };
    const options = { ...this.run, environment, keepStdin: true };
    member.running = startBramble(this.#t, [...args, ...(this.#options.flags ?? [])], options);
    return member.running;
  }

  /** Starts another server, which sends its join request to the given servers. */
  async join(id: string, seeds: readonly string[] = this.addresses): Promise<Member> {
    const contacts = seeds.join(',');
    const member = await this.#make(id);
    await this.launch(member, ['--join', contacts]);
    return member;
  }

  async kill(member: Member): Promise<void> {
    member.running?.kill('SIGKILL');
    await member.running?.ended;
    member.running = null;
  }

  /** Sends SIGTERM and returns the exit code. */
  async stop(member: Member): Promise<number | null> {
    member.running?.kill('SIGTERM');
    const ended = await member.running?.ended;
    member.running = null;
    return ended?.code ?? null;
  }

  /** Stops a server cleanly if it runs, starts it, and waits until all members are reachable. */
  async restart(client: Client, member: Member): Promise<void> {
    if (member.running !== null) this.#t.is(await this.stop(member), 0);
    await this.launch(member);
    await this.until(client, `${member.id} is back`, ({ members }) => members.every((one) => one.reachable));
  }

  wipe(member: Member): void {
    rmSync(member.dataDir, { recursive: true, force: true });
  }

  member(id: string): Member {
    return this.members.find((member) => member.id === id) as Member;
  }

  /** Runs when the test ends, also when it fails. */
  atEnd(undo: () => Promise<void> | void): void {
    this.#t.teardown(undo);
  }

  async connect(timeoutMs = 30_000): Promise<Client> {
    const client = await connect({ servers: this.addresses, insecure: true, timeoutMs });
    // A client may be unable to close its session while the cluster shuts down. That must not delay the teardown.
    this.#t.teardown(() => Promise.race([client.close(), new Promise<void>((end) => setTimeout(end, 500))]));
    return client;
  }

  async leader(client: Client): Promise<Member> {
    let leader: string | null = null;
    await eventually(async () => {
      leader = (await client.status().catch(() => null))?.leader ?? null;
      return leader !== null && this.member(leader)?.running !== null;
    }, 'a leader');
    return this.member(leader as unknown as string);
  }

  async until(client: Client, what: string, holds: (status: ClusterStatus) => boolean): Promise<void> {
    let last: unknown = null;
    try {
      await eventually(async () => {
        const status = await client.status().catch((error: unknown) => void (last = error));
        if (status === undefined) return false;
        last = { leader: status.leader, term: status.term, members: status.members };
        return holds(status);
      }, what);
    } catch (error) {
      const said = this.members.map(({ id, running }) => `${id}: ${running?.stderr.slice(-1_500)}`);
      throw new Error(`${(error as Error).message}; last seen ${JSON.stringify(last)}\n${said.join('\n')}`);
    }
  }

  /** Checks that all running servers have the same files, and compares them with the acknowledged writes. */
  async verify(history: CheckedHistory, logs: readonly string[]): Promise<string> {
    const client = await this.connect();
    const running = this.members.filter((member) => member.running !== null);
    const summary = await history.verify(
      client,
      running.map(({ dataDir }) => dataDir),
    );
    this.#t.pass();
    return `${summary}, ${await this.verifyFiles(logs)}`;
  }

  /** Waits until the plain files of these logs, which are written in the background, match on all running servers. */
  async verifyFiles(logs: readonly string[]): Promise<string> {
    const running = this.members.filter((member) => member.running !== null);
    for (const log of logs) {
      await eventually(() => {
        const [first, ...others] = running.map(({ dataDir }) => readFileSync(join(dataDir, 'files', log)));
        return others.every((file) => file.equals(first as Buffer));
      }, `${log} is the same on ${running.length} servers`);
    }
    return `files identical on ${running.length} servers`;
  }
}

export interface Workload {
  readonly history: CheckedHistory;
  /** The longest time that an append without a lock took since the last call. */
  readonly slowestMs: () => number;
  /** Waits until more than `count` further appends are acknowledged. */
  progress(count: number): Promise<void>;
  stop(): Promise<readonly string[]>;
}

/** Starts clients that append, with and without a lock. `stop` returns the errors that reached their callers. */
export async function startWorkload(cluster: Cluster, clients: number): Promise<Workload> {
  const history = new CheckedHistory();
  const failures: string[] = [];
  let stopping = false;
  let slowest = 0;
  const first = await cluster.connect();
  await first.logs.create('open');
  cluster.atEnd(() => {
    stopping = true;
  });
  const worked = Array.from({ length: clients }, async (_, number) => {
    const client = await cluster.connect();
    while (!stopping) {
      const startedAt = performance.now();
      try {
        if (number % 2 === 0) await history.append(client, 'open');
        else
          await history.holding(client, { name: 'files', ttlMs: 10_000 }, async (lock) => {
            await history.append(client, 'file_0', { lock });
          });
      } catch (error) {
        failures.push(String(error));
      }
      if (number % 2 === 0) slowest = Math.max(slowest, performance.now() - startedAt);
      await new Promise((resolve) => setTimeout(resolve, 5));
    }
  });
  return {
    history,
    slowestMs: () => {
      const value = slowest;
      slowest = 0;
      return value;
    },
    progress(count) {
      const target = history.acknowledged + count;
      return eventually(() => history.acknowledged > target, 'the workload makes progress');
    },
    async stop() {
      stopping = true;
      await Promise.all(worked);
      return failures;
    },
  };
}
