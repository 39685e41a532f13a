// What the nodes of a cluster run beside their servers: a service with a folder, the workers of a queue, and a command
// that holds a lock. An upgrade restarts the first two with another program, as it restarts their units.

import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import type { Client } from '#core/index.ts';
import { writeFiles } from '../cli/folder/support.ts';
import type { Cluster } from '../support/cluster.ts';
import { collect } from '../support/collect.ts';
import { eventually, type Running, startBramble, temporaryFolder } from '../support/processes.ts';
import type { Program } from '../support/releases.ts';

/** Counts in its file, and prints each number once it has written it. */
const SERVICE = `cd "$0"; trap 'stop=1' TERM; count=$(tail -n 1 numbers)
while [ -z "$stop" ]; do count=$((count + 1)); echo $count >>numbers; echo $count; sleep 0.2; done`;
const JOBS_PER_STEP = 4;

const upTo = (count: number): number[] => Array.from({ length: count }, (_, at) => at + 1);
const sorted = (lines: readonly (string | null)[]): number[] => lines.map(Number).sort((a, b) => a - b);

export class Units {
  readonly #t: ExecutionContext;
  readonly #cluster: Cluster;
  readonly #client: Client;
  readonly #folder: string;
  /** The running units by node. */
  readonly #services = new Map<string, Running>();
  readonly #workers = new Map<string, Running>();
  /** Every candidate of the service that has ever run. */
  readonly #candidates: Running[] = [];
  readonly #holder: Running;
  #jobs = 0;

  private constructor(t: ExecutionContext, cluster: Cluster, client: Client, program: Program) {
    this.#t = t;
    this.#cluster = cluster;
    this.#client = client;
    this.#folder = temporaryFolder(t);
    this.#holder = this.#start(program, 'lock held --ttl 30s');
  }

  static async start(
    t: ExecutionContext,
    cluster: Cluster,
    client: Client,
    program: Program,
  ): Promise<Units> {
    const units = new Units(t, cluster, client, program);
    await units.#holder.line(/^\d+$/);
    await client.logs.create('jobs');
    writeFiles(join(units.#folder, 'n1'), { numbers: '0\n' });
    await units.#run(program, 'folder init counter', join(units.#folder, 'n1'));
    for (const { id } of cluster.members) await units.restart(id, program);
    return units;
  }

  #start({ entry }: Program, line: string, ...more: string[]): Running {
    return startBramble(this.#t, [...line.split(' '), ...more], {
      entry,
      environment: this.#cluster.environment,
    });
  }

  async #run(program: Program, line: string, ...more: string[]): Promise<void> {
    const { code, stderr } = await this.#start(program, line, ...more).ended;
    this.#t.is(code, 0, stderr);
  }

  get #written(): number[] {
    return sorted(this.#candidates.flatMap(({ stdout }) => stdout.match(/^\d+$/gm) ?? []));
  }

  async #stop(id: string): Promise<void> {
    for (const unit of [this.#workers.get(id), this.#services.get(id)].filter((each) => each !== undefined)) {
      this.#t.false(unit.hasEnded, `a unit on ${id} has ended: ${unit.stderr}`);
      unit.kill('SIGTERM');
      await unit.ended;
    }
  }

  #startWorker(id: string, program: Program): void {
    const line = `work jobs --client-name ${id} --ttl 30s --name copy --results results -- sh -c`;
    this.#workers.set(id, this.#start(program, line, 'sleep 0.3; cat'));
  }

  #joined(): Promise<void> {
    return eventually(async () => {
      const lock = await this.#client.locks.find('counter');
      const [queue] = await this.#client.queues.list('jobs');
      const candidates = lock === null ? 0 : 1 + lock.waiters.length;
      return candidates === this.#services.size && (queue?.workers.length ?? 0) === this.#workers.size;
    }, 'all units have joined');
  }

  /** Restarts a node's units while jobs run, and waits until the service writes again. */
  async restart(id: string, program: Program): Promise<void> {
    const jobs = upTo(JOBS_PER_STEP).map(() => ({ append: 'jobs', data: `${++this.#jobs}` }));
    await this.#client.write(jobs);
    await this.#stop(id);
    const folder = join(this.#folder, id);
    mkdirSync(folder, { recursive: true });
    const line = `elect counter --client-name ${id} --ttl 30s --folder`;
    const candidate = this.#start(program, line, folder, '--', 'sh', '-c', SERVICE, folder);
    this.#candidates.push(candidate);
    this.#services.set(id, candidate);
    this.#startWorker(id, program);
    await this.#joined();
    const count = this.#written.length;
    await eventually(() => this.#written.length > count, 'the service writes');
  }

  /** The lock has its first fencing token, each job has one result, and the last save has every number once. */
  async finish(program: Program): Promise<void> {
    const t = this.#t;
    await this.#client.queues.wait('jobs', 'copy');
    t.deepEqual(
      sorted((await collect(this.#client.tail('results'))).map(({ text }) => text)),
      upTo(this.#jobs),
    );

    for (const id of this.#services.keys()) await this.#stop(id);
    const written = this.#written;
    t.deepEqual(written, upTo(written.length));
    await this.#run(program, 'folder export counter', join(this.#folder, 'export'));
    t.is(readFileSync(join(this.#folder, 'export/numbers'), 'utf8'), `${[0, ...written].join('\n')}\n`);

    t.false(this.#holder.hasEnded, this.#holder.stderr);
    await this.#client.kv.put('held', 'x', { token: { lock: 'held', token: Number(this.#holder.stdout) } });
  }
}
