// Preloaded into the program. On SIGUSR2 and at exit it prints the process's peak memory and the longest turn of its
// event loop since the last signal. A turn is measured in CPU time of the main thread, so that other programs do not
// lengthen it.

import process from 'node:process';

export interface Probed {
  readonly peakMb: number;
  readonly stallMs: number;
  /** The CPU time of all threads since the start. */
  readonly cpuS: number;
}

function cpuMs(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1_000;
}

let before = cpuMs();
let stallMs = 0;
setInterval(() => {
  const now = cpuMs();
  stallMs = Math.max(stallMs, now - before);
  before = now;
}, 2).unref();

function report(): void {
  const { user, system } = process.cpuUsage();
  const probed: Probed = {
    peakMb: Math.round((process.resourceUsage().maxRSS * 1_024) / 1e6),
    cpuS: Math.round((user + system) / 1e5) / 10,
    stallMs: Math.round(stallMs),
  };
  stallMs = 0;
  process.stderr.write(`probed ${JSON.stringify(probed)}\n`);
}

process.on('SIGUSR2', report).on('exit', report);
