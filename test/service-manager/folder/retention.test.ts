// Which copies a node keeps.

import test from 'ava';
import { sortOut } from '#service-manager/folder/retention.ts';
import type { Copy } from '#service-manager/folder/set-aside.ts';

const [MINUTE, HOUR, WEEK] = [60_000, 3_600_000, 604_800_000];

/** Makes a copy after each of these times, and returns the numbers of those that remain. */
function remainingAfter(kind: Copy['kind'], gapsMs: readonly number[]): number[] {
  let copies: Copy[] = [];
  for (const [index, gapMs] of gapsMs.entries()) {
    copies.unshift({ name: '', path: '', kind, number: index + 1, madeAt: (copies[0]?.madeAt ?? 0) + gapMs });
    const { expired } = sortOut(copies);
    copies = copies.filter((copy) => !expired.includes(copy));
  }
  return copies.map(({ number }) => number).reverse();
}

const times = (count: number, gapMs: number): number[] => new Array(count).fill(gapMs);

test('a series of takeovers never removes the copies from its beginning, whatever its pace', (t) => {
  for (const gapMs of [1, MINUTE, HOUR, 24 * HOUR]) {
    const remaining = remainingAfter('unsaved', [...times(5, WEEK), ...times(9_995, gapMs)]);
    t.deepEqual(remaining, [4, 5, 9_998, 9_999, 10_000]);
  }
});

test('a series that the owner interrupts keeps them too', (t) => {
  const loop = times(9, MINUTE);
  t.deepEqual(
    remainingAfter('previous', [...times(5, WEEK), ...loop, 9 * HOUR, ...loop, HOUR, ...loop]),
    [4, 5, 14, 15, 24, 25, 34],
  );
});

test('a series that resumes after days keeps them, until the service has run calmly again', (t) => {
  const resumed = Array.from({ length: 20 }, () => [WEEK, ...times(9, MINUTE)]).flat();
  const gapsMs = [...times(4, WEEK), ...resumed];
  t.deepEqual(remainingAfter('previous', gapsMs), [4, 5, 174, 175, 184, 185, 194, 195, 204]);
  t.deepEqual(remainingAfter('previous', [...gapsMs, WEEK, WEEK]), [205, 206]);
});

test('a clock that stands or runs backwards keeps the oldest copy and the last ones', (t) => {
  for (const gapMs of [0, -WEEK]) t.deepEqual(remainingAfter('unsaved', times(9, gapMs)), [1, 7, 8, 9]);
});

test('the other kinds are never deleted', (t) => {
  for (const kind of ['original', 'newer', 'replaced'] as const)
    t.is(remainingAfter(kind, times(20, WEEK)).length, 20);
});
