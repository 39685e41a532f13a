import { execFileSync } from 'node:child_process';
import test from 'ava';
import { utf8 } from '#core/base/bytes.ts';
import { crc32c } from '#core/base/crc32c.ts';
import { BLOCK_BYTES, compileFold, FOLD_BYTES_MAX } from '#core/base/crc32c-fold.ts';
import { Prng } from '#core/base/prng.ts';

/** Computes the checksum bit by bit, as its definition does. */
function slowly(bytes: Uint8Array, seed = 0): number {
  let crc = ~seed;
  for (const byte of bytes) {
    crc ^= byte;
    for (let bit = 0; bit < 8; bit++) crc = crc & 1 ? (crc >>> 1) ^ 0x82f63b78 : crc >>> 1;
  }
  return ~crc >>> 0;
}

test('crc32c: matches the examples of RFC 3720, appendix B.4', (t) => {
  t.is(crc32c(utf8('123456789')), 0xe3069283);
  t.is(crc32c(new Uint8Array(32)), 0x8a9136aa);
  t.is(crc32c(new Uint8Array(32).fill(0xff)), 0x62a8ab43);
  t.is(crc32c(Uint8Array.from({ length: 32 }, (_, index) => index)), 0x46dd794e);
});

test('crc32c: matches the bitwise definition for many lengths and offsets, and can continue from an earlier checksum', (t) => {
  const bytes = new Prng(1).bytes(1_100);
  for (let low = 0; low < 9; low++) {
    for (const size of [0, 1, 7, 8, 255, 256, 257, 258, 259, 260, 263, 264, 511, 1_021]) {
      const part = bytes.subarray(low, low + size);
      const expected = slowly(part, 77);
      t.is(crc32c(part, 77), expected, `${size} bytes from ${low}`);
      t.is(crc32c(bytes, 77, low, low + size), expected);
      t.is(crc32c(part.subarray(size >>> 1), crc32c(part.subarray(0, size >>> 1), 77)), expected);
    }
  }
});

test('crc32c: matches the bitwise definition for long inputs, which it folds', (t) => {
  const bytes = new Prng(2).bytes(2 * FOLD_BYTES_MAX + 2_000);
  for (const size of [767, 768, 769, 895, 896, 1_023, 1_024, 65_535, 65_536, 66_303, 66_304, 132_000]) {
    for (const low of [0, 3]) {
      t.is(crc32c(bytes, 77, low, low + size), slowly(bytes.subarray(low, low + size), 77), `${size} bytes`);
    }
  }
});

test('compileFold: the folded block has the checksum of the whole input; without WebAssembly crc32c uses tables', (t) => {
  const bytes = new Prng(3).bytes(5 * BLOCK_BYTES);
  const fold = compileFold();
  if (fold === null) return t.fail('this Node has no vector instructions, so that nothing here was tested');
  const last = fold(bytes, ~77);
  const lastBytes = new Uint8Array(last.buffer, last.byteOffset, BLOCK_BYTES);
  t.is(crc32c(lastBytes, ~0), slowly(bytes, 77));
  t.is(BLOCK_BYTES, last.byteLength);

  // This needs a new process, because a process keeps the WebAssembly module once it has compiled it.
  const program = `import('#core/base/crc32c.ts').then(({ crc32c }) => {
    delete globalThis.WebAssembly;
    console.log(crc32c(new Uint8Array(4096)));
  })`;
  const said = execFileSync(process.execPath, ['-e', program], { encoding: 'utf8' });
  t.is(Number(said), slowly(new Uint8Array(4_096)));
});
