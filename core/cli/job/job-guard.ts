/**
 * Ends a job in time: it sends TERM to all processes of the job, and a little later KILL to those that are left. Both
 * come before the lease's deadline.
 *
 * Invariants:
 * - If the lock is lost, every process that CMD started is ended, wherever it went.
 * - If CMD has ended by itself, only the processes in its session are ended. A process that left the session (setsid, a
 *   daemon) was meant to stay.
 * - Each process gets TERM at most once. A process that began after the TERM gets none, since it cleans up.
 * - `onStuck` is called once, with the processes that cannot be ended.
 */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import { nodeClock } from '../../node/clock.ts';
import { isOtherUsers, type JobIdentity, type JobProcess, processesOf } from './job-processes.ts';
import { type StopState, stopTimes } from './watch-protocol.ts';

/** How often the guard checks whether any process of an ending job is left. */
const LOOK_MS = 20;
/** A process that still runs this long after its KILL waits for a device, perhaps for ever. */
const KILLED_MS_MAX = 1_000;

export interface GuardOptions {
  readonly job: JobIdentity;
  readonly cgroup: string | null;
  readonly ttlMs: number;
  readonly deadlineMs: number;
  /** Is called with the processes that should have ended, but run on. */
  readonly onStuck: (processes: readonly JobProcess[]) => void;
}

export class JobGuard {
  /**
   * Resolves when no process is left that has to end. If some processes cannot be ended, it resolves when CMD has
   * ended.
   */
  readonly done: Promise<void>;
  readonly #options: GuardOptions;
  #job: JobIdentity;
  #state: StopState;
  #timer: NodeJS.Timeout | null = null;
  /** True if the whole job has to end, and not only what CMD left in its session. */
  #isForAll = false;
  #terminated = false;
  #stopped = false;
  #isStuck = false;
  #isDone = false;
  #finish: () => void = () => {};

  constructor(options: GuardOptions) {
    this.#options = options;
    this.#job = options.job;
    this.#state = { ttlMs: options.ttlMs, deadlineMs: options.deadlineMs, orderedAtMs: null };
    this.done = new Promise((resolve) => {
      this.#finish = () => {
        this.#isDone = true;
        resolve();
      };
    });
    this.#check();
  }

  /** True if CMD was told to end because of its lock, and had not ended by itself. */
  get stopped(): boolean {
    return this.#stopped;
  }

  processes(): JobProcess[] {
    return processesOf(this.#job);
  }

  deadline(deadlineMs: number): void {
    this.#state = { ...this.#state, deadlineMs };
    this.#checkSoon();
  }

  started(pid: number): void {
    this.#job = { ...this.#job, pid };
  }

  /** Ends the whole job, because the lock is lost or because the process that ran CMD is gone. */
  stop(): void {
    this.#isForAll ||= this.#job.pid !== null;
    this.#order();
  }

  commandEnded(): void {
    this.#job = { ...this.#job, pid: null };
    this.#order();
  }

  #order(): void {
    this.#state = { ...this.#state, orderedAtMs: this.#state.orderedAtMs ?? nodeClock.now() };
    this.#check();
  }

  /**
   * Checks after all messages that have already arrived. If this process was held up, they may include renewals of the
   * lease.
   */
  #checkSoon(): void {
    setImmediate(() => this.#check());
  }

  /** Does what is due now, and sets a timer for the next step. */
  #check(): void {
    if (this.#timer !== null) clearTimeout(this.#timer);
    if (this.#isDone) return;
    const now = nodeClock.now();
    const { terminateAtMs, killAtMs } = stopTimes(this.#state);
    if (now < terminateAtMs) return this.#comeBack(terminateAtMs - now);
    this.#isForAll ||= this.#job.pid !== null;
    const left = this.processes().filter((each) => this.#isForAll || each.place !== 'away');
    if (left.length === 0 || (this.#isStuck && this.#job.pid === null)) return this.#finish();
    this.#stopped ||= this.#job.pid !== null;
    if (now >= killAtMs) {
      this.#kill(left, now >= killAtMs + KILLED_MS_MAX);
    } else if (!this.#terminated) {
      for (const { pid } of left) {
        signalProcess(pid, 'SIGTERM');
        // A stopped process handles its TERM only when it continues.
        signalProcess(pid, 'SIGCONT');
      }
    }
    this.#terminated = true;
    this.#comeBack(this.#isStuck ? KILLED_MS_MAX : LOOK_MS);
  }

  #comeBack(waitMs: number): void {
    const delayMs = Math.min(0x7fff_ffff, Math.max(1, Math.ceil(waitMs)));
    this.#timer = setTimeout(() => this.#checkSoon(), delayMs);
  }

  #kill(left: readonly JobProcess[], isLate: boolean): void {
    // A sudo gets no KILL. The program that it runs would go on without it, and could then be neither ended nor found.
    const others = left.filter((each) => isOtherUsers(each.pid));
    for (const each of left) if (!others.includes(each)) signalProcess(each.pid, 'SIGKILL');
    const stuck = isLate ? left : others;
    if (stuck.length === 0 || this.#isStuck) return;
    // The control group's own switch ends the processes of every user.
    if (!isLate && this.#isForAll && killGroup(this.#options.cgroup)) return;
    this.#isStuck = true;
    this.#options.onStuck(stuck);
  }
}

function killGroup(cgroup: string | null): boolean {
  if (cgroup === null) return false;
  try {
    writeFileSync(join(cgroup, 'cgroup.kill'), '1');
    return true;
  } catch {
    return false;
  }
}

/** Sends a signal. Does nothing if the process has just ended, or if this process may not signal it. */
export function signalProcess(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(pid, signal);
  } catch {}
}
