// The limits of reads from a log.

import test from 'ava';
import { inCluster, reasonOf } from '../support/simulated.ts';

test('read refuses more last records than it returns by default, unless it has a limit', async (t) => {
  await inCluster(async ({ a }) => {
    await a.logs.create('l');
    for (let part = 0; part < 33; part++) await a.write(Array(128).fill({ append: 'l', data: 'x' }));
    t.regex(String(await a.read('l', { last: 4_097 }).catch((error: Error) => error.message)), /use tail/);
    for (const options of [{ last: 4_096 }, { last: 4_200, limit: 4_200 }]) {
      const { records } = await a.read('l', options);
      t.deepEqual([records.length, records.at(-1)?.offset], [options.last, 4_223]);
    }
  });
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
