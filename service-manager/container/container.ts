/**
 * A named container on this machine's engine: whether bramble could stop it in every case, and how it does so.
 *
 * The container's processes are those in a cgroup whose path has its id. They are killed by signals, because
 * `cgroup.kill` needs cgroup version 2 and root, and a unit has only CAP_KILL.
 */

import { once } from 'node:events';
import { createServer } from 'node:net';
import { hostname, release } from 'node:os';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { nodeClock } from '../../core/node/clock.ts';
import { hasCapability } from '../../host/linux/capabilities.ts';
import { badConfiguration } from '../../host/process/exit.ts';
import { EXIT_AFTER_KILL_MS_MAX, signalProcess } from '../job/job-guard.ts';
import { type ListedProcess, listCgroupProcesses } from '../job/job-processes.ts';
import { ContainerError, type ContainerState, Engine } from './engine.ts';

const POLL_MS = 20;

export interface StopOptions {
  readonly id: string;
  /** Settles when the engine has responded to the request that started the container. */
  readonly started: Promise<unknown>;
  /** The end of the stop timeout. `killAtMs` is earlier while the lease ends before that. */
  readonly timeoutAtMs: number;
  readonly killAtMs: () => number;
  /** Replaces the container's own stop signal. */
  readonly signal?: string | undefined;
  readonly onStuck: (processes: readonly ListedProcess[]) => void;
}

export class Container {
  readonly name: string;
  readonly engine: Engine;
  /** The result of the last inspection that succeeded. */
  lastState: ContainerState | null = null;
  #isReserved = false;

  /** Throws a configuration error if this process could not stop any container. */
  constructor(name: string, dockerHost: string | undefined) {
    this.name = name;
    try {
      if (process.platform !== 'linux') throw new ContainerError('--container needs Linux');
      this.engine = new Engine(dockerHost);
      if (!hasCapability('CAP_KILL'))
        throw new ContainerError('only root could kill it if the engine hangs, so run bramble with sudo');
    } catch (error) {
      this.refuse(error);
    }
  }

  /** Turns a ContainerError into a configuration error. */
  refuse(error: unknown): never {
    if (!(error instanceof ContainerError)) throw error;
    throw badConfiguration(`Cannot run container ${this.name}: ${error.message}`);
  }

  /** Throws a ContainerError unless the engine is on this machine, and has the container. */
  async verify(): Promise<ContainerState> {
    const machine = await this.engine.machine();
    if (machine.hostname !== hostname() || machine.kernel !== release())
      throw new ContainerError(
        `the engine runs on another machine (${machine.hostname}), where bramble could not stop a container`,
      );
    return this.inspect();
  }

  /**
   * Verifies the container, and reserves it for this process, since a standby would stop it under a holder on the same
   * machine. The kernel frees an abstract socket's name when its process dies.
   */
  async reserve(): Promise<void> {
    if (this.#isReserved) return;
    const { id } = await this.verify();
    const server = createServer((socket) => socket.destroy()).unref();
    await once(server.listen(`\0bramble-container-${id}`), 'listening').catch(() => {
      if (!this.#isReserved) throw new ContainerError('another bramble process on this node runs it');
    });
    this.#isReserved = true;
  }

  async inspect(): Promise<ContainerState> {
    const state = await this.engine.inspect(this.name);
    this.lastState = state;
    return state;
  }

  requireSuitable({ restartPolicy, isRemovedOnExit }: ContainerState): void {
    if (restartPolicy !== null)
      throw new ContainerError(
        `its restart policy "${restartPolicy}" lets Docker start it on a standby. Pass --adopt to the enable command, or remove it with: docker update --restart no ${this.name}`,
      );
    if (isRemovedOnExit)
      throw new ContainerError('Docker would delete it when it stops. Create it again without --rm');
  }

  /**
   * Asks the engine to stop the container, and kills what is left at `killAtMs`. Resolves when it has no process, to
   * whether its time ran out. A start that is still pending then is the caller's concern.
   */
  async stop({ id, started, timeoutAtMs, killAtMs, signal, onStuck }: StopOptions): Promise<boolean> {
    let isAwaited = true;
    const stop = async (): Promise<void> => {
      if (!isAwaited) return;
      const graceMs = timeoutAtMs - nodeClock.now();
      await (signal === undefined
        ? this.engine.stop(id, graceMs)
        : this.engine.stopWith(id, signal, graceMs));
      isAwaited = false;
    };
    // After an error, the grace period still passes: an engine that shuts down also stops its containers.
    started.then(stop, stop).catch(() => {
      isAwaited &&= listCgroupProcesses(id).length > 0;
    });
    while (isAwaited && nodeClock.now() < killAtMs()) await sleep(POLL_MS);
    isAwaited = false;
    const isOverdue = nodeClock.now() >= killAtMs();
    const stuckAtMs = nodeClock.now() + EXIT_AFTER_KILL_MS_MAX;
    let isStuck = false;
    for (let left = killProcesses(id); left.length > 0; left = killProcesses(id)) {
      if (!isStuck && nodeClock.now() > stuckAtMs) {
        isStuck = true;
        onStuck(left);
      }
      await sleep(isStuck ? EXIT_AFTER_KILL_MS_MAX : POLL_MS);
    }
    return isOverdue;
  }
}

/** Returns the processes that were sent SIGKILL. */
export function killProcesses(id: string): ListedProcess[] {
  const processes = listCgroupProcesses(id);
  for (const { pid } of processes) signalProcess(pid, 'SIGKILL');
  return processes;
}
