/**
 * Pauses a job with SIGSTOP, so that its files can be read in the state that a power cut would leave. Unlike the cgroup
 * freezer, signals also work in a sandbox without a cgroup of its own, and on a container whose engine hangs.
 *
 * Invariants:
 * - A result is returned only if every thread of the job was stopped for the whole time that it took.
 * - No parent sees its child stop, because parents are stopped first and continued last. `su` would suspend itself,
 *   and a shell with job control would run its next command.
 * - A process that was already stopped (Ctrl-Z) stays stopped. All others continue, even if this process dies.
 */

import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { assert } from '../../core/base/assert.ts';
import { formatDuration } from '../../host/parsing/durations.ts';
import { PAUSE_MS_MAX } from '../life-cycle/timeouts.ts';
import { signalProcess } from './job-guard.ts';
import { type ListedProcess, runState } from './job-processes.ts';
import { Sentinel } from './sentinel.ts';

const POLL_MS = 1;

/** Each line lists the processes that are paused from now on. */
const CONTINUE_SCRIPT = `while read -r line; do pids=$line; done
[ -z "$pids" ] || kill -CONT $pids`;

export class PauseError extends Error {
  /** True if nothing is wrong, as when the job is just starting or ending. */
  readonly isTransient: boolean;

  constructor(message: string, { isTransient }: { readonly isTransient: boolean }) {
    super(message);
    this.isTransient = isTransient;
  }
}

interface Pause {
  readonly end: AbortController;
  /** The processes that were sent SIGSTOP, children first. */
  readonly signalled: number[];
  /** The processes that must stay stopped. */
  readonly stopped: ListedProcess[];
  awaited: ListedProcess | null;
}

export class JobPauser {
  readonly #sentinel = new Sentinel(CONTINUE_SCRIPT);
  readonly #limitMs: number;
  #pause: Pause | null = null;

  constructor(limitMs = PAUSE_MS_MAX) {
    this.#limitMs = limitMs;
  }

  /**
   * Calls `work` while all processes that `list` returns are stopped. Rejects with a PauseError unless they stayed
   * stopped. If the pause ends early, the signal of `work` is aborted with that error.
   */
  async whilePaused<T>(list: () => ListedProcess[], work: (resumed: AbortSignal) => Promise<T>): Promise<T> {
    assert(this.#pause === null, 'a job has one pause at a time');
    const pause: Pause = { end: new AbortController(), signalled: [], stopped: [], awaited: null };
    this.#pause = pause;
    const { signal } = pause.end;
    const limit = setTimeout(() => this.#resume(this.#overdueError(pause)), this.#limitMs);
    try {
      await this.#stopAll(pause, list);
      // If the job has run meanwhile, that explains an error of `work`, such as a file that has vanished.
      return await work(signal).finally(() => requireStopped(pause));
    } finally {
      clearTimeout(limit);
      this.#resume(null);
      this.#pause = null;
    }
  }

  /** Ends a pause early, because the job must be terminated. */
  interrupt(): void {
    if (this.#pause !== null) this.#resume(notRunningError());
  }

  async #stopAll(pause: Pause, list: () => ListedProcess[]): Promise<void> {
    const known = new Set<number>();
    // A process may start another just before it stops, so the job is listed until nothing is new.
    for (let found = list(); found.length > 0; found = list().filter(({ pid }) => !known.has(pid))) {
      while (found.length > 0) {
        const pids = new Set(found.map(({ pid }) => pid));
        const eldest = found.filter(({ parent }) => !pids.has(parent));
        await this.#stop(pause, eldest);
        pause.end.signal.throwIfAborted();
        for (const { pid } of eldest) known.add(pid);
        found = found.filter(({ pid }) => !known.has(pid));
      }
    }
    if (pause.stopped.length === 0) throw notRunningError();
  }

  async #stop(pause: Pause, processes: readonly ListedProcess[]): Promise<void> {
    const running = processes.filter(({ pid }) => runState(pid) === 'running');
    pause.signalled.unshift(...running.map(({ pid }) => pid));
    if (!this.#sentinel.send(pause.signalled.join(' ')))
      throw new PauseError('/bin/sh cannot be started', { isTransient: false });
    for (const listed of running) sendStop(listed);
    for (const listed of processes) {
      pause.awaited = listed;
      while (runState(listed.pid) === 'running') {
        await sleep(POLL_MS);
        pause.end.signal.throwIfAborted();
        if (!running.includes(listed)) throw continuedError(listed);
        // A SIGCONT from elsewhere cancels a pending SIGSTOP.
        sendStop(listed);
      }
      if (runState(listed.pid) !== 'exited') pause.stopped.push(listed);
    }
    pause.awaited = null;
  }

  #resume(error: PauseError | null): void {
    const { end, signalled } = this.#pause as Pause;
    if (signalled.length > 0) {
      for (const pid of signalled.splice(0)) signalProcess(pid, 'SIGCONT');
      this.#sentinel.send('');
    }
    if (error !== null) end.abort(error);
  }

  #overdueError({ awaited }: Pause): PauseError {
    const limit = formatDuration(this.#limitMs);
    const message =
      awaited === null ? `the pause exceeded ${limit}` : `${describe(awaited)} did not stop within ${limit}`;
    return new PauseError(message, { isTransient: false });
  }
}

export function notRunningError(): PauseError {
  return new PauseError('the service is starting or stopping', { isTransient: true });
}

function continuedError(listed: ListedProcess): PauseError {
  return new PauseError(`a signal ended the pause of ${describe(listed)}`, { isTransient: true });
}

function sendStop(listed: ListedProcess): void {
  try {
    process.kill(listed.pid, 'SIGSTOP');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ESRCH') return;
    const message = `${describe(listed)} runs as another user, so bramble cannot pause it`;
    throw new PauseError(message, { isTransient: false });
  }
}

/** `systemctl stop` and a shell's `fg` send SIGCONT. */
function requireStopped({ end, stopped }: Pause): void {
  end.signal.throwIfAborted();
  const continued = stopped.find(({ pid }) => runState(pid) !== 'stopped');
  if (continued !== undefined) throw continuedError(continued);
}

const describe = ({ name, pid }: ListedProcess): string => `${name} (process ${pid})`;
