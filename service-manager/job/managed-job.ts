/**
 * Runs a container or a unit in the place of CMD. There is no wrapper process: a daemon is the service's parent, and a
 * fuse acts if this process dies or stalls.
 *
 * Invariant: the service is stopped whenever this process does not run it, even if someone else has started it.
 */

import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { nodeClock } from '../../core/node/clock.ts';
import type { Context } from '../../host/parsing/command.ts';
import { EXIT } from '../../host/process/exit.ts';
import { isUnderNohup } from '../../host/process/nohup.ts';
import { Signals, STOP_SIGNALS } from '../../host/process/signals.ts';
import { untilAborted } from '../../host/process/stop-signal.ts';
import type { Daemon, DaemonListener, StopRequest } from '../life-cycle/program-resource.ts';
import { msUntilTick } from '../life-cycle/ticks.ts';
import type { JobEnd, JobListeners, SupervisedJob } from './job.ts';
import { signalProcess } from './job-guard.ts';
import { JobPauser, notRunningError } from './job-pause.ts';
import type { ListedProcess } from './job-processes.ts';
import { StopTimer } from './stop-timer.ts';
import { trimHeapPeriodically } from './trim-heap.ts';
import type { JobLease } from './watch-protocol.ts';

/** One run under one lease. `serve`, `stop` and `finish` are called once each, in that order. */
export interface ManagedRun {
  /** Whether the daemon has accepted the start. */
  readonly isStarted: boolean;
  /** The service's main process, once it is known. */
  readonly pid: number | null;
  processes(): ListedProcess[];
  onRenewed(): void;
  /** Starts the service, and resolves to its exit code. Once the timer is due, it must start nothing. */
  serve(listener: DaemonListener | null): Promise<number>;
  /** Takes the place of `serve`: lets the owner start and stop the service, and rejects when that must end. */
  permit(onRunning: (isRunning: boolean) => void): Promise<never>;
  /** Gives that listener the present state. */
  refresh?(): Promise<void>;
  /** Resolves when the service has no process, to whether it had to be killed. */
  stop(onStuck: JobListeners['onStuck']): Promise<boolean>;
  /** Resolves when the daemon can no longer start it. */
  finish(): Promise<void>;
}

export interface ManagedService {
  /** Its name in messages, such as "container notes". */
  readonly label: string;
  readonly stopTimeoutMs: number;
  readonly inspectIntervalMs: number;
  /** Rejects if it cannot fail over safely. `unlessRun` calls its argument if no run has overlapped the inspection. */
  inspect(unlessRun: (stopStray: () => Promise<void>) => Promise<void>): Promise<void>;
  /** Reports each start of the service, so that the next inspection need not wait for its interval. */
  watchStarts?(signal: AbortSignal, onStart: () => void): Promise<void>;
  createRun(timer: StopTimer, unwatchedFile: string | undefined): ManagedRun;
}

type RunOutcome =
  | { readonly type: 'exited'; readonly exitCode: number }
  | { readonly type: 'error'; readonly message: string }
  | { readonly type: 'stop-due' };

export class ManagedJob implements SupervisedJob {
  /** Ctrl-Z stops this process itself, which is a stall. */
  readonly isSuspended = false;
  readonly isOrphaned = false;
  readonly daemon: Daemon = {
    listen: (listener) => {
      this.#daemonListener = listener;
    },
    refresh: async () => this.#current?.run.refresh?.(),
  };
  #daemonListener: DaemonListener | null = null;
  readonly #context: Context;
  readonly #service: ManagedService;
  readonly #listeners: JobListeners;
  readonly #pauser = new JobPauser();
  readonly #stopListening: () => void;
  readonly #closed = new AbortController();
  /** Aborted by a stop signal between runs. The fuse then takes over from a run that has not finished. */
  readonly #abandoned = new AbortController();
  #current: { readonly run: ManagedRun; readonly timer: StopTimer } | null = null;
  #runCount = 0;
  #idle: Promise<void> = Promise.resolve();
  #stopSignal: NodeJS.Signals | null = null;
  /** The result of the last inspection. */
  #problem: string | null;

  constructor(context: Context, service: ManagedService, listeners: JobListeners, problem: string | null) {
    this.#problem = problem;
    this.#context = context;
    this.#service = service;
    this.#listeners = listeners;
    const received = new Signals();
    received.setHandler((signal) => {
      if (this.#current === null && STOP_SIGNALS.includes(signal)) this.#abandoned.abort();
      listeners.onSignal(signal);
      listeners.signals.dispatch(signal);
    });
    this.#stopListening = received.listen();
    trimHeapPeriodically(() => this.#current?.timer.terminateAtMs ?? null);
    void this.#inspectPeriodically();
  }

  get ownStopTimeoutMs(): number {
    return this.#service.stopTimeoutMs;
  }

  findProblem(): string | null {
    return this.#problem && `${this.#service.label} cannot run: ${this.#problem}`;
  }

  run(request: Parameters<SupervisedJob['run']>[0]): Promise<JobEnd> {
    return this.#run(request, (run) => run.serve(this.#daemonListener));
  }

  permit(lease: JobLease, onRunning: (isRunning: boolean) => void): Promise<JobEnd> {
    return this.#run(lease, (run) => run.permit(onRunning));
  }

  async #run(
    request: JobLease & { readonly unwatchedFile?: string | undefined },
    serve: (run: ManagedRun) => Promise<number>,
  ): Promise<JobEnd> {
    const timer = new StopTimer(request);
    const run = this.#service.createRun(timer, request.unwatchedFile);
    this.#current = { run, timer };
    this.#runCount++;
    timer.due.addEventListener('abort', () => this.#pauser.interrupt());
    if (this.#stopSignal !== null) timer.requestStop(null);
    const previous = this.#idle;
    const outcome = await Promise.race<RunOutcome>([
      untilAborted(timer.due).then(() => ({ type: 'stop-due' })),
      previous
        .then(() => serve(run))
        .then(
          (exitCode) => ({ type: 'exited', exitCode }),
          ({ message }: Error) => (timer.due.aborted ? { type: 'stop-due' } : { type: 'error', message }),
        ),
    ]);
    const signal = this.#stopSignal;
    if (timer.state.stopRequestedAtMs === null) timer.requestStop(null);
    const isOverdue = await run.stop(this.#listeners.onStuck);
    this.#current = null;
    this.#idle = Promise.all([previous, run.finish()]).then(() => {});
    const end = this.#describeEnd(outcome, run.isStarted, signal);
    const wasKilled = isOverdue && run.isStarted && outcome.type === 'stop-due';
    return end.type === 'ended' ? { ...end, wasKilled } : end;
  }

  whenIdle(): Promise<void> {
    return Promise.race([this.#idle, untilAborted(this.#abandoned.signal)]);
  }

  async whenResumed(): Promise<void> {}

  setDeadline(deadlineMs: number): void {
    this.#current?.timer.setDeadline(deadlineMs);
    this.#current?.run.onRenewed();
  }

  terminate(): void {
    this.#current?.timer.requestStop(null);
  }

  stop({ timeoutMs }: StopRequest): void {
    this.#current?.timer.requestStop(timeoutMs);
  }

  /** A stop signal is not forwarded, because an image or a unit names its own. The life cycle calls `stop` instead. */
  signal(signal: NodeJS.Signals): void {
    if (STOP_SIGNALS.includes(signal)) {
      this.#stopSignal ??= signal;
      return;
    }
    if (signal === 'SIGHUP' && isUnderNohup(process.env)) return;
    const run = this.#current?.run;
    const main = run?.processes().find(({ pid }) => pid === run.pid);
    if (main !== undefined) signalProcess(main.pid, signal);
  }

  get mainPid(): number | null {
    return this.#current?.run.pid || null;
  }

  whilePaused<T>(work: (resumed: AbortSignal) => Promise<T>): Promise<T> {
    if (this.#current === null) return work(new AbortController().signal);
    const { run, timer } = this.#current;
    if (run.pid === null || timer.due.aborted) return Promise.reject(notRunningError());
    return this.#pauser.whilePaused(() => run.processes(), work);
  }

  async close(): Promise<void> {
    this.#closed.abort();
    await this.whenIdle();
    this.#stopListening();
  }

  #describeEnd(outcome: RunOutcome, isStarted: boolean, signal: NodeJS.Signals | null): JobEnd {
    const end = {
      type: 'ended',
      exit: null,
      signal: null,
      stopped: false,
      hasWrapperDied: false,
      daemonClient: null,
    } as const;
    if (outcome.type === 'exited') return { ...end, exit: outcome.exitCode };
    if (outcome.type === 'stop-due') {
      if (signal !== null) return { ...end, signal };
      return isStarted ? { ...end, stopped: true } : { type: 'too-late' };
    }
    if (!isStarted) return { type: 'failed', code: 'daemon', message: outcome.message };
    this.#context.output.message(`Cannot run ${this.#service.label} any longer: ${outcome.message}`);
    return { ...end, exit: EXIT.no };
  }

  /** Notices what the owner or an updater has done meanwhile, such as `docker compose up` on a standby. */
  async #inspectPeriodically(): Promise<void> {
    const service = this.#service;
    let due = new AbortController();
    void service.watchStarts?.(this.#closed.signal, () => due.abort());
    for (;;) {
      const delayMs = msUntilTick(nodeClock, service.inspectIntervalMs);
      await sleep(delayMs, undefined, { signal: due.signal, ref: false }).catch(() => {});
      if (this.#closed.signal.aborted) return;
      due = new AbortController();
      const runCount = this.#current === null ? this.#runCount : null;
      try {
        await service.inspect(async (stopStray) => {
          if (runCount !== this.#runCount) return;
          this.#idle = this.#idle.then(stopStray);
          await this.#idle;
        });
        this.#problem = null;
      } catch (error) {
        const { message } = error as Error;
        if (message !== this.#problem)
          this.#context.output.message(`Warning: ${service.label} cannot fail over safely: ${message}`);
        this.#problem = message;
      }
    }
  }
}
