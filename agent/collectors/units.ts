/** Keeps the latest state of this node's `bramble-vip@` and `bramble-failover@` units. */

import type { Clock } from 'bramble';
import { paced } from '../../http/paced.ts';
import type { Unit } from '../../service-manager/status/facts.ts';
import { readUnits, withAddresses } from '../../service-manager/status/units.ts';

/** Each read starts `systemctl`. */
const VALID_MS = 3_000;

export class Units {
  readonly poll: () => Promise<void>;
  #units: readonly Unit[] = [];

  constructor(clock: Clock, sysRoot: string) {
    this.poll = paced(clock, VALID_MS, async () => {
      this.#units = await readUnits(sysRoot);
    });
  }

  get latest(): readonly Unit[] {
    return withAddresses(this.#units);
  }
}
