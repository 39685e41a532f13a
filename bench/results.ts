// The results of a run: one JSON file, rewritten after every row, from which the report and plots are generated.

/** The metrics that a benchmark can measure. */
export type Metric =
  | 'perSecond'
  | 'p50Ms'
  | 'p99Ms'
  /** CPU time per operation for the leader, one follower, all members, and the clients. */
  | 'leaderMicroseconds'
  | 'followerMicroseconds'
  | 'serverMicroseconds'
  | 'clientMicroseconds'
  /** Operations per CPU second, counting servers and clients. */
  | 'perCoreSecond'
  /** Bytes that one member wrote to its disk for one operation. */
  | 'bytesWritten'
  /** The average number of requests per datagram. */
  | 'perDatagram'
  | 'megabytesPerSecond'
  | 'bytesPerMinute'
  | 'residentMebibytes'
  /** Anonymous resident memory (not backed by a file). */
  | 'ownMebibytes'
  | 'startMs'
  | 'downMs';

/** The median and range of a metric across rounds. */
export interface Spread {
  readonly median: number;
  readonly least: number;
  readonly most: number;
}

/** The measurements of one system or baseline. */
export interface Figures {
  readonly system: string;
  readonly figures: Partial<Record<Metric, Spread>>;
}

export interface Row {
  readonly id: string;
  readonly title: string;
  readonly systems: readonly Figures[];
  /** The error message, if any. The row may still have measurements. */
  readonly failure?: string;
}

export interface Curve {
  readonly id: string;
  readonly title: string;
  /** The unit of the x axis. */
  readonly unit: string;
  readonly points: readonly { readonly x: number; readonly systems: readonly Figures[] }[];
  /** The error that ended the curve early, if any. */
  readonly failure?: string;
}

/** Where a server's CPU time went, as shares of its busy time, the largest first. */
export interface Profile {
  readonly id: string;
  readonly role: 'leader' | 'follower';
  readonly parts: readonly { readonly name: string; readonly part: number }[];
}

export interface Results {
  readonly machine: {
    readonly processor: string;
    readonly cores: number;
    readonly memoryGibibytes: number;
    readonly kernel: string;
    readonly disk: string;
  };
  readonly versions: Readonly<Record<string, string>>;
  readonly began: string;
  /** The machine's load average when the run began (uptime's first figure). */
  readonly loadBefore: number;
  readonly seconds: number;
  readonly rounds: number;
  tookSeconds: number;
  /** Skipped measurements, with the reasons. */
  readonly notes: string[];
  readonly rows: Row[];
  readonly curves: Curve[];
  readonly profiles: Profile[];
}

export function findMetric(results: Results, id: string, system: string, metric: Metric): Spread | null {
  const row = results.rows.find((entry) => entry.id === id);
  return row?.systems.find((entry) => entry.system === system)?.figures[metric] ?? null;
}

export function spread(values: readonly number[]): Spread {
  const sorted = values.toSorted((a, b) => a - b);
  const middle = sorted.length >> 1;
  const [low = 0, high = 0] = [sorted[sorted.length % 2 === 1 ? middle : middle - 1], sorted[middle]];
  return { median: (low + high) / 2, least: sorted[0] ?? 0, most: sorted.at(-1) ?? 0 };
}

/** Aggregates per-round measurements into a median and range for each metric. */
export function summarize(system: string, rounds: readonly Partial<Record<Metric, number>>[]): Figures {
  const metrics = [...new Set(rounds.flatMap((round) => Object.keys(round)))] as Metric[];
  const figures = metrics.map((metric) => {
    const values = rounds.map((round) => round[metric]).filter((value) => value !== undefined);
    return [metric, spread(values)];
  });
  return { system, figures: Object.fromEntries(figures) };
}
