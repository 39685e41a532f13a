// Starts the benchmark's child processes, stops them even after a failure, and reads their resource usage from /proc.

import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { createInterface, type Interface } from 'node:readline';
import { programPath } from '#core/node/programs.ts';
import { readProcessStat } from '../host/linux/process-stat.ts';
import { stopProcess } from '../lab/local/servers.ts';

export interface Program {
  readonly command: string;
  readonly args: readonly string[];
}

const runningChildren = new Set<ChildProcess>();
const stderrTails = new WeakMap<ChildProcess, string>();

/** Kills every process that this module started. It also runs after a failure. */
export function stopAll(): void {
  for (const child of runningChildren) child.kill('SIGKILL');
}

export function start({ command, args }: Program): ChildProcess {
  const child = spawn(programPath(command), [...args], { stdio: ['pipe', 'pipe', 'pipe'] });
  runningChildren.add(child);
  child.on('close', () => runningChildren.delete(child));
  child.on('error', (error) => stderrTails.set(child, error.message));
  child.stdin?.on('error', () => {});
  // Drain the output, so that a full pipe cannot block the child. A caller that wants the output can listen too.
  child.stdout?.resume();
  child.stderr?.on('data', (data) => stderrTails.set(child, `${stderrTail(child)}${data}`.slice(-500)));
  return child;
}

/** The last output of a process on stderr. */
export function stderrTail(child: ChildProcess): string {
  return stderrTails.get(child) ?? '';
}

/** The grace period before a stopping process gets SIGKILL. */
const STOP_MS_MAX = 15_000;

/** Stops a child and waits for it to exit. Pass null as `signal` if its shutdown is already in progress. */
export async function stop(child: ChildProcess, signal: NodeJS.Signals | null = 'SIGKILL'): Promise<void> {
  if (!runningChildren.has(child)) return;
  await Promise.all([once(child, 'close'), stopProcess(child, signal, STOP_MS_MAX)]);
}

export function stdoutLines(child: ChildProcess): Interface {
  return createInterface({ input: child.stdout as NodeJS.ReadableStream });
}

export interface Usage {
  /** CPU seconds taken so far (utime and stime of proc(5), in ticks of 10 ms). */
  readonly cpuSeconds: number;
  /** Bytes written to disks so far (`write_bytes` of proc(5)). */
  readonly writtenBytes: number;
  readonly residentBytes: number;
  /** Resident memory that no file backs (`RssAnon` of proc(5)). */
  readonly privateBytes: number;
  /** How often a thread has gone to sleep so far. */
  readonly wakeUps: number;
}

export function readUsage({ pid }: Pick<ChildProcess, 'pid'>): Usage {
  const io = readFileSync(`/proc/${pid}/io`, 'utf8');
  const status = readFileSync(`/proc/${pid}/status`, 'utf8');
  return {
    cpuSeconds: readProcessStat(pid as number)?.cpuSeconds ?? Number.NaN,
    writtenBytes: Number(/^write_bytes: (\d+)/m.exec(io)?.[1] ?? 0),
    residentBytes: Number(/^VmRSS:\s+(\d+) kB/m.exec(status)?.[1] ?? 0) * 1_024,
    wakeUps: sumOfThreads(pid, 'status', /^voluntary_ctxt_switches:\s+(\d+)/m),
    privateBytes: Number(/^RssAnon:\s+(\d+) kB/m.exec(status)?.[1] ?? 0) * 1_024,
  };
}

/** The CPU time of the live threads in nanoseconds. An idle process uses too little for the ticks of `readUsage`. */
export function threadNanoseconds({ pid }: ChildProcess): number {
  return sumOfThreads(pid, 'schedstat', /^(\d+)/);
}

function sumOfThreads(pid: number | undefined, file: string, pattern: RegExp): number {
  return readdirSync(`/proc/${pid}/task`)
    .map((thread) => Number(pattern.exec(readFileSync(`/proc/${pid}/task/${thread}/${file}`, 'utf8'))?.[1]))
    .reduce((sum, each) => sum + each, 0);
}

/** The UDP datagrams that were sent in the network namespaces of these processes. */
export function datagramsSent(processes: readonly Pick<ChildProcess, 'pid'>[]): number {
  return processes
    .map(({ pid }) =>
      Number(/^Udp: (?:\d+ ){3}(\d+)/m.exec(readFileSync(`/proc/${pid}/net/snmp`, 'utf8'))?.[1]),
    )
    .reduce((sum, each) => sum + each, 0);
}

/** The next line of a child's output. Rejects if the child exits first. */
export async function nextLine(child: ChildProcess, description: string, secondsMax = 60): Promise<string> {
  const { value, done } = await withTimeout(
    secondsMax,
    description,
    stdoutLines(child)[Symbol.asyncIterator]().next(),
  );
  if (done) throw new Error(`${description} exited: ${stderrTail(child)}`);
  return value;
}

/** The first line that a command prints; null if it cannot be run. */
export function firstOutputLine(command: string, ...args: string[]): string | null {
  try {
    return (
      execFileSync(programPath(command), args, {
        encoding: 'utf8',
        stdio: ['ignore', 'pipe', 'ignore'],
      }).split('\n')[0] ?? null
    );
  } catch {
    return null;
  }
}

/** Rejects if the promise does not settle in time, so that a hang costs one row and not the whole run. */
export async function withTimeout<T>(seconds: number, description: string, promise: Promise<T>): Promise<T> {
  let timer: NodeJS.Timeout | undefined;
  const timeout = new Promise<never>((_, reject) => {
    timer = setTimeout(
      () => reject(new Error(`${description}: timed out after ${seconds} s`)),
      seconds * 1_000,
    );
  });
  try {
    return await Promise.race([promise, timeout]);
  } finally {
    clearTimeout(timer);
  }
}
