// Finds a round's slowest sync in the servers' own histograms, so that measuring it adds no load to the disk.

/** How long one server's syncs of its write-ahead log have taken since it started. */
export interface SyncHistogram {
  /** Ascending upper bounds, each with the number of syncs that took no longer. The last bound is Infinity. */
  readonly buckets: readonly (readonly [boundMs: number, count: number])[];
  readonly sumMs: number;
}

/** Reads the metrics in the status of a bramble server. */
export function brambleSyncs(metrics: readonly { name: string; value: number }[]): SyncHistogram {
  const metric = (wanted: string): number => metrics.find(({ name }) => name === wanted)?.value ?? 0;
  const bounded = metrics.flatMap(({ name, value }) => {
    const bound = /^fsync_ms\.le\.(.+)$/.exec(name)?.[1];
    return bound === undefined ? [] : [[Number(bound), value] as const];
  });
  return {
    buckets: [...bounded, [Number.POSITIVE_INFINITY, metric('fsync_ms.count')]],
    sumMs: metric('fsync_ms.sum'),
  };
}

/** Reads the page of metrics of an etcd server. */
export function etcdSyncs(page: string): SyncHistogram {
  const lines = page.matchAll(/^etcd_disk_wal_fsync_duration_seconds_bucket\{le="(.+)"\} (\S+)$/gm);
  return {
    buckets: Array.from(lines, ([, bound, count]) => [
      bound === '+Inf' ? Number.POSITIVE_INFINITY : 1_000 * Number(bound),
      Number(count),
    ]),
    sumMs: 1_000 * Number(/^etcd_disk_wal_fsync_duration_seconds_sum (\S+)$/m.exec(page)?.[1] ?? 0),
  };
}

/** An upper bound of the slowest sync between two readings of the same servers. Null if none of them synced. */
export function slowestSyncMs(
  before: readonly SyncHistogram[],
  after: readonly SyncHistogram[],
): number | null {
  const boundsMs = after.flatMap(({ buckets, sumMs }, server) => {
    const earlier = before[server];
    const counts = buckets.map(([, count], at) => count - (earlier?.buckets[at]?.[1] ?? 0));
    const total = counts.at(-1) ?? 0;
    const bucket = buckets[counts.indexOf(total)];
    return total > 0 && bucket !== undefined ? [Math.min(bucket[0], sumMs - (earlier?.sumMs ?? 0))] : [];
  });
  return boundsMs.length === 0 ? null : Math.max(...boundsMs);
}
