// Turns groups of test files into commands, and says in which order and how many at a time they run.

import { join } from 'node:path';
import { ROOT } from './compile-cache.ts';
import { KINDS, kindOf } from './kinds.ts';
import type { Schedulable } from './schedule.ts';
import type { Group } from './select.ts';

export interface Job extends Schedulable {
  readonly command: readonly [string, ...string[]];
  readonly environment?: Readonly<Record<string, string>>;
  /** Gets only the processor time that no other job wants. */
  readonly isBackground?: boolean;
}

/** Tests often wait for a process, a lease or a timer, so it takes two of them to keep a core busy. */
export const CAPACITY_PER_CORE = 2;

/** The longest files and areas start first, so that none runs alone at the end. */
export const LONGEST = [
  'test/deploy/services/site.system-weekly.ts',
  'test/compatibility/releases.weekly.ts',
  'test/compatibility/releases.soak.ts',
  'test/deploy/ansible.system-weekly.ts',
  'test/deploy/home.system-weekly.ts',
  'test/cluster/release-upgrade.weekly.ts',
  'test/cluster/release-upgrade.soak.ts',
  'test/cluster/slow.system-soak.ts',
  'test/dashboards/failures.system-weekly.ts',
  'test/deploy/operations.system-weekly.ts',
  'test/python/faults.system-weekly.ts',
  'test/deploy/ansible-owner.system.ts',
  'test/deploy/playbooks.system-weekly.ts',
  'test/cluster/chaos.soak.ts',
  'test/server/flood.weekly.ts',
  'test/deploy/package.system.ts',
  'test/cli/data.integration.ts',
  'test/cli/lock/lock.integration.ts',
  'test/lab/lab.integration.ts',
  'test/agent/agent.integration.ts',
  'test/cluster/end-to-end.test.ts',
  'agent',
  'client',
  'state-machine',
  'transport',
  'storage',
];

/** These depend on the processor's speed or start dozens of processes at once, so they run last and alone. */
export const ALONE = [
  'test/deploy/first-boot.system-weekly.ts',
  'test/cluster/small-machine.system-weekly.ts',
  'test/compatibility/examples.system-soak.ts',
  'test/compatibility/examples.system-weekly.ts',
];

/** These mostly wait for leases, injected delays or Prometheus, so they book a quarter of a core. */
export const WAITING = [
  'test/agent/faults/sequences.system-weekly.ts',
  'test/cluster/slow.system-soak.ts',
  'test/dashboards/dashboards.system-weekly.ts',
  'test/server/idle.soak.ts',
];

/** These wait too, but their idle nodes take about a fifth of a core, so they book half of one. */
export const IDLE_NODES = [
  'test/deploy/dns-filter.system-weekly.ts',
  'test/deploy/folder-databases.system-soak.ts',
  'test/deploy/folder-releases.system-soak.ts',
  'test/deploy/recipes.system-soak.ts',
  'test/deploy/unit-guard.system-soak.ts',
  'test/deploy/unit-states.system-soak.ts',
];

/** The simulator has no real clock, so these use the time that the other tests leave, even beside one that runs alone. */
const SIMULATED = /^test\/(?:sim\/.*|harness\/(?:grid|search))\.(?:sim|soak|weekly)\.ts$/;

/** A release's test file is left out if today's equal file has passed, so that one must end first. */
const RELEASED_SUITES = /^test\/compatibility\/releases\./;

const AVA = join(ROOT, 'node_modules', 'ava', 'entrypoints', 'cli.js');

export const CHECKS: readonly Job[] = ['lint', 'types'].map((name) => ({
  name,
  weight: CAPACITY_PER_CORE,
  command: ['npm', 'run', '-s', name],
}));

/** Builds what the system tests share, while other tests run. */
export const PREPARE: Job = {
  name: 'prepare',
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
      weight: 1,
      // Serial, or one file's computation would delay the timers of another's tests.
      command: [...ava, ...matches, '--serial', 'test/runner/shared-process.ts'],
      environment: { BRAMBLE_TEST_FILES: JSON.stringify(files) },
    };
  }
  const isFullScale = kind === 'soak' || kind === 'weekly';
  const job: Job = {
    name,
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
 * rest, the known long ones go before the heavy ones.
 */
export function inStartOrder(jobs: readonly Job[]): Job[] {
  const stage = ({ name, isBackground }: Job): number => {
    if (isBackground) return 0;
    if (ALONE.includes(name)) return 3;
    return ['quick', 'ci'].includes(KINDS[kindOf(name) ?? 'test'].tier) ? 1 : 2;
  };
  const rank = ({ name }: Job): number => (LONGEST.includes(name) ? LONGEST.indexOf(name) : LONGEST.length);
  return jobs.toSorted(
    (left, right) => stage(left) - stage(right) || rank(left) - rank(right) || right.weight - left.weight,
  );
}
