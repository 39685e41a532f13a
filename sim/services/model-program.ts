/** A model service under a guard that has the real one's times, and like it does not depend on the life cycle. */

import type { Clock, Timer } from '../../core/base/ports.ts';
import { type StopState, stopTimes, withStopTimeout } from '../../service-manager/job/watch-protocol.ts';
import type { Cause } from '../../service-manager/life-cycle/machine.ts';
import { unlessAborted } from '../../service-manager/life-cycle/pause.ts';
import type {
  Daemon,
  DaemonListener,
  Program,
  StopRequest,
} from '../../service-manager/life-cycle/program-resource.ts';
import type { Lease } from '../../service-manager/life-cycle/resource.ts';

export const GRACE_MS = 1_000;
export const FAILURE_EXIT = 3;
const WRITE_EVERY_MS = 400;
const FAILS_AFTER_MS = 200;
/** Later than any exit that counts as a failed start. */
export const LATE_MS = 35_000;
const DAEMON_POLL_MS = 500;
const KILLED_EXIT = 137;

export type Defect = 'never-serves' | 'stuck-in-start' | 'crashes-late';
type TimerName = 'guard' | 'write' | 'exit' | 'start' | 'crash';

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
  readonly defect: Defect | null;
  /** The time until a daemon reports the start, and from then until the service serves. */
  readonly activationMs: number;
  readonly startMs: number;
  /** A restart ends a hang. */
  isHung: boolean;
  onStart(): void;
  onKill(): void;
  onStopSignal?(): void;
  write(): void;
}

interface Run {
  state: StopState;
  isSignalled: boolean;
  isTerminated: boolean;
  /** What a daemon knows, but may not have reported yet. */
  instance: string | null;
  servesFromMs: number;
  dependents?: { readonly stopped: Promise<void> };
  readonly timers: Map<TimerName, Timer>;
  end(exitCode: number | null): void;
}

export class ModelProgram implements Program {
  readonly name = 'the model service';
  readonly ownStopTimeoutMs = null;
  readonly daemon: Daemon | undefined;
  #listener: DaemonListener | null = null;
  readonly #clock: Clock;
  readonly #host: Host;
  readonly #kind: (typeof KINDS)[keyof typeof KINDS];
  #run: Run | null = null;
  /** Resolves to whether the owner has started the service. */
  #permission: PromiseWithResolvers<boolean> | null = null;

  constructor(clock: Clock, host: Host, kind: keyof typeof KINDS, hasDaemon: boolean) {
    this.#clock = clock;
    this.#host = host;
    this.#kind = KINDS[kind];
    if (!hasDaemon) return;
    this.daemon = {
      listen: (listener) => {
        this.#listener = listener;
      },
      refresh: async () => this.#listener?.onInstance(this.#run?.instance ?? null),
    };
  }

  get serves(): boolean {
    const [run, { isHung, defect }] = [this.#run, this.#host];
    if (run === null || run.instance === null || run.isSignalled || this.#clock.now() < run.servesFromMs)
      return false;
    return !isHung && (defect === null || defect === 'crashes-late');
  }

  get isRunning(): boolean {
    return this.#run !== null;
  }

  async findProblem(): Promise<string | null> {
    return this.#host.isProgramMissing ? 'the program is missing' : null;
  }

  async run(lock: Lease): ReturnType<Program['run']> {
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
      instance: null,
      servesFromMs: 0,
      timers: new Map(),
      end: ended.resolve,
    };
    this.#host.onStart();
    this.#run = run;
    const onLost = (): void => this.stop({ isSignalled: false, timeoutMs: null });
    lock.signal.addEventListener('abort', onLost);
    const unsubscribe = lock.onRenewed((deadlineMs) => this.#guard(run, { ...run.state, deadlineMs }));
    this.#guard(run, state);
    this.#start(run);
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

  async permit(lock: Lease, onRunning: (isRunning: boolean) => void): Promise<void> {
    this.#permission = Promise.withResolvers();
    onRunning(false);
    if (!(await unlessAborted(this.#permission.promise, lock.signal))) return;
    onRunning(true);
    await this.run(lock);
  }

  /** Like `systemctl start`, which the guard skips without a permission. */
  startByHand(): void {
    this.#permission?.resolve(true);
  }

  stop({ isSignalled, timeoutMs }: StopRequest): void {
    this.#permission?.resolve(false);
    if (this.#run === null) return;
    const state = withStopTimeout(this.#run.state, this.#clock.now(), timeoutMs);
    this.#guard(this.#run, isSignalled ? state : { ...state, stopRequestedAtMs: this.#clock.now() });
  }

  deferStopSignals(dependents: { readonly stopped: Promise<void> }): void {
    if (this.#run !== null) this.#run.dependents = dependents;
  }

  /** The user's stop signal reaches the wrapper. `onSignal` is the life cycle's. */
  relaySignal(onSignal: () => void): void {
    const run = this.#run;
    if (run?.dependents === undefined) this.signal();
    onSignal();
    void run?.dependents?.stopped.then(() => run === this.#run && this.signal());
  }

  /** The program receives its stop signal. */
  signal(): void {
    const [run, { stopMs }] = [this.#run, this.#kind];
    if (run !== null && !run.isSignalled) this.#host.onStopSignal?.();
    if (run === null || run.isSignalled || stopMs === null) return;
    run.isSignalled = true;
    this.#schedule(run, 'exit', stopMs, () => {
      this.#host.write();
      run.end(0);
    });
  }

  /** Like `systemctl restart`. The daemon reports it by itself only once the former process has ended. */
  restart(stopMs: number): void {
    const run = this.#run;
    if (run === null || run.isSignalled || this.daemon === undefined) return;
    run.instance = null;
    this.#schedule(run, 'start', stopMs, () => this.#start(run));
  }

  /** A daemon restarts the service, as with `Restart=on-failure`. */
  crash(): void {
    const run = this.#run;
    if (run === null || run.isSignalled) return;
    if (this.daemon === undefined) return run.end(KILLED_EXIT);
    this.#start(run);
    this.#listener?.onAutomaticRestart(async () => false);
  }

  #start(run: Run): void {
    const host = this.#host;
    [run.instance, host.isHung] = [null, false];
    this.#listener?.onInstance(null);
    const activate = (): void => {
      if (host.defect === 'stuck-in-start') return this.#schedule(run, 'start', DAEMON_POLL_MS, activate);
      [run.instance, run.servesFromMs] = [String(this.#clock.now()), this.#clock.now() + host.startMs];
      this.#listener?.onInstance(run.instance);
    };
    this.#schedule(run, 'start', host.activationMs, activate);
    this.#schedule(run, 'crash', LATE_MS, () => {
      if (host.defect === 'crashes-late') this.crash();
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

  #schedule({ timers }: Run, name: TimerName, delayMs: number, callback: () => void): void {
    timers.get(name)?.cancel();
    timers.set(name, this.#clock.after(delayMs, callback));
  }
}
