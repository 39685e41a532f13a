// Turns groups of test files into commands, and says in which order and how many at a time they run.

import { join } from 'node:path';
import { ROOT } from './compile-cache.ts';
import { KINDS, kindOf } from './kinds.ts';
import type { Schedulable } from './schedule.ts';
import type { Group } from './select.ts';
import { readTimes, TABLE } from './times.ts';

export interface Job extends Schedulable {
  /** How long the job is expected to take. */
  readonly seconds: number;
  readonly command: readonly [string, ...string[]];
  readonly environment?: Readonly<Record<string, string>>;
  /** Gets only the processor time that no other job wants. */
  readonly isBackground?: boolean;
}

/** Tests often wait for a process, a lease or a timer, so it takes two of them to keep a core busy. */
export const CAPACITY_PER_CORE = 2;

/** These depend on the processor's speed or start dozens of processes at once, so they run last and alone. */
export const ALONE = [
  'test/deploy/first-boot.system-weekly.ts',
  'test/cluster/small-machine.system-weekly.ts',
  'test/compatibility/examples.system-soak.ts',
  'test/compatibility/examples.system-weekly.ts',
];

/** These mostly wait for leases, injected delays or Prometheus, so they book a quarter of a core. */
export const WAITING = ['test/cluster/slow.system-soak.ts', 'test/dashboards/dashboards.system-weekly.ts'];

/** These wait too, but their idle nodes take about a fifth of a core, so they book half of one. */
export const IDLE_NODES = [
  'test/deploy/dns-filter.system-weekly.ts',
  'test/deploy/folder-databases.system-soak.ts',
  'test/deploy/recipes.system-soak.ts',
  'test/deploy/unit-guard.system-soak.ts',
  'test/deploy/unit-states.system-soak.ts',
];

/** The simulator has no real clock, so these use the time that the other tests leave, even beside one that runs alone. */
const SIMULATED = /^test\/sim\/.*\.(?:sim|soak|weekly)\.ts$/;

/** A release's test file is left out if today's equal file has passed, so that one must end first. */
const RELEASED_SUITES = /^test\/compatibility\/releases\./;

const AVA = join(ROOT, 'node_modules', 'ava', 'entrypoints', 'cli.js');

const TIMES = readTimes(TABLE);
const secondsOf = (name: string): number => TIMES.get(name)?.seconds ?? KINDS[kindOf(name) ?? 'test'].seconds;

export const CHECKS: readonly Job[] = ['lint', 'types'].map((name) => ({
  name,
  seconds: secondsOf(name),
  weight: CAPACITY_PER_CORE,
  command: ['npm', 'run', '-s', name],
}));

/** Builds what the system tests share, while other tests run. */
export const PREPARE: Job = {
  name: 'prepare',
  seconds: secondsOf('prepare'),
  weight: 1,
  command: [process.execPath, 'test/support/prepare.ts'],
};

/** `titles` are ava's `--match` patterns. */
export function jobOf({ name, kind, files }: Group, titles: readonly string[]): Job {
  const { timeout, needsRoot } = KINDS[SIMULATED.test(name) ? 'sim' : kind];
  const ava = [process.execPath, AVA, `--timeout=${timeout}`] as const;
  if (files.length > 1) {
    const matches = titles.map((title) => title.replace(/^!?/, '--match=$&*.ts › '));
    return {
      name,
      seconds: secondsOf(name),
      weight: 1,
      // Serial, or one file's computation would delay the timers of another's tests.
      command: [...ava, ...matches, '--serial', 'test/runner/shared-process.ts'],
      environment: { BRAMBLE_TEST_FILES: JSON.stringify(files) },
    };
  }
  const isFullScale = kind === 'soak' || kind === 'weekly';
  const job: Job = {
    name,
    seconds: secondsOf(name),
    weight: needsRoot ? CAPACITY_PER_CORE : 1,
    command: [...ava, ...titles.map((title) => `--match=${title}`), ...files],
    ...(isFullScale && { environment: { BRAMBLE_TEST_SCALE: process.env.BRAMBLE_TEST_SCALE ?? 'full' } }),
    ...(needsRoot && { after: new RegExp(`^${PREPARE.name}$`) }),
  };
  if (ALONE.includes(name)) return { ...job, weight: Number.POSITIVE_INFINITY };
  if (WAITING.includes(name)) return { ...job, weight: CAPACITY_PER_CORE / 4 };
  if (IDLE_NODES.includes(name)) return { ...job, weight: CAPACITY_PER_CORE / 2 };
  if (SIMULATED.test(name)) return { ...job, weight: 0, lane: 'sim', isBackground: true };
  return RELEASED_SUITES.test(name) ? { ...job, after: /\.(?:test|integration)\.ts$/ } : job;
}

/**
 * Background jobs start first. The quick and CI tiers follow, because they find most faults. Among those and among the
 * rest, the longest start first, so that none runs alone at the end.
 */
export function inStartOrder(jobs: readonly Job[]): Job[] {
  const stage = ({ name, isBackground }: Job): number => {
    if (isBackground) return 0;
    if (ALONE.includes(name)) return 3;
    return ['quick', 'ci'].includes(KINDS[kindOf(name) ?? 'test'].tier) ? 1 : 2;
  };
  return jobs.toSorted((left, right) => stage(left) - stage(right) || right.seconds - left.seconds);
}

/** Divides the jobs into `count` shards of about equal time, and returns the one with this number, from 1. */
export function shardOf(jobs: readonly Job[], number: number, count: number): Job[] {
  const totals: number[] = Array(count).fill(0);
  const chosen = jobs
    .toSorted((left, right) => right.seconds - left.seconds)
    .filter(({ seconds }) => {
      const shortest = totals.indexOf(Math.min(...totals));
      totals[shortest] = (totals[shortest] as number) + seconds;
      return shortest === number - 1;
    });
  return jobs.filter((job) => chosen.includes(job));
}
