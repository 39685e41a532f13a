/**
 * One run of a unit under one lease: starts it, follows it through its restarts, and stops it.
 *
 * Invariant: the fuse runs from before the unit may start until it has no process.
 */

import { rm } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { nodeClock } from '../../core/node/clock.ts';
import { EXIT } from '../../host/process/exit.ts';
import { hasExited, type ListedProcess } from '../job/job-processes.ts';
import type { ManagedRun } from '../job/managed-job.ts';
import type { StopTimer } from '../job/stop-timer.ts';
import type { DaemonListener } from '../life-cycle/program-resource.ts';
import { nextTick } from '../life-cycle/ticks.ts';
import type { AdoptedUnit } from './adopted-unit.ts';
import {
  cgroupOf,
  hasEndedCleanly,
  instanceOf,
  isAtRest,
  readUnitState,
  systemctl,
  UnitError,
  type UnitState,
  unitList,
} from './unit-state.ts';

const POLL_MS = 500;
/** While the main process lives, systemd is asked only this often. */
const STEADY_POLL_MS = 30_000;
/** A script that stops and starts the unit does both within this time. */
const REST_MS_MAX = 2_000;
/** Another node takes over if `RestartSec=` or a dependency keeps the unit without a process for this long. */
const PENDING_MS_MAX = 20_000;
/** It also does after this many automatic restarts, unless the unit has run steadily between them. */
const RESTARTS_MAX = 3;
/** The value of `ExecMainCode` for a process that no signal has ended. */
const CLD_EXITED = '1';

function exitCodeOf({ Result, ExecMainCode, ExecMainStatus }: UnitState): number {
  if (Result === 'success') return EXIT.fine;
  const status = Number(ExecMainStatus);
  if (ExecMainCode === CLD_EXITED) return status || EXIT.no;
  // After a timeout or a failed hook, the signal is systemd's own.
  return ['signal', 'core-dump', 'oom-kill'].includes(Result) && status > 0
    ? EXIT.signalBase + status
    : EXIT.no;
}

async function requireFuse({ lease }: AdoptedUnit): Promise<void> {
  if (!(await lease.isArmed().catch(() => true)))
    throw new UnitError('someone has stopped the unit that enforces its lease');
}

export interface UnitRunOptions {
  readonly timer: StopTimer;
  readonly unwatchedFile: string | undefined;
  /** Resolves to the unit once it is reserved and guarded. */
  prepare(): Promise<AdoptedUnit>;
  report(text: string): void;
}

export class UnitRun implements ManagedRun {
  isStarted = false;
  /** The unit's main process, or 0 if it has none. Null until the unit has started. */
  pid: number | null = null;
  readonly #options: UnitRunOptions;
  #unit: AdoptedUnit | null = null;
  #armed: Promise<void> = Promise.resolve();
  #listener: DaemonListener | null = null;
  /** What the listener has last heard of. */
  #observed: UnitState | null = null;

  constructor(options: UnitRunOptions) {
    this.#options = options;
  }

  processes(): ListedProcess[] {
    return this.#unit?.processes() ?? [];
  }

  onRenewed(): void {
    try {
      this.#unit?.lease.renew(this.#options.timer.state);
    } catch (error) {
      // The fuse keeps the earlier times, and the next renewal is the retry.
      this.#options.report(`Cannot extend the lease of ${this.#unit?.id}: ${(error as Error).message}`);
    }
  }

  async serve(listener: DaemonListener | null): Promise<number> {
    this.#listener = listener;
    const { report } = this.#options;
    const { unit, failed } = await this.#grant();
    // systemd refuses to start a socket whose service already runs.
    await systemctl('start', '--no-block', '--', ...failed, unit.id);
    const exitCode = await this.#follow(unit);
    report(
      `${unit.id} has ${exitCode === EXIT.fine ? 'stopped' : 'failed'}. For the cause, run: journalctl -u ${unit.id}`,
    );
    return exitCode;
  }

  async permit(onRunning: (isRunning: boolean) => void): Promise<never> {
    const { timer } = this.#options;
    const { unit } = await this.#grant();
    for (
      let checkAtMs = nodeClock.now() + STEADY_POLL_MS;
      ;
      await sleep(POLL_MS, undefined, { signal: timer.due })
    ) {
      if (!unit.lease.isHeld && !timer.due.aborted) timer.requestStop(null);
      onRunning(unit.hasProcesses);
      if (nodeClock.now() < checkAtMs) continue;
      checkAtMs = nodeClock.now() + STEADY_POLL_MS;
      await requireFuse(unit);
    }
  }

  async stop(onStuck: (processes: readonly ListedProcess[]) => void): Promise<boolean> {
    const unit = this.#unit;
    if (unit === null) return false;
    const isOverdue = await unit.stop(() => this.#options.timer.killAtMs, onStuck);
    this.#unit = null;
    await this.#armed.catch(() => {});
    await unit.lease.disarm();
    // This process has seen the stop, and knows by itself whether the files are saved.
    if (this.#options.unwatchedFile) await rm(this.#options.unwatchedFile).catch(() => {});
    return isOverdue;
  }

  async finish(): Promise<void> {}

  async refresh(): Promise<void> {
    const unit = this.#unit;
    const state = unit && (await readUnitState(unit.id).catch(() => null));
    if (unit !== null && state !== null && !this.#options.timer.due.aborted) this.#observe(unit, state);
  }

  /** Arms the fuse, and lets the unit start. `failed` are its sockets and other triggers that need a start too. */
  async #grant(): Promise<{ unit: AdoptedUnit; failed: string[] }> {
    const { timer, unwatchedFile } = this.#options;
    const unit = await this.#options.prepare();
    timer.due.throwIfAborted();
    this.#unit = unit;
    // Its folder may just have been restored under it, so it cannot simply continue.
    if (unit.hasProcesses) throw new UnitError('it was started without bramble');
    this.#armed = unit.lease.arm(timer.state, unit.cgroupFolder, unwatchedFile);
    await this.#armed;
    // On a standby, the starts that the guard skips can exhaust the limit of a socket.
    const triggers = await Promise.all(unitList(unit.state.TriggeredBy).map(readUnitState));
    const failed = triggers.flatMap(({ Id, ActiveState }) => (ActiveState === 'failed' ? Id : []));
    // This also resets the limit on starts. It fails if systemd has unloaded the unit.
    await systemctl('reset-failed', '--', unit.id, ...failed).catch(() => {});
    timer.check();
    timer.due.throwIfAborted();
    unit.lease.grant();
    this.isStarted = true;
    return { unit, failed };
  }

  #observe(unit: AdoptedUnit, state: UnitState): void {
    const before = this.#observed ?? state;
    this.#observed = state;
    this.#listener?.onInstance(unit.hasProcesses ? instanceOf(state) : null);
    if (Number(state.NRestarts) > Number(before.NRestarts))
      this.#listener?.onAutomaticRestart(() => hasEndedCleanly(before));
  }

  /** Resolves to the exit code once the unit is down for good. */
  async #follow(unit: AdoptedUnit): Promise<number> {
    const { timer } = this.#options;
    let [aliveAtMs, forgivenRestarts, failure]: [number, number, number] = [nodeClock.now(), 0, EXIT.no];
    for (; ; await sleep(POLL_MS, undefined, { signal: timer.due })) {
      if (!unit.lease.isHeld && !timer.due.aborted) timer.requestStop(null);
      // The service does not depend on systemd's responses, and neither does its kill.
      const state = await readUnitState(unit.id).catch(() => null);
      timer.due.throwIfAborted();
      if (state === null) continue;
      if (state.ControlGroup !== '' && state.ControlGroup !== cgroupOf(unit.state))
        throw new UnitError(`its processes are in the unexpected cgroup ${state.ControlGroup}`);
      if (unit.hasEscaped(Number(state.MainPID)))
        throw new UnitError(
          'its main process has left the unit’s cgroup, as su does. Give the unit User= instead',
        );
      this.#observe(unit, state);
      failure = exitCodeOf(state) || failure;
      forgivenRestarts = Math.min(forgivenRestarts, Number(state.NRestarts));
      if (Number(state.NRestarts) - forgivenRestarts >= RESTARTS_MAX) return failure;
      const isActive = state.ActiveState === 'active' && state.Job === '';
      if (unit.hasProcesses && !isAtRest(state)) {
        this.pid = Number(state.MainPID);
        if (isActive && (await this.#staysUp(unit, this.pid))) forgivenRestarts = Number(state.NRestarts);
        aliveAtMs = nodeClock.now();
      } else if ((isActive && state.MainPID === '0') || isAtRest(state)) {
        // A unit that never had a process was skipped, or a dependency has failed.
        if (nodeClock.now() - aliveAtMs > REST_MS_MAX) return this.pid === null ? failure : exitCodeOf(state);
      } else if (nodeClock.now() - aliveAtMs > PENDING_MS_MAX) return failure;
    }
  }

  /** Resolves to false as soon as the main process has ended, or `refresh` has found the unit restarting. */
  async #staysUp(unit: AdoptedUnit, pid: number): Promise<boolean> {
    const { due } = this.#options.timer;
    for (const endMs = nodeClock.now() + STEADY_POLL_MS; nodeClock.now() < endMs;) {
      if (pid === 0 ? !unit.hasProcesses : hasExited(pid)) return false;
      if (this.#observed?.ActiveState !== 'active') return false;
      await nextTick(nodeClock, POLL_MS, due);
      due.throwIfAborted();
    }
    await requireFuse(unit);
    return true;
  }
}
