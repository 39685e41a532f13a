/** Keeps the verdicts of `bramble status` on the services, for the metrics and the console. */

import { setTimeout as sleep } from 'node:timers/promises';
import type { Clock } from 'bramble';
import type { Facts } from '../../service-manager/status/facts.ts';
import { type PublicFacts, type Verdict, verdicts } from '../../service-manager/status/verdicts.ts';

/** A scrape must not wait for a leader that has just died. The next one gets the result. */
const WAIT_MS_MAX = 500;
/** Without the locks, the last verdicts stand for this long, so that a leader election resolves no alert. */
const AGE_MS_MAX = 15_000;

export interface VerdictSource {
  /** `locks` has at least those of the units and the addresses, and those with these names. */
  services(names: readonly string[]): Promise<Pick<Facts, 'nodes' | 'locks'>>;
}

export class Verdicts {
  readonly #clock: Pick<Clock, 'now'>;
  readonly #source: VerdictSource;
  #latest = { verdicts: [] as readonly Verdict[], atMs: 0 };

  constructor(clock: Pick<Clock, 'now'>, source: VerdictSource) {
    this.#clock = clock;
    this.#source = source;
  }

  /** A cluster without units or elections needs no listing of its locks. */
  async collect(known: PublicFacts | null, hasUnits: boolean): Promise<readonly Verdict[]> {
    const names = known === null ? [] : [...known.elections, ...known.lifeCycles].map(({ name }) => name);
    if (!hasUnits && names.length === 0) return verdicts({ nodes: [], locks: [] }, known);
    const read = this.#source.services(names).then((facts) => {
      if (facts.locks !== null) this.#latest = { verdicts: verdicts(facts, known), atMs: this.#clock.now() };
    });
    await Promise.race([read, sleep(WAIT_MS_MAX)]);
    return this.#clock.now() - this.#latest.atMs <= AGE_MS_MAX ? this.#latest.verdicts : [];
  }
}
