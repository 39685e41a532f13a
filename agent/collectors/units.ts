/** Keeps the latest state of this node's `bramble-vip@`, `bramble-failover@` and `bramble-work@` units. */

import type { Clock } from 'bramble';
import { paced } from '../../http/paced.ts';
import type { FailedWorker, Unit } from '../../service-manager/status/facts.ts';
import { readNodeUnits, withAddresses } from '../../service-manager/status/units.ts';

/** Each read starts `systemctl`. */
const VALID_MS = 3_000;

export class Units {
  readonly poll: () => Promise<void>;
  /** Undefined before the first poll. */
  workers: readonly string[] | undefined;
  failedWorkers: readonly FailedWorker[] = [];
  #units: readonly Unit[] = [];

  constructor(clock: Clock, sysRoot: string) {
    this.poll = paced(clock, VALID_MS, async () => {
      const { units, workers, failedWorkers } = await readNodeUnits(sysRoot);
      [this.#units, this.workers, this.failedWorkers] = [units, workers, failedWorkers];
    });
  }

  get latest(): readonly Unit[] {
    return withAddresses(this.#units);
  }
}
