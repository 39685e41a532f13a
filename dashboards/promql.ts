// The building blocks of the PromQL expressions.
//
// Prometheus repeats a series' last value for five minutes, unless the same process has seen the series end. After a
// restart, a dead node would therefore still lead. So expressions read samples through `series`, `highest`, `lowest` and
// `recorded`, which drop those that a later scrape or evaluation has not confirmed.

import { RECORDED_AGE_MAX } from '../agent/metrics/table.ts';
import type { SeriesName } from './metrics.ts';

/** The series that an expression selects, and its time ranges. */
export interface Scope {
  /** Comma-separated label matchers; empty for all clusters and nodes. */
  readonly matchers: string;
  /** The range for rates: `$__rate_interval` in a dashboard. */
  readonly window: string;
  /** A longer range, for values of the whole period: `$__range` in a dashboard. */
  readonly period: string;
  /** The step between two points of a graph, `$__interval`, or null for a query of a single moment. */
  readonly interval: string | null;
}

/** For the graphs and timelines of a cluster. */
export const CLUSTER_SCOPE: Scope = {
  matchers: 'cluster="$cluster"',
  window: '$__rate_interval',
  period: '$__range',
  interval: '$__interval',
};

export const NODE_SCOPE: Scope = { ...CLUSTER_SCOPE, matchers: 'cluster="$cluster",node="$node"' };

export const ALERT_SCOPE: Scope = { matchers: '', window: '5m', period: '15m', interval: null };

/** The same for tiles and tables, which show the present. */
export const instant = (scope: Scope): Scope => ({ ...scope, interval: null });

/** The rules have an interval of their own, whatever the scrapes have. */
export const RULE_INTERVAL = '5s';
/** A scraped sample is old once this has passed without another. It allows for an owner's Prometheus that scrapes once a minute. */
export const SCRAPED_AGE_MAX = '3m';

const AGENT_JOB = 'job="bramble"';
const EXPORTER_JOB = 'job=~"node|bramble-nodes"';
/** A shared Prometheus also has node_exporter series of other machines. These matchers select bramble's nodes. */
const OWN_MACHINES = `${EXPORTER_JOB},cluster!="",node!=""`;

const isOfExporter = (name: SeriesName): boolean => /^(node_|bramble_backup_(last|max)_)/.test(name);
const joined = (...parts: string[]): string => parts.filter((part) => part !== '').join(',');

/** Selectors of the samples that count. */
function selectors({ matchers, interval }: Scope) {
  /** With old samples. Use it only with a range or an offset. */
  const raw = (name: SeriesName, more = ''): string =>
    `${name}{${joined(matchers === '' && name.startsWith('node_') ? OWN_MACHINES : matchers, more)}}`;
  const agentUp = raw('up', AGENT_JOB);
  const exporterUp = raw('up', matchers === '' ? OWN_MACHINES : EXPORTER_JOB);
  const upOf = (name: SeriesName): string => (isOfExporter(name) ? exporterUp : agentUp);
  /** The labels that identify a node. A dashboard shows a single cluster. */
  const nodeKey = matchers === '' ? 'cluster, node' : 'node';
  /** A scrape gives all its samples the timestamp of its `up`, and a failed one has no other sample. */
  const outdated = (name: SeriesName, more = ''): string =>
    `timestamp(${raw(name, more)}) < on (${nodeKey}) group_left () max by (${nodeKey}) (timestamp(${upOf(name)}))`;
  /**
   * A graph reads the samples since its previous point, and an earlier one only if no scrape lies between. It must not
   * call timestamp(), for which Prometheus 2.42 reads the whole series again at each point.
   */
  const over =
    (aggregate: 'last' | 'max' | 'min') =>
    (name: SeriesName, more = ''): string => {
      const [selector, up] = [raw(name, more), upOf(name)];
      if (interval === null) return `(${selector} unless ${outdated(name, more)})`;
      return `(${aggregate}_over_time(${selector}[${interval}]) or ${selector} unless on (${nodeKey}) (${up} == 0 or last_over_time(${up}[${interval}])))`;
    };
  /** Widens `latest` to the samples of `selector` since a graph's previous point. */
  const sincePrevious = (aggregate: 'max' | 'min', selector: string, latest: string): string =>
    interval === null ? latest : `(${aggregate}_over_time(${selector}[${interval}]) or ${latest})`;
  return {
    raw,
    agentUp,
    exporterUp,
    nodeKey,
    outdated,
    series: over('last'),
    /** The maximum since the previous point, so that the view of a week still shows a short spike. */
    highest: over('max'),
    lowest: over('min'),
    /** 0 if a scrape of the agent has failed since the previous point. */
    agentUpThroughout: sincePrevious('min', agentUp, agentUp),
    /** Like `highest`, for a series that the rules write. */
    recorded(name: SeriesName, more = ''): string {
      const selector = raw(name, more);
      return sincePrevious(
        'max',
        selector,
        `(${selector} and last_over_time(${selector}[${RECORDED_AGE_MAX}]))`,
      );
    },
    /** Like `highest`, for an expression. It is costly, since it is evaluated for every `step` of the period. */
    highestOf: (expression: string, step: string): string =>
      interval === null
        ? `(${expression})`
        : `(max_over_time((${expression})[${interval}:${step}]) or (${expression}))`,
  };
}

/** The building blocks of expressions within one scope. */
export function promqlFor(scope: Scope) {
  const { window, period, interval } = scope;
  const select = selectors(scope);
  const { raw, series, agentUp } = select;
  const rate = (name: SeriesName, more = ''): string => `rate(${raw(name, more)}[${window}])`;
  const byCluster = (aggregate: string, inner: string): string => `${aggregate} by (cluster) (${inner})`;
  const byNode = (aggregate: string, inner: string): string => `${aggregate} by (cluster, node) (${inner})`;
  const quantile = (share: number, labels: string, histogram: SeriesName): string =>
    // The comparison filters out NaN, the result when there are no samples.
    `histogram_quantile(${share}, sum by (${labels}, le) (${rate(histogram)})) >= 0`;
  const median = (inner: string): string => `quantile by (cluster) (0.5, ${inner})`;
  /** 0 for each configured cluster, even without data. Use it only for a result that does not look healthy. */
  const zero = byCluster('max', `0 * ${agentUp}`);
  /** 1 if a node's agent and server both respond, else 0. */
  const nodeUp = `(${byNode('max', series('bramble_server_up'))} or ${byNode('max', agentUp)})`;
  /** The maximum of each peer's links, labelled with that peer as `node`. */
  const byPeer = (links: string): string =>
    byNode('max', `label_join(max by (cluster, peer) (${links}), "node", "", "peer")`);
  return {
    ...select,
    nodeUp,
    byPeer,
    rate,
    byCluster,
    byNode,
    quantile,
    median,
    zero,
    window,
    period,
    interval,
  };
}

export type Promql = ReturnType<typeof promqlFor>;

/** Sets labels of every series. */
export function labelled(expression: string, labels: Readonly<Record<string, string>>): string {
  return Object.entries(labels).reduce(
    (inner, [name, value]) => `label_replace(${inner}, "${name}", "${value}", "", "")`,
    expression,
  );
}
