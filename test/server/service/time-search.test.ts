import test from 'ava';
import { DamagedRecordsError } from '#core/base/errors.ts';
import { TIME_SPANS_MAX } from '#core/base/limits.ts';
import { Prng } from '#core/base/prng.ts';
import {
  findByTime,
  isIn,
  type Period,
  SCANNED_ENTRIES_MAX,
} from '#core/server/service/reads/time-search.ts';
import { RecordTimes } from '#core/state-machine/record-times.ts';
import { DamageError } from '#core/storage/interface.ts';

const NOW_MS = 1_800_000_000_000;
const YEAR_MS = 31_536_000_000;

/** A log whose first `untimed` records have no time. It counts the index entries that are read. */
function logOf(times: readonly number[], { untimed = 0, start = 0 } = {}) {
  const index = new RecordTimes();
  for (const [at, timeMs] of times.entries()) index.recordAppend('a', untimed + at, timeMs);
  index.trim('a', start);
  const log = {
    count: untimed + times.length,
    spans: index.spans('a'),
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

test('findByTime: finds the first record of a period, however often the time decreases', async (t) => {
  for (let seed = 1; seed <= 60; seed++) {
    const prng = new Prng(seed);
    const jumpChance = prng.pick([0, 0.002, 0.05, 0.9]);
    let timeMs = NOW_MS;
    const times = Array.from({ length: 1_500 }, () => {
      timeMs += prng.chance(jumpChance) ? prng.between(0, 2_000) - 1_000 : prng.between(0, 3);
      return timeMs;
    });
    const start = prng.between(0, 500);
    const log = logOf(times, { start });
    t.true(log.spans.length <= TIME_SPANS_MAX);
    for (let reads = 0; reads < 20; reads++) {
      const sinceMs = prng.pick(times) + prng.between(0, 3) - 1;
      const period = { sinceMs, untilMs: sinceMs + prng.pick([0, 1, 50, YEAR_MS]) };
      const from = prng.between(start, times.length);
      const expected = times.findIndex((time, at) => at >= from && isIn(period, time));
      const found = await findByTime(log, from, period);
      t.like(found, { offset: expected < 0 ? log.count : expected, isMatch: expected >= 0 }, `seed ${seed}`);
    }
  }
});

test('findByTime: reads few entries of a long log, also after a leader in the future and daily steps back', async (t) => {
  const times = Array.from({ length: 200_000 }, (_, at) => NOW_MS + 1_000 * at);
  const sorted = logOf(times);
  t.like(await findByTime(sorted, 0, since(NOW_MS + 150_000_000)), { offset: 150_000 });
  t.true(sorted.entriesRead < 250, `${sorted.entriesRead} entries`);

  for (let at = 1_000; at < 1_100; at++) times[at]! += 10 * YEAR_MS;
  for (let at = 500; at < times.length; at += 500) times[at]! -= 60_000;
  const disturbed = logOf(times);
  const period = { sinceMs: NOW_MS + 150_010_000, untilMs: NOW_MS + YEAR_MS };
  t.like(await findByTime(disturbed, 0, period), { offset: 150_010 });
  t.true(disturbed.entriesRead < times.length / 10, `${disturbed.entriesRead} entries`);
});

test('findByTime: stops at its limit in a log whose times are random, and says where to continue', async (t) => {
  const times = Array.from(
    { length: 3 * SCANNED_ENTRIES_MAX },
    (_, at) => NOW_MS + (at % 5_000 < 2_500 ? 2 : 0),
  );
  const log = logOf(times);
  const found = await findByTime(log, 0, { sinceMs: NOW_MS + 1, untilMs: NOW_MS + 2 });
  t.true(log.entriesRead < 1.2 * SCANNED_ENTRIES_MAX, `${log.entriesRead} entries`);
  t.false(found.isMatch);
  t.true(found.offset > 0);
});

test('findByTime: counts the records without a time, unless the period begins after the first with one', async (t) => {
  const log = logOf([NOW_MS, NOW_MS + 5], { untimed: 4 });
  t.like(await findByTime(log, 1, since(NOW_MS)), { offset: 4, untimed: 3 });
  t.like(await findByTime(log, 0, { sinceMs: 0, untilMs: 1 }), { offset: 6, untimed: 4 });
  t.like(await findByTime(log, 0, since(NOW_MS + 1)), { offset: 5, untimed: 0 });
  t.like(await findByTime(log, 4, since(0)), { offset: 4, untimed: 0 });
  t.like(await findByTime(logOf([], { untimed: 2 }), 0, since(NOW_MS)), { offset: 2, untimed: 2 });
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
  t.like(await findByTime(log, 0, since(NOW_MS + 100)), { offset: 100, isMatch: true });
  t.like(await findByTime(log, 0, since(NOW_MS + 700)), { offset: 500, isMatch: false });
  await t.throwsAsync(findByTime(log, 500, since(NOW_MS + 700)), { is: lost });
  t.like(await findByTime(log, 502, since(NOW_MS + 700)), { offset: 700, isMatch: true });
});
