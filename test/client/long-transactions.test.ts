// Transactions that exceed the usual number of writes, because their consecutive appends count as one.

import test from 'ava';
import { UsageError } from '#core/base/errors.ts';
import { BATCH_RECORDS_MAX, BATCH_WRITES_MAX } from '#core/base/limits.ts';
import type { Write } from '#core/index.ts';
import { inCluster } from '../support/simulated.ts';

const range = (length: number, first = 0): number[] => Array.from({ length }, (_, at) => first + at);
const appends = (log: string, count: number): Write[] =>
  range(count).map((at) => ({ append: log, data: `${at}` }));
const TOO_LONG = { instanceOf: UsageError, message: /writes, not 1 to 128.*Consecutive appends/ };

test('each write of a long transaction has its result, also in a retry, and a failure has its position', (t) =>
  inCluster(
    async ({ a, b }) => {
      for (const log of ['x', 'y']) await a.logs.create(log);
      const writes = [...appends('x', 1_000), ...appends('y', 2), { add: 'sum', by: 7 }, ...appends('x', 21)];
      for (const client of [a, b]) {
        const { results } = await client.write(writes, { idempotencyKey: 'once' });
        t.deepEqual(results, [...range(1_000), 0, 1, 7, ...range(21, 1_000)]);
      }
      for (const failing of [appends('missing', 3), [{ put: 'sum', value: '', ifRevision: 0 }]])
        await t.throwsAsync(a.write([...appends('x', 200), ...failing]), { message: /operation 201 failed/ });
      const texts = (await a.read('x')).records.map(({ text }) => text);
      t.deepEqual(texts, [...range(1_000), ...range(21)].map(String));

      await t.throwsAsync(a.write(appends('x', BATCH_RECORDS_MAX + 1)), TOO_LONG);
      const alternating = range(BATCH_WRITES_MAX + 1).flatMap((at) => appends(at % 2 === 0 ? 'x' : 'y', 1));
      await t.throwsAsync(a.write(alternating), TOO_LONG);
    },
    { size: 1 },
  ));
