/**
 * Runs a Docker container in the place of CMD. There is no wrapper process: the engine is the container's parent, and
 * the fuse acts if this process dies or stalls.
 *
 * Invariant: the container is stopped whenever this process does not run it, even if someone else has started it.
 */

import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { nodeClock } from '../../core/node/clock.ts';
import type { JobEnd, JobListeners, RunAs, SupervisedJob } from '../job/job.ts';
import { signalProcess } from '../job/job-guard.ts';
import { JobPauser, notRunningError } from '../job/job-pause.ts';
import { trimHeapPeriodically } from '../job/trim-heap.ts';
import type { JobLease } from '../job/watch-protocol.ts';
import { briefly } from '../life-cycle/pause.ts';
import type { StopRequest } from '../life-cycle/program-resource.ts';
import type { Context } from '../parsing/command.ts';
import { EXIT } from '../process/exit.ts';
import { isUnderNohup } from '../process/nohup.ts';
import { Signals, STOP_SIGNALS } from '../process/signals.ts';
import { untilAborted } from '../process/stop-signal.ts';
import { Container } from './container.ts';
import { ContainerRun, type RunOutcome } from './container-run.ts';
import type { ContainerState } from './engine.ts';
import { reviewMounts } from './mounts.ts';

const INSPECT_INTERVAL_MS = 5_000;
const RESUBSCRIBE_MS = 1_000;
/** The grace period of a container that someone starts on a standby. It is a second copy, whose files do not count. */
const STRAY_GRACE_MS = 1_000;
/** What `docker stop` gives a container without a stop timeout. */
const DOCKER_STOP_MS = 10_000;

/** Checks the container, and stops it if it runs. Resolves to a function that creates its job. */
export async function prepareContainerJob(
  context: Context,
  name: string,
): Promise<(listeners: JobListeners) => SupervisedJob> {
  const container = new Container(name, context.environment.DOCKER_HOST);
  const isUnit = context.environment.BRAMBLE_UNIT !== undefined;
  let problem: string | null = null;
  try {
    await container.reserve();
    const state = await container.inspect();
    // A command leaves alone what it refuses. On a unit's node, a restart policy may have started a second copy at boot.
    if (!isUnit) container.requireSuitable(state);
    await stopCleanly(context, container, state);
    container.requireSuitable(state);
  } catch (error) {
    // A unit stands by as not ready instead of exiting, so that `status` can say why.
    if (!isUnit) container.refuse(error);
    problem = (error as Error).message;
  }
  return (listeners) => new ContainerJob(context, container, listeners, problem);
}

/** A container that ran before this process may have the service's only files, as when it is adopted. */
async function stopCleanly(context: Context, container: Container, state: ContainerState): Promise<void> {
  const { settings, output } = context;
  const ownMs = Math.max(state.stopTimeoutMs || DOCKER_STOP_MS, settings.number('grace') ?? 0);
  // After another signal than the container's own, the engine would apply a restart policy.
  const signal = state.restartPolicy === null ? settings.text('stop-signal')?.trim() : undefined;
  if (await stopIfRunning(context, container, state, settings.number('stop-timeout') ?? ownMs, signal))
    output.message(`Warning: container ${container.name} did not stop in time, so it was killed`);
}

/** Resolves to whether it had to be killed. */
async function stopIfRunning(
  { output }: Context,
  container: Container,
  { id, pid }: ContainerState,
  timeoutMs: number,
  signal?: string,
): Promise<boolean> {
  if (pid === null) return false;
  output.message(`Stopping container ${container.name}, because this node does not hold the lock`);
  const killAtMs = nodeClock.now() + timeoutMs;
  const onStuck = (): void =>
    output.message(`Container ${container.name} is still running and cannot be killed`);
  return container.stop({
    id,
    started: Promise.resolve(),
    timeoutAtMs: killAtMs,
    killAtMs: () => killAtMs,
    signal,
    onStuck,
  });
}

class ContainerJob implements SupervisedJob {
  /** Ctrl-Z stops this process itself, which is a stall. */
  readonly isSuspended = false;
  readonly #context: Context;
  readonly #container: Container;
  readonly #listeners: JobListeners;
  readonly #pauser = new JobPauser();
  readonly #stopListening: () => void;
  readonly #closed = new AbortController();
  /** Aborted by a stop signal between runs. The fuse then takes over from a run that has not finished. */
  readonly #abandoned = new AbortController();
  #run: ContainerRun | null = null;
  #runCount = 0;
  #idle: Promise<void> = Promise.resolve();
  #stopSignal: NodeJS.Signals | null = null;
  /** The result of the last inspection. */
  #problem: string | null;
  /** Aborted when the next inspection must not wait for its interval. */
  #inspectionDue = new AbortController();
  #onInspected: (state: ContainerState) => void = () => {};

  constructor(context: Context, container: Container, listeners: JobListeners, problem: string | null) {
    this.#problem = problem;
    this.#context = context;
    this.#container = container;
    this.#listeners = listeners;
    const received = new Signals();
    received.setHandler((signal) => {
      if (this.#run === null && STOP_SIGNALS.includes(signal)) this.#abandoned.abort();
      listeners.onSignal(signal);
      listeners.signals.dispatch(signal);
    });
    this.#stopListening = received.listen();
    trimHeapPeriodically(() => this.#run?.terminateAtMs ?? null);
    void this.#inspectPeriodically();
    void this.#watchStarts();
  }

  get ownStopTimeoutMs(): number {
    return this.#container.lastState?.stopTimeoutMs ?? 0;
  }

  findProblem(): string | null {
    return this.#problem && `container ${this.#container.name} cannot run: ${this.#problem}`;
  }

  async readRunAs(): Promise<RunAs | null> {
    await briefly(nodeClock, this.#container.inspect());
    return this.#container.lastState?.runAs ?? null;
  }

  /** Nothing waits for a review, because a mount's network file system may hang. */
  watchMounts(folder: string, listener: (problem: string | null) => void): void {
    let [isReviewing, soundId] = [false, ''];
    this.#onInspected = async ({ id, mounts }) => {
      if (isReviewing || id === soundId) return;
      isReviewing = true;
      const review = await reviewMounts(this.#container, mounts, folder).catch(() => null);
      [isReviewing, soundId] = [false, review?.problem === null ? id : ''];
      if (review !== null) listener(review.problem);
    };
    if (this.#container.lastState !== null) this.#onInspected(this.#container.lastState);
  }

  async run({ ttlMs, graceMs = null, deadlineMs, stopSignal }: JobLease): Promise<JobEnd> {
    const run = new ContainerRun(this.#container, { ttlMs, graceMs, deadlineMs, stopSignal });
    this.#run = run;
    this.#runCount++;
    run.due.addEventListener('abort', () => this.#pauser.interrupt());
    if (this.#stopSignal !== null) run.requestStop(null);
    const previous = this.#idle;
    const outcome = await run.serve(previous);
    const signal = this.#stopSignal;
    const isOverdue = await run.stop(this.#listeners.onStuck);
    this.#run = null;
    if (run.isStarting)
      this.#context.output.message(
        `The Docker engine is still starting container ${this.#container.name}. bramble waits for it, and then kills the container`,
      );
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
    this.#run?.setDeadline(deadlineMs);
  }

  terminate(): void {
    this.#run?.requestStop(null);
  }

  stop({ timeoutMs }: StopRequest): void {
    this.#run?.requestStop(timeoutMs);
  }

  /** A stop signal is not forwarded: an image names its own, and a first process ignores one that it does not handle. */
  signal(signal: NodeJS.Signals): void {
    if (STOP_SIGNALS.includes(signal)) {
      this.#stopSignal ??= signal;
      // The life cycle calls `stop`.
      return;
    }
    if (signal === 'SIGHUP' && isUnderNohup(process.env)) return;
    const first = this.#run?.processes().find(({ pid }) => pid === this.#run?.pid);
    if (first !== undefined) signalProcess(first.pid, signal);
  }

  whilePaused<T>(work: (resumed: AbortSignal) => Promise<T>): Promise<T> {
    const run = this.#run;
    if (run === null) return work(new AbortController().signal);
    if (run.pid === null || run.due.aborted) return Promise.reject(notRunningError());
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
    if (!isStarted) return { type: 'failed', code: 'container', message: outcome.message };
    this.#context.output.message(
      `Cannot run container ${this.#container.name} any longer: ${outcome.message}`,
    );
    return { ...end, exit: EXIT.no };
  }

  async #watchStarts(): Promise<void> {
    const [{ engine, name }, { signal }] = [this.#container, this.#closed];
    do await engine.watchStarts(name, signal, () => this.#inspectionDue.abort()).catch(() => {});
    while (await sleep(RESUBSCRIBE_MS, true, { signal, ref: false }).catch(() => false));
  }

  /** Notices what the owner or an updater has done meanwhile, such as `docker compose up` on a standby. */
  async #inspectPeriodically(): Promise<void> {
    for (;;) {
      const { signal } = this.#inspectionDue;
      await sleep(INSPECT_INTERVAL_MS, undefined, { signal, ref: false }).catch(() => {});
      if (this.#closed.signal.aborted) return;
      this.#inspectionDue = new AbortController();
      const runCount = this.#run === null ? this.#runCount : null;
      try {
        await this.#container.reserve();
        const state = await this.#container.inspect();
        this.#onInspected(state);
        if (runCount === this.#runCount) {
          this.#idle = this.#idle.then(async () => {
            await stopIfRunning(this.#context, this.#container, state, STRAY_GRACE_MS);
          });
          await this.#idle;
        }
        this.#container.requireSuitable(state);
        this.#problem = null;
      } catch (error) {
        const { message } = error as Error;
        if (message !== this.#problem)
          this.#context.output.message(
            `Warning: container ${this.#container.name} cannot fail over safely: ${message}`,
          );
        this.#problem = message;
      }
    }
  }
}
