/** CMD or a container, as the life cycle sees it, and the exit code that follows from its last run. */

import { convertProcessSignalToExitCode } from 'node:util';
import type { Client } from '../../core/index.ts';
import type { Context } from '../../host/parsing/command.ts';
import { EXIT } from '../../host/process/exit.ts';
import { writeUnitFile } from '../health/health-file.ts';
import type { JobEnd } from '../job/job.ts';
import { findStartProblem } from '../job/start-problem.ts';
import type { Cause, State, Stop } from '../life-cycle/machine.ts';
import { onAbort, unlessSlow } from '../life-cycle/pause.ts';
import type { Daemon, Program, StopRequest } from '../life-cycle/program-resource.ts';
import type { Lease, Participant, Term } from '../life-cycle/resource.ts';
import type { RunOptions, RunResult, Supervisor } from '../supervisor/supervisor.ts';

export interface SupervisedOptions {
  readonly context: Context;
  readonly client: Client;
  readonly supervisor: Supervisor;
  /** A program in this folder arrives only with the restore. */
  readonly folder: string | null;
  runOptions(): RunOptions;
}

function causeOf(end: JobEnd): Cause {
  if (end.type === 'failed')
    return { reason: 'exited', exitCode: end.code === 'ENOENT' ? EXIT.notFound : EXIT.notExecutable };
  if (end.type === 'ended' && end.hasWrapperDied) return { reason: 'orphaned' };
  if (end.type === 'too-late' || end.stopped) return { reason: 'lease' };
  return {
    reason: 'exited',
    exitCode: end.signal === null ? (end.exit ?? EXIT.no) : convertProcessSignalToExitCode(end.signal),
  };
}

export class SupervisedProgram implements Program, Participant {
  readonly name: string;
  /** The end of its run in this term; null if it has not run. */
  result: RunResult | null = null;
  /** Null if bramble has stopped it in order to resign, which says nothing about the service. */
  exitCode: number | null = null;
  readonly #options: SupervisedOptions;
  #term: Term | null = null;
  #isResigning = false;
  #timeoutAtMs = Number.POSITIVE_INFINITY;
  #hasTimedOut = false;

  constructor(options: SupervisedOptions) {
    this.#options = options;
    this.name = options.supervisor.program;
  }

  get ownStopTimeoutMs(): number | null {
    return this.#options.supervisor.job.ownStopTimeoutMs;
  }

  get daemon(): Daemon | undefined {
    return this.#options.supervisor.job.daemon;
  }

  async findProblem(): Promise<string | null> {
    const { context, supervisor, folder } = this.#options;
    if (supervisor.job.findProblem !== undefined) return supervisor.job.findProblem();
    return findStartProblem(this.name, context, folder);
  }

  watchWarning(listener: (warning: string | null) => void): void {
    const { supervisor, folder } = this.#options;
    const warnings: Record<'mounts' | 'health', string | null> = { mounts: null, health: null };
    const setter = (source: keyof typeof warnings) => (warning: string | null) => {
      warnings[source] = warning;
      listener(warnings.mounts ?? warnings.health);
    };
    if (folder !== null) supervisor.job.watchMounts?.(folder, setter('mounts'));
    supervisor.job.watchHealth?.(setter('health'));
  }

  /** A wrapper that was suspended reports the end of the previous run late. */
  async standBy(): Promise<void> {
    await this.#options.supervisor.job.whenIdle();
  }

  async prepare(term: Term): Promise<void> {
    this.#term = term;
  }

  onChange(state: State): void {
    if (state.name === 'joining' || state.name === 'stopped') {
      this.result = null;
      this.exitCode = null;
    }
    // If the wrapper has died after the service's end, nobody is left who could give a failing final save up.
    if (
      state.name === 'unsaved' &&
      state.stop.reason !== 'orphaned' &&
      this.#options.supervisor.job.isOrphaned
    )
      queueMicrotask(() => this.#term?.end({ reason: 'orphaned' }));
  }

  async run(lock: Lease): ReturnType<Program['run']> {
    const { client, supervisor } = this.#options;
    this.#isResigning = false;
    this.result = await supervisor.run(client, lock, { ...this.#options.runOptions(), beginsChain: true });
    const { end } = this.result;
    this.#hasTimedOut = client.clock.now() >= this.#timeoutAtMs;
    // After a failed final save, the next run may follow in the same term.
    if (this.#isResigning) await unlessSlow(client.clock, supervisor.job.whenIdle());
    return { cause: causeOf(end), wasKilled: end.type === 'ended' && end.wasKilled === true };
  }

  async permit(lock: Lease, onRunning: (isRunning: boolean) => void): Promise<void> {
    const { job } = this.#options.supervisor;
    const { graceMs = null, stopSignal } = this.#options.runOptions();
    const ended = job.permit?.(
      { ttlMs: lock.ttlMs, deadlineMs: lock.deadline, graceMs, stopSignal },
      onRunning,
    );
    const over = new AbortController();
    const unsubscribe = lock.onRenewed((deadlineMs) => job.setDeadline(deadlineMs));
    onAbort(lock.signal, over.signal, () => job.terminate());
    await ended;
    over.abort();
    unsubscribe();
  }

  deferStopSignals(dependents: { readonly stopped: Promise<void> }): void {
    const { context, supervisor } = this.#options;
    supervisor.deferStopSignals(() => dependents.stopped);
    // The ExecStop= of bramble-failover@ looks for this file.
    if (this.daemon === undefined) writeUnitFile(context, 'dependents', '');
  }

  stop(request: StopRequest): void {
    const { client, supervisor } = this.#options;
    this.#isResigning ||= !request.isSignalled;
    if (request.isSignalled)
      this.#timeoutAtMs = Math.min(this.#timeoutAtMs, client.clock.now() + (request.timeoutMs ?? 0));
    supervisor.job.stop(request);
  }

  finishRescue(term: Term<Lease>, stop: Stop): Promise<void> {
    return this.finish(term, stop);
  }

  async finish({ lock }: Term<Lease>, { isAbandoned, signal }: Stop): Promise<void> {
    if (this.result === null) return;
    const { end, isStopped, exitCode } = this.result;
    const isLost = lock.signal.aborted;
    if (isStopped && this.#isResigning) return;
    const hasOwnSignal = end.type === 'ended' && end.signal === this.#options.runOptions().stopSignal;
    if (isAbandoned && end.type !== 'failed') this.exitCode = EXIT.no;
    else if (isStopped && this.#hasTimedOut && !isLost)
      this.exitCode = convertProcessSignalToExitCode('SIGKILL');
    // systemd expects the code of the signal that it has sent.
    else if (hasOwnSignal && signal !== null && !isStopped && !isLost)
      this.exitCode = convertProcessSignalToExitCode(signal);
    else this.exitCode = exitCode(isLost);
  }
}
