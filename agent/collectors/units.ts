/** Keeps the latest state of this node's `bramble-vip@` and `bramble-failover@` units, and the names of its workers. */

import type { Clock } from 'bramble';
import { paced } from '../../http/paced.ts';
import type { Unit } from '../../service-manager/status/facts.ts';
import { readUnits, readWorkers, withAddresses } from '../../service-manager/status/units.ts';

/** Each read starts `systemctl`. */
const VALID_MS = 3_000;

export class Units {
  readonly poll: () => Promise<void>;
  /** Undefined before the first poll. */
  workers: readonly string[] | undefined;
  #units: readonly Unit[] = [];

  constructor(clock: Clock, sysRoot: string) {
    this.poll = paced(clock, VALID_MS, async () => {
      this.#units = await readUnits(sysRoot);
      this.workers = await readWorkers(sysRoot);
    });
  }

  get latest(): readonly Unit[] {
    return withAddresses(this.#units);
  }
}
