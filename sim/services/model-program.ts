/** A model service under a guard that has the real one's times, and like it does not depend on the life cycle. */

import type { Clock, Timer } from '../../core/base/ports.ts';
import type { LockHandle } from '../../core/client/lock/lock-handle.ts';
import { type StopState, stopTimes, withStopTimeout } from '../../service-manager/job/watch-protocol.ts';
import type { Cause } from '../../service-manager/life-cycle/machine.ts';
import type { Program, StopRequest } from '../../service-manager/life-cycle/program-resource.ts';

export const GRACE_MS = 1_000;
export const FAILURE_EXIT = 3;
const WRITE_EVERY_MS = 400;
const FAILS_AFTER_MS = 200;

/** Each writes once more when it stops by itself. */
export const KINDS = {
  'writes-continuously': { isBusy: true, stopMs: 100 },
  'writes-at-its-stop': { isBusy: false, stopMs: 300 },
  'stops-slowly': { isBusy: true, stopMs: 2.5 * GRACE_MS },
  'never-stops': { isBusy: true, stopMs: null },
} as const;

/** The node on which the program runs. */
export interface Host {
  readonly isProgramMissing: boolean;
  readonly failsAtStart: boolean;
  onStart(): void;
  onKill(): void;
  write(): void;
}

interface Run {
  state: StopState;
  isSignalled: boolean;
  isTerminated: boolean;
  readonly timers: Map<'guard' | 'write' | 'exit', Timer>;
  end(exitCode: number | null): void;
}

export class ModelProgram implements Program {
  readonly name = 'the model service';
  readonly ownStopTimeoutMs = null;
  readonly #clock: Clock;
  readonly #host: Host;
  readonly #kind: (typeof KINDS)[keyof typeof KINDS];
  #run: Run | null = null;

  constructor(clock: Clock, host: Host, kind: keyof typeof KINDS) {
    this.#clock = clock;
    this.#host = host;
    this.#kind = KINDS[kind];
  }

  get isRunning(): boolean {
    return this.#run !== null;
  }

  async findProblem(): Promise<string | null> {
    return this.#host.isProgramMissing ? 'the program is missing' : null;
  }

  async run(lock: LockHandle): ReturnType<Program['run']> {
    const state = {
      ttlMs: lock.ttlMs,
      graceMs: GRACE_MS,
      deadlineMs: lock.deadline,
      stopRequestedAtMs: null,
    };
    if (this.#clock.now() >= stopTimes(state).terminateAtMs)
      return { cause: { reason: 'lease' }, wasKilled: false };
    if (this.#host.isProgramMissing) return { cause: { reason: 'exited', exitCode: 127 }, wasKilled: false };
    const ended = Promise.withResolvers<number | null>();
    const run: Run = {
      state,
      isSignalled: false,
      isTerminated: false,
      timers: new Map(),
      end: ended.resolve,
    };
    this.#host.onStart();
    this.#run = run;
    const onLost = (): void => this.stop({ isSignalled: false, timeoutMs: null });
    lock.signal.addEventListener('abort', onLost);
    const unsubscribe = lock.onRenewed((deadlineMs) => this.#guard(run, { ...run.state, deadlineMs }));
    this.#guard(run, state);
    if (this.#kind.isBusy) this.#keepWriting(run);
    if (this.#host.failsAtStart) this.#schedule(run, 'exit', FAILS_AFTER_MS, () => run.end(FAILURE_EXIT));
    const exitCode = await ended.promise;
    this.#run = null;
    unsubscribe();
    lock.signal.removeEventListener('abort', onLost);
    for (const timer of run.timers.values()) timer.cancel();
    const cause: Cause =
      exitCode === null || run.isTerminated ? { reason: 'lease' } : { reason: 'exited', exitCode };
    return { cause, wasKilled: exitCode === null };
  }

  stop({ isSignalled, timeoutMs }: StopRequest): void {
    if (this.#run === null) return;
    const state = withStopTimeout(this.#run.state, this.#clock.now(), timeoutMs);
    this.#guard(this.#run, isSignalled ? state : { ...state, stopRequestedAtMs: this.#clock.now() });
  }

  /** The program receives its stop signal. */
  signal(): void {
    const [run, { stopMs }] = [this.#run, this.#kind];
    if (run === null || run.isSignalled || stopMs === null) return;
    run.isSignalled = true;
    this.#schedule(run, 'exit', stopMs, () => {
      this.#host.write();
      run.end(0);
    });
  }

  #keepWriting(run: Run): void {
    this.#host.write();
    this.#schedule(run, 'write', WRITE_EVERY_MS, () => this.#keepWriting(run));
  }

  #guard(run: Run, state: StopState): void {
    run.state = state;
    const [nowMs, { terminateAtMs, killAtMs }] = [this.#clock.now(), stopTimes(state)];
    if (nowMs >= killAtMs) {
      this.#host.onKill();
      return run.end(null);
    }
    run.isTerminated ||= nowMs >= terminateAtMs;
    if (run.isTerminated) this.signal();
    this.#schedule(run, 'guard', (run.isTerminated ? killAtMs : terminateAtMs) - nowMs, () =>
      this.#guard(run, run.state),
    );
  }

  #schedule({ timers }: Run, name: 'guard' | 'write' | 'exit', delayMs: number, callback: () => void): void {
    timers.get(name)?.cancel();
    timers.set(name, this.#clock.after(delayMs, callback));
  }
}
