// The parts of the test runner that decide what runs, when it runs, and how it is counted.

import { setImmediate as nextTurn } from 'node:timers/promises';
import test from 'ava';
import { repositoryPaths } from '../tidy/source.ts';
import { coverageTable } from './coverage-table.ts';
import { inStartOrder, jobOf, shardOf, WAITING } from './jobs.ts';
import { ALL_KINDS, kindOf, kindsNamed } from './kinds.ts';
import { outcomeOf } from './outcome.ts';
import { type Schedulable, schedule } from './schedule.ts';
import { groupFiles, selectFiles } from './select.ts';
import { SMALL_TWINS } from './twins.ts';

const PATHS = [
  'test/gateway/feed.test.ts',
  'test/storage/contract.ts',
  'test/storage/disk.system-soak.ts',
  'test/storage/wal.soak.ts',
  'test/storage/wal.test.ts',
];

test('repository: a file with a suffix in test/ is of a known kind, so that no test is silently left out', (t) => {
  const suffixed = repositoryPaths().filter(
    (path) => /^test\/.*\.[\w-]+\.ts$/.test(path) && !path.endsWith('.d.ts'),
  );
  t.true(suffixed.length > 100);
  t.deepEqual(
    suffixed.filter((path) => kindOf(path) === undefined),
    [],
  );
});

test('repository: each file that the runner lists exists', (t) => {
  const paths = repositoryPaths();
  const listed = [...WAITING, ...Object.entries(SMALL_TWINS).flat()];
  t.deepEqual(
    listed.filter((name) => !paths.includes(name)),
    [],
  );
});

const timed = (name: string, seconds: number) => ({
  ...jobOf({ name, kind: kindOf(name) ?? 'test', files: [name] }, []),
  seconds,
});

test('inStartOrder: starts background jobs, then the heaviest and the longest, but the long tier last', (t) => {
  const jobs = [
    timed('c.system-soak.ts', 1_000),
    timed('c.soak.ts', 30),
    timed('a.integration.ts', 5),
    timed('b.integration.ts', 900),
    timed('c.system.ts', 60),
    timed('test/sim/d.sim.ts', 1),
  ];
  t.deepEqual(inStartOrder(jobs), jobs.toReversed());
});

test('shardOf: each job is in one shard, and the shards take about equally long', (t) => {
  const jobs = [10, 60, 20, 30].map((seconds) => timed(`${seconds}.soak.ts`, seconds));
  t.deepEqual(
    [1, 2].map((number) => shardOf(jobs, number, 2).map(({ seconds }) => seconds)),
    [[60], [10, 20, 30]],
  );
});

test('kindsNamed: the three tiers hold every kind once, and an unknown name is refused', (t) => {
  t.deepEqual(kindsNamed('quick,ci,long'), ALL_KINDS);
  t.throws(() => kindsNamed('ci,slow'), { message: /"slow" is neither/ });
});

test('selectFiles: takes the given kinds in an area at any depth, and a named file of any kind', (t) => {
  t.deepEqual(selectFiles(PATHS, ['soak'], []), ['test/storage/wal.soak.ts']);
  t.deepEqual(selectFiles(PATHS, ALL_KINDS, ['storage', './test/storage/']), PATHS.slice(2));
  t.deepEqual(selectFiles(PATHS, ['test'], ['gateway', 'wal.soak.ts']), [PATHS[0], PATHS[3]]);
  t.throws(() => selectFiles(PATHS, ['test'], ['stor']), { message: /"stor"; the areas are .*storage/ });
});

test('groupFiles: quick files of an area share a process, unless they have hooks', (t) => {
  const files = ['a', 'b', 'hook', 'helper'].map((name) => `test/cli/${name}.test.ts`);
  // Written in pieces, or this file would count as one with hooks.
  const texts = ['', '', `test.${'before'}(start)`, `sharedServer(${'test'})`];
  const groups = groupFiles([...files, 'test/cli/c.soak.ts'], (path) => texts[files.indexOf(path)] ?? '');
  t.deepEqual(
    groups.map(({ name, files }) => [name, files.length]),
    [
      ['cli', 2],
      [files[2], 1],
      [files[3], 1],
      ['test/cli/c.soak.ts', 1],
    ],
  );
});

test('jobOf: a title pattern allows for the file name that a shared process puts before each title', (t) => {
  const { command } = jobOf({ name: 'test/cli', kind: 'test', files: PATHS }, ['lock*', '!slow']);
  t.deepEqual(
    command.filter((word) => word.startsWith('--match')),
    ['--match=*.ts › lock*', '--match=!*.ts › slow'],
  );
});

test('outcomeOf: counts a failed run, and keeps only the details of its failures', (t) => {
  const failure = '  ✘ [fail]: second\n  ─\n\n  second\n\n  Difference\n  ─\n\n  1 test failed';
  t.deepEqual(outcomeOf(`  ✔ first\n    ℹ a log\n${failure}\n`, false), {
    passed: 1,
    failed: 1,
    skipped: 0,
    details: failure,
  });
  t.like(outcomeOf('  ✔ first\n  ✘ Timed out while running tests\n  1 test passed\n', false), {
    passed: 1,
    failed: 1,
  });
  t.deepEqual(outcomeOf('  12 tests passed\n  1 test skipped\n', true), {
    passed: 12,
    failed: 0,
    skipped: 1,
    details: '',
  });
});

test('schedule: respects capacity, lanes and dependencies, and runs a job that exceeds the capacity', async (t) => {
  const jobs: Schedulable[] = [
    { name: 'prepare', weight: 1 },
    { name: 'system', weight: 2, after: 'prepare' },
    { name: 'sim 1', weight: 0, lane: 'sim' },
    { name: 'sim 2', weight: 0, lane: 'sim' },
    { name: 'light', weight: 1 },
    { name: 'huge', weight: 9 },
  ];
  const running = new Map<string, () => void>();
  const done = schedule(jobs, 2, ({ name }) => new Promise<void>((end) => running.set(name, end)));
  const finish = async (name: string): Promise<string[]> => {
    running.get(name)?.();
    running.delete(name);
    await nextTurn();
    return [...running.keys()];
  };
  t.deepEqual([...running.keys()], ['prepare', 'sim 1', 'light']);
  t.deepEqual(await finish('sim 1'), ['prepare', 'light', 'sim 2']);
  t.deepEqual(await finish('prepare'), ['light', 'sim 2']);
  t.deepEqual(await finish('light'), ['sim 2', 'system']);
  t.deepEqual(await finish('system'), ['sim 2', 'huge']);
  await finish('sim 2');
  await finish('huge');
  await done;
});

test('coverageTable: weighs the files of a folder by their size', (t) => {
  const file = (covered: number, total: number) => ({
    lines: { covered, total },
    branches: { covered: 0, total: 0 },
    functions: { covered: 1, total: 2 },
  });
  const files = new Map([
    ['core/client/a.ts', file(10, 10)],
    ['core/client/lock/b.ts', file(0, 30)],
    ['core/index.ts', file(10, 10)],
  ]);
  t.deepEqual(
    coverageTable(files)
      .split('\n')
      .slice(1)
      .map((row) => row.split(/ {2,}/)),
    [
      ['core', '1', '100.0 %', '-', '50.0 %'],
      ['core/client', '2', '25.0 %', '-', '50.0 %'],
      ['total', '3', '40.0 %', '-', '50.0 %'],
    ],
  );
});
