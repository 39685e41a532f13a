// Counting operation outcomes, and finding the longest gap between acknowledged writes.

import test from 'ava';
import type { Operation } from '../../../lab/clients/history.ts';
import { Tally } from '../../../lab/clients/tally.ts';

const nowMs = (): number => Number(process.hrtime.bigint()) / 1e6;

/** Times in milliseconds after `startMs`; `code` null: the outcome is unknown. */
function put(startMs: number, from: number, to: number, code: number | null = 0): Operation {
  const ns = (at: number): string => String(Math.round((startMs + at) * 1e6));
  return {
    client: 1,
    op: 'put',
    key: 'k',
    arg: 'v',
    result: null,
    code,
    definite: code !== null,
    invokeNs: ns(from),
    completeNs: code === null ? null : ns(to),
  };
}

test('Tally: counts a mismatch or a missing key as ok, other codes as refused, and no response as unknown', (t) => {
  const tally = new Tally();
  const startMs = nowMs();
  for (const code of [0, 6, 2, 5, null]) tally.add(put(startMs, 0, 1, code));
  tally.add({ ...put(startMs, 0, 1, 1), op: 'delete' });
  t.deepEqual(tally.counts, { ok: 3, refused: 2, unknown: 1 });
});

test('Tally: the longest stall is the whole gap between writes that overlaps the fault', (t) => {
  const tally = new Tally();
  // Use the tally's own start, so that a pause of this process does not shift the times.
  const startMs = -tally.toRunMs('0');
  for (const at of [0, 100, 150, 950, 1_000, 3_000]) tally.add(put(startMs, at, at + 10));
  t.is(Math.round(tally.longestStall(200, 300)), 800);
  t.is(Math.round(tally.longestStall(20, 100)), 100);
  // A refusal acknowledges nothing.
  tally.add(put(startMs, 3_500, 3_510, 5));
  tally.add(put(startMs, 5_000, 5_010));
  t.is(Math.round(tally.longestStall(3_400, 3_600)), 2_000);
});

test('Tally: nextWrite waits for a write that began after the call', async (t) => {
  const tally = new Tally();
  const before = nowMs();
  const next = tally.nextWrite();
  let came = false;
  void next.then(() => {
    came = true;
  });
  tally.add(put(before - 100, 0, 200));
  await new Promise((resolve) => setImmediate(resolve));
  t.false(came);
  tally.add(put(nowMs(), 1, 2));
  await new Promise((resolve) => setImmediate(resolve));
  t.true(came);
});
