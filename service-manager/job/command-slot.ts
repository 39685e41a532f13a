/**
 * The wrapper's side of one job: it starts CMD on the watcher's instruction, and terminates it if the watcher cannot.
 * `bramble work` has a slot for each of its concurrent jobs, with its own job id and cgroup. Other commands have one.
 */

import type { ChildProcess } from 'node:child_process';
import process from 'node:process';
import { unreachable } from '../../core/base/assert.ts';
import { nodeClock } from '../../core/node/clock.ts';
import { createFile } from '../../core/node/durable-files.ts';
import type { Output } from '../../host/io/output.ts';
import { isUnderNohup } from '../../host/process/nohup.ts';
import { STOP_SIGNALS } from '../../host/process/signals.ts';
import { setVariables, spawnWithEnvironment } from './inherited.ts';
import { enterJobCgroup, type JobCgroup, removeJobCgroup } from './job-cgroup.ts';
import { JobGuard, signalProcess } from './job-guard.ts';
import { listJobProcesses } from './job-processes.ts';
import { OutputCapture } from './output-capture.ts';
import { type FromWrapper, fallbackKillTime, stopTimes, type ToWrapper } from './watch-protocol.ts';

type Run = Extract<ToWrapper, { type: 'run' }>;

export interface SlotOptions {
  readonly output: Output;
  readonly folder: string;
  readonly command: readonly string[];
  readonly descriptors: readonly number[];
  readonly jobId: string;
  /** The ids of the jobs that this wrapper is itself a part of. */
  readonly outerJobIds: string | undefined;
  /** CMD does not start before this. */
  readonly ready: Promise<void>;
  /** Whether the process group has received a signal that is not forwarded yet. */
  readonly hasUnreportedSignal: () => boolean;
  readonly send: (message: FromWrapper) => void;
  /** Called after the slot has killed its job, because the watcher neither renewed the lease nor did that itself. */
  readonly onWatcherStalled: (processNames: readonly string[]) => void;
}

export class CommandSlot {
  /** How CMD ended, unless it runs once per record. */
  commandEnd: Extract<FromWrapper, { type: 'ended' }> | null = null;
  readonly #options: SlotOptions;
  readonly #group: JobCgroup | null;
  #lease: Run | null = null;
  #isCancelled = false;
  #relaysSignals = false;
  #hasDependents = false;
  /** A queue's worker continues with a new lock after a pause, so a stall ends only its job. */
  #outlastsStall = false;
  /** True once the watcher has failed to renew the lease or kill the job in time, so the wrapper kills it. */
  #isWatcherStalled = false;
  #child: ChildProcess | null = null;
  /** Whether this process has terminated the current run. */
  #isTerminated = false;
  /** True from CMD's exit until its captured output is reported. */
  #awaitsOutput = false;
  /** Whether a signal came in that time. It may have killed the process that was still writing. */
  #isOutputInterrupted = false;
  /** Whether CMD has started after a signal to the group, and so has missed it. */
  #hasMissedSignal = false;
  #fallbackTimer: NodeJS.Timeout | null = null;

  /** Moves this process into the slot's new cgroup. */
  constructor(options: SlotOptions) {
    this.#options = options;
    this.#group = enterJobCgroup(options.jobId);
    options.send({ type: 'cgroup', directory: this.#group?.directory ?? null });
  }

  get isRunning(): boolean {
    return this.#child !== null;
  }

  /** When the job must be sent SIGTERM; infinite if none is running. */
  get terminateAtMs(): number {
    if (this.#child === null || this.#lease === null) return Number.POSITIVE_INFINITY;
    return stopTimes({ ...this.#lease, stopRequestedAtMs: null }).terminateAtMs;
  }

  leaveCgroup(): void {
    this.#group?.leave();
  }

  close(): void {
    if (this.#group !== null) removeJobCgroup(this.#group.directory);
  }

  onMessage(message: ToWrapper): void {
    switch (message.type) {
      case 'open':
        return;
      case 'run':
        this.#lease = message;
        this.#relaysSignals = message.relaysSignals === true;
        this.#hasDependents = false;
        this.#outlastsStall = message.capture !== undefined;
        this.#isCancelled = this.#isWatcherStalled;
        // Handle queued messages before starting CMD: they may report a lease renewal or the loss of the lock.
        void this.#options.ready.then(() => setImmediate(() => this.#start(message)));
        return;
      case 'deadline':
        if (this.#lease === null) return;
        this.#lease = { ...this.#lease, deadlineMs: message.deadlineMs };
        return this.#watchLease();
      case 'cancel':
        this.#isCancelled = true;
        // CMD may have just started, and the watcher may not know it yet.
        void this.terminate();
        return;
      case 'relay-signals':
        this.#relaysSignals = true;
        this.#hasDependents = true;
        return;
      case 'signal':
        // This waits as `run` does, because a signal that overtook it would find no CMD.
        void this.#options.ready.then(() => setImmediate(() => this.#signalJob(message.signal)));
        return;
      default:
        unreachable(message);
    }
  }

  /** Resolves to the names of the job's processes. */
  async terminate(): Promise<readonly string[]> {
    const pid = this.#child?.pid;
    if (pid === undefined || this.#lease === null) return [];
    const guard = new JobGuard({
      job: { jobId: this.#options.jobId, pid, wrapper: process.pid },
      cgroup: this.#group?.directory ?? null,
      // Without a watcher, nothing renews the lease.
      lease: this.#lease,
      onStuck: (processes) => {
        const names = processes
          .map((jobProcess) => `${jobProcess.name} (process ${jobProcess.pid})`)
          .join(', ');
        this.#options.output.message(`The lock is lost, but these processes cannot be killed: ${names}`);
      },
    });
    this.#child?.on('exit', () => guard.commandEnded());
    guard.stop();
    this.#isTerminated ||= guard.stopped;
    await guard.done;
    return guard.signalledNames;
  }

  /** Records that the job has run without its watcher, which alone saves its folder. */
  markUnwatched(): void {
    try {
      if (this.#lease?.unwatchedFile) createFile(this.#lease.unwatchedFile, '');
    } catch {
      // The folder's files then count as after a crash.
    }
  }

  /** Reports a signal that the wrapper has received. Call the result once it is known whether CMD's group got it too. */
  onSignal(signal: NodeJS.Signals): (wasForGroup: boolean) => void {
    const hadCommand = this.#child !== null;
    this.#isOutputInterrupted = this.#awaitsOutput;
    // The signal may also kill a filter. The watcher must learn of it first, or it would commit the incomplete output.
    if (hadCommand || this.#awaitsOutput) this.#options.send({ type: 'signalled', signal });
    return (wasForGroup) => {
      const hasReachedCommand = wasForGroup && !this.#hasMissedSignal;
      this.#hasMissedSignal = false;
      if (!hadCommand || (this.#relaysSignals && !hasReachedCommand))
        this.#options.send({ type: 'signal', signal });
      else if (!hasReachedCommand || this.#translate(signal) !== signal) this.#signalJob(signal);
    };
  }

  #start(run: Run): void {
    const lease = this.#lease ?? run;
    const { terminateAtMs } = stopTimes({ ...lease, stopRequestedAtMs: null });
    if (this.#isCancelled || nodeClock.now() >= terminateAtMs)
      return this.#options.send({ type: 'too-late' });
    const { jobId, outerJobIds, command, descriptors, folder } = this.#options;
    const jobIds = outerJobIds === undefined ? jobId : `${outerJobIds},${jobId}`;
    setVariables({ ...run.variables, BRAMBLE_JOB: jobIds });
    // CMD must also ignore SIGHUP. stdout is no longer a terminal, so a second nohup has no other effect.
    const argv = isUnderNohup(process.env) ? ['nohup', ...command] : command;
    const input = run.input === undefined ? undefined : Buffer.from(run.input, 'base64');
    const capture = run.capture && new OutputCapture(run.capture);
    this.#group?.enter();
    const child = spawnWithEnvironment(argv, { folder, descriptors, input, output: capture?.stdio });
    // A signal during the spawn may reach CMD twice. That is harmless, since CMD has done no work yet.
    this.#hasMissedSignal = this.#options.hasUnreportedSignal();
    this.#group?.leave();
    capture?.attach(child);
    child.on('error', (error: NodeJS.ErrnoException) => {
      if (child.pid !== undefined) return;
      this.#options.send({ type: 'failed', code: error.code ?? 'unknown', message: error.message });
    });
    if (child.pid === undefined) return;
    this.#child = child;
    this.#isTerminated = false;
    this.#options.send({ type: 'started', pid: child.pid });
    child.on('exit', (exit, signal) => {
      this.#child = null;
      const end = { type: 'ended', exit, signal, isTerminated: this.#isTerminated } as const;
      // With `input`, CMD runs once per record, so this run's exit status is not that of the whole command.
      if (input === undefined) this.commandEnd = end;
      if (capture === undefined) return this.#options.send(end);
      this.#awaitsOutput = true;
      this.#isOutputInterrupted = false;
      void capture.finish().then((captured) => {
        this.#awaitsOutput = false;
        const isOpen = captured.isOpen || this.#isOutputInterrupted;
        this.#options.send({ ...end, captured: { ...captured, isOpen } });
      });
    });
    this.#watchLease();
  }

  /** Fallback for a stalled watcher: kills the job just before the lease's deadline. */
  #watchLease(isRecheck = false): void {
    if (this.#fallbackTimer !== null) clearTimeout(this.#fallbackTimer);
    if (this.#child === null || this.#lease === null) return;
    const remainingMs = fallbackKillTime(this.#lease) - nodeClock.now();
    const recheck = (): void => void setImmediate(() => this.#watchLease(true));
    // After a suspension, later renewals may be queued on the socket. The recheck follows them.
    if (remainingMs <= 0 && !isRecheck) return recheck();
    if (remainingMs > 0) {
      this.#fallbackTimer = setTimeout(recheck, Math.min(0x7fff_ffff, Math.ceil(remainingMs)));
      return;
    }
    void this.terminate().then((names) => {
      // The watcher has ended the job while this process was suspended, and CMD's exit is not reported yet.
      if (names.length === 0 || this.#outlastsStall) return;
      this.#isWatcherStalled = true;
      this.#options.onWatcherStalled(names);
    });
  }

  #translate(signal: NodeJS.Signals): NodeJS.Signals {
    return STOP_SIGNALS.includes(signal) ? (this.#lease?.stopSignal ?? signal) : signal;
  }

  /** Sends a signal to every process in CMD's process group, as Ctrl-C does. */
  #signalJob(signal: NodeJS.Signals): void {
    const pid = this.#child?.pid;
    if (pid === undefined) return;
    // systemd signals no process of a command that has dependents, so this does it instead.
    const isForAll =
      this.#hasDependents && this.#lease?.stopSignal === undefined && STOP_SIGNALS.includes(signal);
    for (const jobProcess of listJobProcesses({ jobId: this.#options.jobId, pid, wrapper: process.pid })) {
      // systemd no longer signals a service that has its own stop signal, so CMD gets it in any group.
      const isAddressed = jobProcess.pid === pid && this.#lease?.stopSignal !== undefined;
      if (jobProcess.scope === 'group' || isAddressed || isForAll)
        signalProcess(jobProcess.pid, this.#translate(signal));
    }
  }
}
