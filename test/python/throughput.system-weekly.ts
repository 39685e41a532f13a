// Python clients write for eleven minutes, or for BRAMBLE_TEST_SECONDS. That is longer than the cluster keeps an
// idempotency key, so a table that grew with each write would fill. It needs a machine without other load.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import test from 'ava';
import { Cluster } from '../support/cluster.ts';
import { Fleet } from '../support/gateways.ts';
import { type Running, startProgram } from '../support/processes.ts';
import { pythonFolder } from '../support/python.ts';

const seconds = Number(process.env.BRAMBLE_TEST_SECONDS ?? 660);
const PROCESSES = 3;
/** Writes per second that the clients aim at. */
const OFFERED = 1_100;

const sum = (numbers: readonly number[]): number => numbers.reduce((total, one) => total + one, 0);

/** User and system time, which the kernel reports in hundredths of a second. */
function cpuSeconds({ pid }: Running): number {
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1]?.split(' ') ?? [];
  return (Number(fields[11]) + Number(fields[12])) / 100;
}

test('Python clients sustain 1,000 writes per second in every minute', async (t) => {
  t.timeout((seconds + 300) * 1_000);
  const cluster = await Cluster.start(t, 3);
  await cluster.leader(await cluster.connect());
  const fleet = await Fleet.start(t, cluster.addresses, 3);
  const folder = await pythonFolder(t, fleet.gateway(0));
  const cpu = () => ({
    gateways: sum(fleet.urls.map((_, at) => cpuSeconds(fleet.gateway(at).running))),
    servers: sum(cluster.members.map(({ running }) => cpuSeconds(running as Running))),
  });
  const before = cpu();
  const writers = Array.from({ length: PROCESSES }, async (_, at) => {
    const args = [
      join(import.meta.dirname, 'writer.py'),
      `writer-${at}`,
      seconds,
      OFFERED / PROCESSES,
      ...fleet.urls,
    ];
    const running = startProgram(t, 'python3', args.map(String), { environment: { PYTHONPATH: folder } });
    const { code, stdout, stderr } = await running.ended;
    if (code !== 0) throw new Error(`A writer failed: ${stderr}`);
    return JSON.parse(stdout.toString()) as { cpuS: number; perSecond: number[] };
  });
  const reports = await Promise.all(writers);
  const after = cpu();

  const writesIn = (from: number, to: number): number =>
    sum(reports.map(({ perSecond }) => sum(perSecond.slice(from, to))));
  const rates: number[] = [];
  for (let from = 0; from < seconds; from += 60) {
    rates.push(Math.floor(writesIn(from, from + 60) / Math.min(60, seconds - from)));
  }
  const perWrite = (cpuS: number): string => `${Math.round((cpuS * 1e6) / writesIn(0, seconds))} µs`;
  t.log(`${writesIn(0, seconds)} writes in ${seconds} s; per second in each minute: ${rates.join(', ')}`);
  t.log(
    `CPU per write: clients ${perWrite(sum(reports.map(({ cpuS }) => cpuS)))},`,
    `gateways ${perWrite(after.gateways - before.gateways)}, three servers ${perWrite(after.servers - before.servers)}`,
  );
  t.true(Math.min(...rates) >= 1_000);
});
