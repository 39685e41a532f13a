// The index of a log with writers' times. test/server/service/time-search.test.ts searches it.

import test from 'ava';
import { TIME_BLOCK_RECORDS, TIME_BLOCKS_MAX, TIME_HOLES_MAX, TIME_SPANS_MAX } from '#core/base/limits.ts';
import { Prng } from '#core/base/prng.ts';
import type { TimeSpan } from '#core/state-machine/image.ts';
import { Machine } from '#core/state-machine/machine.ts';
import { RecordTimes } from '#core/state-machine/record-times.ts';
import { decodeMachine, encodeMachine } from '#core/wire/snapshot-codec.ts';

const covers = ({ minMs, maxMs, holes = [] }: TimeSpan, timeMs: number): boolean =>
  minMs <= timeMs &&
  timeMs <= maxMs &&
  !holes.some((ms, at) => at % 2 === 0 && ms < timeMs && timeMs < holes[at + 1]!);

test('each span covers its times, and an index that is loaded from a snapshot continues alike', (t) => {
  for (let seed = 1; seed <= 4; seed++) {
    const prng = new Prng(seed);
    const delays = Array.from({ length: 3 * seed }, () => prng.between(0, 1e9));
    const times = Array.from(
      { length: 2.5 * TIME_BLOCK_RECORDS },
      (_, at) => 1e9 + 10 * at - prng.pick(delays),
    );
    const [whole, reloaded] = [new RecordTimes(), new RecordTimes()];
    for (const [at, timeMs] of times.entries()) {
      for (const index of [whole, reloaded]) index.recordAppend('a', at, timeMs, at < 100 ? undefined : 2e9);
      if (at % 1_000 !== 0) continue;
      const decoded = decodeMachine(
        encodeMachine({ ...new Machine().image(), recordTimes: reloaded.image() }),
      );
      reloaded.load(decoded.ok ? decoded.value.recordTimes : [{ log: 'undecodable', spans: [] }]);
    }
    const spans = whole.spans('a');
    t.deepEqual(reloaded.image(), whole.image());
    t.true(times.every((timeMs, at) => covers(spans.findLast(({ from }) => from <= at)!, timeMs)));
    t.true(spans.every(({ holes = [] }) => holes.length <= 2 * TIME_HOLES_MAX));
    t.is(whole.lastMs('a'), times.at(-1));
  }
});

test('at the shared limit, the log with the most spans merges its two shortest, and keeps their holes', (t) => {
  const spansOf = (count: number): TimeSpan[] =>
    Array.from({ length: count }, (_, at) => ({
      from: 2 * TIME_BLOCK_RECORDS * at - (at > 5 ? 1 : 0) - (at > 6 ? 1 : 0),
      minMs: at,
      maxMs: 1e9 + at,
      isSorted: false,
      holes: [at, 1e9 + at],
    }));
  const index = new RecordTimes();
  const writers = { lastMs: 0, earlierMs: 0 };
  index.load([
    { log: 'large', spans: spansOf(TIME_SPANS_MAX + TIME_BLOCKS_MAX), writers },
    { log: 'small', spans: spansOf(TIME_SPANS_MAX), writers },
  ]);
  index.recordAppend('small', 2 * TIME_BLOCK_RECORDS * TIME_SPANS_MAX, 0, 2e9);
  t.deepEqual(
    ['large', 'small'].map((log) => index.spans(log).length - TIME_SPANS_MAX),
    [TIME_BLOCKS_MAX - 1, 1],
  );
  const merged = index.spans('large')[5]!;
  t.deepEqual(
    [5, 6, 7, 1e9, 1e9 + 5, 1e9 + 6].filter((ms) => covers(merged, ms)),
    [5, 6, 1e9 + 5, 1e9 + 6],
  );
  index.trim('large', 2 * TIME_BLOCK_RECORDS * 2);
  t.is(index.earlierMs('large'), 1e9 + 1);
});
