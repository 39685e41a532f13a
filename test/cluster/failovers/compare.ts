// `npm run bench:failover-cost -- [N]` compares this checkout with the last release on loopback: the CPU time of an idle
// cluster, and the time from killing the leader until a write succeeds, N times each from load and from idleness.

import { setTimeout as sleep } from 'node:timers/promises';
import { IDLE_AFTER_MS } from '#core/base/limits.ts';
import { threadNanoseconds } from '../../../bench/processes.ts';
import { randomFreePorts } from '../../../lab/local/ports.ts';
import { CURRENT, previousRelease } from '../../support/releases.ts';
import { LocalCluster } from './local-cluster.ts';

/** The compiler is busy for a while after the start. */
const WARM_UP_MS = 15_000;
const IDLE_MS = 30_000;

/** Milliseconds of CPU time per second and server, while one lock is held. */
async function idleCpu(cluster: LocalCluster): Promise<number> {
  await using client = await cluster.connect();
  await client.lock('held');
  await sleep(WARM_UP_MS);
  const used = (): number => cluster.processes.reduce((sum, child) => sum + threadNanoseconds(child), 0);
  const before = used();
  await sleep(IDLE_MS);
  return (used() - before) / 1_000 / IDLE_MS / cluster.processes.length;
}

/** The two clusters run side by side, but restart their servers only when both have finished. */
async function failover(cluster: LocalCluster, isIdle: boolean): Promise<{ killed: number; tookMs: number }> {
  await using client = await cluster.connect();
  const busyUntil = performance.now() + (isIdle ? 0 : 1_500 + 100 * Math.random());
  do await client.kv.put('key', 'before').then(() => sleep(10));
  while (performance.now() < busyUntil);
  if (isIdle) await sleep(IDLE_AFTER_MS + 1_500 + 200 * Math.random());
  const killed = await cluster.leader();
  const killedAt = performance.now();
  cluster.processes[killed]?.kill('SIGKILL');
  await client.kv.put('key', 'after');
  return { killed, tookMs: performance.now() - killedAt };
}

function spread(timesMs: readonly number[]): string {
  const sorted = timesMs.map(Math.round).sort((a, b) => a - b);
  return `${sorted[sorted.length >> 1]} (${sorted[0]}–${sorted.at(-1)})`;
}

const [text = '7', ...rest] = process.argv.slice(2);
if (!/^[1-9]\d{0,2}$/.test(text) || rest.length > 0) {
  process.stderr.write('Usage: npm run bench:failover-cost -- [FAILOVERS OF EACH KIND (7)]\n');
  process.exit(2);
}
const programs = [await previousRelease(), CURRENT];
const ports = await randomFreePorts(3 * programs.length);
const clusters = programs.map((program) => new LocalCluster(program, ports.splice(0, 3)));
const print = (...cells: string[]): boolean => process.stdout.write(`| ${cells.join(' | ')} |\n`);
await Promise.all(clusters.map((cluster) => cluster.startAll()));
print('', ...programs.map(({ name }) => name));
print('---', '--:', '--:');
const cpu = await Promise.all(clusters.map(idleCpu));
print('idle CPU per server, ms/s', ...cpu.map((value) => value.toFixed(2)));
for (const isIdle of [false, true]) {
  const timesMs = clusters.map((): number[] => []);
  for (let count = 0; count < Number(text); count++) {
    const results = await Promise.all(clusters.map((cluster) => failover(cluster, isIdle)));
    for (const [at, { tookMs }] of results.entries()) timesMs[at]?.push(tookMs);
    await Promise.all(results.map(({ killed }, at) => clusters[at]?.start(killed)));
  }
  print(`failover ${isIdle ? 'from idleness' : 'under load'}, ms: median (range)`, ...timesMs.map(spread));
}
process.exit(0);
