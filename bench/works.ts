// The workloads that are measured, and the input and output of a load generator.

export interface Workload {
  readonly type: 'append' | 'lock' | 'read';
  /** The number of concurrent callers. They share one connection, as the callers of one program do. */
  readonly clients: number;
  /** Bytes of a record or value. */
  readonly size: number;
  /** For locks: whether all callers contend for one lock. Otherwise each has its own. */
  readonly shared: boolean;
}

export interface NamedWorkload {
  /** The row's name in the results. */
  readonly id: string;
  readonly title: string;
  readonly work: Workload;
  /** If set, the workload runs only with `--full`. */
  readonly full?: true;
}

/** The time that is added to each synced write in SLOW_WORKLOADS. */
export const SLOW_SYNC_MS = 15;

export const append = (clients: number, size = 100): Workload => ({
  type: 'append',
  clients,
  size,
  shared: false,
});
export const lock = (clients: number, shared = false): Workload => ({
  type: 'lock',
  clients,
  size: 0,
  shared,
});
const read = (clients: number): Workload => ({ type: 'read', clients, size: 100, shared: false });

export const WORKLOADS: readonly NamedWorkload[] = [
  { id: 'lock-64', title: 'acquire + release, 64 clients, a lock each', work: lock(64) },
  { id: 'lock-shared', title: 'acquire + release, 16 clients, one lock', work: lock(16, true) },
  { id: 'lock-1', title: 'acquire + release, one client', work: lock(1) },
  { id: 'append-1', title: 'append 100 B, one client', work: append(1) },
  { id: 'append-64', title: 'append 100 B, 64 clients', work: append(64) },
  { id: 'append-256', title: 'append 100 B, 256 clients', work: append(256), full: true },
  { id: 'append-64k', title: 'append 64 kB, 16 clients', work: append(16, 65_536) },
  { id: 'read-64', title: 'linearizable read, 64 clients', work: read(64) },
];

/** Workloads on a slow disk, such as a worn or busy SD card. They run in separate clusters. */
export const SLOW_WORKLOADS: readonly NamedWorkload[] = (
  [
    ['lock-1-slow', 'acquire + release, one client', lock(1)],
    ['lock-64-slow', 'acquire + release, 64 clients, a lock each', lock(64)],
    ['lock-shared-slow', 'acquire + release, 16 clients, one lock', lock(16, true)],
  ] as const
).map(([id, title, work]) => ({ id, title: `${title}, ${SLOW_SYNC_MS} ms syncs`, work }));

/** The cluster to connect to. Every driver process receives it in JSON as its last argument. */
export interface Target {
  readonly servers: readonly string[];
  readonly keyFile: string | null;
}

/** A request to a load generator, sent as one line of JSON on stdin. */
export interface LoadRequest {
  readonly work: Workload;
  readonly seconds: number;
  readonly warmUpSeconds: number;
}

/** What a load generator prints last. Before that it prints `begin` and `end` around the measured time. */
export interface Result {
  readonly operations: number;
  readonly perSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  /** CPU seconds that the load generator used during the measured interval. */
  readonly cpuSeconds: number;
  /** Datagrams sent during the measured interval. Counted only for bramble. */
  readonly datagrams?: number;
}

/** The quantile `fraction` (0 to 1) of the sorted values, or 0 if there are no values. */
export function quantile(sorted: readonly number[], fraction: number): number {
  return sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * fraction))] ?? 0;
}
