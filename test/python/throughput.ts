// `npm run bench:python`: the rate at which Python clients write, and the CPU time that a write costs.

import type { ChildProcess } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { randomFreePorts } from '../../lab/local/ports.ts';
import { LocalCluster } from '../cluster/failovers/local-cluster.ts';
import { Scope } from '../support/processes.ts';
import { CURRENT } from '../support/releases.ts';
import { startWriters, THREADS } from './writers.ts';

const ROUNDS = 3;
const WRITES_PER_THREAD = 500;
const WRITES = THREADS * WRITES_PER_THREAD;

const sum = (numbers: readonly number[]): number => numbers.reduce((total, one) => total + one, 0);

/** User and system time, which the kernel reports in hundredths of a second. */
function cpuSeconds({ pid }: ChildProcess): number {
  const fields = readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1]?.split(' ') ?? [];
  return (Number(fields[11]) + Number(fields[12])) / 100;
}

const print = (...cells: (string | number)[]): boolean => process.stdout.write(`| ${cells.join(' | ')} |\n`);
const perWrite = (cpuS: number): number => Math.round((cpuS * 1e6) / WRITES);

const scope = new Scope();
try {
  const cluster = new LocalCluster(CURRENT, await randomFreePorts(3));
  await cluster.startAll();
  const { fleet, write } = await startWriters(
    scope,
    cluster.servers.map(({ address }) => address),
  );
  const cpu = () => ({
    gateways: sum(fleet.urls.map((_, at) => cpuSeconds(fleet.gateway(at).running.child))),
    servers: sum(cluster.processes.map(cpuSeconds)),
  });
  print('writes/s', 'clients, µs of CPU per write', 'gateways', 'three servers');
  for (let round = 0; round < ROUNDS; round++) {
    const before = cpu();
    const reports = await write(WRITES_PER_THREAD);
    const after = cpu();
    print(
      Math.round(WRITES / Math.max(...reports.map(({ seconds }) => seconds))),
      perWrite(sum(reports.map(({ cpuS }) => cpuS))),
      perWrite(after.gateways - before.gateways),
      perWrite(after.servers - before.servers),
    );
  }
} finally {
  await scope.close();
}
// This stops the servers.
process.exit();
