/**
 * One run of a container under one lease: starts it, follows it, and stops it.
 *
 * Invariants:
 * - The fuse is armed from before the start request until the container has no process and no start is pending.
 * - The container is killed before the lease's deadline, whether or not the engine responds.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { formatDuration } from '../../host/parsing/durations.ts';
import { hasExited, type ListedProcess, listCgroupProcesses } from '../job/job-processes.ts';
import type { ManagedRun } from '../job/managed-job.ts';
import type { StopTimer } from '../job/stop-timer.ts';
import { requestedKillTime } from '../job/watch-protocol.ts';
import type { DaemonListener } from '../life-cycle/program-resource.ts';
import { type Container, killProcesses } from './container.ts';
import { ContainerError } from './engine.ts';
import { Fuse } from './fuse.ts';

const START_MS_MAX = 60_000;
const EXIT_POLL_MS = 250;
const BY_HAND_POLL_MS = 1_000;
const LATE_START_POLL_MS = 50;
/** `docker restart` starts the container again within this time. If the lock had been released, it would run twice. */
const RESTART_MS_MAX = 2_000;

export class ContainerRun implements ManagedRun {
  /** Whether the engine has confirmed the start. */
  isStarted = false;
  /** Whether the engine has yet to respond to the start request. */
  isStarting = false;
  /** The container's first process, once it is known. */
  pid: number | null = null;
  readonly #container: Container;
  readonly #fuse: Fuse;
  readonly #timer: StopTimer;
  readonly #report: (text: string) => void;
  #id: string | null = null;
  #started: Promise<void> = Promise.resolve();

  constructor(container: Container, timer: StopTimer, report: (text: string) => void) {
    this.#container = container;
    this.#fuse = new Fuse(container.engine.host);
    this.#timer = timer;
    this.#report = report;
  }

  processes(): ListedProcess[] {
    return this.#id === null ? [] : listCgroupProcesses(this.#id);
  }

  onRenewed(): void {
    this.#armFuse();
  }

  async serve(listener: DaemonListener | null): Promise<number> {
    await this.#start();
    return this.#follow(listener);
  }

  /** An update replaces the container, so it may be missing for a while, and then has another id. */
  async permit(onRunning: (isRunning: boolean) => void): Promise<never> {
    const signal = this.#timer.due;
    await this.#container.reserve();
    for (; ; await sleep(BY_HAND_POLL_MS, undefined, { signal })) {
      const state = await this.#container.inspect().catch(() => null);
      signal.throwIfAborted();
      // A container that was renamed while it runs stays under the lease until it has been stopped.
      if (state !== null && state.id !== this.#id) {
        if (this.processes().length > 0) throw new ContainerError('it was replaced while it ran');
        this.#id = state.id;
        if (!this.#armFuse()) throw new ContainerError('/bin/sh cannot be started');
      }
      onRunning(state === null ? this.processes().length > 0 : state.pid !== null);
    }
  }

  async stop(onStuck: (processes: readonly ListedProcess[]) => void): Promise<boolean> {
    if (this.#id === null) return false;
    return this.#container.stop({
      id: this.#id,
      started: this.#started,
      timeoutAtMs: requestedKillTime(this.#timer.state),
      killAtMs: () => this.#timer.killAtMs,
      signal: this.#timer.state.stopSignal,
      onStuck,
    });
  }

  /** A slow engine may still start the container, so this kills its processes until the engine has responded. */
  async finish(): Promise<void> {
    if (this.isStarting)
      this.#report(
        `The Docker engine is still starting container ${this.#container.name}. bramble waits for it, and then kills the container`,
      );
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
    this.#timer.check();
    this.#timer.due.throwIfAborted();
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
  async #follow(listener: DaemonListener | null): Promise<number> {
    const signal = this.#timer.due;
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
      if (isVisible) listener?.onInstance(String(pid));
      while (isVisible && !hasExited(pid)) await sleep(EXIT_POLL_MS, undefined, { signal });
      listener?.onInstance(null);
      await sleep(RESTART_MS_MAX, undefined, { signal });
    }
  }

  #armFuse(): boolean {
    const { killAtMs } = this.#timer;
    return this.#id !== null && this.#fuse.arm({ id: this.#id, killAtMs, isStarting: this.isStarting });
  }
}
