/**
 * A named container on this machine's engine: whether bramble could stop it in every case, and how it does so.
 *
 * The container's processes are those in a cgroup whose path has its id. They are killed by signals, because
 * `cgroup.kill` needs cgroup version 2 and root, and a unit has only CAP_KILL.
 */

import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { hostname, release } from 'node:os';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { nodeClock } from '../../core/node/clock.ts';
import { EXIT_AFTER_KILL_MS_MAX, signalProcess } from '../job/job-guard.ts';
import { type ListedProcess, listCgroupProcesses } from '../job/job-processes.ts';
import { badConfiguration } from '../process/exit.ts';
import { ContainerError, type ContainerState, Engine } from './engine.ts';

const POLL_MS = 20;
const CAP_KILL = 5n;

export interface StopOptions {
  readonly id: string;
  /** Settles when the engine has responded to the request that started the container. */
  readonly started: Promise<unknown>;
  readonly killAtMs: () => number;
  readonly onStuck: (processes: readonly ListedProcess[]) => void;
}

export class Container {
  readonly name: string;
  readonly engine: Engine;
  /** Its id when it was opened. The owner may since have created another container under the same name. */
  readonly #firstId: string;

  private constructor(name: string, engine: Engine, firstId: string) {
    this.name = name;
    this.engine = engine;
    this.#firstId = firstId;
  }

  /** Throws a configuration error unless the container is suitable. A standby thus learns of a mistake at its start. */
  static async open(name: string, dockerHost: string | undefined): Promise<Container> {
    try {
      if (process.platform !== 'linux') throw new ContainerError('--container needs Linux');
      const engine = new Engine(dockerHost);
      if (!mayKillAnyProcess())
        throw new ContainerError('only root could kill it if the engine hangs, so run bramble with sudo');
      const machine = await engine.machine();
      if (machine.hostname !== hostname() || machine.kernel !== release())
        throw new ContainerError(
          `the engine runs on another machine (${machine.hostname}), where bramble could not stop a container`,
        );
      const state = await engine.inspect(name);
      const container = new Container(name, engine, state.id);
      container.requireSuitable(state);
      return container;
    } catch (error) {
      if (!(error instanceof ContainerError)) throw error;
      throw badConfiguration(`Cannot run container ${name}: ${error.message}`);
    }
  }

  /**
   * Reserves the container for this process, since a standby would stop it under a holder on the same machine. The
   * kernel frees an abstract socket's name when its process dies.
   */
  async reserve(): Promise<void> {
    const server = createServer((socket) => socket.destroy()).unref();
    await once(server.listen(`\0bramble-container-${this.#firstId}`), 'listening').catch(() => {
      throw badConfiguration(
        `Cannot run container ${this.name}: another bramble process on this node runs it`,
      );
    });
  }

  inspect(): Promise<ContainerState> {
    return this.engine.inspect(this.name);
  }

  requireSuitable({ restartPolicy, isRemovedOnExit }: ContainerState): void {
    if (restartPolicy !== null)
      throw new ContainerError(
        `its restart policy "${restartPolicy}" lets Docker start it on a standby. Remove that with: docker update --restart no ${this.name}`,
      );
    if (isRemovedOnExit)
      throw new ContainerError('Docker would delete it when it stops. Create it again without --rm');
  }

  /**
   * Asks the engine to stop the container, and kills what is left at `killAtMs`. Resolves when it has no process. A
   * start that is still pending then is the caller's concern.
   */
  async stop({ id, started, killAtMs, onStuck }: StopOptions): Promise<void> {
    let isAwaited = true;
    const stop = async (): Promise<void> => {
      if (!isAwaited) return;
      await this.engine.stop(id, killAtMs() - nodeClock.now());
      isAwaited = false;
    };
    // After an error, the grace period still passes: an engine that shuts down also stops its containers.
    started.then(stop, stop).catch(() => {
      isAwaited &&= listCgroupProcesses(id).length > 0;
    });
    while (isAwaited && nodeClock.now() < killAtMs()) await sleep(POLL_MS);
    isAwaited = false;
    const stuckAtMs = nodeClock.now() + EXIT_AFTER_KILL_MS_MAX;
    let isStuck = false;
    for (let left = killProcesses(id); left.length > 0; left = killProcesses(id)) {
      if (!isStuck && nodeClock.now() > stuckAtMs) {
        isStuck = true;
        onStuck(left);
      }
      await sleep(isStuck ? EXIT_AFTER_KILL_MS_MAX : POLL_MS);
    }
  }
}

/** Returns the processes that were sent SIGKILL. */
export function killProcesses(id: string): ListedProcess[] {
  const processes = listCgroupProcesses(id);
  for (const { pid } of processes) signalProcess(pid, 'SIGKILL');
  return processes;
}

function mayKillAnyProcess(): boolean {
  const capabilities = /^CapEff:\s*(\w+)/m.exec(readFileSync('/proc/self/status', 'latin1'))?.[1] ?? '0';
  return ((BigInt(`0x${capabilities}`) >> CAP_KILL) & 1n) === 1n;
}
