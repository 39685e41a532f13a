// Three real servers at each stated limit: their memory, the longest turn of their event loops, what snapshots write,
// and how long a restart takes. The figures are printed. Times depend on the machine, so only sizes are asserted.
// A release checks only the limit of values. `npm run bench:limits` measures everything.

import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { RECORD_BYTES_MAX, VALUE_BYTES_MAX } from '#core/base/limits.ts';
import type { Client } from '#core/index.ts';
import { REPLAY_COST_MAX } from '#core/server/replica/snapshots/snapshot-schedule.ts';
import { Cluster, type Member } from '../support/cluster.ts';
import { eventually, startBramble, temporaryFolder } from '../support/processes.ts';
import { isSearch } from '../support/scale.ts';
import type { Probed } from './limits/probe.ts';
import { LARGE_VALUES, LOADS, nameOf, STATES, writeLog, writeState } from './limits/states.ts';

const PEAK_MB_MAX = 600;
/** Each report renews this timeout, so that it ends a phase that hangs, and not a test on a slow machine. */
const PHASE_MS_MAX = 900_000;
const run = {
  environment: { NODE_OPTIONS: `--import ${new URL('limits/probe.ts', import.meta.url)}` },
  // On a busy machine, loading the largest state and replaying the longest log take more than a minute.
  waitTimeoutMs: 600_000,
};

/** Declares a test that only the whole measurement runs. */
function measurement(title: string, run: (t: ExecutionContext) => Promise<void>): void {
  if (isSearch) test.serial(title, run);
}

async function probe({ running }: Member): Promise<Probed> {
  const lines = (): string[] => running?.stderr.match(/(?<=^probed ).*(?=\n)/gm) ?? [];
  const before = lines().length;
  running?.kill('SIGUSR2');
  await eventually(() => lines().length > before, 'the probe reports');
  return JSON.parse(lines().at(-1) as string) as Probed;
}

/** Runs `work` for the numbers below `count`, `width` at a time. */
async function inParallel(
  count: number,
  width: number,
  work: (at: number) => Promise<unknown>,
): Promise<void> {
  let next = 0;
  const worker = async (): Promise<void> => {
    while (next < count) await work(next++);
  };
  await Promise.all(Array.from({ length: width }, worker));
}

class Bench {
  readonly #t: ExecutionContext;
  readonly cluster: Cluster;
  readonly client: Client;
  peakMb = 0;

  constructor(t: ExecutionContext, cluster: Cluster, client: Client) {
    this.#t = t;
    this.cluster = cluster;
    this.client = client;
  }

  static async start(t: ExecutionContext, name: keyof typeof STATES): Promise<Bench> {
    const cluster = await Cluster.start(t, 3, { run });
    const founder = await cluster.connect();
    await cluster.until(founder, 'all servers vote', ({ members, servers }) => {
      const knowsAll = servers.every(
        ({ status }) => status?.members.filter(({ voter }) => voter).length === 3,
      );
      return (
        knowsAll && members.every(({ durableIndex, commitIndex }) => durableIndex >= Math.max(3, commitIndex))
      );
    });
    await founder.close();
    await Promise.all(cluster.members.map((member) => cluster.stop(member)));
    await writeState(
      cluster.members.map(({ dataDir }) => dataDir),
      STATES[name](),
    );
    await Promise.all(cluster.members.map((member) => cluster.launch(member)));
    const client = await cluster.connect(60_000);
    await client.logs.create('bulk');
    return new Bench(t, cluster, client);
  }

  /** Prints each running server's peak memory so far, and its longest turn since the last report. */
  async report(phase: string): Promise<void> {
    const leader = await this.cluster.leader(this.client);
    const figures: string[] = [];
    for (const member of this.cluster.members.filter(({ running }) => running !== null)) {
      const { peakMb, stallMs } = await probe(member);
      this.peakMb = Math.max(this.peakMb, peakMb);
      figures.push(`${member.id}${member === leader ? ' (leader)' : ''} ${peakMb} MB, ${stallMs} ms`);
    }
    this.#t.log(`${phase}: ${figures.join('; ')}`);
    this.#t.timeout(PHASE_MS_MAX);
  }

  async metric({ id }: Member, name: string): Promise<number> {
    const { servers } = await this.client.status();
    const metrics = servers.find(({ status }) => status?.node === id)?.status?.metrics;
    return metrics?.find((metric) => metric.name === name)?.value ?? Number.NaN;
  }

  async backUp(count: number): Promise<void> {
    const folder = temporaryFolder(this.#t);
    const flags = ['--insecure', '--servers', this.cluster.addresses.join(','), '--timeout', '2m'];
    await inParallel(count, 2, async (at) => {
      const { code, stderr } = await startBramble(this.#t, ['backup', join(folder, `${at}`), ...flags]).ended;
      this.#t.is(code, 0, stderr);
    });
  }

  /** Stops a follower while `meanwhile` runs, and prints how long it takes to respond after its restart. */
  async restartFollower(meanwhile: () => Promise<void>): Promise<Member> {
    const leader = await this.cluster.leader(this.client);
    const follower = this.cluster.members.find((member) => member !== leader) as Member;
    await this.cluster.kill(follower);
    await meanwhile();
    const startedAt = performance.now();
    await this.cluster.begin(follower).errorLine(/the leader is/);
    const seconds = ((performance.now() - startedAt) / 1_000).toFixed(1);
    this.#t.log(`restart: ${seconds} s, ${(await probe(follower)).peakMb} MB`);
    return follower;
  }
}

for (const name of ['values', 'keys', 'sessions', 'grants', 'logs', 'idempotency keys'] as const) {
  const declare: typeof measurement = name === 'values' ? test.serial : measurement;
  declare(`${name}: memory during backups and while a follower installs a snapshot`, async (t) => {
    t.timeout(PHASE_MS_MAX);
    const bench = await Bench.start(t, name);
    const { client } = bench;
    await bench.report('start');
    await bench.backUp(4);
    await bench.report('backups');
    const follower = await bench.restartFollower(async () => {
      // The worst case for the follower: it has all values, and none of them is current.
      if (name === 'values')
        await inParallel(LARGE_VALUES, 8, (at) => client.kv.put(nameOf(at), 'w'.repeat(VALUE_BYTES_MAX)));
      else await inParallel(80, 4, () => client.append('bulk', new Uint8Array(RECORD_BYTES_MAX)));
    });
    await follower.running?.errorLine(/installed a snapshot/);
    await bench.report('transfer');
    t.true(bench.peakMb < PEAK_MB_MAX, `${bench.peakMb} MB`);
  });
}

measurement('values: tiny writes cause no snapshot, and a restart replays them', async (t) => {
  t.timeout(PHASE_MS_MAX);
  const writes = Number(process.env.BRAMBLE_TEST_WRITES ?? 110_000);
  const bench = await Bench.start(t, 'values');
  const { client, cluster } = bench;
  const leader = await cluster.leader(client);
  // The reserve grows once, to the size of the state.
  for (let before = -1, now = 0; now !== before; now = await bench.metric(leader, 'disk_bytes_written')) {
    before = now;
    await new Promise((resolve) => setTimeout(resolve, 1_000));
  }
  await bench.report('start');
  const before = await bench.metric(leader, 'disk_bytes_written');
  await inParallel(writes, 200, (at) => client.kv.put('tiny', `${at}`));
  await bench.report(`${writes} tiny writes`);
  const follower = await bench.restartFollower(async () => {});
  const writtenMb = ((await bench.metric(leader, 'disk_bytes_written')) - before) / 1e6;
  t.log(`written: ${writtenMb.toFixed(1)} MB`);
  t.is(await bench.metric(leader, 'snapshots'), 0);
  await cluster.until(
    client,
    'the follower catches up',
    ({ members }) => new Set(members.map((one) => one.appliedIndex)).size === 1,
  );
  t.notRegex(follower.running?.stderr ?? '', /fetching a snapshot/);
  t.true(bench.peakMb < PEAK_MB_MAX, `${bench.peakMb} MB`);
});

/** A single stopped server with this state. `restart` prints what its start takes. */
async function stoppedServer(t: ExecutionContext, name: keyof typeof STATES) {
  t.timeout(PHASE_MS_MAX);
  const cluster = await Cluster.start(t, 1, { run });
  const [server] = cluster.members as [Member];
  await cluster.stop(server);
  await writeState([server.dataDir], STATES[name]());
  const restart = async (entries: number): Promise<number> => {
    const startedAt = performance.now();
    await cluster.launch(server);
    const seconds = ((performance.now() - startedAt) / 1_000).toFixed(1);
    const { peakMb, cpuS } = await probe(server);
    t.log(`restart with ${entries} entries: ${seconds} s, ${cpuS} s of CPU, ${peakMb} MB`);
    return peakMb;
  };
  return { cluster, dataDir: server.dataDir, restart };
}

for (const name of ['values', 'all limits'] as const) {
  measurement(`${name}: a restart without a log`, async (t) => {
    const { cluster, restart } = await stoppedServer(t, name);
    await restart(0);
    t.not(await (await cluster.connect(60_000)).kv.get(nameOf(0)), null);
  });

  for (const [load, operationAt] of Object.entries(LOADS)) {
    // A load at all limits takes minutes, so only those with the most entries and the most memory run there.
    if (name === 'all limits' && load !== 'tiny puts' && load !== 'transactions of appends') continue;
    measurement(
      `${name}: with the longest log of ${load}, offline tools fit where the server does`,
      async (t) => {
        const { dataDir, restart } = await stoppedServer(t, name);
        // Beside many items, the snapshot schedule allows half as much.
        const costMax = name === 'values' ? REPLAY_COST_MAX : REPLAY_COST_MAX / 2;
        const entries = await writeLog(dataDir, operationAt, { costMax });
        const file = join(temporaryFolder(t), 'backup');
        const peakOf = async (command: string, directory: string): Promise<number> => {
          const { code, stderr } = await startBramble(t, [command, file, '--data', directory], run).ended;
          t.is(code, 0, stderr);
          const { peakMb, cpuS } = JSON.parse(/^probed (.*)/m.exec(stderr)?.[1] ?? '') as Probed;
          t.log(`${command}: ${cpuS} s of CPU, ${peakMb} MB`);
          return peakMb;
        };
        const toolsMb = Math.max(
          await peakOf('backup', dataDir),
          await peakOf('restore', `${file}.restored`),
        );
        // The moments of garbage collections move each peak, so one restart may need much less than a server can.
        t.true(toolsMb <= Math.max(PEAK_MB_MAX, 1.1 * (await restart(entries))));
      },
    );
  }
}

measurement(
  'values: a log as large as the state, as release 0.9.0 left it, is replayed and then compacted',
  async (t) => {
    const { cluster, dataDir, restart } = await stoppedServer(t, 'values');
    const entries = await writeLog(dataDir, LOADS['tiny puts'], { costMax: Number.POSITIVE_INFINITY });
    t.true((await restart(entries)) < PEAK_MB_MAX);
    t.is((await (await cluster.connect()).kv.get('tiny'))?.value, `${entries - 1}`);
    await eventually(() => readdirSync(join(dataDir, 'wal')).length <= 2, 'a snapshot replaces the log');
  },
);

measurement('all limits: three servers answer, are backed up, and take a follower back', async (t) => {
  t.timeout(PHASE_MS_MAX);
  const bench = await Bench.start(t, 'all limits');
  await bench.report('start');
  await bench.backUp(1);
  await bench.report('backup');
  await bench.restartFollower(async () => void (await bench.client.kv.put('tiny', 'x')));
  t.is((await bench.client.kv.get('tiny'))?.value, 'x');
});
