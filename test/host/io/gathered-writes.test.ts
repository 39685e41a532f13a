import test from 'ava';
import { withGatheredWrites } from '#host/io/gathered-writes.ts';

test('withGatheredWrites: joins writes, but holds none back while the work waits or after it fails', async (t) => {
  const writes: string[] = [];
  const firstWrite = Promise.withResolvers<void>();
  const output = {
    write: async (data: string | Uint8Array) => {
      writes.push(`${data}`);
      firstWrite.resolve();
    },
  };
  const working = withGatheredWrites(output, async (write) => {
    for (const text of ['a', 'b']) await write(Buffer.from(text));
    await firstWrite.promise;
    await write(Buffer.from('c'));
    throw new Error('the log was deleted');
  });
  await t.throwsAsync(working, { message: 'the log was deleted' });
  t.deepEqual(writes, ['ab', 'c']);
});

test('withGatheredWrites: a reader that does not read stops the work', async (t) => {
  const isRead = Promise.withResolvers<void>();
  let count = 0;
  const working = withGatheredWrites({ write: () => isRead.promise }, async (write) => {
    for (; count < 1_000; count++) await write(Buffer.alloc(1_024));
  });
  await new Promise(setImmediate);
  t.is(count, 63);
  isRead.resolve();
  await working;
  t.is(count, 1_000);
});
