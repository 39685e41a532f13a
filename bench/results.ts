// The results of a run: one JSON file, rewritten after every row. The manual's table is generated from it.

export type SystemName = 'bramble' | 'etcd' | 'etcd with TLS' | 'NATS';

/** Names end in their unit. */
export type Metric =
  | 'perSecond'
  | 'p50Ms'
  | 'p99Ms'
  /** An upper bound of the slowest sync of any server's write-ahead log in a round. */
  | 'slowestSyncMs'
  /** How long the warm-up before a row's first round took. */
  | 'warmUpSeconds'
  /** CPU time per operation. `follower` is the mean of the followers, and `client` the load generator. */
  | 'leaderMicroseconds'
  | 'followerMicroseconds'
  | 'gatewayMicroseconds'
  | 'clientMicroseconds'
  /** Operations per second of CPU time, summed over all processes. */
  | 'perCoreSecond'
  /** The bytes that reach one member's device: per operation, and per byte of a record. */
  | 'deviceBytes'
  | 'deviceBytesPerByte'
  /** Operations per datagram that the clients sent. */
  | 'perDatagram'
  /** Datagrams of all processes per operation. */
  | 'datagrams'
  /** Wake-ups of all threads: per operation, or per second in an idle cluster. */
  | 'leaderWakeUps'
  | 'followerWakeUps'
  | 'megabytesPerSecond'
  | 'bytesPerMinute'
  /** CPU use as a percentage of one core. */
  | 'leaderPercent'
  | 'followerPercent'
  | 'nodePercent'
  /** The same for all servers together. */
  | 'serversPercent'
  | 'residentMebibytes'
  /** Resident memory that is not backed by a file. */
  | 'privateMebibytes'
  /** The share of their time that a queue's workers spend in jobs. */
  | 'busyPercent'
  /** The throughput with held locks, relative to the same cluster without them. */
  | 'percentOfBaseline'
  /** A command's duration, and its ratio to that of `node -e 0`. */
  | 'durationMs'
  | 'timesNode'
  | 'outageMs';

/** The measurements of one round, member or failover. */
export type Sample = Partial<Record<Metric, number>>;

export interface Series {
  /** A SystemName, or the name of a baseline. */
  readonly system: string;
  readonly samples: readonly Sample[];
}

export interface Row {
  readonly id: string;
  readonly title: string;
  readonly series: readonly Series[];
  /** If true, the systems took turns, so their samples form pairs. */
  readonly isInterleaved: boolean;
  /** The CPU use of processes that are not part of the benchmark, as a percentage of one core. */
  readonly otherCpuPercent?: number;
  /** The errors that occurred, or the reason why the row was skipped. The samples are still valid. */
  readonly failures: readonly string[];
  /** Present if the row was measured apart from the others. */
  readonly separateRun?: SeparateRun;
}

export type SeparateRun = Pick<Results, 'machine' | 'versions' | 'startedAt' | 'rounds' | 'seconds'>;

export interface Results {
  readonly machine: {
    readonly processor: string;
    readonly cores: number;
    readonly memoryGibibytes: number;
    readonly kernel: string;
    readonly fileSystem: string;
  };
  readonly versions: Readonly<Record<'bramble' | 'node' | 'etcd', string>> & { readonly nats?: string };
  /** Loopback if absent. */
  readonly network?: 'bridge' | 'loopback';
  readonly startedAt: string;
  /** The one-minute load average before the run. */
  readonly loadAverage: number;
  /** The length of a round. */
  readonly seconds: number;
  readonly rounds: number;
  /** The libraries with which bramble's load generator encrypted small datagrams during the rounds. */
  readonly ciphers: string[];
  elapsedSeconds: number;
  readonly rows: Row[];
}

export interface Spread {
  readonly median: number;
  readonly min: number;
  readonly max: number;
}

/** Returns null if there are no values. */
export function spread(values: readonly number[]): Spread | null {
  if (values.length === 0) return null;
  const sorted = values.toSorted((a, b) => a - b);
  const at = (index: number): number => sorted.at(index) as number;
  return { median: (at((sorted.length - 1) >> 1) + at(sorted.length >> 1)) / 2, min: at(0), max: at(-1) };
}

/** Returns NaN if there are no values. */
export function median(values: readonly number[]): number {
  return spread(values)?.median ?? Number.NaN;
}

export function metricValues(series: Series | undefined, metric: Metric): number[] {
  return series?.samples.flatMap((sample) => sample[metric] ?? []) ?? [];
}

/** Returns 0 if there are no values. */
export function quantile(sorted: readonly number[], fraction: number): number {
  return sorted[Math.floor((sorted.length - 1) * fraction)] ?? 0;
}
