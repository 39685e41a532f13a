/** Runs an installed systemd service in the place of CMD, and keeps it guarded. */

import { nodeClock } from '../../core/node/clock.ts';
import type { Context } from '../../host/parsing/command.ts';
import { StampedCache, SYSTEMD_RELOADS, SYSTEMD_RUNS } from '../../host/process/stamped-cache.ts';
import type { JobListeners, SupervisedJob } from '../job/job.ts';
import { ManagedJob, type ManagedRun, type ManagedService } from '../job/managed-job.ts';
import type { StopTimer } from '../job/stop-timer.ts';
import { AdoptedUnit, refuseUnit } from './adopted-unit.ts';
import { UNITS } from './boot-setting.ts';
import { describeGuard, installGuard } from './guard.ts';
import { UnitRun } from './unit-run.ts';
import { isAtRest, readUnitState, UnitError, type UnitState, unitList } from './unit-state.ts';

/** Checks and guards the unit, and stops it if it runs. Resolves to a function that creates its job. */
export async function prepareUnitJob(
  context: Context,
  name: string,
  lock: string,
): Promise<(listeners: JobListeners) => SupervisedJob> {
  const service = new UnitService(name, lock, context.output.message);
  // bramble's own unit stands by as not ready instead of exiting, so that `status` can say why.
  const problem = await service
    .inspect((stopStray) => stopStray())
    .then(
      () => null,
      (error: Error) =>
        context.environment.BRAMBLE_UNIT === undefined ? refuseUnit(name, error) : error.message,
    );
  return (listeners) => new ManagedJob(context, service, listeners, problem);
}

const isSteady = (state: UnitState): boolean =>
  state.LoadState === 'loaded' && (isAtRest(state) || (state.ActiveState === 'active' && state.Job === ''));

class UnitService implements ManagedService {
  readonly label: string;
  /** The guard prevents stray starts, so an inspection only has to notice a removed package or guard. */
  readonly inspectIntervalMs = 10_000;
  stopTimeoutMs = 0;
  readonly #name: string;
  readonly #lock: string;
  readonly #report: (text: string) => void;
  readonly #state = new StampedCache(nodeClock, isSteady);
  #unitFiles: readonly string[] = [];
  #isReserved = false;

  constructor(name: string, lock: string, report: (text: string) => void) {
    this.label = `unit ${name}`;
    this.#name = name;
    this.#lock = lock;
    this.#report = report;
  }

  async inspect(unlessRun: (stopStray: () => Promise<void>) => Promise<void>): Promise<void> {
    const unit = await this.#prepare(() => this.#readCachedState());
    await unlessRun(() => {
      if (unit.hasProcesses) this.#report(`Stopping ${unit.id}, because this node does not hold the lock`);
      return unit.stopUnleased(this.#report);
    });
  }

  createRun(timer: StopTimer, unwatchedFile: string | undefined): ManagedRun {
    return new UnitRun({ timer, unwatchedFile, prepare: () => this.#prepare(), report: this.#report });
  }

  /** systemd reads the files of an unloaded unit at each request, so they can take effect without a reload. */
  async #readCachedState(): Promise<UnitState> {
    const paths = [SYSTEMD_RUNS, SYSTEMD_RELOADS, UNITS, '/run/systemd/system', ...this.#unitFiles];
    const state = await this.#state.read(paths, () => readUnitState(this.#name));
    this.#unitFiles = [state.FragmentPath, `${UNITS}/${state.Id}.d`, ...unitList(state.DropInPaths)];
    return state;
  }

  async #prepare(readState = readUnitState): Promise<AdoptedUnit> {
    const unit = await AdoptedUnit.open(this.#name, readState);
    if (!this.#isReserved && (await unit.reserve())) this.#isReserved = true;
    if (!this.#isReserved) throw new UnitError('another bramble process on this node runs it');
    this.stopTimeoutMs = unit.stopTimeoutMs;
    if (await installGuard(unit.state, this.#lock))
      this.#report(describeGuard({ id: unit.id, lock: this.#lock }));
    return unit;
  }
}
