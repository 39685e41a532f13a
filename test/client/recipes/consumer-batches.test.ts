// Consumers that take batches.

import test from 'ava';
import type { BatchHandler, Client } from '#core/index.ts';
import { inCluster, reasonOf } from '../../support/simulated.ts';

const KEY = '_bramble/consumers/jobs@worker';

async function fill(
  client: Client,
  count: number,
  data: string | Uint8Array = 'x',
  step = 128,
): Promise<void> {
  for (let left = count; left > 0; left -= step)
    await client.write(Array.from({ length: Math.min(left, step) }, () => ({ append: 'jobs', data })));
}

const consume = (client: Client, batch: number, handler: BatchHandler): Promise<void> =>
  client.consumers.consume('jobs', 'worker', handler, { batch, follow: false });

/** Consumes the rest of the log, and returns the first offset and the length of each batch. */
async function drain(client: Client, batch: number): Promise<string[]> {
  const batches: string[] = [];
  await consume(client, batch, (records) =>
    batches.push(`${records[0]?.offset}+${records.splice(0).length}`),
  );
  return batches;
}

test('batches span pages, have one commit each, and end early only at 4 MiB or the end of the log', async (t) => {
  await inCluster(async ({ a }) => {
    await a.logs.create('jobs');
    await fill(a, 250, new Uint8Array(4_000));
    const before = (await a.kv.snapshot('')).revision;
    t.deepEqual(await drain(a, 100), ['0+100', '100+100', '200+50']);
    // The first commit creates the position.
    t.is((await a.kv.snapshot('')).revision - before, 4);
    await fill(a, 5, new Uint8Array(1_048_576), 1);
    t.deepEqual(await drain(a, 100), ['250+4', '254+1']);
    t.like(await a.consumers.list(), [{ offset: 255, lag: 0 }]);
  });
});

test('a batch does not wait for further records', async (t) => {
  await inCluster(async ({ a, b, until }) => {
    await a.logs.create('jobs');
    const stop = new AbortController();
    const sizes: number[] = [];
    const options = { batch: 100, signal: stop.signal };
    const ended = reasonOf(
      b.consumers.consume('jobs', 'worker', ({ length }) => sizes.push(length), options),
    );
    for (const [at, count] of [1, 3, 1].entries()) {
      await fill(a, count);
      await until(() => sizes.length > at);
    }
    stop.abort('stopped');
    t.is(await ended, 'stopped');
    t.deepEqual(sizes, [1, 3, 1]);
  });
});

test('a failed batch is repeated, and a commit that is too large names its offsets', async (t) => {
  await inCluster(async ({ a }) => {
    await a.logs.create('jobs');
    await fill(a, 260);
    const failure = new Error('bad batch');
    const failing = consume(a, 6, ([first]) => first?.offset === 6 && Promise.reject(failure));
    t.is(await failing.catch((error: unknown) => error), failure);
    const addEach: BatchHandler = (records, { commit }) => commit(records.map(() => ({ add: 'sum' })));
    const tooLarge = await consume(a, 127, addEach).catch((error: Error) => error.message);
    t.regex(String(tooLarge), /at records 6 to 132: .* must fit one transaction/);
    await consume(a, 126, addEach);
    t.is((await a.kv.get('sum'))?.value, '254');
    for (const batch of [0, 1.5, null, '2']) t.is(await reasonOf(drain(a, batch as number)), 'bad-range');
  });
});

test('batches store the position that single records store', async (t) => {
  await inCluster(async ({ a }) => {
    await a.logs.create('jobs');
    await fill(a, 75);
    const takePosition = async (): Promise<object> => {
      const position = JSON.parse((await a.kv.get(KEY))?.value ?? '') as object;
      await a.consumers.delete('jobs', 'worker');
      return { ...position, token: 0 };
    };
    await a.consumers.consume('jobs', 'worker', () => {}, { follow: false });
    const single = await takePosition();
    await drain(a, 31);
    t.deepEqual(await takePosition(), single);
  });
});
