// The workloads, and the messages between the harness and its load generators.

export interface Workload {
  /**
   * One operation of a `scan` reads the next record of a log, which it fills first with `records` records. One of `work`
   * claims, runs and completes a job of `jobMs`, from a backlog that is refilled to `records` before each round.
   */
  readonly type: 'append' | 'lock' | 'put' | 'read' | 'scan' | 'work';
  readonly records?: number;
  readonly jobMs?: number;
  /** How long each client waits before an operation. */
  readonly pauseMs?: number;
  /** Each client has one request in flight. */
  readonly clients: number;
  /** The size of a record or value. */
  readonly sizeBytes: number;
  /** If true, all clients contend for one lock. Otherwise each has its own. */
  readonly contended: boolean;
  /**
   * - `separate`: each client has its own connection, as separate processes do.
   * - `shared`: all clients share one connection, as the callers in one process do.
   * - `gateway`: each client has its own HTTP connection to the system's gateway.
   */
  readonly connection: 'separate' | 'shared' | 'gateway';
  /**
   * Watches that are open during a `put` workload, spread over `connections` further connections. Idle ones watch keys
   * that never change. Otherwise all watch the only client's key, and a put lasts until the last of them has seen it.
   */
  readonly watches?: { readonly count: number; readonly connections: number; readonly idle: boolean };
}

export interface NamedWorkload {
  /** The id of its row in the results. */
  readonly id: string;
  readonly title: string;
  readonly workload: Workload;
}

export function workload(type: Workload['type'], clients: number, rest: Partial<Workload> = {}): Workload {
  return { type, clients, sizeBytes: 100, contended: false, connection: 'separate', ...rest };
}

function named(id: string, title: string, ...args: Parameters<typeof workload>): NamedWorkload {
  return { id, title, workload: workload(...args) };
}

const SHARED = { connection: 'shared' } as const;
const GATEWAY = { connection: 'gateway' } as const;

/** The quick run measures only these. */
export const HEADLINE_WORKLOADS: readonly NamedWorkload[] = [
  named('lock-64', 'lock cycles, 64 clients', 'lock', 64),
  named('lock-shared', 'lock cycles, 16 clients, one lock', 'lock', 16, { contended: true }),
  named('lock-1', 'lock cycles, 1 client', 'lock', 1),
  named('append-64', 'append 100 B, 64 clients', 'append', 64),
  named('append-1', 'append 100 B, 1 client', 'append', 1),
  named('read-64', 'linearizable read, 64 clients', 'read', 64),
  named('read-1', 'linearizable read, 1 client', 'read', 1),
];

export const GATEWAY_WORKLOADS: readonly NamedWorkload[] = [
  named('gateway-get', 'HTTP gateway: get, 64 clients', 'read', 64, GATEWAY),
  named('gateway-put', 'HTTP gateway: put, 64 clients', 'put', 64, GATEWAY),
];

export const SHARED_WORKLOADS: readonly NamedWorkload[] = [
  named('one-connection-lock', 'shared connection: lock cycles, 64 callers', 'lock', 64, SHARED),
  named('one-connection-append', 'shared connection: append, 64 callers', 'append', 64, SHARED),
  named('one-connection-read', 'shared connection: read, 64 callers', 'read', 64, SHARED),
  named('append-pipelined', 'append 100 B, 1 client with 256 in flight', 'append', 256, SHARED),
];

export const LARGE_APPENDS = named('append-64k', 'append 64 KiB, 16 clients', 'append', 16, {
  sizeBytes: 65_536,
});

export const LARGE_APPENDS_ON_LOOPBACK: NamedWorkload = {
  ...LARGE_APPENDS,
  id: `${LARGE_APPENDS.id}-loopback`,
  title: `${LARGE_APPENDS.title}, on loopback`,
};

export const SMALL_SCAN = named('scan-100', 'read a log of 100 B records', 'scan', 1, { records: 50_000 });
export const LARGE_SCAN = named('scan-64k', 'read a log of 64 KiB records', 'scan', 1, {
  sizeBytes: 65_536,
  records: 1_000,
});

function atGigabit({ id, title, workload }: NamedWorkload): NamedWorkload {
  return { id: `${id}-gigabit`, title: `${title}, plain links of 1 Gbit/s`, workload };
}

export const GIGABIT_APPENDS = atGigabit(LARGE_APPENDS);
export const GIGABIT_SCAN = atGigabit(LARGE_SCAN);

export const COLD_APPENDS = named('append-cold', 'append 100 B, 64 clients, cold start', 'append', 64);

export const LONE_APPENDS = named('append-4k', 'append 4 KiB, 1 client', 'append', 1, { sizeBytes: 4_096 });

/** A home's load: so few requests that the code stays cold, and that every process sleeps between them. */
export const PACED_APPENDS = named('append-paced', 'append 100 B, ten per second, new cluster', 'append', 1, {
  pauseMs: 100,
});

/** The same kind of load, and a single sensor's, once the cluster has had it for minutes. */
export const TRICKLES: readonly NamedWorkload[] = [
  named('trickle-one', 'append 100 B, one per second, after minutes', 'append', 1, { pauseMs: 1_000 }),
  named('trickle-ten', 'append 100 B, ten per second, after minutes', 'append', 1, { pauseMs: 100 }),
];

/** The bandwidth of an SD card. */
export const CARD_BYTES_PER_SECOND = 25e6;

export const CARD_APPENDS: NamedWorkload = {
  ...LARGE_APPENDS,
  id: `${LARGE_APPENDS.id}-card`,
  title: `${LARGE_APPENDS.title}, disks of ${CARD_BYTES_PER_SECOND / 1e6} MB/s`,
};

/** The workloads whose disk writes are counted, each in a row of its own, because that needs other disks. */
export const WEAR_WORKLOADS: readonly NamedWorkload[] = [
  ...HEADLINE_WORKLOADS.filter(({ id }) => ['lock-1', 'append-64', 'append-1'].includes(id)),
  LONE_APPENDS,
].map((each) => ({ ...each, id: `wear-${each.id}` }));

export const BUSY_WORKERS = named('work-busy', 'work queue, 12 workers, jobs of 1 s', 'work', 12, {
  jobMs: 1_000,
  records: 2_000,
});

export const EMPTY_JOBS: readonly NamedWorkload[] = [
  named('work-16', 'work queue, 16 workers, empty jobs', 'work', 16, { records: 100_000 }),
  named('work-1-worker', 'work queue, 1 worker, empty jobs', 'work', 1, { records: 100_000 }),
];

export const GATEWAY_JOBS = named(
  'work-gateway',
  'HTTP gateway: work queue, 16 workers, empty jobs',
  'work',
  16,
  {
    ...GATEWAY,
    records: 100_000,
  },
);

const WATCHES = { count: 1_000, connections: 50 };

export const IDLE_WATCHES = named('watches-idle', 'put, 64 clients, 1,000 idle watches', 'put', 64, {
  watches: { ...WATCHES, idle: true },
});

export const WATCHED_PUT = named('watches-notified', 'one put to 1,000 watchers of its key', 'put', 1, {
  watches: { ...WATCHES, idle: false },
});

/** The delay added to each sync in SLOW_DISK_WORKLOADS, to simulate a worn or busy SD card. */
export const SLOW_SYNC_MS = 15;

export const SLOW_DISK_WORKLOADS: readonly NamedWorkload[] = HEADLINE_WORKLOADS.filter(
  (each) => each.workload.type === 'lock',
).map((each) => ({ ...each, id: `${each.id}-slow`, title: `${each.title}, ${SLOW_SYNC_MS} ms syncs` }));

/** The last argument of every client process, as JSON. */
export interface Target {
  readonly servers: readonly string[];
  /** bramble's encryption key; null for the other systems. */
  readonly keyFile: string | null;
  /** Whether etcd uses TLS. */
  readonly tls: boolean;
}

/** One line of a load generator's input, as JSON. */
export interface RoundRequest {
  readonly workload: Workload;
  readonly seconds: number;
  /** For how long the clients run before the measured interval, so that it begins with full queues. */
  readonly warmUpSeconds: number;
  /** The gateway's `host:port`, for a gateway workload. */
  readonly gateway: string | null;
}

/** A load generator prints `begin` and `end` around the measured interval, and then this as JSON. */
export interface RoundResult {
  readonly operations: number;
  /** Includes the operations before and after the measured interval. */
  readonly allOperations: number;
  readonly perSecond: number;
  readonly meanMs: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  /** The load generator's own CPU time. */
  readonly cpuSeconds: number;
  /** For bramble's library only: the datagrams sent, and the library that encrypted them. */
  readonly datagrams?: number;
  readonly cipher?: string;
}
