/**
 * One run of a container under one lease: starts it, follows it, and stops it.
 *
 * Invariants:
 * - The fuse is armed from before the start request until the container has no process and no start is pending.
 * - The container is killed before the lease's deadline, whether or not the engine responds.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { nodeClock } from '../../core/node/clock.ts';
import { type ListedProcess, listCgroupProcesses, runState } from '../job/job-processes.ts';
import {
  type JobLease,
  requestedKillTime,
  type StopState,
  stopTimes,
  withStopTimeout,
} from '../job/watch-protocol.ts';
import { formatDuration } from '../parsing/durations.ts';
import { untilAborted } from '../process/stop-signal.ts';
import { type Container, killProcesses } from './container.ts';
import { ContainerError } from './engine.ts';
import { Fuse } from './fuse.ts';

const START_MS_MAX = 60_000;
const EXIT_POLL_MS = 250;
const LATE_START_POLL_MS = 50;
/** `docker restart` starts the container again within this time. If the lock had been released, it would run twice. */
const RESTART_MS_MAX = 2_000;

export type RunOutcome =
  | { readonly type: 'exited'; readonly exitCode: number }
  | { readonly type: 'error'; readonly message: string }
  | { readonly type: 'stop-due' };

export class ContainerRun {
  /** Whether the engine has confirmed the start. */
  isStarted = false;
  /** Whether the engine has yet to respond to the start request. */
  isStarting = false;
  /** The container's first process, once it is known. */
  pid: number | null = null;
  readonly #container: Container;
  readonly #fuse: Fuse;
  readonly #due = new AbortController();
  #state: StopState;
  #id: string | null = null;
  #started: Promise<void> = Promise.resolve();
  #timer: NodeJS.Timeout | undefined;

  constructor(container: Container, lease: JobLease) {
    this.#container = container;
    this.#fuse = new Fuse(container.engine.host);
    this.#state = { ...lease, stopRequestedAtMs: null };
    this.#check();
  }

  /** Aborted when the container must be stopped. */
  get due(): AbortSignal {
    return this.#due.signal;
  }

  get terminateAtMs(): number {
    return stopTimes(this.#state).terminateAtMs;
  }

  processes(): ListedProcess[] {
    return this.#id === null ? [] : listCgroupProcesses(this.#id);
  }

  setDeadline(deadlineMs: number): void {
    this.#state = { ...this.#state, deadlineMs };
    this.#armFuse();
    this.#check();
  }

  /** Null stands for the grace period. */
  requestStop(timeoutMs: number | null): void {
    const nowMs = nodeClock.now();
    const state = withStopTimeout(this.#state, nowMs, timeoutMs);
    this.#state = { ...state, stopRequestedAtMs: state.stopRequestedAtMs ?? nowMs };
    this.#check();
  }

  /** Starts the container once `ready` has resolved. Whatever the outcome, call `stop` next. */
  serve(ready: Promise<void>): Promise<RunOutcome> {
    const served = ready.then(() => this.#start()).then(() => this.#follow());
    return Promise.race<RunOutcome>([
      untilAborted(this.due).then(() => ({ type: 'stop-due' })),
      served.then(
        (exitCode) => ({ type: 'exited', exitCode }),
        (error: Error) =>
          this.due.aborted ? { type: 'stop-due' } : { type: 'error', message: error.message },
      ),
    ]);
  }

  /** Resolves when the container has no process, to whether it had to be killed. Call `finish` next. */
  async stop(onStuck: (processes: readonly ListedProcess[]) => void): Promise<boolean> {
    if (this.#state.stopRequestedAtMs === null) this.requestStop(null);
    if (this.#id === null) return false;
    return this.#container.stop({
      id: this.#id,
      started: this.#started,
      timeoutAtMs: requestedKillTime(this.#state),
      killAtMs: () => stopTimes(this.#state).killAtMs,
      signal: this.#state.stopSignal,
      onStuck,
    });
  }

  /** A slow engine may still start the container, so this kills its processes until the engine has responded. */
  async finish(): Promise<void> {
    while (this.isStarting) {
      await sleep(LATE_START_POLL_MS);
      killProcesses(this.#id as string);
    }
    this.#id = null;
    this.#fuse.disarm();
  }

  async #start(): Promise<void> {
    const container = this.#container;
    await container.reserve();
    const state = await container.inspect();
    // After a stall, the timer may not have fired yet.
    this.#check();
    this.due.throwIfAborted();
    this.#id = state.id;
    container.requireSuitable(state);
    // Its folder may just have been restored under it, so it cannot simply continue.
    if (this.processes().length > 0) throw new ContainerError('it was started without bramble');
    this.isStarting = true;
    if (!this.#armFuse()) {
      this.isStarting = false;
      throw new ContainerError('/bin/sh cannot be started');
    }
    this.#started = container.engine.start(state.id).finally(() => {
      this.isStarting = false;
    });
    const overdue = sleep(START_MS_MAX, undefined, { ref: false }).then(() => {
      throw new ContainerError(`the Docker engine did not start it within ${formatDuration(START_MS_MAX)}`);
    });
    await Promise.race([this.#started, overdue]);
    this.isStarted = true;
  }

  /** Resolves to the container's exit code. It watches the process itself, since the engine may hang or restart. */
  async #follow(): Promise<number> {
    const signal = this.due;
    for (;;) {
      const { id, pid, exitCode } = await this.#container.inspect();
      signal.throwIfAborted();
      if (pid === null) return exitCode;
      const isVisible = listCgroupProcesses(id).some((listed) => listed.pid === pid);
      if (!isVisible && pid === this.pid)
        throw new ContainerError('the engine says that it runs, but its process is not on this machine');
      this.#id = id;
      this.pid = pid;
      this.#armFuse();
      while (isVisible && runState(pid) !== 'exited') await sleep(EXIT_POLL_MS, undefined, { signal });
      await sleep(RESTART_MS_MAX, undefined, { signal });
    }
  }

  #armFuse(): boolean {
    const { killAtMs } = stopTimes(this.#state);
    return this.#id !== null && this.#fuse.arm({ id: this.#id, killAtMs, isStarting: this.isStarting });
  }

  #check(): void {
    clearTimeout(this.#timer);
    if (this.due.aborted) return;
    const remainingMs = this.terminateAtMs - nodeClock.now();
    if (remainingMs <= 0) return this.#due.abort();
    // After a stall, a lease renewal may be queued, so that is handled first.
    this.#timer = setTimeout(
      () => setImmediate(() => this.#check()),
      Math.min(0x7fff_ffff, Math.ceil(remainingMs)),
    );
  }
}
