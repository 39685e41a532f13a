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
import process from 'node:process';
import { convertProcessSignalToExitCode } from 'node:util';
import type { Output } from '../../host/io/output.ts';
import { EXIT } from '../../host/process/exit.ts';
import { spawnSelf } from '../../host/process/self.ts';
import { Signals } from '../../host/process/signals.ts';
import { CommandSlot } from './command-slot.ts';
import { describeTermination, findDaemonClient } from './daemon-clients.ts';
import { GroupProbe } from './group-probe.ts';
import { inheritedStdio } from './inherited.ts';
import { MALLOC_TRIM_VARIABLES, trimHeapPeriodically } from './trim-heap.ts';
import {
  type Addressed,
  addressedLine,
  forEachLine,
  slotJobId,
  type ToWrapper,
  WATCHER_ARGUMENT,
} from './watch-protocol.ts';

/** How long a stalled watcher gets to report why the job was terminated. */
const WATCHER_GRACE_MS = 1_000;

const SIGINT_EXIT = convertProcessSignalToExitCode('SIGINT');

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
  readonly #outerJobIds = process.env.BRAMBLE_JOB;
  readonly #watcher: ChildProcess;
  readonly #probe: GroupProbe;
  readonly #fileLimitRestored: Promise<void>;
  readonly #socket: Socket;
  /** Slot 0 always exists. A command that runs several jobs at once opens more. */
  readonly #slots: CommandSlot[] = [];
  #isWatcherStalled = false;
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
    this.#openSlot();
  }

  /** Resolves to the exit code. */
  async run(): Promise<number> {
    const finished = new Promise<number>((resolve) => {
      this.#finish = resolve;
    });
    const signals = new Signals();
    signals.listen();
    let signalHandled = Promise.resolve();
    signals.setHandler((signal) => {
      signalHandled = this.#signal(signal);
    });
    forEachLine(this.#socket, (line) => this.#onMessage(JSON.parse(line) as Addressed<ToWrapper>));
    this.#watcher.on('error', (error) => {
      this.#report(`Cannot start the watcher for ${this.#program}: ${error.message}`);
      this.#finish(EXIT.lockLost);
    });
    // If CMD has also exited, its `exit` event fires in the same event loop iteration. Handle that event first.
    this.#watcher.on('exit', (exit, signal) => setImmediate(() => void this.#watcherEnded(exit, signal)));
    trimHeapPeriodically(() => Math.min(...this.#slots.map(({ terminateAtMs }) => terminateAtMs)));
    const exit = await finished;
    // The watcher can release the lock and exit before the probe has shown whether a SIGINT came from Ctrl-C.
    if (exit === SIGINT_EXIT) await signalHandled;
    return exit;
  }

  /** Call this just before exiting with `code`. If Ctrl-C killed CMD, re-raises SIGINT in this process. */
  close(code: number): void {
    this.#probe.close();
    for (const slot of this.#slots) slot.close();
    if (!this.#isInterrupted || code !== SIGINT_EXIT) return;
    process.removeAllListeners('SIGINT');
    process.kill(process.pid, 'SIGINT');
  }

  #openSlot(): void {
    const slot = this.#slots.length;
    // The new slot's cgroup must not be inside that of the first.
    this.#slots[0]?.leaveCgroup();
    const opened = new CommandSlot({
      ...this.#options,
      jobId: slotJobId(this.#jobId, slot),
      outerJobIds: this.#outerJobIds,
      ready: this.#fileLimitRestored,
      hasUnreportedSignal: () => this.#probe.hasUnreportedSignal(),
      send: (message) => {
        if (this.#socket.writable) this.#socket.write(addressedLine(message, slot));
      },
      onWatcherStalled: (processNames) => this.#onWatcherStalled(processNames),
    });
    if (slot > 0) opened.leaveCgroup();
    this.#slots.push(opened);
  }

  #onMessage({ slot = 0, ...message }: Addressed<ToWrapper>): void {
    while (this.#slots.length <= slot) this.#openSlot();
    (this.#slots[slot] as CommandSlot).onMessage(message);
  }

  #onWatcherStalled(processNames: readonly string[]): void {
    if (this.#isWatcherStalled) return;
    this.#isWatcherStalled = true;
    setTimeout(async () => {
      await Promise.all(this.#slots.map((slot) => slot.terminate()));
      this.#reportTermination('stalled and cannot renew the lock', processNames);
      // The stalled watcher would keep the caller's pipe open. The lease has expired, so it is no longer needed.
      this.#watcher.kill('SIGKILL');
      this.#finish(EXIT.lockLost);
    }, WATCHER_GRACE_MS);
  }

  async #watcherEnded(exit: number | null, signal: NodeJS.Signals | null): Promise<void> {
    if (this.#slots.some(({ isRunning }) => isRunning)) {
      const names = await Promise.all(this.#slots.map((slot) => slot.terminate()));
      this.#reportTermination('died', names.flat());
      return this.#finish(EXIT.lockLost);
    }
    if (signal === null) return this.#finish(exit as number);
    const end = (this.#slots[0] as CommandSlot).commandEnd;
    if (end === null) {
      this.#report(`The watcher for ${this.#program} died before the command could start`);
      return this.#finish(EXIT.lockLost);
    }
    this.#report(
      `The watcher for ${this.#program} died before releasing the lock, which will expire with its lease`,
    );
    this.#finish(end.exit ?? convertProcessSignalToExitCode(end.signal as NodeJS.Signals));
  }

  #reportTermination(cause: string, processNames: readonly string[]): void {
    for (const slot of this.#slots) slot.markUnwatched();
    const client = findDaemonClient(this.#options.command, processNames);
    const outcome = describeTermination(this.#program, client, 'terminated');
    this.#report(`The watcher for ${this.#program} ${cause}, so ${outcome}`);
  }

  async #signal(signal: NodeJS.Signals): Promise<void> {
    const continuations = this.#slots.map((slot) => slot.onSignal(signal));
    const wasForGroup = await this.#probe.wasForGroup();
    if (wasForGroup && signal === 'SIGINT') this.#isInterrupted = true;
    for (const forward of continuations) forward(wasForGroup);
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
