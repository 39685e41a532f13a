import test from 'ava';
import { DamagedRecordsError } from '#core/base/errors.ts';
import { TIME_BLOCK_RECORDS, TIME_SPANS_MAX } from '#core/base/limits.ts';
import { Prng } from '#core/base/prng.ts';
import {
  countUntimed,
  findByTime,
  isIn,
  type Period,
  SCANNED_ENTRIES_MAX,
  type TimedLog,
} from '#core/server/service/reads/time-search.ts';
import { RecordTimes } from '#core/state-machine/record-times.ts';
import { DamageError } from '#core/storage/interface.ts';

const NOW_MS = 1_800_000_000_000;
const YEAR_MS = 31_536_000_000;

/** A log whose first `untimed` records have no time. It counts the index entries that are read. */
function logOf(times: readonly number[], { untimed = 0, start = 0, isGiven = false } = {}) {
  const index = new RecordTimes();
  for (const [at, timeMs] of times.entries())
    index.recordAppend('a', untimed + at, timeMs, isGiven ? NOW_MS : undefined);
  index.trim('a', start);
  const log = {
    count: untimed + times.length,
    spans: index.spans('a'),
    earlierMs: index.earlierMs('a'),
    entriesRead: 0,
    async readTimes(from: number, to: number) {
      if (from < Math.max(start, untimed)) throw new RangeError(`record ${from} has no time`);
      log.entriesRead += to - from;
      return times.slice(from - untimed, to - untimed);
    },
  };
  return log;
}

const since = (sinceMs: number): Period => ({ sinceMs, untilMs: Number.POSITIVE_INFINITY });

const findFirst = (log: TimedLog, from: number, period: Period) =>
  findByTime(log, { from, to: log.count, period, limit: 1, isReverse: false });

test('findByTime: finds the records of a period in both directions, however often the time decreases', async (t) => {
  for (let seed = 1; seed <= 24; seed++) {
    const prng = new Prng(seed);
    const isGiven = seed % 2 === 0;
    const jumpChance = prng.pick([0, 0.002, 0.05, 0.9]);
    const delays = isGiven ? [0, prng.pick([0, 3_000, YEAR_MS]), prng.pick([0, 20_000])] : [0];
    let timeMs = NOW_MS;
    const times = Array.from({ length: isGiven ? 5_000 : 1_500 }, () => {
      timeMs += prng.chance(jumpChance) ? prng.between(0, 2_000) - 1_000 : prng.between(0, 3);
      return timeMs - prng.pick(delays);
    });
    const start = prng.between(0, 500);
    const log = logOf(times, { start, isGiven });
    t.true(log.spans.length <= TIME_SPANS_MAX);
    for (let reads = 0; reads < 10; reads++) {
      const sinceMs = prng.pick(times) + prng.between(0, 3) - 1;
      const period = { sinceMs, untilMs: sinceMs + prng.pick([0, 1, 50, YEAR_MS]) };
      const from = prng.between(start, times.length);
      const to = prng.between(from, times.length + 1);
      const [limit, isReverse] = [prng.pick([1, 7, 4_096]), prng.chance(0.5)];
      const all = [...times.keys()].filter((at) => at >= from && at < to && isIn(period, times[at]!));
      if (isReverse) all.reverse();
      const { offsets, next } = await findByTime(log, { from, to, period, limit, isReverse });
      const passed = all.filter((at) => (isReverse ? at >= next : at < next));
      t.is(offsets.join(), passed.join(), `seed ${seed}`);
      t.true(offsets.length > 0 || next !== (isReverse ? to : from) || from === to, `seed ${seed}`);
    }
  }
});

test('findByTime: reads few entries of a long log, also after a leader in the future and daily steps back', async (t) => {
  const times = Array.from({ length: 200_000 }, (_, at) => NOW_MS + 1_000 * at);
  const sorted = logOf(times);
  t.like(await findFirst(sorted, 0, since(NOW_MS + 150_000_000)), { offsets: [150_000] });
  t.true(sorted.entriesRead < 250, `${sorted.entriesRead} entries`);

  for (let at = 1_000; at < 1_100; at++) times[at]! += 10 * YEAR_MS;
  for (let at = 500; at < times.length; at += 500) times[at]! -= 60_000;
  const disturbed = logOf(times);
  const period = { sinceMs: NOW_MS + 150_010_000, untilMs: NOW_MS + YEAR_MS };
  t.like(await findFirst(disturbed, 0, period), { offsets: [150_010] });
  t.true(disturbed.entriesRead < times.length / 10, `${disturbed.entriesRead} entries`);
});

test('findByTime: scans only where each of three writers with different delays has passed the period', async (t) => {
  const times = Array.from({ length: 90_000 }, (_, at) => NOW_MS + 1_000 * (at - (at % 3) * 30_000));
  const log = logOf(times, { isGiven: true });
  const period = { sinceMs: NOW_MS + 10_000_000, untilMs: NOW_MS + 10_030_000 };
  const found = await findByTime(log, { from: 0, to: log.count, period, limit: 4_096, isReverse: false });
  t.deepEqual([found.offsets.length, found.next], [30, log.count]);
  t.true(log.entriesRead <= 3 * TIME_BLOCK_RECORDS, `${log.entriesRead} entries`);
});

test('findByTime: stops at its limit in a log whose times are random, and says where to continue', async (t) => {
  const times = Array.from(
    { length: 3 * SCANNED_ENTRIES_MAX },
    (_, at) => NOW_MS + (at % 5_000 < 2_500 ? 2 : 0),
  );
  const log = logOf(times);
  const found = await findFirst(log, 0, { sinceMs: NOW_MS + 1, untilMs: NOW_MS + 2 });
  t.true(log.entriesRead < 1.2 * SCANNED_ENTRIES_MAX, `${log.entriesRead} entries`);
  t.deepEqual(found.offsets, []);
  t.true(found.next > 0 && found.next < log.count);
});

test('countUntimed: counts the records without a time, unless the period begins after their arrival', async (t) => {
  const log = logOf([NOW_MS, NOW_MS + 5], { untimed: 4 });
  t.is(await countUntimed(log, 1, since(NOW_MS)), 3);
  t.is(await countUntimed(log, 0, { sinceMs: 0, untilMs: 1 }), 4);
  t.is(await countUntimed(log, 0, since(NOW_MS + 1)), 0);
  t.is(await countUntimed(log, 4, since(0)), 0);
  t.is(await countUntimed(logOf([], { untimed: 2 }), 0, since(NOW_MS)), 2);
  t.is(await countUntimed(logOf([NOW_MS - YEAR_MS], { untimed: 2, isGiven: true }), 0, since(NOW_MS)), 2);
});

test('findByTime: lost records fail only a search that begins at them, so a reader skips no intact record', async (t) => {
  const intact = logOf(Array.from({ length: 1_000 }, (_, at) => NOW_MS + at));
  const lost = new DamagedRecordsError(new DamageError('flipped', 'index', 0), {
    from: 500,
    to: 502,
    isLost: true,
  });
  const readTimes = (from: number, to: number) =>
    from < 502 && to > 500 ? Promise.reject(lost) : intact.readTimes(from, to);
  const log = { ...intact, readTimes };
  t.like(await findFirst(log, 0, since(NOW_MS + 100)), { offsets: [100] });
  t.deepEqual(await findFirst(log, 0, since(NOW_MS + 700)), { offsets: [], next: 500 });
  await t.throwsAsync(findFirst(log, 500, since(NOW_MS + 700)), { is: lost });
  t.like(await findFirst(log, 502, since(NOW_MS + 700)), { offsets: [700] });
  const backwards = { from: 0, period: { sinceMs: 0, untilMs: NOW_MS + 501 }, limit: 1, isReverse: true };
  t.deepEqual(await findByTime(log, { ...backwards, to: 1_000 }), { offsets: [], next: 502 });
  await t.throwsAsync(findByTime(log, { ...backwards, to: 502 }), { is: lost });
  t.like(await findByTime(log, { ...backwards, to: 500 }), { offsets: [499] });
});
