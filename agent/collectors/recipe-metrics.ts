/**
 * Collects the state of consumers, periodic jobs and queues from the node's gateway, because the agent's own key cannot
 * read the keys that they derive from.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import type { Clock } from 'bramble';
import type { PublicFacts } from '../../service-manager/status/verdicts.ts';

/**
 * How long a scrape waits for the gateway. Listing 10,000 logs can take longer; the next scrape then gets the result.
 */
const WAIT_MS_MAX = 1_000;
/**
 * How long the last result is exported while requests fail. Otherwise an election would interrupt the series and
 * resolve a firing alert.
 */
const AGE_MS_MAX = 120_000;

export interface RecipeMetrics {
  readonly consumers: readonly { readonly log: string; readonly name: string; readonly lag: number }[];
  readonly jobs: readonly {
    readonly name: string;
    readonly lastSuccessAt: number | null;
    readonly overdue: boolean;
  }[];
  readonly folders: readonly {
    readonly name: string;
    readonly savedMsAgo: number | null;
    readonly isUnsaved: boolean;
  }[];
  readonly queues: readonly ({ readonly log: string; readonly name: string } & Readonly<
    Record<'waiting' | 'running' | 'parked' | 'workers', number>
  >)[];
  readonly services: PublicFacts;
  /** How many of each kind the gateway omitted because of its limit. */
  readonly omitted: { readonly consumers: number; readonly jobs: number; readonly queues: number };
}

export class RecipeCollector {
  readonly #clock: Pick<Clock, 'now'>;
  readonly #fetch: () => Promise<RecipeMetrics | null>;
  #latest: { readonly metrics: RecipeMetrics; readonly atMs: number } | null = null;
  #inFlight: Promise<void> | null = null;

  /** `fetch` resolves to null if it fails. */
  constructor(clock: Pick<Clock, 'now'>, fetch: () => Promise<RecipeMetrics | null>) {
    this.#clock = clock;
    this.#fetch = fetch;
  }

  /** Resolves to the most recent metrics, or to null if they are too old. */
  async collect(): Promise<RecipeMetrics | null> {
    this.#inFlight ??= this.#fetch().then((metrics) => {
      this.#inFlight = null;
      if (metrics !== null) this.#latest = { metrics, atMs: this.#clock.now() };
    });
    await Promise.race([this.#inFlight, sleep(WAIT_MS_MAX)]);
    const latest = this.#latest;
    return latest !== null && this.#clock.now() - latest.atMs <= AGE_MS_MAX ? latest.metrics : null;
  }
}
