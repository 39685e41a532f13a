// Defines and evaluates bramble's performance goals, as ratios to etcd's Go client or to a baseline from the same run.

import { findMetric, type Metric, type Results } from './results.ts';
import { SLOW_WORKLOADS } from './works.ts';

type MetricPath = readonly [row: string, system: string, metric: Metric];

interface Goal {
  readonly title: string;
  readonly ours: MetricPath;
  /** The measurement to compare with, or null if the goal is an absolute limit. */
  readonly theirs: MetricPath | null;
  readonly atLeast?: number;
  readonly atMost?: number;
  /** The workload whose profile explains why the goal is not met. */
  readonly profile?: string;
  /** What to try next if no profile suggests anything. */
  readonly suggestion?: string;
}

const ETCD = 'etcd (Go)';
/** These two names identify baselines in saved results. ECHO is an encrypted echo that batches like bramble. */
export const ECHO_BASELINE = 'sealed, as many to a datagram as bramble has';
export const WRITERS_BASELINE = 'three writers, every byte twice';

function goal(title: string, row: string, metric: Metric, overrides: Partial<Goal>): Goal {
  return { title, ours: [row, 'bramble', metric], theirs: [row, ETCD, metric], ...overrides };
}

const throughputGoal = (title: string, row: string, atLeast: number, profile: string): Goal =>
  goal(title, row, 'perSecond', { atLeast, profile });

const SMALLER_HEAP =
  "shrink V8's young generation (`--max-semi-space-size`), at the cost of more frequent garbage collections";

const GOALS: readonly Goal[] = [
  throughputGoal('acquire + release, 64 clients, one lock each: cycles per second', 'lock-64', 8, 'lock-64'),
  goal('acquire + release, 64 clients, one lock each: p99 latency', 'lock-64', 'p99Ms', {
    atMost: 1 / 3,
    profile: 'lock-64',
  }),
  throughputGoal(
    'acquire + release, 16 clients on one lock: cycles per second',
    'lock-shared',
    10,
    'lock-64',
  ),
  throughputGoal('acquire + release, one client: cycles per second', 'lock-1', 3, 'append-1'),
  ...SLOW_WORKLOADS.map(({ id, title }) =>
    goal(`${title}: cycles per second`, id, 'perSecond', {
      atLeast: id === 'lock-1-slow' ? 2.5 : 5,
    }),
  ),
  goal('bytes that a member writes for a lock cycle of one client', 'lock-1', 'bytesWritten', {
    theirs: null,
    atMost: 4_400,
  }),
  throughputGoal('append 100 B, one client: appends per second', 'append-1', 2, 'append-1'),
  throughputGoal('append 100 B, 64 clients: appends per second', 'append-64', 5, 'append-64'),
  throughputGoal('append 100 B, 256 clients: appends per second', 'append-256', 6, 'append-64'),
  goal('append 64 kB, 16 clients: MB per second', 'append-64k', 'megabytesPerSecond', {
    atLeast: 1.2,
    profile: 'append-64k',
  }),
  goal(
    'append 64 kB, 16 clients: MB per second, relative to three plain writers on the same disk',
    'append-64k',
    'megabytesPerSecond',
    {
      theirs: ['disk', WRITERS_BASELINE, 'megabytesPerSecond'],
      atLeast: 0.5,
      profile: 'append-64k',
    },
  ),
  throughputGoal('linearizable reads, 64 clients: reads per second', 'read-64', 6, 'read-64'),
  goal('bytes that a member writes for an append of 100 B, 64 clients', 'append-64', 'bytesWritten', {
    atMost: 0.5,
  }),
  goal('bytes that an idle member writes in a minute', 'idle', 'bytesPerMinute', { theirs: null, atMost: 0 }),
  goal('from kill -9 of the leader to the next acknowledged write', 'failover', 'downMs', {
    atMost: 0.2,
    suggestion:
      'lower the minimum election timeout below 150 ms, where network and event loop latency allow it',
  }),
  goal('p99 latency of one client, 5 % of packets lost', 'loss', 'p99Ms', {
    atMost: 1 / 3,
    suggestion:
      "send a client's first retransmission sooner than after 20 ms, where the measured round trip allows it",
  }),
  goal('memory of a member that has just started, in MiB', 'memory-fresh', 'residentMebibytes', {
    theirs: null,
    atMost: 64,
    suggestion: "bundle the server's code separately, which would save 4 MiB",
  }),
  goal('memory of a member after all requests of the run', 'memory', 'residentMebibytes', {
    atMost: 1,
    suggestion: SMALLER_HEAP,
  }),
  goal('memory of a member with 10,000 sessions', 'sessions', 'residentMebibytes', {
    atMost: 1,
    suggestion: SMALLER_HEAP,
  }),
  goal(
    'operations per CPU second, 64 clients, relative to an encrypted UDP echo',
    'append-64',
    'perCoreSecond',
    {
      theirs: ['echo', ECHO_BASELINE, 'perCoreSecond'],
      atLeast: 0.4,
      profile: 'append-64',
    },
  ),
];

export interface GoalResult {
  readonly goal: Goal;
  readonly ours: number;
  readonly theirs: number | null;
  /** The ratio of `ours` to `theirs`, or `ours` itself if the goal is an absolute limit. */
  readonly value: number;
  readonly isMet: boolean;
}

/** Evaluates the goals for which the run has measurements. */
export function evaluateGoals(results: Results): GoalResult[] {
  return GOALS.flatMap((candidate) => {
    const ours = findMetric(results, ...candidate.ours)?.median;
    const theirs = candidate.theirs === null ? null : findMetric(results, ...candidate.theirs)?.median;
    if (ours === undefined || theirs === undefined) return [];
    const value = theirs === null ? ours : ours / theirs;
    const isMet =
      value >= (candidate.atLeast ?? Number.NEGATIVE_INFINITY) &&
      value <= (candidate.atMost ?? Number.POSITIVE_INFINITY);
    return [{ goal: candidate, ours, theirs, value, isMet }];
  });
}
