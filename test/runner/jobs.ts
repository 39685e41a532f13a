// Turns groups of test files into commands, and says in which order and how many at a time they run.

import { join } from 'node:path';
import { ROOT } from './compile-cache.ts';
import { KINDS } from './kinds.ts';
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
const LONGEST = [
  'test/deploy/services.system-weekly.ts',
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
  'test/sim/grid.soak.ts',
  'test/sim/fresh.soak.ts',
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
const ALONE = [
  'test/deploy/first-boot.system-weekly.ts',
  'test/cluster/small-machine.system-weekly.ts',
  'test/python/throughput.system-weekly.ts',
  'test/compatibility/examples.system-soak.ts',
  'test/compatibility/examples.system-weekly.ts',
  'test/sim/mutations.weekly.ts',
];

/** These system tests use less than half a core, because they wait for injected delays and for Prometheus. */
const WAITING = ['test/cluster/slow.system-soak.ts', 'test/dashboards/dashboards.system-weekly.ts'];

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
  const { timeout, needsRoot } = KINDS[kind];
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
  const job: Job = {
    name,
    weight: 1,
    command: [...ava, ...titles.map((title) => `--match=${title}`), ...files],
  };
  if (ALONE.includes(name)) return { ...job, weight: Number.POSITIVE_INFINITY };
  // The simulator has no real clock, so it can use the time that the other tests leave.
  if (kind === 'sim') return { ...job, weight: 0, lane: 'sim', isBackground: true };
  if (kind === 'soak' || kind === 'weekly')
    return { ...job, environment: { BRAMBLE_TEST_SCALE: process.env.BRAMBLE_TEST_SCALE ?? 'full' } };
  if (WAITING.includes(name)) return { ...job, after: PREPARE.name };
  return needsRoot ? { ...job, weight: CAPACITY_PER_CORE, after: PREPARE.name } : job;
}

/** Background jobs, then the known long ones, then the heavy ones. */
export function inStartOrder(jobs: readonly Job[]): Job[] {
  const rank = ({ name, isBackground }: Job): number => {
    if (isBackground) return -1;
    if (ALONE.includes(name)) return LONGEST.length + 1;
    return LONGEST.includes(name) ? LONGEST.indexOf(name) : LONGEST.length;
  };
  return jobs.toSorted((left, right) => rank(left) - rank(right) || right.weight - left.weight);
}
