/** Keeps the latest state of this node's `bramble-vip@`, `bramble-failover@` and `bramble-work@` units. */

import { networkInterfaces } from 'node:os';
import type { Clock } from 'bramble';
import { StampedCache, SYSTEMD_RUNS } from '../../host/process/stamped-cache.ts';
import { paced } from '../../http/paced.ts';
import type { FailedWorker, Unit } from '../../service-manager/status/facts.ts';
import {
  ENABLED_UNITS,
  findPermanent,
  readNodeUnits,
  showUnits,
  type UnitStatus,
  type UnitTools,
  withAddresses,
} from '../../service-manager/status/units.ts';

/** A read may start `systemctl`. */
const VALID_MS = 3_000;

/** A unit in any other state can leave it without starting or stopping. */
const areRunning = (statuses: Map<string, UnitStatus>): boolean =>
  statuses.size > 0 &&
  [...statuses.values()].every(({ state, isRestarting }) => state === 'running' && !isRestarting);

/** Starts hardly any program while all units keep running. */
class CachedTools implements UnitTools {
  readonly #clock: Clock;
  readonly #statuses: StampedCache<Map<string, UnitStatus>>;
  readonly #permanent = new Map<string, StampedCache<string | undefined>>();

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#statuses = new StampedCache(clock, areRunning);
  }

  showUnits(names: readonly string[]): Promise<Map<string, UnitStatus>> {
    const links = names.map((name) => `/${ENABLED_UNITS}/${name}`);
    return this.#statuses.read([SYSTEMD_RUNS, ...links], () => showUnits(names));
  }

  /** A holder gives its address a lifetime every few seconds, so only a second copy could stay permanent. */
  findPermanent(address: string, isHolding: boolean): Promise<string | undefined> {
    const copies = Object.values(networkInterfaces())
      .flat()
      .filter((each) => each?.address === address);
    if (!isHolding || copies.length !== 1) return findPermanent(address);
    const cache =
      this.#permanent.get(address) ??
      new StampedCache<string | undefined>(this.#clock, (device) => device === undefined);
    this.#permanent.set(address, cache);
    return cache.read([SYSTEMD_RUNS], () => findPermanent(address));
  }
}

export class Units {
  readonly poll: () => Promise<void>;
  /** Undefined before the first poll. */
  workers: readonly string[] | undefined;
  failedWorkers: readonly FailedWorker[] = [];
  #units: readonly Unit[] = [];

  constructor(clock: Clock, sysRoot: string) {
    const tools = new CachedTools(clock);
    this.poll = paced(clock, VALID_MS, async () => {
      const { units, workers, failedWorkers } = await readNodeUnits(sysRoot, tools);
      [this.#units, this.workers, this.failedWorkers] = [units, workers, failedWorkers];
    });
  }

  get latest(): readonly Unit[] {
    return withAddresses(this.#units);
  }
}
