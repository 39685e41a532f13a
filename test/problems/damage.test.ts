// The problems of damaged disks, and the commands in the remedy for lost records.

import test from 'ava';
import { logName } from '#service-manager/folder/format.ts';
import type { DiskFacts } from '../../problems/facts.ts';
import { findProblems } from '../../problems/find.ts';
import { LIMITS } from '../../problems/limits.ts';
import { cluster, server } from './changes.ts';

const problemsOf = (disk: Partial<DiskFacts>) =>
  findProblems(
    cluster(server('n1', { disk: { damaged: 0, lostRecords: 0, lost: [], repairs: 0, ...disk } })),
  );

test('the remedy for lost records tries a restart, and trims only once the intact ones before them are saved', (t) => {
  const remedyOf = (start: number) =>
    problemsOf({ damaged: 2, lostRecords: 2, lost: [{ log: 'readings', start, from: 7, to: 9 }] }).find(
      ({ code }) => code === 'records-lost',
    )?.remedy ?? '';
  t.regex(
    remedyOf(3),
    /bramble read --json --from 3 --limit 4 readings >> \S+ && sync && bramble log trim --before 9 readings$/,
  );
  t.notRegex(remedyOf(7), /bramble read/);
  for (const start of [3, 7]) t.regex(remedyOf(start), /^first restart the servers/);
});

test('the remedy for the log of a saved folder says that the trim invalidates the save', (t) => {
  const lost = [{ log: logName('web', 1), start: 0, from: 7, to: 9 }];
  const found = problemsOf({ damaged: 2, lostRecords: 2, lost }).find(({ code }) => code === 'records-lost');
  t.regex(found?.remedy ?? '', /cannot be restored after a trim.* Then restart the servers/);
});

test('a repair is a problem only while it is recent', (t) => {
  const codesAfter = (repairedMsAgo: number) =>
    problemsOf({ repairs: 1, repairedMsAgo }).map(({ code }) => code);
  t.deepEqual(codesAfter(0), ['disk-repaired']);
  t.deepEqual(codesAfter(LIMITS.repairedWithinMs), []);
});
