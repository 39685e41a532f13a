/**
 * The process that a person or a script starts as `bramble lock NAME -- CMD`. It runs CMD as `env` or `flock` would: in
 * its own session and process group, with its terminal, its descriptors and its environment. So Ctrl-C, Ctrl-Z, a pager
 * behind a pipe and a question for a password work without further code.
 *
 * The watcher does everything that has to do with the lock. It is a process in a session of its own. It goes on while
 * the wrapper is stopped, and ends the job if the wrapper is gone.
 *
 * Invariants:
 * - CMD starts only when the watcher says so.
 * - If the watcher is gone or stands still, the wrapper ends the job before the lease's deadline.
 * - The wrapper ends with the watcher's exit code, since the watcher knows what became of the lock.
 */

import type { ChildProcess } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import type { Socket } from 'node:net';
import { constants } from 'node:os';
import process from 'node:process';
import { unreachable } from '../../base/assert.ts';
import { nodeClock } from '../../node/clock.ts';
import type { Output } from '../io/output.ts';
import { EXIT } from '../process/exit.ts';
import { spawnSelf } from '../process/self.ts';
import { Signals } from '../process/signals.ts';
import { GroupProbe } from './group-probe.ts';
import { handedOn, setVariables, spawnWithEnvironment } from './inherited.ts';
import { enterJobGroup, type JobGroup, removeJobGroup } from './job-cgroup.ts';
import { JobGuard, signalProcess } from './job-guard.ts';
import { processesOf } from './job-processes.ts';
import { isUnderNohup } from './nohup.ts';
import { takeParentsFileLimit } from './open-files.ts';
import {
  eachLine,
  type FromWrapper,
  lastMoment,
  stopTimes,
  type ToWrapper,
  WATCH_WORD,
} from './watch-protocol.ts';

/** How long a watcher that stood still has to say why the job was ended. */
const LAST_WORD_MS = 1_000;

type Run = Extract<ToWrapper, { type: 'run' }>;

export interface WrapperOptions {
  readonly output: Output;
  /** The folder in which CMD begins. */
  readonly folder: string;
  /** The program's own file, with which it starts itself again; null in a single binary. */
  readonly entry: string | null;
  /** The whole command line, which the watcher carries out. */
  readonly argv: readonly string[];
  readonly command: readonly string[];
  /**
   * The descriptors from 3 on that this process was started with. CMD gets them, and so does the watcher, which may
   * find a key there.
   */
  readonly descriptors: readonly number[];
}

export class Wrapper {
  readonly #options: WrapperOptions;
  readonly #program: string;
  readonly #mark = randomBytes(12).toString('hex');
  readonly #watcher: ChildProcess;
  readonly #probe: GroupProbe;
  readonly #isPrepared: Promise<void>;
  readonly #socket: Socket;
  readonly #group: JobGroup | null;
  #lease: { ttlMs: number; deadlineMs: number } | null = null;
  #isCancelled = false;
  #child: ChildProcess | null = null;
  #commandEnd: Extract<FromWrapper, { type: 'ended' }> | null = null;
  #lastMoment: NodeJS.Timeout | null = null;
  /** Whether Ctrl-C came. A shell ends its script only if Ctrl-C has also ended the program that the script runs. */
  #isInterrupted = false;
  #finish: (exit: number) => void = () => {};

  constructor(options: WrapperOptions) {
    this.#options = options;
    this.#program = options.command[0] as string;
    const stdio: ('inherit' | 'ignore' | 'pipe' | number)[] = handedOn(options.descriptors);
    const free = stdio.indexOf('ignore');
    const descriptor = free < 0 ? stdio.length : free;
    stdio[descriptor] = 'pipe';
    const args = [WATCH_WORD, String(descriptor), this.#mark, ...options.argv];
    this.#watcher = spawnSelf(options.entry, args, { stdio, detached: true });
    this.#socket = this.#watcher.stdio[descriptor] as Socket;
    // If the watcher is gone, its `exit` event says so.
    this.#socket.on('error', () => {});
    this.#probe = new GroupProbe(process.env);
    this.#isPrepared = takeParentsFileLimit();
    // Everything that this process starts from now on belongs to the job.
    this.#group = enterJobGroup(this.#mark);
  }

  /** Resolves to the exit code. */
  run(): Promise<number> {
    const finished = new Promise<number>((resolve) => {
      this.#finish = resolve;
    });
    const signals = new Signals();
    signals.listen();
    signals.take((signal) => void this.#signal(signal));
    this.#tell({ type: 'cgroup', directory: this.#group?.directory ?? null });
    eachLine(this.#socket, (line) => this.#take(JSON.parse(line) as ToWrapper));
    this.#watcher.on('error', (error) => {
      this.#say(`Cannot start the watcher over ${this.#program}: ${error.message}`);
      this.#finish(EXIT.lockLost);
    });
    // If CMD has ended as well, its event comes in the same turn of the loop, so this waits for the end of the turn.
    this.#watcher.on('exit', (exit, signal) => setImmediate(() => void this.#watcherEnded(exit, signal)));
    return finished;
  }

  /** Is called last, before the process ends with `code`. If Ctrl-C ended CMD, this process ends by the same signal. */
  close(code: number): void {
    this.#probe.close();
    if (this.#group !== null) removeJobGroup(this.#group.directory);
    if (!this.#isInterrupted || code !== EXIT.signalBase + constants.signals.SIGINT) return;
    process.removeAllListeners('SIGINT');
    process.kill(process.pid, 'SIGINT');
  }

  #take(message: ToWrapper): void {
    switch (message.type) {
      case 'run':
        this.#lease = { ttlMs: message.ttlMs, deadlineMs: message.deadlineMs };
        // CMD starts after all messages that have already arrived. They may say that the lease was renewed, or that the
        // lock is lost.
        void this.#isPrepared.then(() => setImmediate(() => this.#start(message)));
        return;
      case 'deadline':
        if (this.#lease === null) return;
        this.#lease.deadlineMs = message.deadlineMs;
        return this.#watchLease();
      case 'cancel':
        this.#isCancelled = true;
        // CMD may have just started, and the watcher may not know it yet.
        void this.#endJob();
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
    const { terminateAtMs } = stopTimes({ ...lease, orderedAtMs: null });
    if (this.#isCancelled || nodeClock.now() >= terminateAtMs) return this.#tell({ type: 'too-late' });
    const outerMarks = process.env.BRAMBLE_JOB;
    const marks = outerMarks === undefined ? this.#mark : `${outerMarks},${this.#mark}`;
    setVariables({ ...run.variables, BRAMBLE_JOB: marks });
    const { command, descriptors, folder } = this.#options;
    // CMD has to ignore SIGHUP as well. The output is no terminal by now, so a second nohup changes nothing else.
    const argv = isUnderNohup(process.env) ? ['nohup', ...command] : command;
    const child = spawnWithEnvironment(argv, { folder, descriptors });
    this.#group?.leave();
    child.on('error', (error: NodeJS.ErrnoException) => {
      if (child.pid !== undefined) return;
      this.#tell({ type: 'failed', code: error.code ?? 'unknown', message: error.message });
    });
    if (child.pid === undefined) return;
    this.#child = child;
    this.#tell({ type: 'started', pid: child.pid });
    child.on('exit', (exit, signal) => {
      this.#child = null;
      this.#commandEnd = { type: 'ended', exit, signal };
      this.#tell(this.#commandEnd);
    });
    this.#watchLease();
  }

  /** The watcher ends the job in time. If the watcher stands still, the wrapper does it at the last moment. */
  #watchLease(): void {
    if (this.#lastMoment !== null) clearTimeout(this.#lastMoment);
    if (this.#child === null || this.#lease === null) return;
    const leftMs = lastMoment(this.#lease) - nodeClock.now();
    if (leftMs > 0) {
      const soon = (): void => void setImmediate(() => this.#watchLease());
      this.#lastMoment = setTimeout(soon, Math.min(0x7fff_ffff, Math.ceil(leftMs)));
      return;
    }
    void this.#endJob().then(() => {
      setTimeout(() => {
        this.#say(
          `The watcher over ${this.#program} stands still and cannot renew the lock, so ${this.#program} was ended`,
        );
        // A watcher that stays would keep a pipe open that the caller reads to its end. The lease is over, so the
        // watcher is not needed.
        this.#watcher.kill('SIGKILL');
        this.#finish(EXIT.lockLost);
      }, LAST_WORD_MS);
    });
  }

  async #watcherEnded(exit: number | null, signal: NodeJS.Signals | null): Promise<void> {
    if (this.#child !== null) {
      await this.#endJob();
      this.#say(`The watcher over ${this.#program} died, so ${this.#program} was ended`);
      return this.#finish(EXIT.lockLost);
    }
    if (signal === null) return this.#finish(exit as number);
    const end = this.#commandEnd;
    if (end === null) {
      this.#say(`The watcher over ${this.#program} died before it could run`);
      return this.#finish(EXIT.lockLost);
    }
    this.#say(
      `The watcher over ${this.#program} died before it released the lock, which ends with its lease`,
    );
    this.#finish(end.exit ?? EXIT.signalBase + constants.signals[end.signal as NodeJS.Signals]);
  }

  async #endJob(): Promise<void> {
    const pid = this.#child?.pid;
    if (pid === undefined || this.#lease === null) return;
    const guard = new JobGuard({
      job: { mark: this.#mark, pid, wrapper: process.pid },
      cgroup: this.#group?.directory ?? null,
      ...this.#lease,
      onStuck: (processes) => {
        const names = processes.map((each) => `${each.name} (process ${each.pid})`).join(', ');
        this.#say(`The lock is lost, but cannot end: ${names}`);
      },
    });
    this.#child?.on('exit', () => guard.commandEnded());
    guard.stop();
    await guard.done;
  }

  async #signal(signal: NodeJS.Signals): Promise<void> {
    const hadCommand = this.#child !== null;
    const wasForGroup = await this.#probe.wasForGroup();
    if (wasForGroup && signal === 'SIGINT') this.#isInterrupted = true;
    if (!hadCommand) this.#tell({ type: 'signal', signal });
    else if (!wasForGroup) this.#signalJob(signal);
  }

  /** Sends a signal to every process in CMD's process group, as Ctrl-C does. */
  #signalJob(signal: NodeJS.Signals): void {
    const pid = this.#child?.pid;
    if (pid === undefined) return;
    for (const each of processesOf({ mark: this.#mark, pid, wrapper: process.pid })) {
      if (each.place === 'group') signalProcess(each.pid, signal);
    }
  }

  #tell(message: FromWrapper): void {
    if (this.#socket.writable) this.#socket.write(`${JSON.stringify(message)}\n`);
  }

  #say(text: string): void {
    this.#options.output.message(text);
  }
}
