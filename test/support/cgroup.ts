// Runs programs under a shared CPU quota and memory limit, with either version of cgroups. Needs root.

import { existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { allowedCpus } from './cpus.ts';
import { eventually, type Running, startProgram, type Teardown } from './processes.ts';

const ROOT = '/sys/fs/cgroup';
/** With the default period of 100 ms, a quota would act like long pauses instead of a slow core. */
const PERIOD_MICROSECONDS = 20_000;

let groupCount = 0;

export interface Limited {
  start(program: string, args: readonly string[]): Running;
  /** The memory that no file backs, of all processes together. */
  privateBytes(): number;
}

export function limited(
  t: Teardown,
  name: string,
  { cores, bytes }: { cores: number; bytes: number },
): Limited {
  const own = readFileSync('/proc/self/cgroup', 'utf8');
  const folderOf = (controller: string): string => {
    const parent = new RegExp(`\\b${controller}\\b[^:]*:(.*)`).exec(own)?.[1];
    return join(ROOT, parent === undefined ? '' : controller + parent, `bramble-${process.pid}-${name}`);
  };
  const [cpu, memory] = [folderOf('cpu'), folderOf('memory')];
  for (const folder of new Set([cpu, memory])) {
    mkdirSync(folder);
    t.teardown(async () => {
      await eventually(() => readFileSync(join(folder, 'cgroup.procs'), 'utf8') === '', `${name} is empty`);
      rmdirSync(folder);
    });
  }
  const quota = cores * PERIOD_MICROSECONDS;
  // The weight secures the quota against other tests.
  const settings = existsSync(join(ROOT, 'cgroup.controllers'))
    ? {
        'cpu.max': `${quota} ${PERIOD_MICROSECONDS}`,
        'cpu.weight': 10_000,
        'memory.max': bytes,
        'memory.swap.max': 0,
      }
    : {
        'cpu.cfs_period_us': PERIOD_MICROSECONDS,
        'cpu.cfs_quota_us': quota,
        'cpu.shares': 102_400,
        'memory.limit_in_bytes': bytes,
        'memory.swappiness': 0,
      };
  for (const [file, value] of Object.entries(settings))
    writeFileSync(join(file.startsWith('cpu') ? cpu : memory, file), String(value));
  // Priorities apply only among the processes on one CPU. On a second CPU, a process with a low priority would use up
  // the shared quota as fast as one with a high priority, which cannot happen on a slow core.
  const cpus = allowedCpus();
  const pin = `taskset -c ${cpus[groupCount++ % cpus.length]}`;
  const enter = `echo $$ >${cpu}/cgroup.procs && echo $$ >${memory}/cgroup.procs && exec ${pin} "$0" "$@"`;
  const options = { environment: { BRAMBLE_PARENT_PIPE: '1' }, keepStdin: true };
  return {
    start: (program, args) => startProgram(t, 'sh', ['-c', enter, program, ...args], options),
    privateBytes: () =>
      Number(/^(?:anon|rss) (\d+)/m.exec(readFileSync(join(memory, 'memory.stat'), 'utf8'))?.[1]),
  };
}
