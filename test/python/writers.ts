// Python processes that write through three gateways, as fast as they can.

import { join } from 'node:path';
import { Fleet } from '../support/gateways.ts';
import { startProgram, type Teardown } from '../support/processes.ts';
import { pythonFolder } from '../support/python.ts';

const PROCESSES = 3;
export const THREADS = 72;

export async function startWriters(t: Teardown, servers: readonly string[]) {
  const fleet = await Fleet.start(t, servers, 3);
  const environment = { PYTHONPATH: await pythonFolder(t, fleet.gateway(0)) };
  let started = 0;
  const runProcess = async (writesPerThread: number) => {
    const args = [
      join(import.meta.dirname, 'writer.py'),
      `writer-${started++}`,
      THREADS / PROCESSES,
      writesPerThread,
      ...fleet.urls,
    ];
    const { code, stdout, stderr } = await startProgram(t, 'python3', args.map(String), { environment })
      .ended;
    if (code !== 0) throw new Error(`A writer failed: ${stderr}`);
    return JSON.parse(stdout.toString()) as { seconds: number; cpuS: number };
  };
  const write = (writesPerThread: number) =>
    Promise.all(Array.from({ length: PROCESSES }, () => runProcess(writesPerThread)));
  return { fleet, write };
}
