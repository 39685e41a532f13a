// Which automatic backups expire, and which kind a run has.

import test from 'ava';
import {
  expiredBackups,
  kindOfRun,
  type RunKind,
  type StoredBackup,
} from '#node-manager/backup/retention.ts';

const KINDS: Record<string, RunKind> = { s: 'scheduled', m: 'manual', t: 'test' };

/** Takes these backups in turn, and returns those that stay. Each is its time, its kind's initial, and perhaps its cluster. */
function keptAfter(runs: string, keep: number, earlier: readonly StoredBackup[] = []): string {
  let stored = earlier;
  for (const [index, name] of runs.split(' ').entries()) {
    const [, kind = '', clusterId = ''] = /^\d+(.)(.*)/.exec(name)!;
    stored = [...stored, { name, kind: KINDS[kind]!, origin: { clusterId, index } }];
    const expired = expiredBackups(stored, name, keep);
    stored = stored.filter((each) => !expired.includes(each.name));
  }
  return stored.map(({ name }) => name).join(' ');
}

test('no number of tests or manual backups displaces a scheduled one', (t) => {
  t.is(keptAfter('1s 2s 3s 4s', 3), '2s 3s 4s');
  t.is(keptAfter('1s 2s 3s 4t 5t 6t 7t', 3), '1s 2s 3s 6t 7t');
  t.is(keptAfter('1s 2s 3m 4m 5m 6t 7t 8t', 2), '1s 2s 4m 5m 7t 8t');
});

test('the other backups expire once the scheduled ones no longer reach back to them', (t) => {
  t.is(keptAfter('1t 2m 3s', 2), '1t 2m 3s');
  t.is(keptAfter('1t 2m 3s 4m 5s', 2), '3s 4m 5s');
});

test('the newest backup stays although the clock was set back', (t) => {
  t.is(keptAfter('8s 9s 1s', 2), '9s 1s');
  t.is(keptAfter('8s 9s 1t', 2), '8s 9s 1t');
  t.is(keptAfter('9s 1s', 1), '1s');
});

test('the last backup of each other cluster stays, whatever its kind and its clock', (t) => {
  t.is(keptAfter('1sa 2sa 3sa 4sb 5sb 6sc 7sc 8sc', 2), '3sa 5sb 7sc 8sc');
  t.is(keptAfter('1sa 2ta 3sb 4sb 5tb 6tb 7tb', 2), '2ta 3sb 4sb 6tb 7tb');
  t.is(keptAfter('3sa 1sa 4sb 5sb', 2), '1sa 4sb 5sb');
});

test('every file of unknown origin stays', (t) => {
  const unknown = ['1s', '2s'].map((name) => ({ name, kind: 'scheduled', origin: null }) as const);
  t.is(keptAfter('3sa 4sa 5sa', 2, unknown), '1s 2s 4sa 5sa');
});

test('a run serves the latest request that no backup has followed', (t) => {
  const cases = [
    [900, 5, null, 'scheduled'],
    [900, 1_000, 5, 'test'],
    [900, 1_000, 950, 'manual'],
    [null, null, null, 'manual'],
    // A new node's timer starts just before its test.
    [null, 5, 5, 'test'],
    // A test has failed, and then the timer has elapsed.
    [900, 5, 500, 'scheduled'],
    // The clock was set back.
    [-90_000, 5, -90_000, 'scheduled'],
  ] as const;
  for (const [successMs, timerMs, testMs, kind] of cases)
    t.is(kindOfRun({ successMs, timerMs, testMs }), kind);
});
