// The limits of reads from a log.

import test from 'ava';
import { AppendLogs } from '#core/client/data/append-log.ts';
import { RECORD_OVERHEAD_BYTES } from '#core/client/data/log-record.ts';
import type { Reader } from '#core/client/request/reader.ts';
import { ManualClock } from '../support/manual-clock.ts';
import { inCluster, reasonOf } from '../support/simulated.ts';

test('read without a limit returns all records, also of a period and of many last ones', async (t) => {
  await inCluster(async ({ a }) => {
    await a.logs.create('l');
    await a.appendAll('l', Array(5_000).fill('x'));
    for (const [options, count] of [
      [{}, 5_000],
      [{ since: 0 }, 5_000],
      [{ last: 4_200 }, 4_200],
      [{ from: 4_990, limit: 20 }, 10],
    ] as const) {
      const { records } = await a.read('l', options);
      t.deepEqual([records.length, records.at(-1)?.offset], [count, 4_999]);
    }
    t.is((await a.read('l', { limit: 4_500 })).next, 4_500);
  });
});

/** The reader of a log that has `count()` records of one size. They share their bytes, so that the test is cheap. */
function logsWith(count: () => number, recordBytes: number): { logs: AppendLogs; requests: unknown[] } {
  const data = new Uint8Array(recordBytes);
  const requests: unknown[] = [];
  const read = async (_context: unknown, { from, limit }: { from: number; limit: number }) => {
    const end = count();
    requests.push(from);
    return { from, count: end, records: Array(Math.max(0, Math.min(limit, 10, end - from))).fill(data) };
  };
  const reader = { clock: new ManualClock(), read } as unknown as Reader;
  return { logs: new AppendLogs(null as never, reader, null as never, () => 0), requests };
}

test('read without a limit fails beyond its size and names tail, but a limit lifts that', async (t) => {
  const { logs } = logsWith(() => 129, 1_048_576 - RECORD_OVERHEAD_BYTES);
  t.is((await logs.read('l', { from: 1 })).records.length, 128);
  for (const options of [{}, { since: 0 }, { last: 129 }])
    t.like(await t.throwsAsync(logs.read('l', options), { message: /128 MiB.* tail/ }), {
      reason: 'bad-size',
    });
  t.is((await logs.read('l', { limit: 200 })).records.length, 129);
});

test('read refuses too many records without fetching them', async (t) => {
  const { logs, requests } = logsWith(() => 10_000_000, 1);
  t.is(await reasonOf(logs.read('l')), 'bad-size');
  t.true(requests.length < 5);
});

test('read without a limit ends although the log grows faster than it is read', async (t) => {
  let count = 0;
  const result = await logsWith(() => (count += 30), 1).logs.read('l');
  t.like(result, { records: { length: 30 }, next: 30, count: 30 });
});

test('tail ends at its limit, also if it follows', async (t) => {
  await inCluster(async ({ a }) => {
    await a.logs.create('l');
    await a.write(Array(3).fill({ append: 'l', data: 'x' }));
    const offsets = async (limit: number, follow: boolean): Promise<number[]> => {
      const found: number[] = [];
      for await (const { offset } of a.tail('l', { limit, follow })) found.push(offset);
      return found;
    };
    t.deepEqual(
      [await offsets(0, true), await offsets(2, false), await offsets(3, true)],
      [[], [0, 1], [0, 1, 2]],
    );
    t.is(await reasonOf(offsets(-1, false)), 'bad-range');
  });
});
