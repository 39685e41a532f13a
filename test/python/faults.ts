// Python processes contend for locks and append behind nginx and HAProxy, while proxies, gateways and the leader are
// killed, restarted and stopped. `bramble check` judges their history, which includes how long each believed in a lock.

import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ExecutionContext } from 'ava';
import type { Client } from '#core/index.ts';
import { Cluster } from '../support/cluster.ts';
import { Fleet } from '../support/gateways.ts';
import { bramble, eventually, type Running, startProgram } from '../support/processes.ts';
import { pythonFolder } from '../support/python.ts';
import { ReverseProxy } from './proxy.ts';

export interface FaultsOptions {
  /** `fork` stands for three processes. */
  readonly programs: readonly ('threads' | 'asyncio' | 'fork')[];
  readonly locks: number;
  /** Each kind of target gets each kind of fault at least once, however short this is. */
  readonly seconds: number;
  /** The longest quiet time between two faults of one kind of target. */
  readonly quietMs: number;
}

const TTL_S = 3;
/** The first stall is shorter than the TTL, and others are longer. */
const STALLS_MS = [1_500, 4_000, 500, 7_000];

interface Target {
  readonly running: Running;
  launch(): Promise<void>;
}

interface Line {
  readonly op: string;
  readonly key: string;
  readonly arg: { readonly data?: string };
  readonly code?: number | null;
}

async function stall(running: Running, durationMs: number): Promise<void> {
  running.kill('SIGSTOP');
  await sleep(durationMs);
  running.kill('SIGCONT');
}

/** Injects faults into one kind of target, one at a time. Resolves to their number. */
async function inject(options: FaultsOptions, targetOf: (count: number) => Promise<Target>): Promise<number> {
  const until = performance.now() + options.seconds * 1_000;
  let count = 0;
  for (; count < 3 || performance.now() < until; count++) {
    await sleep(options.quietMs * Math.random());
    const round = Math.floor(count / 3);
    const { running, launch } = await targetOf(count);
    if (count % 3 === 2) await stall(running, STALLS_MS[round % STALLS_MS.length] as number);
    else {
      running.kill(count % 3 === 0 ? 'SIGKILL' : 'SIGTERM');
      await running.ended;
      await launch();
    }
  }
  return count;
}

/** Stops holders and waiters for longer than the TTL, so that locks are really lost. */
async function stallClients(options: FaultsOptions, programs: readonly Running[]): Promise<number> {
  const until = performance.now() + options.seconds * 1_000;
  let count = 0;
  do {
    await stall(programs[count++ % programs.length] as Running, TTL_S * 1_000 + 500);
    await sleep(options.quietMs * Math.random());
  } while (performance.now() < until);
  return count;
}

export async function contendUnderFaults(t: ExecutionContext, options: FaultsOptions): Promise<void> {
  const cluster = await Cluster.start(t, 3);
  const admin = await cluster.connect();
  await cluster.leader(admin);
  const fleet = await Fleet.start(t, cluster.addresses, 3);
  const proxies = [
    await ReverseProxy.start(t, 'nginx', fleet.addresses),
    await ReverseProxy.start(t, 'haproxy', fleet.addresses),
  ];
  const logs = ['open', ...Array.from({ length: options.locks }, (_, at) => `lock-${at}`)];
  for (const log of logs) await admin.logs.create(log, log === 'open' ? {} : { guard: log });

  const folder = await pythonFolder(t, fleet.gateway(0));
  const files: string[] = [];
  const programs = options.programs.map((mode, at) => {
    const urls = proxies.map(({ url }) => url);
    const args = [
      mode,
      files.length,
      folder,
      options.locks,
      TTL_S,
      ...(at % 2 === 0 ? urls : urls.reverse()),
    ];
    for (let count = mode === 'fork' ? 3 : 1; count > 0; count--)
      files.push(join(folder, `history-${files.length}.jsonl`));
    const program = join(import.meta.dirname, 'contender.py');
    return startProgram(t, 'python3', [program, ...args.map(String)], {
      environment: { PYTHONPATH: folder },
    });
  });
  // Teardown runs backwards, so forked children see this file before their parents are awaited.
  const stop = (): void => writeFileSync(join(folder, 'stop'), '');
  t.teardown(stop);
  await everyProcessGetsALock(files, programs);

  const faults = await Promise.all([
    inject(options, async (count) => {
      const proxy = proxies[count % 2] as ReverseProxy;
      return { running: proxy.running, launch: () => proxy.launch() };
    }),
    inject(options, async (count) => {
      const at = (count + Math.floor(count / 3)) % 3;
      return { running: fleet.gateway(at).running, launch: () => fleet.launch(at) };
    }),
    inject(options, async () => {
      const leader = await cluster.leader(admin);
      return { running: leader.running as Running, launch: () => cluster.launch(leader) };
    }),
    stallClients(options, programs),
  ]);
  await everyProcessGetsALock(files, programs);
  stop();
  for (const { ended } of programs) t.like(await ended, { code: 0, stderr: '' });
  t.log(`${files.length} processes; faults of proxies, gateways, leaders and clients: ${faults.join(', ')}`);
  await judge(t, admin, logs, files);
}

async function everyProcessGetsALock(files: readonly string[], programs: readonly Running[]): Promise<void> {
  const read = (file: string): string => (existsSync(file) ? readFileSync(file, 'utf8') : '');
  const before = files.map((file) => read(file).length);
  await eventually(() => {
    const failed = programs.find(({ hasEnded }) => hasEnded);
    if (failed !== undefined) throw new Error(`A Python process failed: ${failed.stderr}`);
    return files.every((file, at) => read(file).includes('"acquire"', before[at]));
  }, 'every process gets a lock');
}

async function judge(
  t: ExecutionContext,
  admin: Client,
  logs: readonly string[],
  files: readonly string[],
): Promise<void> {
  let history = files.map((file) => readFileSync(file, 'utf8')).join('');
  const lines = history
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as Line);
  const stored: string[] = [];
  for (const log of logs) {
    const invokeNs = String(process.hrtime.bigint());
    const result: { offset: number; data: string }[] = [];
    for await (const { offset, text } of admin.tail(log)) result.push({ offset, data: text as string });
    const times = { invokeNs, completeNs: String(process.hrtime.bigint()) };
    const arg = { from: 0, limit: result.length + 1 };
    history += `${JSON.stringify({ client: 1_000, op: 'read', key: log, arg, ...times, result, code: 0, definite: true })}\n`;
    for (const { data } of result) stored.push(data);
  }
  const distinct = new Set(stored);
  t.is(distinct.size, stored.length, 'no record is stored twice');
  const appends = lines.filter(({ op }) => op === 'append');
  const wrong = appends.filter(
    ({ code, arg }) => code !== null && distinct.has(arg.data as string) !== (code === 0),
  );
  t.deepEqual(wrong, [], 'acknowledged records are stored, and refused ones are not');

  const { code, stdout, stderr } = await bramble(t, ['check', '-', '--timeout', '5m'], { input: history });
  t.is(code, 0, `${stdout}${stderr}`);
  const count = (op: string): number => lines.filter((line) => line.op === op).length;
  const unknown = appends.filter((line) => line.code === null).length;
  t.log(
    `${count('acquire')} holds, ${count('lost')} of them lost; ${stored.length} records; ${unknown} appends in doubt`,
  );
}
