/**
 * The watcher's side of `lock NAME -- CMD`. It instructs the wrapper to start CMD, terminates the job before the
 * lease's deadline, and reports how CMD exited.
 *
 * Invariants:
 * - No process that the watcher is permitted to kill runs past the deadline.
 * - If the wrapper dies (its socket closes), the watcher terminates the job immediately.
 * - `run` resolves when all processes that must be terminated have exited.
 */

import { basename } from 'node:path';
import process from 'node:process';
import { unreachable } from '../../core/base/assert.ts';
import type { WrapperLink } from '../../host/parsing/command.ts';
import { CommandError, EXIT } from '../../host/process/exit.ts';
import type { Signals } from '../../host/process/signals.ts';
import type { Daemon, StopRequest } from '../life-cycle/program-resource.ts';
import { findDaemonClient } from './daemon-clients.ts';
import { removeJobCgroup } from './job-cgroup.ts';
import { JobGuard } from './job-guard.ts';
import { JobPauser, notRunningError } from './job-pause.ts';
import { isProcessSuspended, type ListedProcess } from './job-processes.ts';
import { changesUser, watchForOtherUsers } from './job-users.ts';
import { trimHeapPeriodically } from './trim-heap.ts';
import {
  type Captured,
  type FromWrapper,
  type JobLease,
  slotJobId,
  type ToWrapper,
} from './watch-protocol.ts';
import type { WrapperConnection } from './wrapper-connection.ts';

const RESUME_POLL_MS = 100;

export type JobEnd =
  | Extract<FromWrapper, { type: 'failed' | 'too-late' }>
  | {
      readonly type: 'ended';
      readonly exit: number | null;
      readonly signal: NodeJS.Signals | null;
      /** CMD was terminated because of the lock, instead of exiting on its own. */
      readonly stopped: boolean;
      /** It did not stop in time. */
      readonly wasKilled?: boolean;
      /** The job was terminated because the wrapper died. */
      readonly hasWrapperDied: boolean;
      /** A program of the job, such as docker, whose work is done by a daemon and may continue. */
      readonly daemonClient: string | null;
      /** Resolves when the wrapper reports CMD's end, which for a terminated job may be later than this. */
      readonly captured?: Promise<Captured | undefined>;
    };

interface JobOptions extends JobListeners {
  readonly link: WrapperLink;
  readonly connection: WrapperConnection;
  readonly slot: number;
  readonly command: readonly string[];
}

export interface JobListeners {
  /** Receives the signals that reach the wrapper while CMD is not running. */
  readonly signals: Signals;
  /** Called for every signal that reaches the wrapper, and with SIGTERM if it dies. */
  readonly onSignal: (signal: NodeJS.Signals) => void;
  /**
   * Called with the processes that could not be killed, because they belong to another user or are blocked on a device.
   */
  readonly onStuck: (processes: readonly ListedProcess[]) => void;
  /** Called while the lock is still held, with the name of a process that bramble could not kill if it were lost. */
  readonly onOtherUser: (name: string) => void;
}

/** What a supervisor needs of a job, which is CMD, a unit or a container. */
export interface SupervisedJob extends Omit<Job, 'close' | 'relaySignals'> {
  /** Only a command receives the user's signals. */
  relaySignals?(): void;
  readonly daemon?: Daemon;
  /** With a daemon: like `run`, but the owner starts and stops the service. */
  permit?(lease: JobLease, onRunning: (isRunning: boolean) => void): Promise<JobEnd>;
  close(): Promise<void> | void;
  /** Why it could not start now, unless it is a command. */
  findProblem?(): string | null;
  /** Only a container has these three. This one resolves to null if its engine has never described it. */
  readRunAs?(): Promise<RunAs | null>;
  /** Reports, now and after a change, why it cannot use the folder. */
  watchMounts?(folder: string, listener: (problem: string | null) => void): void;
  /** Reports whether its own health check fails. */
  watchHealth?(listener: (problem: string | null) => void): void;
}

/** The users and groups as which a container is told to run. */
export interface RunAs {
  readonly uids: readonly number[];
  readonly gids: readonly number[];
}

export class Job {
  readonly ownStopTimeoutMs: number | null = null;
  readonly #options: JobOptions;
  readonly #wrapper = process.ppid;
  readonly #pauser = new JobPauser();
  #settle: (end: JobEnd) => void = () => {};
  #idle: Promise<void> = Promise.resolve();
  #onIdle: () => void = () => {};
  #cgroup: string | null = null;
  #guard: JobGuard | null = null;
  #isStarted = false;
  #isWrapperGone = false;
  #commandEnd: Extract<FromWrapper, { type: 'ended' }> | null = null;
  /** True once all processes that must be terminated have exited. */
  #allExited = false;
  #isOtherUserReported = false;

  constructor(options: JobOptions) {
    this.#options = options;
    if (options.slot === 0) trimHeapPeriodically(() => this.#guard?.terminateAtMs ?? null);
    options.connection.open(options.slot, {
      onMessage: (message) => this.#onMessage(message),
      onDisconnect: () => this.#onWrapperExit(),
    });
  }

  /** Starts CMD, and resolves when the job has ended. Before running it again, wait for `whenIdle`. */
  run(run: Omit<Extract<ToWrapper, { type: 'run' }>, 'type'>): Promise<JobEnd> {
    if (this.#isWrapperGone) return Promise.resolve({ type: 'too-late' });
    this.#isStarted = false;
    this.#commandEnd = null;
    this.#allExited = false;
    this.#idle = new Promise((resolve) => {
      this.#onIdle = resolve;
    });
    const program = this.#options.command[0] as string;
    if (changesUser(program, this.#cgroup)) this.#reportOtherUser(basename(program));
    // The guard comes first, because the wrapper may be stopped or killed before it can report that CMD runs.
    this.#watch(run);
    this.#send({ type: 'run', ...run });
    return new Promise((resolve) => {
      this.#settle = resolve;
    });
  }

  /** The service's main process, while that runs. */
  get mainPid(): number | null {
    return this.#guard?.pid || null;
  }

  /** Resolves when the wrapper has reported the end of the last run, or has died. A suspended wrapper reports late. */
  whenIdle(): Promise<void> {
    return this.#idle;
  }

  setDeadline(deadlineMs: number): void {
    this.#guard?.setDeadline(deadlineMs);
    this.#send({ type: 'deadline', deadlineMs });
  }

  /** Terminates the job, because the lock was lost or yielded, or at its time limit. */
  terminate(): void {
    this.stop({ isSignalled: false, timeoutMs: null });
  }

  stop({ isSignalled, timeoutMs }: StopRequest): void {
    if (isSignalled) return this.#guard?.killAfter(timeoutMs);
    if (!this.#isStarted) this.#send({ type: 'cancel' });
    this.#guard?.stop(timeoutMs);
  }

  signal(signal: NodeJS.Signals): void {
    this.#send({ type: 'signal', signal });
  }

  relaySignals(): void {
    this.#send({ type: 'relay-signals' });
  }

  /**
   * Calls `work` while no process of the job runs: at once between runs, and otherwise in a pause. Rejects with a
   * PauseError if the job could not be paused for that long. Termination ends a pause.
   */
  whilePaused<T>(work: (resumed: AbortSignal) => Promise<T>): Promise<T> {
    const guard = this.#guard;
    if (guard === null || this.#allExited) return work(new AbortController().signal);
    if (!this.#isStarted || guard.isTerminating) return Promise.reject(notRunningError());
    return this.#pauser.whilePaused(() => guard.processes(), work);
  }

  get isOrphaned(): boolean {
    return this.#isWrapperGone;
  }

  /** Whether the wrapper is suspended (Ctrl-Z), which usually means that the job is too. */
  get isSuspended(): boolean {
    return !this.#isWrapperGone && isProcessSuspended(this.#wrapper);
  }

  async whenResumed(): Promise<void> {
    while (this.isSuspended) await new Promise((resolve) => setTimeout(resolve, RESUME_POLL_MS));
    if (!this.#isWrapperGone) return;
    throw new CommandError('The bramble process that was waiting for the lock died', EXIT.lockLost);
  }

  /** Closes the socket to the wrapper; call this last. If the wrapper has died, also removes the job's cgroup. */
  close(): void {
    if (this.#isWrapperGone && this.#cgroup !== null) removeJobCgroup(this.#cgroup);
    this.#options.connection.close(this.#options.slot);
  }

  #send(message: ToWrapper): void {
    this.#options.connection.send(this.#options.slot, message);
  }

  #onMessage(message: FromWrapper): void {
    switch (message.type) {
      case 'cgroup':
        this.#cgroup = message.directory;
        return;
      case 'signalled':
        return this.#options.onSignal(message.signal);
      case 'signal':
        this.#options.onSignal(message.signal);
        return this.#options.signals.dispatch(message.signal);
      case 'started':
        this.#isStarted = true;
        return this.#guard?.onStarted(message.pid);
      case 'ended':
        this.#onIdle();
        this.#commandEnd = message;
        this.#guard?.commandEnded();
        return this.#settleEnd();
      case 'failed':
      case 'too-late':
        this.#onIdle();
        this.#guard?.commandEnded();
        return this.#settle(message);
      default:
        unreachable(message);
    }
  }

  #watch(lease: JobLease): void {
    const { link, slot, onStuck } = this.#options;
    const cgroup = this.#cgroup;
    const job = { jobId: slotJobId(link.jobId, slot), pid: 0, wrapper: this.#wrapper };
    const guard = new JobGuard({ job, cgroup, lease, onStuck, onTerminate: () => this.#pauser.interrupt() });
    this.#guard = guard;
    const onOtherUser = (name: string): void => this.#reportOtherUser(name);
    const stopWatching = watchForOtherUsers({ processes: () => guard.processes(), cgroup, onOtherUser });
    void guard.done.then(() => {
      stopWatching();
      if (this.#guard !== guard) return;
      this.#allExited = true;
      this.#settleEnd();
    });
  }

  /**
   * Resolves `run` once CMD's exit status is known. If CMD exits on its own, its processes may disappear before the
   * wrapper reports the status, so this waits for the report.
   */
  #settleEnd(): void {
    if (!this.#allExited) return;
    const stopped = this.#guard?.stopped === true || this.#commandEnd?.isTerminated === true;
    const hasWrapperDied = this.#isWrapperGone;
    const { exit, signal } = this.#commandEnd ?? { exit: null, signal: null };
    if (this.#commandEnd !== null || stopped || hasWrapperDied) {
      const daemonClient = findDaemonClient(this.#options.command, this.#guard?.signalledNames);
      const captured = this.#idle.then(() => this.#commandEnd?.captured);
      const wasKilled = this.#guard?.wasKilled === true;
      this.#settle({
        type: 'ended',
        exit,
        signal,
        stopped,
        wasKilled,
        hasWrapperDied,
        daemonClient,
        captured,
      });
    } else if (this.isSuspended) {
      this.#settle({ type: 'too-late' });
    }
  }

  #reportOtherUser(name: string): void {
    if (!this.#isOtherUserReported) this.#options.onOtherUser(name);
    this.#isOtherUserReported = true;
  }

  #onWrapperExit(): void {
    if (this.#isWrapperGone) return;
    this.#isWrapperGone = true;
    this.#onIdle();
    this.#options.onSignal('SIGTERM');
    if (this.#guard === null || this.#allExited) this.#options.signals.dispatch('SIGTERM');
    this.#guard?.stop();
    this.#settleEnd();
  }
}
