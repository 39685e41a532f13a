// A rolling upgrade from the real program of the previous release, while clients of both programs run the full workload.

import { cpSync } from 'node:fs';
import { basename, join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { CLUSTER_VERSION_MIN } from '#core/base/cluster-version.ts';
import { RECORD_BYTES_MAX } from '#core/base/limits.ts';
import type { Client } from '#core/index.ts';
import { Cluster, type Member } from '../support/cluster.ts';
import {
  bramble,
  eventually,
  freePort,
  startServer,
  temporaryFolder,
  WAIT_TIMEOUT_MS,
} from '../support/processes.ts';
import { CURRENT, type Program } from '../support/releases.ts';
import { type Acknowledged, verify, Worker } from './full-workload.ts';
import { Units } from './release-units.ts';

export interface Backup {
  readonly file: string;
  readonly acknowledged: readonly Acknowledged[];
}

export class Upgrade {
  readonly cluster: Cluster;
  readonly #t: ExecutionContext;
  readonly #old: Program;
  readonly #client: Client;
  readonly #workers: Worker[] = [];
  #version: number;

  private constructor(t: ExecutionContext, old: Program, cluster: Cluster, client: Client, version: number) {
    this.#t = t;
    this.#old = old;
    this.cluster = cluster;
    this.#client = client;
    this.#version = version;
  }

  /** Bootstraps a cluster with the previous release at cluster version `version`, and starts the workload. */
  static async start(t: ExecutionContext, old: Program, version = old.version): Promise<Upgrade> {
    const run = { entry: old.entry, environment: { BRAMBLE_CLUSTER_VERSION_MAX: `${version}` } };
    const cluster = await Cluster.start(t, 3, { run, flags: ['--files', '2'] });
    const upgrade = new Upgrade(t, old, cluster, await connect(t, old, cluster.addresses), version);
    await cluster.leader(upgrade.#client);
    // Its servers then support a higher version, as after an earlier upgrade that nobody has followed with a raise.
    cluster.run = { entry: old.entry };
    if (version < old.version)
      for (const member of cluster.members) await cluster.restart(upgrade.#client, member);
    await upgrade.#startWorker(old);
    await upgrade.expectVersion(version);
    return upgrade;
  }

  async #startWorker(program: Program): Promise<void> {
    const client = await connect(this.#t, program, this.cluster.addresses);
    const worker = new Worker(client, program.name);
    this.#workers.push(worker);
    this.#t.teardown(() => void worker.stop());
  }

  /** Today's library joins the workload at the first version that it supports. */
  async expectVersion(version: number): Promise<void> {
    const has = async ({ id }: Member) => (await this.#number(id, 'cluster_version')) === version;
    for (const member of this.cluster.members)
      await eventually(() => has(member), `${member.id} is at version ${version}`);
    this.#version = version;
    if (this.#workers.length === 1 && version >= CLUSTER_VERSION_MIN) await this.#startWorker(CURRENT);
    await this.work();
  }

  startUnits(): Promise<Units> {
    return Units.start(this.#t, this.cluster, this.#client, this.#old);
  }

  get #acknowledged(): Acknowledged[] {
    return this.#workers.map((worker) => worker.acknowledged);
  }

  /** Waits until each worker has run one whole round from now on. */
  async work(): Promise<void> {
    const targets = this.#acknowledged.map(({ rounds }) => rounds + 2);
    const isDone = () => this.#acknowledged.every(({ rounds }, at) => rounds >= (targets[at] as number));
    await this.#explained(eventually(isDone, 'a round of the workload'));
  }

  /** Adds the end of each server's log to a failure. */
  async #explained(step: Promise<void>): Promise<void> {
    await step.catch((error: Error) => {
      const logs = this.cluster.members.map(({ id, running }) => `${id}: ${running?.stderr.slice(-1_500)}`);
      throw new Error([error.message, ...logs].join('\n'));
    });
  }

  async #number(id: string, name: string): Promise<number> {
    const { servers } = await this.#client.status();
    const status = servers.find((server) => server.status?.node === id)?.status;
    return status?.metrics.find((metric) => metric.name === name)?.value ?? -1;
  }

  async #caughtUp({ id }: Member): Promise<void> {
    const index = await this.#number((await this.cluster.leader(this.#client)).id, 'commit_index');
    await this.cluster.until(this.#client, `${id} has caught up`, ({ members }) =>
      members.some((one) => one.id === id && one.voter && one.reachable && one.appliedIndex >= index),
    );
  }

  /** Stops a server, and starts `program` on its data directory. */
  async replace(id: string, program: Program, how: 'stop' | 'kill' | 'miss-a-snapshot'): Promise<void> {
    const { cluster } = this;
    const member = cluster.member(id);
    if (how === 'kill') await cluster.kill(member);
    else this.#t.is(await cluster.stop(member), 0);
    if (how === 'miss-a-snapshot') await this.#compactLeader();
    cluster.run = { entry: program.entry };
    await cluster.launch(member);
    await this.#caughtUp(member);
    if (how === 'miss-a-snapshot') this.#t.regex(member.running?.stderr ?? '', /installed a snapshot/);
    await this.work();
  }

  /** Appends records of the largest size until the leader has taken a snapshot. */
  async #compactLeader(): Promise<void> {
    await this.work();
    const client = this.#client;
    const running = this.cluster.members.filter((member) => member.running !== null);
    const direct = await connect(
      this.#t,
      CURRENT,
      running.map(({ address }) => address),
    );
    const index = Math.max(...(await direct.status()).members.map(({ commitIndex }) => commitIndex));
    await client.logs.create('bulk');
    const record = new Uint8Array(RECORD_BYTES_MAX).fill(1);
    for (;;) {
      // Both running servers count, because the leader may change.
      const indexes = (await direct.status()).servers.map(
        ({ status }) => status?.metrics.find(({ name }) => name === 'snapshot_index')?.value ?? 0,
      );
      if (Math.min(...indexes) > index) break;
      await client.append('bulk', record);
    }
    await client.logs.delete('bulk');
  }

  /** Also waits for the cluster version `version`, since a leader may lose its term before it has raised it. */
  async lead(id: string, version = this.#version): Promise<void> {
    await eventually(async () => {
      await this.#client.members.transferLeader(id).catch(() => {});
      const leads = (await this.cluster.leader(this.#client)).id === id;
      return leads && (await this.#number(id, 'cluster_version')) === version;
    }, `${id} leads`);
    await this.work();
  }

  async #run(program: Program, ...words: string[]) {
    const servers = this.cluster.addresses.join();
    const environment = { BRAMBLE_SERVERS: servers, BRAMBLE_INSECURE: '1', BRAMBLE_TIMEOUT: '60s' };
    return bramble(this.#t, words, { entry: program.entry, environment });
  }

  async #output(program: Program, ...words: string[]): Promise<string> {
    const { code, stdout, stderr } = await this.#run(program, ...words);
    this.#t.is(code, 0, `${program.name}: ${words.join(' ')}: ${stderr}`);
    return stdout.toString();
  }

  /** Writes with each program's command line, and reads with the other's. */
  async useCommandLines(): Promise<void> {
    const t = this.#t;
    for (const [writer, reader] of [
      [this.#old, CURRENT],
      [CURRENT, this.#old],
    ] as const) {
      const text = `${writer.name} ${this.#acknowledged[0]?.rounds} ${'x'.repeat(1_500)}`;
      await this.#output(writer, 'kv', 'put', 'command-line', text);
      t.is((await this.#output(reader, 'kv', 'get', 'command-line')).trim(), text);
      const offset = await this.#output(writer, 'append', 'file_0', text, '--lock', 'files');
      t.is((await this.#output(reader, 'read', 'file_0', '--from', offset.trim())).trim(), text);
      await this.#output(writer, 'lock', 'job', '--ttl', '60s', '--', 'true');
      t.regex(await this.#output(reader, 'status'), /^n3 .* yes$/m);
      t.regex(await this.#output(reader, 'log', 'list'), /file_0/);
      const [lease = ''] = (await this.#output(writer, 'lease', 'acquire', 'leased', '--ttl', '5m')).split(
        ' ',
      );
      await this.#output(reader, 'lease', 'renew', lease);
      await this.#output(reader, 'lease', 'release', lease);
    }
  }

  async expectRaiseRefused(): Promise<void> {
    this.#t.like(await this.#t.throwsAsync(this.#client.members.raiseVersion()), { definite: true });
    this.#t.is(await this.#number('n1', 'cluster_version'), this.#old.version);
  }

  /** A lock, a lease and an idempotency key from before the raise are still valid after it. */
  async raise(): Promise<void> {
    const t = this.#t;
    const client = await connect(this.#t, this.#old, this.cluster.addresses);
    const lock = await client.lock('across', { ttlMs: 300_000 });
    const add = () => client.kv.add('across', 1, { idempotencyKey: 'across' });
    const leased = await client.leases.acquire('leased-across', { ttlMs: 300_000 });
    await add();
    // The raise is refused while a busy server is late with its heartbeat.
    await eventually(
      async () => (await this.#run(CURRENT, 'cluster-version', 'raise')).code === 0,
      'the raise',
    );
    await this.expectVersion(CURRENT.version);
    await client.kv.put('held', 'x', { lock });
    await lock.release();
    t.is((await add()).value, 1);
    for (const { leases } of [client, this.#client])
      t.is((await leases.renew(leased.lease)).token, leased.token);
    await client.leases.release(leased.lease);
    await this.work();
  }

  async expectRollbackRefused(id: string): Promise<void> {
    const { cluster } = this;
    const member = cluster.member(id);
    this.#t.is(await cluster.stop(member), 0);
    cluster.run = { entry: this.#old.entry };
    const { code, stderr } = await cluster.begin(member).ended;
    this.#t.not(code, 0);
    this.#t.regex(stderr, /install the newer program again/);
    cluster.run = {};
    await cluster.launch(member);
    await this.#caughtUp(member);
  }

  async backUp(program: Program): Promise<Backup> {
    const backup = { file: join(temporaryFolder(this.#t), 'backup'), acknowledged: this.#acknowledged };
    await this.#output(program, 'backup', backup.file);
    return backup;
  }

  /** Kills a server of the previous release, and backs up a copy of its directory with the current program. */
  async backUpDirectory(id: string): Promise<Backup> {
    const folder = temporaryFolder(this.#t);
    const backup = { file: join(folder, 'backup'), acknowledged: this.#acknowledged };
    const member = this.cluster.member(id);
    await this.#caughtUp(member);
    await this.cluster.kill(member);
    const filter = (path: string) => !basename(path).startsWith('lock');
    cpSync(member.dataDir, join(folder, 'data'), { recursive: true, verbatimSymlinks: true, filter });
    await this.#output(CURRENT, 'backup', backup.file, '--data', join(folder, 'data'));
    return backup;
  }

  async expectRestores({ file, acknowledged }: Backup, program: Program): Promise<void> {
    const dataDir = join(temporaryFolder(this.#t), 'data');
    const listen = `127.0.0.1:${await freePort()}`;
    await this.#output(program, 'restore', file, '--data', dataDir, '--listen', listen);
    const server = await startServer(this.#t, { dataDir, listen, entry: program.entry });
    const client = await connect(this.#t, CURRENT, [listen]);
    await verifySettled(client, acknowledged);
    await client.close();
    await server.kill();
  }

  /** Ends the workload, and checks each server's own replica. */
  async finish(): Promise<void> {
    await Promise.all(this.#workers.map((worker) => worker.stop()));
    const acknowledged = this.#acknowledged;
    const isTrimmed = async () =>
      (await this.#client.logs.list()).every(
        ({ name, start, count }) => !name.endsWith('-retained') || count < 12 || start > 0,
      );
    await eventually(isTrimmed, 'retention has trimmed its logs');
    for (const member of this.cluster.members) {
      await this.#caughtUp(member);
      await verifySettled(await connect(this.#t, CURRENT, [member.address]), acknowledged);
      this.#t.true((await this.#number(member.id, 'internal-errors')) <= 0);
    }
    await this.cluster.verifyFiles([`${this.#old.name}-plain`, 'current-plain', 'current-guarded']);
    this.#t.log(acknowledged.map(({ name, rounds }) => `${name}: ${rounds} rounds`).join(', '));
  }
}

async function connect(t: ExecutionContext, program: Program, servers: readonly string[]): Promise<Client> {
  const client = await program.connect({ servers, insecure: true, timeoutMs: WAIT_TIMEOUT_MS });
  // The servers may be gone by then, and nothing needs the session to be closed.
  t.teardown(() => void client.close().catch(() => {}));
  return client;
}

/** Retention may still trim a log between the listing and the read. */
async function verifySettled(client: Client, acknowledged: readonly Acknowledged[]): Promise<void> {
  const isVerified = () =>
    verify(client, acknowledged).then(
      () => true,
      (error: { reason?: string }) => (error.reason === 'trimmed-away' ? false : Promise.reject(error)),
    );
  await eventually(isVerified, 'retention has settled');
}
