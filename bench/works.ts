// The workloads that are measured, and the input and output of a load generator.

export interface Work {
  readonly type: 'append' | 'lock' | 'read';
  /** The number of concurrent callers. They share one connection, as the callers of one program do. */
  readonly clients: number;
  /** Bytes of a record or value. */
  readonly size: number;
  /** For locks: whether all callers take turns at one lock. Otherwise each has its own. */
  readonly shared: boolean;
}

export interface NamedWork {
  /** The row's name in the results. */
  readonly id: string;
  readonly title: string;
  readonly work: Work;
  /** Left out of the quick run. */
  readonly full?: true;
}

/** The time that is added to each synced write in SLOW_WORKS. */
export const SLOW_SYNC_MS = 15;

export const append = (clients: number, size = 100): Work => ({
  type: 'append',
  clients,
  size,
  shared: false,
});
export const lock = (clients: number, shared = false): Work => ({ type: 'lock', clients, size: 0, shared });
const read = (clients: number): Work => ({ type: 'read', clients, size: 100, shared: false });

export const WORKS: readonly NamedWork[] = [
  { id: 'lock-64', title: 'acquire + release, 64 clients, a lock each', work: lock(64) },
  { id: 'lock-shared', title: 'acquire + release, 16 clients, one lock', work: lock(16, true) },
  { id: 'lock-1', title: 'acquire + release, one client', work: lock(1) },
  { id: 'append-1', title: 'append 100 B, one client', work: append(1) },
  { id: 'append-64', title: 'append 100 B, 64 clients', work: append(64) },
  { id: 'append-256', title: 'append 100 B, 256 clients', work: append(256), full: true },
  { id: 'append-64k', title: 'append 64 kB, 16 clients', work: append(16, 65_536) },
  { id: 'read-64', title: 'linearizable read, 64 clients', work: read(64) },
];

/** Workloads on a slow disk, such as a worn or busy card. They run in clusters of their own. */
export const SLOW_WORKS: readonly NamedWork[] = (
  [
    ['lock-1-slow', 'acquire + release, one client', lock(1)],
    ['lock-64-slow', 'acquire + release, 64 clients, a lock each', lock(64)],
    ['lock-shared-slow', 'acquire + release, 16 clients, one lock', lock(16, true)],
  ] as const
).map(([id, title, work]) => ({ id, title: `${title}, ${SLOW_SYNC_MS} ms syncs`, work }));

/** What every program that drives a cluster is told, as its last argument in JSON. */
export interface Target {
  readonly servers: readonly string[];
  readonly keyFile: string | null;
}

/** What a load generator is told to do next, as a line of its input in JSON. */
export interface Order {
  readonly work: Work;
  readonly seconds: number;
  readonly warmUpSeconds: number;
}

/** What a load generator prints last. Before that it prints `begin` and `end` around the measured time. */
export interface Result {
  readonly operations: number;
  readonly perSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  /** CPU seconds that the load generator itself took meanwhile. */
  readonly cpuSeconds: number;
  /** Datagrams that it sent meanwhile. They are counted only for bramble. */
  readonly datagrams?: number;
}

/** The quantile `part` (0 to 1) of the sorted values, or 0 if there are no values. */
export function quantile(sorted: readonly number[], part: number): number {
  return sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * part))] ?? 0;
}
