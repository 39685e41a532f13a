// Turns groups of test files into commands, and says in which order and how many at a time they run.

import { join } from 'node:path';
import { ROOT } from './compile-cache.ts';
import { KINDS, type Kind, kindOf } from './kinds.ts';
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

/** These system tests mostly wait for leases or injected delays, so they book half a core instead of a whole one. */
export const WAITING = [
  'test/cluster/slow.system-soak.ts',
  'test/dashboards/notifications.system-soak.ts',
  'test/dashboards/panels.system-soak.ts',
  'test/deploy/address-recipes.system-soak.ts',
  'test/deploy/folder-databases.system-soak.ts',
  'test/deploy/recipes.system-soak.ts',
  'test/deploy/unit-guard.system-soak.ts',
  'test/deploy/unit-states.system-soak.ts',
];

/** The simulator has no real clock, so these use the time that the other tests leave. */
const SIMULATED = /^test\/sim\/.*\.(?:sim|soak)\.ts$/;

/** These start after all others and in this order, so that a release does not take hours to find a quick failure. */
const LATE_KINDS: readonly Kind[] = ['soak', 'system-soak'];

const AVA = join(ROOT, 'node_modules', 'ava', 'entrypoints', 'cli.js');

const TIMES = readTimes(TABLE);
const secondsOf = (name: string): number => TIMES.get(name)?.seconds ?? KINDS[kindOf(name) ?? 'test'].seconds;

export const CHECKS: readonly Job[] = ['lint', 'types'].map((name) => ({
  name,
  seconds: secondsOf(name),
  weight: CAPACITY_PER_CORE,
  command: ['npm', 'run', '-s', name],
}));

/** Builds what the long system tests share, while other tests run. */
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
  const job: Job = {
    name,
    seconds: secondsOf(name),
    // System and soak tests keep many processes busy. Four at once would starve a test that computes in one process.
    weight: (needsRoot || kind === 'soak') && !WAITING.includes(name) ? CAPACITY_PER_CORE : 1,
    command: [...ava, ...titles.map((title) => `--match=${title}`), ...files],
    ...(kind === 'soak' && { environment: { BRAMBLE_TEST_SCALE: process.env.BRAMBLE_TEST_SCALE ?? 'full' } }),
    ...(kind === 'system-soak' && { after: PREPARE.name }),
  };
  return SIMULATED.test(name) ? { ...job, weight: 0, lane: 'sim', isBackground: true } : job;
}

/**
 * Background jobs start first, and the late kinds last. Otherwise the heaviest come first, because a heavy job that
 * waits for a light one to end leaves a part of the capacity unused. Among equals, the longest start first, so that none
 * runs alone at the end.
 */
export function inStartOrder(jobs: readonly Job[]): Job[] {
  const lateness = ({ name }: Job): number => LATE_KINDS.indexOf(kindOf(name) ?? 'test');
  return jobs.toSorted(
    (left, right) =>
      Number(right.isBackground ?? false) - Number(left.isBackground ?? false) ||
      lateness(left) - lateness(right) ||
      right.weight - left.weight ||
      right.seconds - left.seconds,
  );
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
