import test from 'ava';
import { RESTORE_FLOOR_MAX } from '#core/state-machine/restore.ts';
import { chooseFloor, type FloorInput } from '#node-manager/backup/restore-floor.ts';

const NOW_MS = Date.UTC(2030, 5, 1);
const DAY_MS = 86_400_000;
const USUAL: FloorInput = {
  requestedFloor: null,
  highest: 5_000,
  nowMs: NOW_MS,
  modifiedMs: NOW_MS - DAY_MS,
};

test('chooseFloor: uses the wall clock in microseconds, even if the file’s timestamp is in another time zone', (t) => {
  t.is(chooseFloor(USUAL), NOW_MS * 1_000);
  t.is(chooseFloor({ ...USUAL, modifiedMs: NOW_MS + DAY_MS / 2 }), NOW_MS * 1_000);
});

test('chooseFloor: refuses an implausible clock unless the operator gives a floor', (t) => {
  const cases: [Partial<FloorInput>, RegExp][] = [
    [{ nowMs: 20_000, modifiedMs: 0 }, /shows 1970-01-01T00:00:20Z, which is before this program/],
    [{ nowMs: Date.UTC(2300, 0, 1) }, /too far in the future/],
    [{ highest: (NOW_MS + 1) * 1_000 }, /lower numbers than the backup's cluster has already issued/],
    [{ modifiedMs: NOW_MS + 2 * DAY_MS }, /before the backup file was written/],
  ];
  for (const [input, message] of cases) {
    t.regex(t.throws(() => chooseFloor({ ...USUAL, ...input }), { message }).message, /--floor/);
    t.is(chooseFloor({ ...USUAL, ...input, requestedFloor: 3e15 }), 3e15);
  }
});

test('chooseFloor: a given floor must be above the backup and leave room below 2^53', (t) => {
  for (const given of [0, 5_000, RESTORE_FLOOR_MAX + 1])
    t.throws(() => chooseFloor({ ...USUAL, requestedFloor: given }), { message: /must be above 5000/ });
  for (const given of [5_001, RESTORE_FLOOR_MAX])
    t.is(chooseFloor({ ...USUAL, requestedFloor: given }), given);
});
