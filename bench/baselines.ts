// Measures the machine's baselines: datagram round trips and synced writes.

import { closeSync, fdatasyncSync, openSync, rmSync, writeSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { EchoOptions } from './echo.ts';
import { nextLine, readUsage, start, stdoutLines, stop, withTimeout } from './processes.ts';
import type { Sample } from './results.ts';

const ECHO_SCRIPT = fileURLToPath(new URL('./echo.ts', import.meta.url));

export async function measureEcho(options: Omit<EchoOptions, 'port'>): Promise<Sample> {
  const server = start({ command: process.execPath, args: [ECHO_SCRIPT, 'server', JSON.stringify(options)] });
  const port = Number(await nextLine(server, 'the echo server'));
  const client = start({
    command: process.execPath,
    args: [ECHO_SCRIPT, 'client', JSON.stringify({ ...options, port })],
  });
  try {
    const serverCpuSeconds: number[] = [];
    const result = (async () => {
      for await (const line of stdoutLines(client)) {
        if (!line.startsWith('{')) serverCpuSeconds.push(readUsage(server).cpuSeconds);
        else return JSON.parse(line) as { operations: number; perSecond: number; cpuSeconds: number };
      }
      throw new Error('the echo client exited without a result');
    })();
    const { operations, perSecond, cpuSeconds } = await withTimeout(options.seconds + 10, 'the echo', result);
    const totalCpuSeconds = cpuSeconds + (serverCpuSeconds[1] ?? 0) - (serverCpuSeconds[0] ?? 0);
    return { perSecond, perCoreSecond: operations / totalCpuSeconds, perDatagram: options.perDatagram };
  } finally {
    await Promise.all([stop(server), stop(client)]);
  }
}

/** Measures sequential writes of `size` bytes, each followed by an fdatasync. */
export function measureSyncedWrites(
  folder: string,
  { size, seconds }: { size: number; seconds: number },
): Sample {
  const path = join(folder, 'syncs');
  const file = openSync(path, 'w');
  const data = new Uint8Array(size).fill(120);
  const startedAt = performance.now();
  let count = 0;
  for (; performance.now() - startedAt < seconds * 1_000; count++) {
    writeSync(file, data);
    fdatasyncSync(file);
  }
  const elapsed = performance.now() - startedAt;
  closeSync(file);
  rmSync(path);
  return {
    perSecond: (count * 1_000) / elapsed,
    p50Ms: elapsed / count,
    megabytesPerSecond: (count * size) / elapsed / 1_000,
  };
}

/** Simulates the disk load of three servers: three writers each write every byte twice, with an fsync per megabyte. */
export async function measureThreeWriters(folder: string, seconds: number): Promise<Sample> {
  const data = new Uint8Array(1_000_000).fill(120);
  const startedAt = performance.now();
  const isOver = (): boolean => performance.now() - startedAt > seconds * 1_000;
  const counts = await Promise.all(
    [0, 1, 2].map(async (writer) => {
      const paths = ['log', 'file'].map((name) => join(folder, `writer-${writer}-${name}`));
      const files = await Promise.all(paths.map((path) => open(path, 'w')));
      let count = 0;
      for (; !isOver(); count++) {
        for (const file of files) {
          await file.write(data);
          await file.datasync();
        }
      }
      for (const file of files) await file.close();
      for (const path of paths) rmSync(path);
      return count;
    }),
  );
  const elapsed = (performance.now() - startedAt) / 1_000;
  // Every server must write every byte, so the median writer determines the cluster's throughput.
  return { megabytesPerSecond: (counts.toSorted((a, b) => a - b)[1] ?? 0) / elapsed };
}
