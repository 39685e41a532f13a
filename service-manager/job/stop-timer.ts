/** Decides when one run of a container or a unit must stop: before its lease ends, or on request. */

import { nodeClock } from '../../core/node/clock.ts';
import { type JobLease, type StopState, stopTimes, withStopTimeout } from './watch-protocol.ts';

export class StopTimer {
  state: StopState;
  readonly #due = new AbortController();
  #timer: NodeJS.Timeout | undefined;

  constructor(lease: JobLease) {
    this.state = { ...lease, stopRequestedAtMs: null };
    this.check();
  }

  /** Aborted when the run must be stopped. */
  get due(): AbortSignal {
    return this.#due.signal;
  }

  get terminateAtMs(): number {
    return stopTimes(this.state).terminateAtMs;
  }

  get killAtMs(): number {
    return stopTimes(this.state).killAtMs;
  }

  setDeadline(deadlineMs: number): void {
    this.state = { ...this.state, deadlineMs };
    this.check();
  }

  /** Null stands for the grace period. */
  requestStop(timeoutMs: number | null): void {
    const nowMs = nodeClock.now();
    const state = withStopTimeout(this.state, nowMs, timeoutMs);
    this.state = { ...state, stopRequestedAtMs: state.stopRequestedAtMs ?? nowMs };
    this.check();
  }

  /** Call this before a start, because the timer may not have fired yet after a stall. */
  check(): void {
    clearTimeout(this.#timer);
    if (this.due.aborted) return;
    const remainingMs = this.terminateAtMs - nodeClock.now();
    if (remainingMs <= 0) return this.#due.abort();
    // After a stall, a lease renewal may be queued, so that is handled first.
    this.#timer = setTimeout(
      () => setImmediate(() => this.check()),
      Math.min(0x7fff_ffff, Math.ceil(remainingMs)),
    );
  }
}
