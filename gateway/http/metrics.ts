/** The gateway's own metrics, which its node's agent exports (agent/metrics/table.ts). */

export class GatewayMetrics {
  readonly #counts = new Map<string, number>();
  readonly #gauges = new Map<string, () => number>();

  count(name: string): void {
    this.add(name, 1);
  }

  add(name: string, change: number): void {
    this.#counts.set(name, (this.#counts.get(name) ?? 0) + change);
  }

  /** Registers a metric whose value is read from another component. */
  registerGauge(name: string, read: () => number): void {
    this.#gauges.set(name, read);
  }

  all(): Readonly<Record<string, number>> {
    const gauges = [...this.#gauges].map(([name, read]) => [name, read()] as const);
    return Object.fromEntries([...this.#counts, ...gauges]);
  }
}
