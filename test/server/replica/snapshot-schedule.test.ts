import test from 'ava';
import { REPLAY_COST_MAX, SnapshotSchedule } from '#core/server/replica/snapshots/snapshot-schedule.ts';
import type { StorageCounters } from '#core/storage/interface.ts';
import { ManualClock } from '../../support/manual-clock.ts';

const MB = 1_000_000;

/** A disk with free space and with a snapshot of this many bytes of values. */
function scheduleFor(valueBytes: number) {
  const clock = new ManualClock();
  const extent = { index: 1, items: 10, valueBytes };
  const storage = {
    logBytes: 0,
    replacedBytes: 0,
    counters: { snapshotBytes: valueBytes } as StorageCounters,
    room: { bytes: 10_000 * MB, reserveBytes: 8 * MB, isShort: false, isScarce: false, walBytes: 0 },
  };
  const schedule = new SnapshotSchedule({ storage, clock, afterEntries: 100_000, stateSize: () => extent });
  schedule.measured(extent, valueBytes);
  return { schedule, storage, extent, clock };
}

test('SnapshotSchedule: a small state is saved after a fixed number of entries', (t) => {
  const { schedule } = scheduleFor(1_000);
  t.deepEqual([schedule.isDue(99_999), schedule.isDue(100_000)], [false, true]);
});

test('SnapshotSchedule: a large state waits until the log has outgrown it, also after a deletion', (t) => {
  const { schedule, storage } = scheduleFor(200 * MB);
  Object.assign(storage, { logBytes: 199 * MB, replacedBytes: 100 * MB });
  t.false(schedule.isDue(4_000_000));
  storage.logBytes = 215 * MB;
  t.true(schedule.isDue(4_000_000));
});

test('SnapshotSchedule: a log that is slow to replay is due, however few entries and bytes it has', (t) => {
  const { schedule } = scheduleFor(200 * MB);
  t.deepEqual([schedule.isDue(10, REPLAY_COST_MAX - 1), schedule.isDue(10, REPLAY_COST_MAX)], [false, true]);
});

test('SnapshotSchedule: beside many items, half that work is enough', (t) => {
  const { schedule, extent } = scheduleFor(200 * MB);
  schedule.measured({ ...extent, items: 500_000 }, 230 * MB);
  t.true(schedule.isDue(10, REPLAY_COST_MAX / 2));
});

test('SnapshotSchedule: a nearly full disk reclaims deleted records, whatever the size of the state', (t) => {
  const { schedule, storage } = scheduleFor(200 * MB);
  storage.replacedBytes = 100 * MB;
  storage.room.isScarce = true;
  t.true(schedule.isDue(1));
});

test('SnapshotSchedule: on a full disk a snapshot is due once it frees records or values', (t) => {
  const { schedule, storage, extent } = scheduleFor(200 * MB);
  Object.assign(storage.room, { isShort: true, walBytes: 1_000 });
  t.false(schedule.isDue(10));
  extent.valueBytes -= 2 * MB;
  t.true(schedule.isDue(10));
  extent.valueBytes += 2 * MB;
  storage.replacedBytes = 100;
  t.true(schedule.isDue(0), 'even without a new entry');
});

test('SnapshotSchedule: after a snapshot that did not fit, a deletion shortens the retry delay', (t) => {
  const { schedule, storage, clock } = scheduleFor(1_000);
  storage.room.isShort = true;
  storage.room.walBytes = 5 * MB;
  schedule.recordAttempt(false);
  clock.advance(2_000);
  t.false(schedule.isDue(10));
  storage.replacedBytes = 100;
  t.true(schedule.isDue(10));
});

test('SnapshotSchedule: the state is measured again when its items have grown by a quarter', (t) => {
  const { schedule, extent } = scheduleFor(0);
  schedule.measured({ ...extent, items: 40_000 }, 20 * MB);
  extent.items = 50_000;
  t.false(schedule.needsMeasuring);
  extent.items += 1;
  t.true(schedule.needsMeasuring);
});
