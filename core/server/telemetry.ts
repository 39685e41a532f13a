/**
 * Request latency, election duration and proposal outcomes, for the status. Histograms are reported as cumulative
 * buckets, so the agent can export them unchanged.
 */

import type { RealTime } from './pause-aware-clock.ts';

export type MetricSample = readonly [name: string, value: number];

const REQUEST_BOUNDS_MS = [1, 3, 10, 30, 100, 300, 1_000, 3_000, 10_000];
const ELECTION_BOUNDS_MS = [100, 200, 300, 500, 750, 1_000, 1_500, 2_000, 5_000, 10_000, 30_000];

/**
 * Returns `NAME.le.BOUND` for each bound, cumulative, then `NAME.count` and `NAME.sum`. `counts` has one item more than
 * `bounds`, for the values above all bounds.
 */
export function histogramMetrics(
  name: string,
  bounds: readonly number[],
  histogram: { readonly counts: readonly number[]; readonly sum: number },
): MetricSample[] {
  let count = 0;
  const buckets = bounds.map((bound, index): MetricSample => {
    count += histogram.counts[index] ?? 0;
    return [`${name}.le.${bound}`, count];
  });
  count += histogram.counts[bounds.length] ?? 0;
  return [...buckets, [`${name}.count`, count], [`${name}.sum`, histogram.sum]];
}

class Histogram {
  readonly #bounds: readonly number[];
  readonly #counts: number[];
  #sum = 0;

  constructor(bounds: readonly number[]) {
    this.#bounds = bounds;
    this.#counts = new Array<number>(bounds.length + 1).fill(0);
  }

  add(value: number): void {
    const bucketIndex = this.#bounds.findIndex((bound) => value <= bound);
    const at = bucketIndex < 0 ? this.#bounds.length : bucketIndex;
    this.#counts[at] = (this.#counts[at] ?? 0) + 1;
    this.#sum += value;
  }

  metrics(name: string): MetricSample[] {
    return histogramMetrics(name, this.#bounds, { counts: this.#counts, sum: this.#sum });
  }
}

export class Telemetry {
  readonly #clock: RealTime;
  readonly #requests = new Histogram(REQUEST_BOUNDS_MS);
  readonly #elections = new Histogram(ELECTION_BOUNDS_MS);
  #leaderlessSince: number | null;
  /** Commands proposed in the current term that are neither committed nor lost. */
  #inFlight = 0;
  #committed = 0;
  #refused = 0;
  #lost = 0;

  constructor(clock: RealTime) {
    this.#clock = clock;
    this.#leaderlessSince = clock.now();
  }

  /** Records the latency of a sequenced request. */
  recordLatency(latencyMs: number): void {
    this.#requests.add(latencyMs);
  }

  proposed(isAccepted: boolean): void {
    if (isAccepted) this.#inFlight += 1;
    else this.#refused += 1;
  }

  committed(): void {
    if (this.#inFlight === 0) return;
    this.#inFlight -= 1;
    this.#committed += 1;
  }

  /** Counts in-flight proposals as lost, although the next leader may still commit them. */
  recordLeadershipLoss(): void {
    this.#lost += this.#inFlight;
    this.#inFlight = 0;
  }

  /** Called whenever the leader may have changed. */
  recordLeaderKnown(isKnown: boolean): void {
    if (!isKnown) {
      this.#leaderlessSince ??= this.#clock.now();
      return;
    }
    if (this.#leaderlessSince === null) return;
    this.#elections.add(this.#clock.now() - this.#leaderlessSince);
    this.#leaderlessSince = null;
  }

  metrics(): MetricSample[] {
    return [
      ...this.#requests.metrics('request_ms'),
      ...this.#elections.metrics('election_ms'),
      ['proposals.committed', this.#committed],
      ['proposals.refused', this.#refused],
      ['proposals.lost', this.#lost],
    ];
  }
}
