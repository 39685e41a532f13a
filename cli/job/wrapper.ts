/**
 * The wrapper: the process that the user starts as `bramble lock NAME -- CMD`. Like `env` or `flock`, it runs CMD with
 * its own session, process group, terminal, descriptors and environment. Ctrl-C, Ctrl-Z, pagers and password prompts
 * therefore work without special handling.
 *
 * The lock is managed by the watcher, a process in a separate session. It keeps running while the wrapper is suspended,
 * and terminates the job if the wrapper dies.
 *
 * Invariants:
 * - CMD starts only on the watcher's instruction.
 * - If the watcher dies or stalls, the wrapper terminates the job before the lease's deadline.
 * - The wrapper exits with the watcher's exit code, since only the watcher knows the lock's state.
 */

import { type ChildProcess, spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import type { Socket } from 'node:net';
import { constants } from 'node:os';
import process from 'node:process';
import { unreachable } from '../../core/base/assert.ts';
import { nodeClock } from '../../core/node/clock.ts';
import type { Output } from '../io/output.ts';
import { EXIT } from '../process/exit.ts';
import { isUnderNohup } from '../process/nohup.ts';
import { spawnSelf } from '../process/self.ts';
import { Signals } from '../process/signals.ts';
import { describeTermination, findDaemonClient } from './daemon-clients.ts';
import { GroupProbe } from './group-probe.ts';
import { inheritedStdio, setVariables, spawnWithEnvironment } from './inherited.ts';
import { enterJobCgroup, type JobCgroup, removeJobCgroup } from './job-cgroup.ts';
import { JobGuard, signalProcess } from './job-guard.ts';
import { listJobProcesses } from './job-processes.ts';
import { MALLOC_TRIM_VARIABLES, trimHeapPeriodically } from './trim-heap.ts';
import {
  type FromWrapper,
  fallbackKillTime,
  forEachLine,
  type JobLease,
  stopTimes,
  type ToWrapper,
  WATCHER_ARGUMENT,
} from './watch-protocol.ts';

/** How long a stalled watcher gets to report why the job was terminated. */
const WATCHER_GRACE_MS = 1_000;

type Run = Extract<ToWrapper, { type: 'run' }>;

export interface WrapperOptions {
  readonly output: Output;
  /** CMD's working directory. */
  readonly folder: string;
  /** The program's entry file, for spawning the watcher; null in a single binary. */
  readonly entry: string | null;
  /** The whole command line, which the watcher executes. */
  readonly argv: readonly string[];
  readonly command: readonly string[];
  /**
   * The inherited descriptors from 3 up. They are passed to CMD, and to the watcher, whose key file may be one of them.
   */
  readonly descriptors: readonly number[];
}

/**
 * Returns 24 hex digits. A job id must be unique but is not a secret, so loading node:crypto is not worth the memory.
 */
function randomJobId(): string {
  return Array.from({ length: 24 }, () => Math.floor(Math.random() * 16).toString(16)).join('');
}

export class Wrapper {
  readonly #options: WrapperOptions;
  readonly #program: string;
  readonly #jobId = randomJobId();
  readonly #watcher: ChildProcess;
  readonly #probe: GroupProbe;
  readonly #fileLimitRestored: Promise<void>;
  readonly #socket: Socket;
  readonly #group: JobCgroup | null;
  #lease: JobLease | null = null;
  readonly #outerJobIds = process.env.BRAMBLE_JOB;
  #isCancelled = false;
  #relaysSignals = false;
  /** True once the watcher has failed to renew the lease or kill the job in time, so the wrapper kills it. */
  #isWatcherStalled = false;
  #child: ChildProcess | null = null;
  #commandEnd: Extract<FromWrapper, { type: 'ended' }> | null = null;
  #fallbackTimer: NodeJS.Timeout | null = null;
  /** Whether Ctrl-C was received. A shell aborts its script only if the running program also died from SIGINT. */
  #isInterrupted = false;
  #finish: (exit: number) => void = () => {};

  constructor(options: WrapperOptions) {
    this.#options = options;
    this.#program = options.command[0] as string;
    const stdio: ('inherit' | 'ignore' | 'pipe' | number)[] = inheritedStdio(options.descriptors);
    const freeDescriptor = stdio.indexOf('ignore');
    const descriptor = freeDescriptor < 0 ? stdio.length : freeDescriptor;
    stdio[descriptor] = 'pipe';
    const args = [WATCHER_ARGUMENT, String(descriptor), this.#jobId, ...options.argv];
    const env = { ...process.env, ...MALLOC_TRIM_VARIABLES };
    this.#watcher = spawnSelf(options.entry, args, { stdio, env, detached: true });
    this.#socket = this.#watcher.stdio[descriptor] as Socket;
    // The watcher's `exit` event reports its death.
    this.#socket.on('error', () => {});
    this.#probe = new GroupProbe(process.env);
    this.#fileLimitRestored = restoreOpenFileLimit();
    // Everything that this process starts from now on belongs to the job.
    this.#group = enterJobCgroup(this.#jobId);
  }

  /** Resolves to the exit code. */
  run(): Promise<number> {
    const finished = new Promise<number>((resolve) => {
      this.#finish = resolve;
    });
    const signals = new Signals();
    signals.listen();
    signals.setHandler((signal) => void this.#signal(signal));
    this.#send({ type: 'cgroup', directory: this.#group?.directory ?? null });
    forEachLine(this.#socket, (line) => this.#onMessage(JSON.parse(line) as ToWrapper));
    this.#watcher.on('error', (error) => {
      this.#report(`Cannot start the watcher for ${this.#program}: ${error.message}`);
      this.#finish(EXIT.lockLost);
    });
    // If CMD has also exited, its `exit` event fires in the same event loop iteration. Handle that event first.
    this.#watcher.on('exit', (exit, signal) => setImmediate(() => void this.#watcherEnded(exit, signal)));
    trimHeapPeriodically(() => {
      if (this.#child === null || this.#lease === null) return null;
      return stopTimes({ ...this.#lease, stopRequestedAtMs: null }).terminateAtMs;
    });
    return finished;
  }

  /** Call this just before exiting with `code`. If Ctrl-C killed CMD, re-raises SIGINT in this process. */
  close(code: number): void {
    this.#probe.close();
    if (this.#group !== null) removeJobCgroup(this.#group.directory);
    if (!this.#isInterrupted || code !== EXIT.signalBase + constants.signals.SIGINT) return;
    process.removeAllListeners('SIGINT');
    process.kill(process.pid, 'SIGINT');
  }

  #onMessage(message: ToWrapper): void {
    switch (message.type) {
      case 'run':
        this.#lease = message;
        this.#relaysSignals = message.relaysSignals === true;
        this.#isCancelled = this.#isWatcherStalled;
        // Handle queued messages before starting CMD: they may report a lease renewal or the loss of the lock.
        void this.#fileLimitRestored.then(() => setImmediate(() => this.#start(message)));
        return;
      case 'deadline':
        if (this.#lease === null) return;
        this.#lease = { ...this.#lease, deadlineMs: message.deadlineMs };
        return this.#watchLease();
      case 'cancel':
        this.#isCancelled = true;
        // CMD may have just started, and the watcher may not know it yet.
        void this.#terminateJob();
        return;
      case 'signal':
        setImmediate(() => this.#signalJob(message.signal));
        return;
      default:
        unreachable(message);
    }
  }

  #start(run: Run): void {
    const lease = this.#lease ?? run;
    const { terminateAtMs } = stopTimes({ ...lease, stopRequestedAtMs: null });
    if (this.#isCancelled || nodeClock.now() >= terminateAtMs) return this.#send({ type: 'too-late' });
    const outerJobIds = this.#outerJobIds;
    const jobIds = outerJobIds === undefined ? this.#jobId : `${outerJobIds},${this.#jobId}`;
    setVariables({ ...run.variables, BRAMBLE_JOB: jobIds });
    const { command, descriptors, folder } = this.#options;
    // CMD must also ignore SIGHUP. stdout is no longer a terminal, so a second nohup has no other effect.
    const argv = isUnderNohup(process.env) ? ['nohup', ...command] : command;
    const input = run.input === undefined ? undefined : Buffer.from(run.input, 'base64');
    this.#group?.enter();
    const child = spawnWithEnvironment(argv, { folder, descriptors, input });
    this.#group?.leave();
    child.on('error', (error: NodeJS.ErrnoException) => {
      if (child.pid !== undefined) return;
      this.#send({ type: 'failed', code: error.code ?? 'unknown', message: error.message });
    });
    if (child.pid === undefined) return;
    this.#child = child;
    this.#send({ type: 'started', pid: child.pid });
    child.on('exit', (exit, signal) => {
      this.#child = null;
      const end = { type: 'ended', exit, signal } as const;
      // With `input`, CMD runs once per record, so this run's exit status is not that of the whole command.
      if (input === undefined) this.#commandEnd = end;
      this.#send(end);
    });
    this.#watchLease();
  }

  /** Fallback for a stalled watcher: kills the job just before the lease's deadline. */
  #watchLease(): void {
    if (this.#fallbackTimer !== null) clearTimeout(this.#fallbackTimer);
    if (this.#child === null || this.#lease === null) return;
    const remainingMs = fallbackKillTime(this.#lease) - nodeClock.now();
    if (remainingMs > 0) {
      const recheck = (): void => void setImmediate(() => this.#watchLease());
      this.#fallbackTimer = setTimeout(recheck, Math.min(0x7fff_ffff, Math.ceil(remainingMs)));
      return;
    }
    this.#isWatcherStalled = true;
    void this.#terminateJob().then((names) => {
      setTimeout(() => {
        this.#reportTermination('stalled and cannot renew the lock', names);
        // The stalled watcher would keep the caller's pipe open. The lease has expired, so it is no longer needed.
        this.#watcher.kill('SIGKILL');
        this.#finish(EXIT.lockLost);
      }, WATCHER_GRACE_MS);
    });
  }

  async #watcherEnded(exit: number | null, signal: NodeJS.Signals | null): Promise<void> {
    if (this.#child !== null) {
      this.#reportTermination('died', await this.#terminateJob());
      return this.#finish(EXIT.lockLost);
    }
    if (signal === null) return this.#finish(exit as number);
    const end = this.#commandEnd;
    if (end === null) {
      this.#report(`The watcher for ${this.#program} died before the command could start`);
      return this.#finish(EXIT.lockLost);
    }
    this.#report(
      `The watcher for ${this.#program} died before releasing the lock, which will expire with its lease`,
    );
    this.#finish(end.exit ?? EXIT.signalBase + constants.signals[end.signal as NodeJS.Signals]);
  }

  /** Resolves to the names of the job's processes. */
  async #terminateJob(): Promise<readonly string[]> {
    const pid = this.#child?.pid;
    if (pid === undefined || this.#lease === null) return [];
    const guard = new JobGuard({
      job: { jobId: this.#jobId, pid, wrapper: process.pid },
      cgroup: this.#group?.directory ?? null,
      // Without a watcher, nothing renews the lease.
      lease: this.#lease,
      onStuck: (processes) => {
        const names = processes
          .map((jobProcess) => `${jobProcess.name} (process ${jobProcess.pid})`)
          .join(', ');
        this.#report(`The lock is lost, but these processes cannot be killed: ${names}`);
      },
    });
    this.#child?.on('exit', () => guard.commandEnded());
    guard.stop();
    await guard.done;
    return guard.signalledNames;
  }

  #reportTermination(cause: string, processNames: readonly string[]): void {
    const client = findDaemonClient(this.#options.command, processNames);
    const outcome = describeTermination(this.#program, client, 'terminated');
    this.#report(`The watcher for ${this.#program} ${cause}, so ${outcome}`);
  }

  async #signal(signal: NodeJS.Signals): Promise<void> {
    const hadCommand = this.#child !== null;
    if (hadCommand) this.#send({ type: 'signalled', signal });
    const wasForGroup = await this.#probe.wasForGroup();
    if (wasForGroup && signal === 'SIGINT') this.#isInterrupted = true;
    if (!hadCommand || (this.#relaysSignals && !wasForGroup)) this.#send({ type: 'signal', signal });
    else if (!wasForGroup) this.#signalJob(signal);
  }

  /** Sends a signal to every process in CMD's process group, as Ctrl-C does. */
  #signalJob(signal: NodeJS.Signals): void {
    const pid = this.#child?.pid;
    if (pid === undefined) return;
    for (const jobProcess of listJobProcesses({ jobId: this.#jobId, pid, wrapper: process.pid })) {
      if (jobProcess.scope === 'group') signalProcess(jobProcess.pid, signal);
    }
  }

  #send(message: FromWrapper): void {
    if (this.#socket.writable) this.#socket.write(`${JSON.stringify(message)}\n`);
  }

  #report(text: string): void {
    this.#options.output.message(text);
  }
}

/**
 * Restores the open-file limit for child processes. Node raises its own limit to the maximum at startup, and children
 * inherit that. Programs that close every possible descriptor at startup would then take seconds.
 *
 * Sets this process's limit, and so that of future children, to its parent's. Best effort: it works only on Linux, and
 * never rejects.
 */
function restoreOpenFileLimit(): Promise<void> {
  const ownLimit = softLimit('self');
  const parentLimit = softLimit(process.ppid);
  if (parentLimit === undefined || parentLimit === ownLimit) return Promise.resolve();
  return new Promise((resolve) => {
    const args = ['--pid', String(process.pid), `--nofile=${parentLimit}:`];
    spawn('prlimit', args, { stdio: 'ignore' })
      .on('error', () => resolve())
      .on('exit', () => resolve());
  });
}

function softLimit(pid: number | 'self'): string | undefined {
  try {
    return /^Max open files +(\d+)/m.exec(readFileSync(`/proc/${pid}/limits`, 'utf8'))?.[1];
  } catch {
    return undefined;
  }
}
