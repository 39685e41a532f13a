// Writers reuse their buffers. Callers must not be able to notice that.

import test from 'ava';
import { discard, Reader, utf8, Writer } from '#core/base/bytes.ts';
import { same } from '../support/same.ts';

test('Writer: finished bytes do not change when another writer writes', (t) => {
  const first = new Writer().text('first').u32(1).finish();
  const second = new Writer().text('other').u32(2).finish();
  t.is(new Reader(first).text(10), 'first');
  t.is(new Reader(second).text(10), 'other');
});

test('Writer: two writers that are open at once do not mix their bytes, even if one outgrows its buffer', (t) => {
  const outer = new Writer().u8(1);
  const large = new Uint8Array(100_000).fill(7);
  const inner = new Writer().bytes(large).u8(3).finish();
  const bytes = outer.bytes(inner).u8(2).finish();
  const reader = new Reader(bytes);
  t.is(reader.u8(), 1);
  const within = new Reader(reader.bytes(200_000));
  same(t, within.bytes(200_000), large);
  t.is(within.u8(), 3);
  t.is(reader.u8(), 2);
  reader.end();
});

test('Writer.text: writes the length and then UTF-8, for ASCII, other characters, and lengths of 127 and 128', (t) => {
  for (const text of ['', 'file_7', 'schön', '🦊', 'a'.repeat(127), 'a'.repeat(128), `${'a'.repeat(126)}ß`]) {
    const bytes = new Writer().u8(9).text(text).u8(8).finish();
    t.deepEqual(bytes, new Writer().u8(9).bytes(utf8(text)).u8(8).finish(), text);
  }
});

test('Writer: throws if it is used after finish()', (t) => {
  const writer = new Writer().u8(1);
  writer.finish();
  t.throws(() => writer.u8(2));
  t.throws(() => writer.finish());
});

test('Writer.lend: the writer refuses writes and other loans during a loan, and overwrites the lent bytes afterwards', async (t) => {
  const writer = new Writer();
  const large = new Uint8Array(20_000).fill(7);
  for (const bytes of [utf8('first'), large, utf8('last')]) {
    let end = (): void => {};
    let lent: Uint8Array = new Uint8Array(0);
    const back = writer.raw(bytes).lend((written) => {
      lent = written;
      return new Promise<void>((resolve) => {
        end = resolve;
      });
    });
    t.deepEqual(lent, bytes);
    t.throws(() => writer.u8(1), { message: /write after finish/ });
    t.throws(() => writer.lend(async () => {}), { message: /already lent/ });
    t.deepEqual(lent, bytes);
    end();
    await back;
    t.true(lent.every((byte) => byte === 0xdb));
  }
  await t.throwsAsync(
    writer.u8(1).lend(() => Promise.reject(new Error('no space'))),
    { message: 'no space' },
  );
  t.is(writer.size, 0);
  t.deepEqual(writer.u8(2).finish(), Uint8Array.of(2));
});

test('discard: empties a large buffer and its views, and leaves a small buffer alone', (t) => {
  const [small, large] = [new Uint8Array(1_023).fill(1), new Uint8Array(5_000).fill(1)];
  const view = large.subarray(10, 20);
  discard(small);
  discard(large);
  discard(large);
  t.is(small.length, 1_023);
  t.is(large.length + view.length, 0);
  t.is(view[0], undefined);
});

test('Writer: frees a large buffer that it has outgrown, and keeps the bytes', (t) => {
  const part = new Uint8Array(20_000).fill(7);
  const writer = new Writer().raw(part);
  const views: Uint8Array[] = [];
  writer.clear((written) => views.push(written));
  const bytes = writer.raw(part).raw(part).raw(part).finish();
  t.is(views[0]?.length, 0);
  same(t, bytes, new Uint8Array(60_000).fill(7));
});
