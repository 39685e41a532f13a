// The PromQL expressions for writes that do not finish, and for the disks that may explain them. Their time ranges are
// fixed, so that a verdict does not depend on the period that a dashboard shows.

import { DISK_STALLED_MS, REQUEST_TIMEOUT_MS, WRITES_STALLED_MS } from '../core/base/timeouts.ts';
import type { Promql } from './promql.ts';

/** A bound of the histogram of syncs. */
export const SLOW_SYNC_SECONDS = 0.1;
/** Clients miss responses if this share of their requests repeats one that has been answered. */
const REPEATED_SHARE = 0.1;
/** A retry sometimes crosses its response, and in an almost idle cluster a few of those would be a high share. */
const REPEATED_PER_SECOND_MIN = 0.25;

/** 1 for each cluster whose writes make no progress. */
function writeStalls({ series, byCluster, byNode }: Promql) {
  const earlier = `offset ${WRITES_STALLED_MS / 1_000}s`;
  const uptime = series('bramble_server_uptime_seconds');
  const leader = `${series('bramble_server_role', 'role="leader"')} == 1`;
  // Without the leader's agent, the followers show the same. Rare scrapes would compare a sample with itself.
  const witnesses = `((${leader} or on (cluster) ${series('bramble_has_leader')} == 1) unless on (cluster, node) ${uptime} - ${uptime} ${earlier} < 10)`;
  const index = (name: 'last' | 'commit', offset = ''): string =>
    byCluster('max', `${series(`bramble_${name}_index`)} ${offset} and on (cluster, node) ${witnesses}`);
  const finished = (bound: number | string, range: string): string =>
    byNode(
      'sum',
      `increase(${series('bramble_request_duration_seconds_bucket', `le=~"${bound}"`)}[${range}])`,
    );
  // Prometheus 3 stores a whole bound with a decimal point.
  const inTime = `${REQUEST_TIMEOUT_MS / 1_000}(.0)?`;
  const onlyLate = `${finished('.Inf', '30s')} > ${finished(inTime, '30s')} unless ${finished(inTime, '15s')} > 0`;
  // A former leader finishes no more requests, so its late ones say nothing about the present.
  const hasPending = `${series('bramble_last_index')} > ${series('bramble_commit_index')} and on (cluster, node) ${leader}`;
  return {
    writesStalled: `group by (cluster) (${index('last', earlier)} > (${index('commit')} == ${index('commit', earlier)}))`,
    /** The leader still commits, but only after the clients' default timeout. */
    writesLate: `group by (cluster) (${onlyLate} and on (cluster, node) ${hasPending})`,
  };
}

/** A result for each node with such a disk. A single slow sync is neither. */
function diskStalls({ series, byNode }: Promql) {
  const inFlight = series('bramble_disk_stalled_seconds');
  const slowSoFar = (offset = ''): string =>
    `(${byNode('sum', `${series('bramble_fsync_duration_seconds_count')} ${offset}`)} - ${byNode('sum', `${series('bramble_fsync_duration_seconds_bucket', `le="${SLOW_SYNC_SECONDS}"`)} ${offset}`)})`;
  const slowSyncs = `${slowSoFar()} - ${slowSoFar('offset 30s')} + (${byNode('max', inFlight)} > bool 1)`;
  const recent = (part: 'sum' | 'count'): string =>
    byNode('sum', `rate(${series(`bramble_fsync_duration_seconds_${part}`)}[15s])`);
  const isFastAgain = `${recent('sum')} / ${recent('count')} <= ${SLOW_SYNC_SECONDS} and ${byNode('max', inFlight)} < 1`;
  return {
    /** A disk stays stalled if one long operation follows another. */
    stalledDisks: byNode(
      'group',
      `${inFlight} > 1 and max_over_time(${inFlight}[30s]) > ${DISK_STALLED_MS / 1_000}`,
    ),
    /** At least two recent syncs were slow, and so is the mean. */
    slowDisks: `(${slowSyncs} >= 2 unless (${isFastAgain}))`,
  };
}

/** A result for each server whose responses do not reach its clients. A burst, as after a failover, does not count. */
function missedResponses({ series, byNode }: Promql): string {
  const answered = series('bramble_repeated_requests_total', 'state="answered"');
  const repeated = byNode(
    'sum',
    `rate(${answered}[20s]) >= ${REPEATED_PER_SECOND_MIN} and changes(${answered}[20s]) > 1`,
  );
  const executed = byNode('sum', `rate(${series('bramble_request_duration_seconds_count')}[20s])`);
  return `(${repeated} / (${repeated} + ${executed}) >= ${REPEATED_SHARE})`;
}

export function stallExpressions(promql: Promql) {
  return { ...writeStalls(promql), ...diskStalls(promql), missedResponses: missedResponses(promql) };
}
