/**
 * An installed systemd service that bramble runs: whether it can run here, its processes, and how it is stopped.
 *
 * Its processes are those of its cgroup, so bramble also kills what `KillMode=` would leave, and needs no response from
 * systemd for that.
 */

import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { createServer } from 'node:net';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { nodeClock } from '../../core/node/clock.ts';
import { badConfiguration } from '../../host/process/exit.ts';
import { tryTool } from '../../host/process/system-tool.ts';
import { EXIT_AFTER_KILL_MS_MAX, signalProcess } from '../job/job-guard.ts';
import { type ListedProcess, listCgroupProcesses } from '../job/job-processes.ts';
import { STOP_TIMEOUT_MS_MAX } from '../life-cycle/program-resource.ts';
import { UNIT_STOP_MS_DEFAULT } from '../life-cycle/timeouts.ts';
import { UnitLease } from './lease.ts';
import { parseTimeSpan } from './time-span.ts';
import {
  cgroupOf,
  findUnitProblem,
  isAtRest,
  programOf,
  readUnitState,
  SYSTEMCTL_TIMEOUT_MS,
  UnitError,
  type UnitState,
} from './unit-state.ts';

const CGROUPS = '/sys/fs/cgroup';
const POLL_MS = 20;
const STOP_RETRY_MS = 200;
/** How long a stop waits for the units that are ordered after this one. In a shutdown, they may include bramble's own. */
const ORDER_WAIT_MS = 1_000;
/** After a kill, systemd runs the unit's `ExecStopPost=`, which gets this long. */
const CLEAN_UP_MS_MAX = 1_000;

export function refuseUnit(name: string, error: unknown): never {
  throw error instanceof UnitError ? badConfiguration(`Cannot run unit ${name}: ${error.message}`) : error;
}

export class AdoptedUnit {
  /** As it was when this object was made. */
  readonly state: UnitState;
  /** The full name, also if an alias was given. */
  readonly id: string;
  readonly cgroupFolder: string;
  readonly lease: UnitLease;

  constructor(state: UnitState) {
    this.state = state;
    this.id = state.Id;
    this.cgroupFolder = CGROUPS + cgroupOf(state);
    this.lease = new UnitLease(state.Id);
  }

  /** Throws a UnitError unless the unit is suitable, and could start now. */
  static async open(name: string, readState = readUnitState): Promise<AdoptedUnit> {
    if (!existsSync('/run/systemd/system') || !existsSync(`${CGROUPS}/cgroup.controllers`))
      throw new UnitError('--unit needs systemd with cgroup version 2');
    if (process.geteuid?.() !== 0) throw new UnitError('only root can control it, so run bramble with sudo');
    const state = await readState(name);
    const problem = findUnitProblem(state);
    if (problem !== null) throw new UnitError(problem);
    const program = programOf(state);
    // bramble's sandbox hides some other folders, and a program may also arrive with a restore.
    if (
      /^\/(usr|s?bin)\//.test(program) &&
      state.RootDirectory + state.RootImage === '' &&
      !existsSync(program)
    )
      throw new UnitError(`its program ${program} is missing`);
    return new AdoptedUnit(state);
  }

  /** A unit without a timeout gets systemd's default, because a move must end. */
  get stopTimeoutMs(): number {
    const ownMs = parseTimeSpan(this.state.TimeoutStopUSec) ?? Number.POSITIVE_INFINITY;
    return Number.isFinite(ownMs) ? Math.min(ownMs, STOP_TIMEOUT_MS_MAX) : UNIT_STOP_MS_DEFAULT;
  }

  get hasProcesses(): boolean {
    try {
      return readFileSync(`${this.cgroupFolder}/cgroup.events`, 'latin1').includes('populated 1');
    } catch (error) {
      return !['ENOENT', 'ENODEV'].includes((error as NodeJS.ErrnoException).code ?? '');
    }
  }

  get #isFrozen(): boolean {
    try {
      return readFileSync(`${this.cgroupFolder}/cgroup.freeze`, 'latin1').startsWith('1');
    } catch {
      // It has no cgroup.
      return false;
    }
  }

  get isRunning(): boolean {
    return !isAtRest(this.state) || this.hasProcesses;
  }

  processes(): ListedProcess[] {
    return this.hasProcesses ? listCgroupProcesses(`0::${cgroupOf(this.state)}`) : [];
  }

  /** Whether this process runs outside the unit's cgroup. */
  hasEscaped(pid: number): boolean {
    try {
      return pid > 0 && !readFileSync(`/proc/${pid}/cgroup`, 'latin1').includes(`0::${cgroupOf(this.state)}`);
    } catch {
      // It has exited.
      return false;
    }
  }

  /**
   * Reserves the unit until this process ends, since a standby would stop it under a holder on the same machine.
   * Resolves to false if another process has done that.
   */
  reserve(): Promise<boolean> {
    const server = createServer((socket) => socket.destroy()).unref();
    return once(server.listen(`\0bramble-unit-${this.id.slice(0, 90)}`), 'listening').then(
      () => true,
      () => false,
    );
  }

  /** Stops a unit that runs without this process's lease, within its own timeout. */
  async stopUnleased(report: (text: string) => void): Promise<void> {
    const killAtMs = nodeClock.now() + this.stopTimeoutMs;
    const onStuck = (): void => report(`${this.id} is still running and cannot be killed`);
    this.lease.withdraw();
    if (this.isRunning && (await this.stop(() => killAtMs, onStuck)))
      report(`Warning: ${this.id} did not stop in time, so it was killed.`);
    await this.lease.disarm();
  }

  /** Has systemd stop the unit, and kills what is left at `killAtMs`. Resolves to whether the time ran out. */
  async stop(
    killAtMs: () => number,
    onStuck: (processes: readonly ListedProcess[]) => void,
  ): Promise<boolean> {
    this.lease.withdraw();
    let hasStopped = false;
    const requested = this.#requestStop().then(() => {
      hasStopped = true;
    });
    while (!hasStopped && nodeClock.now() < killAtMs()) await sleep(POLL_MS);
    // The stop command of an init script may only send a signal, and `KillMode=` may spare some processes.
    if (hasStopped) for (const { pid } of this.processes()) signalProcess(pid, 'SIGTERM');
    while (this.hasProcesses && nodeClock.now() < killAtMs()) await sleep(POLL_MS);
    const isOverdue = this.hasProcesses;
    let stuckAtMs = nodeClock.now() + CLEAN_UP_MS_MAX + EXIT_AFTER_KILL_MS_MAX;
    // Until systemd has handled the stop, it may continue with a start that has passed the guard.
    for (let left = this.processes(); left.length > 0 || !hasStopped; left = this.processes()) {
      for (const { pid } of left) signalProcess(pid, 'SIGKILL');
      if (left.length > 0 && nodeClock.now() > stuckAtMs) {
        stuckAtMs = Number.POSITIVE_INFINITY;
        onStuck(left);
      }
      await Promise.race([requested, sleep(CLEAN_UP_MS_MAX, undefined, { ref: false })]);
      await sleep(POLL_MS);
    }
    return isOverdue;
  }

  /** Retries, because `systemctl start` cancels the request. */
  async #requestStop(): Promise<void> {
    const stop = async (...flags: string[]): Promise<boolean> => {
      // systemd does not stop a frozen unit, and after a kill it would neither start nor thaw it.
      if (this.#isFrozen) await tryTool('systemctl', ['thaw', '--', this.id], SYSTEMCTL_TIMEOUT_MS);
      return (await tryTool('systemctl', ['stop', ...flags, '--', this.id])).problem === null;
    };
    const timer = setTimeout(() => void stop('--no-block', '--job-mode=ignore-dependencies'), ORDER_WAIT_MS);
    while (!(await stop()) && this.hasProcesses) await sleep(STOP_RETRY_MS);
    clearTimeout(timer);
  }
}
