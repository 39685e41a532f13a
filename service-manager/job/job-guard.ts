/**
 * Terminates a job before its lease's deadline: sends TERM to all its processes, then KILL to those that remain.
 *
 * Invariants:
 * - If the lock is lost, every descendant of CMD is terminated, whatever its session.
 * - If CMD exited on its own, only the processes in its session are terminated. A process that left the session
 *   (setsid, a daemon) was meant to survive.
 * - Each process receives TERM at most once. Processes started after the TERM are cleanup work and receive none.
 * - A service's own stop signal goes to CMD's process group. The other processes receive TERM once CMD has exited.
 * - `onStuck` is called once, with the processes that cannot be killed.
 */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import { nodeClock } from '../../core/node/clock.ts';
import { type JobIdentity, type JobProcess, listJobProcesses, runsAsOtherUser } from './job-processes.ts';
import { arePidsAscending, readPidCounters } from './pid-order.ts';
import { type JobLease, type StopState, stopTimes, withStopTimeout } from './watch-protocol.ts';

/** How often to poll for remaining processes while a job is terminating. */
const POLL_MS = 20;
/** A process that survives KILL for this long is blocked on a device, possibly forever. */
export const EXIT_AFTER_KILL_MS_MAX = 1_000;

export interface GuardOptions {
  readonly job: JobIdentity;
  readonly cgroup: string | null;
  readonly lease: JobLease;
  /** Called with the processes that could not be killed. */
  readonly onStuck: (processes: readonly JobProcess[]) => void;
  /** Called before the first signal is sent. */
  readonly onTerminate?: () => void;
}

export class JobGuard {
  /**
   * Resolves when all processes that must be terminated have exited or, if some cannot be killed, when CMD has exited.
   */
  readonly done: Promise<void>;
  readonly #options: GuardOptions;
  readonly #countersAtStart = readPidCounters();
  #job: JobIdentity;
  /** The pid that CMD had; 0 if it has not started. */
  #startedPid = 0;
  #state: StopState;
  #timer: NodeJS.Timeout | null = null;
  /** True if the whole job must be terminated, not only the processes left in CMD's session. */
  #mustStopWholeJob = false;
  #isTerminating = false;
  #isTermSent = false;
  #wasKilled = false;
  /** After a stall of the machine, this is much later than planned. */
  #firstKillAtMs: number | null = null;
  #signalledNames: readonly string[] = [];
  #stopped = false;
  #isStuck = false;
  #isDone = false;
  #finish: () => void = () => {};

  constructor(options: GuardOptions) {
    this.#options = options;
    this.#job = options.job;
    this.#state = { ...options.lease, stopRequestedAtMs: null };
    this.done = new Promise((resolve) => {
      this.#finish = () => {
        this.#isDone = true;
        resolve();
      };
    });
    this.#check();
  }

  /** True if CMD was terminated because of its lock, instead of exiting on its own. */
  get stopped(): boolean {
    return this.#stopped;
  }

  /** When the job must be sent SIGTERM; null once the job has ended. */
  get terminateAtMs(): number | null {
    return this.#isDone ? null : stopTimes(this.#state).terminateAtMs;
  }

  /** Whether the job has been sent SIGTERM or SIGKILL. */
  get isTerminating(): boolean {
    return this.#isTerminating;
  }

  /** Whether a job that was told to stop had to be sent SIGKILL. */
  get wasKilled(): boolean {
    return this.#wasKilled;
  }

  /** The names of the processes that the job had when its termination began. */
  get signalledNames(): readonly string[] {
    return this.#signalledNames;
  }

  /** CMD's pid; 0 before its start, and null after its end. */
  get pid(): number | null {
    return this.#job.pid;
  }

  processes(): JobProcess[] {
    return listJobProcesses(this.#job);
  }

  setDeadline(deadlineMs: number): void {
    this.#state = { ...this.#state, deadlineMs };
    this.#checkSoon();
  }

  onStarted(pid: number): void {
    this.#startedPid = pid;
    this.#job = { ...this.#job, pid };
  }

  /** Terminates the whole job, because the lock is lost or the wrapper has exited. */
  stop(timeoutMs: number | null = null): void {
    this.#state = withStopTimeout(this.#state, nodeClock.now(), timeoutMs);
    this.#mustStopWholeJob ||= this.#job.pid !== null;
    this.#requestStop();
  }

  /** Kills the job after this time, without a signal now, because it has already received the user's. */
  killAfter(timeoutMs: number | null): void {
    this.#state = withStopTimeout(this.#state, nodeClock.now(), timeoutMs);
    this.#check();
  }

  commandEnded(): void {
    this.#job = { ...this.#job, pid: null };
    this.#requestStop();
  }

  #requestStop(): void {
    this.#state = { ...this.#state, stopRequestedAtMs: this.#state.stopRequestedAtMs ?? nodeClock.now() };
    this.#check();
  }

  /** Defers the check until queued messages are handled. After a stall, they may include lease renewals. */
  #checkSoon(): void {
    setImmediate(() => this.#check());
  }

  /** Sends the signals that are due, and schedules the next check. */
  #check(): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    if (this.#isDone) return;
    const now = nodeClock.now();
    const { terminateAtMs, killAtMs } = stopTimes(this.#state);
    if (now < terminateAtMs) return this.#scheduleCheck(terminateAtMs - now);
    if (!this.#isTerminating) this.#options.onTerminate?.();
    this.#mustStopWholeJob ||= this.#job.pid !== null;
    const remaining = this.#mustStopWholeJob ? this.processes() : this.#leftInSession();
    if (remaining.length === 0 || (this.#isStuck && this.#job.pid === null)) return this.#finish();
    this.#stopped ||= this.#job.pid !== null;
    if (!this.#isTerminating) this.#signalledNames = remaining.map(({ name }) => name);
    if (now >= killAtMs) {
      this.#wasKilled ||= this.#stopped || this.#state.stopEndsAtMs !== undefined;
      this.#kill(remaining, now >= (this.#firstKillAtMs ?? now) + EXIT_AFTER_KILL_MS_MAX);
      // The machine may have stalled since this check began.
      this.#firstKillAtMs ??= nodeClock.now();
    } else if (!this.#isTermSent) this.#signal(remaining);
    this.#isTerminating = true;
    this.#scheduleCheck(this.#isStuck ? EXIT_AFTER_KILL_MS_MAX : POLL_MS);
  }

  /** What CMD has left behind is younger than CMD, so after a short run the older processes need not be read. */
  #leftInSession(): JobProcess[] {
    const younger = (pids: number[]): number[] => {
      const counters = readPidCounters();
      if (!arePidsAscending(this.#startedPid, this.#countersAtStart, counters)) return pids;
      return pids.filter((pid) => pid >= this.#startedPid && pid <= counters.lastPid);
    };
    return listJobProcesses(this.#job, younger).filter(({ scope }) => scope !== 'detached');
  }

  #signal(remaining: readonly JobProcess[]): void {
    const isCommand = ({ pid }: JobProcess): boolean => pid === this.#job.pid;
    const own = remaining.some(isCommand) ? this.#state.stopSignal : undefined;
    if (own !== undefined && this.#isTerminating) return;
    this.#isTermSent = own === undefined;
    for (const jobProcess of remaining) {
      if (own === undefined || jobProcess.scope === 'group' || isCommand(jobProcess))
        signalProcess(jobProcess.pid, own ?? 'SIGTERM');
      // A stopped process handles its signal only when it continues.
      signalProcess(jobProcess.pid, 'SIGCONT');
    }
  }

  #scheduleCheck(waitMs: number): void {
    const delayMs = Math.min(0x7fff_ffff, Math.max(1, Math.ceil(waitMs)));
    this.#timer = setTimeout(() => this.#checkSoon(), delayMs);
  }

  #kill(remaining: readonly JobProcess[], isExitOverdue: boolean): void {
    // Do not KILL sudo: its child would keep running, and could then be neither found nor terminated.
    const otherUserProcesses = remaining.filter((jobProcess) => runsAsOtherUser(jobProcess.pid));
    for (const jobProcess of remaining)
      if (!otherUserProcesses.includes(jobProcess)) signalProcess(jobProcess.pid, 'SIGKILL');
    const stuck = isExitOverdue ? remaining : otherUserProcesses;
    if (stuck.length === 0 || this.#isStuck) return;
    // cgroup.kill kills processes regardless of their user.
    if (!isExitOverdue && this.#mustStopWholeJob && killCgroup(this.#options.cgroup)) return;
    this.#isStuck = true;
    this.#options.onStuck(stuck);
  }
}

function killCgroup(cgroup: string | null): boolean {
  if (cgroup === null) return false;
  try {
    writeFileSync(join(cgroup, 'cgroup.kill'), '1');
    return true;
  } catch {
    return false;
  }
}

/** Sends a signal. Does nothing if the process has already exited or permission is denied. */
export function signalProcess(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(pid, signal);
  } catch {}
}
