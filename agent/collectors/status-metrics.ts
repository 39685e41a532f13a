/** The metrics in a server's status, and the rates of its counters. */

import type { ServerStatus } from 'bramble';

/**
 * A server of another release may report different metrics. A missing metric reads as null; unknown ones are ignored.
 */
export class StatusMetrics {
  readonly #values = new Map<string, number>();

  constructor(status: Pick<ServerStatus, 'metrics'> | null) {
    for (const { name, value } of status?.metrics ?? []) this.#values.set(name, value);
  }

  /** Indexes each status only once, although every report reads it. */
  static of(status: Pick<ServerStatus, 'metrics'> | null): StatusMetrics {
    if (indexed?.status !== status) indexed = { status, metrics: new StatusMetrics(status) };
    return indexed.metrics;
  }

  get(name: string): number | null {
    return this.#values.get(name) ?? null;
  }

  /** Returns the metrics whose names start with `prefix`, keyed by the rest of the name. */
  withPrefix(prefix: string): [string, number][] {
    return [...this.#values.keys()]
      .filter((name) => name.startsWith(prefix))
      .map((name) => [name.slice(prefix.length), this.#values.get(name) as number]);
  }
}

let indexed: { readonly status: object | null; readonly metrics: StatusMetrics } | undefined;

interface Sample {
  readonly at: number;
  readonly uptimeMs: number;
  readonly metrics: StatusMetrics;
}

/** How many windows of samples are retained for `highest`. */
const WINDOWS_RETAINED = 3;

/** A sliding window of a server's metrics. It resets when the server restarts. */
export class MetricsWindow {
  readonly #windowMs: number;
  #samples: Sample[] = [];

  constructor(windowMs: number) {
    this.#windowMs = windowMs;
  }

  add(status: Pick<ServerStatus, 'metrics' | 'uptimeMs'>, at: number): void {
    const { uptimeMs } = status;
    if ((this.#samples.at(-1)?.uptimeMs ?? 0) > uptimeMs) this.#samples = [];
    this.#samples.push({ at, uptimeMs, metrics: StatusMetrics.of(status) });
    while ((this.#samples[1]?.at ?? at) < at - WINDOWS_RETAINED * this.#windowMs) this.#samples.shift();
  }

  /** The newest sample from before the window, so that the samples cover all of it. */
  #first(windowMs = this.#windowMs): Sample | undefined {
    const from = (this.#samples.at(-1)?.at ?? 0) - windowMs;
    return this.#samples.findLast(({ at }) => at < from) ?? this.#samples[0];
  }

  get latest(): StatusMetrics {
    return this.#samples.at(-1)?.metrics ?? new StatusMetrics(null);
  }

  /** The increase of a counter within the window. */
  increase(name: string, windowMs?: number): number {
    const first = this.#first(windowMs)?.metrics.get(name) ?? 0;
    return Math.max(0, (this.latest.get(name) ?? 0) - first);
  }

  /** The maximum of a metric over three windows, or 0 if it is missing. */
  highest(name: string): number {
    return Math.max(0, ...this.#samples.map(({ metrics }) => metrics.get(name) ?? 0));
  }

  /** The rate of a counter, or 0 if there is only one sample. `windowMs` overrides the default window. */
  perSecond(name: string, windowMs?: number): number {
    const first = this.#first(windowMs);
    const last = this.#samples.at(-1);
    if (first === undefined || last === undefined || last.at <= first.at) return 0;
    return (this.increase(name, windowMs) / (last.at - first.at)) * 1_000;
  }

  /** Whether there are enough samples (two) to compute a rate. */
  get hasRate(): boolean {
    return this.#samples.length > 1;
  }
}
