/**
 * Exports the metrics in the Prometheus text format with prom-client. On each scrape, the registry collects every
 * metric from the agent's latest sample, so the server's counters are passed through unchanged.
 */

import { type Metric as PromMetric, Registry } from 'prom-client';
import type { Labels, Sample } from './sample.ts';
import { METRICS, type MetricName } from './table.ts';

export class MetricsExport {
  readonly #registry = new Registry();
  #sample: Sample | null = null;

  constructor(labels: () => Labels) {
    for (const [name, { type, help }] of Object.entries(METRICS)) {
      const metric = {
        name,
        get: async () => ({
          name,
          help,
          type,
          aggregator: 'sum',
          values: this.#values(name as MetricName, labels()),
        }),
      };
      // The registry needs only a metric's name and this function.
      this.#registry.registerMetric(metric as unknown as PromMetric);
    }
  }

  #values(name: MetricName, common: Labels): object[] {
    const values = this.#sample?.values.get(name) ?? [];
    return values.map(({ labels, value, part }) => ({
      labels: { ...common, ...labels },
      value,
      ...(part === undefined ? {} : { metricName: `${name}_${part}` }),
    }));
  }

  get contentType(): string {
    return this.#registry.contentType;
  }

  async text(sample: Sample): Promise<string> {
    this.#sample = sample;
    return this.#registry.metrics();
  }
}
