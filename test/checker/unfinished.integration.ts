// Histories that are still being written. The writer records in-flight operations, so every valid prefix passes.

import test from 'ava';
import { checkHistory, HistoryReader } from '#checker/index.ts';
import { Prng } from '#core/base/prng.ts';
import { scale } from '../support/scale.ts';
import { historyOf, type Line, line, validHistory } from './history-kit.ts';

/** Returns the lines in the order in which they are written: at completion, or when the client times out. */
function asWritten(prng: Prng, lines: readonly Line[]): Line[] {
  const timed = lines.map((each) => {
    const from = Number(each.invokeNs ?? each.heldUntilNs);
    const givenUp = from + prng.between(1, 100) * 1e6;
    return { each, from, to: Number(each.completeNs ?? each.heldUntilNs ?? givenUp) };
  });
  timed.sort((a, b) => a.to - b.to);
  return timed.map(({ each, to }, at) => {
    const open = timed.slice(at + 1).filter((other) => 'invokeNs' in other.each && other.from < to);
    if (open.length === 0) return each;
    return { ...each, underWaySinceNs: String(Math.min(...open.map(({ from }) => from))) };
  });
}

test('checkHistory: accepts every prefix of a correct history', (t) => {
  const isRefused = (lines: readonly Line[]) => checkHistory(historyOf(lines)).verdict === 'not-linearizable';
  let alarms = 0;
  for (let seed = 1; seed <= scale(500); seed++) {
    const prng = new Prng(seed);
    const written = asWritten(
      prng,
      validHistory(prng, {
        operations: 40,
        clients: prng.between(3, 9),
        registers: prng.between(0, 2),
        locks: prng.between(0, 2),
        logsPerLock: 1,
        freeLogs: 1,
        unknown: prng.pick([0, 0.05]),
        expiry: prng.pick([0, 0.05]),
      }),
    );
    for (let end = 1; end <= written.length; end++) {
      const beginning = written.slice(0, end);
      if (isRefused(beginning)) return t.fail(`seed ${seed}: the first ${end} lines`);
      if (isRefused(beginning.map(({ underWaySinceNs: _, ...each }) => each))) alarms++;
    }
  }
  t.log(`${alarms} false alarms without the in-flight markers`);
  t.true(alarms > 0);
});

test('HistoryReader: drops the operations after the first one that is still in flight', (t) => {
  const before = line(1, ['put', 'x', 'a'], [0, 1]);
  const during = line(2, ['put', 'x', 'b'], [2, 6]);
  const after = line(3, ['get', 'x', null], [5, 7], { result: 'c' });
  const reader = new HistoryReader();
  for (const each of [before, during, { ...after, underWaySinceNs: '4000000' }]) {
    reader.add(JSON.stringify(each));
  }
  const { operations, unsettled } = reader.finish();
  t.is(unsettled, 1);
  t.deepEqual(
    operations.map(({ outcome }) => outcome),
    ['done', 'unknown'],
  );
  reader.add(JSON.stringify(line(4, ['put', 'x', 'c'], [4, 8])));
  t.like(reader.finish(), { unsettled: 0, operations: { length: 4 } }, 'now all have their lines');
});

test('HistoryReader: an operation that ended just as an unwritten one began may have seen its effect', (t) => {
  const seen = line(1, ['get', 'x', null], [3, 4], { result: 'b' });
  const next = line(1, ['put', 'y', 'a'], [5, 6]);
  const lines = [seen, { ...next, underWaySinceNs: '4000000' }];
  t.is(checkHistory(historyOf(lines)).verdict, 'linearizable');
});
