// The building blocks of the PromQL expressions.

import type { SeriesName } from './metrics.ts';

/** The series that an expression selects, and its time ranges. */
export interface Scope {
  /** Comma-separated label matchers; empty for all clusters and nodes. */
  readonly matchers: string;
  /** The range for rates: `$__rate_interval` in a dashboard. */
  readonly window: string;
  /** A longer range, for values of the whole period: `$__range` in a dashboard. */
  readonly period: string;
  /** The step between two points of a graph: `$__interval` in a dashboard. */
  readonly interval: string;
}

/** A shared Prometheus also has node_exporter series of other machines. These matchers select bramble's nodes. */
const OWN_MACHINES = 'job=~"node|bramble-nodes",cluster!="",node!=""';

/** The building blocks of expressions within one scope. */
export function promqlFor({ matchers, window, period, interval }: Scope) {
  const series = (name: SeriesName, extraMatchers = ''): string => {
    const scope = matchers === '' && name.startsWith('node_') ? OWN_MACHINES : matchers;
    return `${name}{${[scope, extraMatchers].filter((part) => part !== '').join(',')}}`;
  };
  const rate = (name: SeriesName, extraMatchers = ''): string =>
    `rate(${series(name, extraMatchers)}[${window}])`;
  const byCluster = (aggregate: string, inner: string): string => `${aggregate} by (cluster) (${inner})`;
  const byNode = (aggregate: string, inner: string): string => `${aggregate} by (cluster, node) (${inner})`;
  const quantile = (share: number, labels: string, histogram: SeriesName): string =>
    // The comparison filters out NaN, the result when there are no samples.
    `histogram_quantile(${share}, sum by (${labels}, le) (${rate(histogram)})) >= 0`;
  /**
   * The maximum since the previous point, so that a one-day graph still shows a short spike. If a late scrape leaves
   * the interval empty, the latest value is used.
   */
  const highest = (selector: string): string => `(max_over_time(${selector}[${interval}]) or ${selector})`;
  const median = (inner: string): string => `quantile by (cluster) (0.5, ${inner})`;
  /** 0 for each configured cluster, even without data. Use it only for a result that does not look healthy. */
  const zero = byCluster('max', `0 * ${series('up', 'job="bramble"')}`);
  /** 1 if a node's agent and server both respond, else 0. */
  const nodeUp = `(${byNode('max', series('bramble_server_up'))} or ${byNode('max', series('up', 'job="bramble"'))})`;
  /** The maximum of each peer's links, labelled with that peer as `node`. */
  const byPeer = (links: string): string =>
    byNode('max', `label_join(max by (cluster, peer) (${links}), "node", "", "peer")`);
  return {
    nodeUp,
    byPeer,
    series,
    rate,
    byCluster,
    byNode,
    quantile,
    highest,
    median,
    zero,
    window,
    period,
    interval,
  };
}

export type Promql = ReturnType<typeof promqlFor>;
