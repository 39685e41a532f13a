/** Runs a Docker container in the place of CMD, and stops it if someone else starts it. */

import { setTimeout as sleep } from 'node:timers/promises';
import { nodeClock } from '../../core/node/clock.ts';
import type { Context } from '../../host/parsing/command.ts';
import type { JobListeners, RunAs, SupervisedJob } from '../job/job.ts';
import { ManagedJob, type ManagedRun, type ManagedService } from '../job/managed-job.ts';
import type { StopTimer } from '../job/stop-timer.ts';
import { unlessSlow } from '../life-cycle/pause.ts';
import { Container } from './container.ts';
import { ContainerRun } from './container-run.ts';
import type { ContainerState } from './engine.ts';
import { reviewMounts } from './mounts.ts';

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
  const service = new ContainerService(context, container);
  return (listeners) =>
    Object.assign(new ManagedJob(context, service, listeners, problem), {
      readRunAs: service.readRunAs.bind(service),
      watchHealth: service.watchHealth.bind(service),
      watchMounts: service.watchMounts.bind(service),
    });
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

class ContainerService implements ManagedService {
  readonly label: string;
  readonly inspectIntervalMs = 5_000;
  readonly #context: Context;
  readonly #container: Container;
  #onHealth: (problem: string | null) => void = () => {};
  #onInspected: (state: ContainerState) => void = () => {};

  constructor(context: Context, container: Container) {
    this.label = `container ${container.name}`;
    this.#context = context;
    this.#container = container;
  }

  get stopTimeoutMs(): number {
    return this.#container.lastState?.stopTimeoutMs ?? 0;
  }

  async inspect(unlessRun: (stopStray: () => Promise<void>) => Promise<void>): Promise<void> {
    await this.#container.reserve();
    const state = await this.#container.inspect();
    this.#onInspected(state);
    this.#onHealth(
      state.isUnhealthy ? `${this.label} fails its own health check. Only a --probe would move it` : null,
    );
    await unlessRun(async () => {
      await stopIfRunning(this.#context, this.#container, state, STRAY_GRACE_MS);
    });
    this.#container.requireSuitable(state);
  }

  async watchStarts(signal: AbortSignal, onStart: () => void): Promise<void> {
    const { engine, name } = this.#container;
    do await engine.watchStarts(name, signal, onStart).catch(() => {});
    while (await sleep(RESUBSCRIBE_MS, true, { signal, ref: false }).catch(() => false));
  }

  createRun(timer: StopTimer): ManagedRun {
    return new ContainerRun(this.#container, timer, this.#context.output.message);
  }

  async readRunAs(): Promise<RunAs | null> {
    await unlessSlow(nodeClock, Promise.allSettled([this.#container.inspect()]));
    return this.#container.lastState?.runAs ?? null;
  }

  watchHealth(listener: (problem: string | null) => void): void {
    this.#onHealth = listener;
  }

  /** Nothing waits for a review, because a mount's network file system may hang. */
  watchMounts(folder: string, listener: (problem: string | null) => void): void {
    let isReviewing = false;
    let soundId = '';
    this.#onInspected = async ({ id, mounts }) => {
      if (isReviewing || id === soundId) return;
      isReviewing = true;
      const review = await reviewMounts(this.#container, mounts, folder).catch(() => null);
      isReviewing = false;
      soundId = review?.problem === null ? id : '';
      if (review !== null) listener(review.problem);
    };
    if (this.#container.lastState !== null) this.#onInspected(this.#container.lastState);
  }
}
