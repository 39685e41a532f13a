// How long each gate may take on two cores, and how long the table of times predicts.

import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { ROOT } from './compile-cache.ts';
import { CAPACITY_PER_CORE, CHECKS, inStartOrder, type Job, jobOf, PREPARE, shardOf } from './jobs.ts';
import { kindsNamed } from './kinds.ts';
import { schedule } from './schedule.ts';
import { groupFiles, selectFiles } from './select.ts';
import { smallTwins } from './twins.ts';

export const WEEKLY_SHARDS = 3;

const read = (file: string): string => readFileSync(join(ROOT, file), 'utf8');

/** The jobs of a whole run of the tiers in a comma-separated list. */
export function jobsOfTiers(tiers: string): Job[] {
  const selected = selectFiles(globSync('test/**/*.ts', { cwd: ROOT }), kindsNamed(tiers), []);
  const covered = smallTwins(selected, read);
  const files = selected.filter((file) => !covered.includes(file));
  const tests = inStartOrder(groupFiles(files, read).map((group) => jobOf(group, [])));
  return [...(tiers === 'quick' ? [] : [PREPARE]), ...(tiers.includes('ci') ? CHECKS : []), ...tests];
}

/** Plays the runner's schedule with the table's times. */
export async function predictedMinutes(jobs: readonly Job[]): Promise<number> {
  let nowSeconds = 0;
  const running: { endsAtSeconds: number; end: (value: null) => void }[] = [];
  void schedule(
    jobs,
    2 * CAPACITY_PER_CORE,
    ({ seconds }) => new Promise((end) => running.push({ endsAtSeconds: nowSeconds + seconds, end })),
  );
  for (;;) {
    const next = running.sort((left, right) => left.endsAtSeconds - right.endsAtSeconds).shift();
    if (next === undefined) return Math.ceil(nowSeconds / 60);
    nowSeconds = next.endsAtSeconds;
    next.end(null);
    await nextTurn();
  }
}

/** Each gate's jobs with its limit. That of a weekly shard is half of its workflow's, since hosted runners vary. */
export function budgets(): { name: string; jobs: Job[]; minutes: number }[] {
  const weekly = jobsOfTiers('weekly').filter((job) => job !== PREPARE);
  return [
    { name: 'a push', jobs: jobsOfTiers('quick,ci'), minutes: 30 },
    { name: 'a release', jobs: jobsOfTiers('quick,ci,long'), minutes: 150 },
    ...Array.from({ length: WEEKLY_SHARDS }, (_, at) => ({
      name: `weekly shard ${at + 1}/${WEEKLY_SHARDS}`,
      jobs: [PREPARE, ...shardOf(weekly, at + 1, WEEKLY_SHARDS)],
      minutes: 180,
    })),
  ];
}
