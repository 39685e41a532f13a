import test from 'ava';
import { arePidsAscending } from '#service-manager/job/pid-order.ts';

test('process ids count as ascending only if they cannot have wrapped around', (t) => {
  const before = { forks: 70_000, lastPid: 5_000 };
  for (const [situation, pid, forks, lastPid, expected] of [
    ['a job without children', 5_001, 70_001, 5_001, true],
    ['a job beside other processes', 5_003, 70_040, 5_045, true],
    ['a wrap during the job', 5_001, 70_040, 310, false],
    ['a whole cycle of ids', 5_001, 102_600, 5_045, false],
    ['a job that has not started', 0, 70_001, 5_001, false],
    ['a counter that does not count', 5_001, 70_000, 5_001, false],
    ['no count of forks', 5_001, Number.NaN, 5_001, false],
    ['no last id', 5_001, 70_001, Number.NaN, false],
  ] as const)
    t.is(arePidsAscending(pid, before, { forks, lastPid }), expected, situation);
});
