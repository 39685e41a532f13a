// libsodium against node:crypto: the same bytes in both directions, and when a process changes between them.

import { execFileSync } from 'node:child_process';
import { createCipheriv } from 'node:crypto';
import test from 'ava';
import { discard, equalBytes } from '#core/base/bytes.ts';
import { Prng } from '#core/base/prng.ts';
import { BUSY_DATAGRAMS, cipherLibrary, nodeCrypto, preloadCipher } from '#core/node/crypto.ts';
import { loadSodium, SODIUM_BYTES_MAX } from '#core/node/sodium.ts';
import { TAG_BYTES } from '#core/wire/seal.ts';

function sealByOpenSsl(
  key: Uint8Array,
  nonce: Uint8Array,
  header: Uint8Array,
  plaintext: Uint8Array,
): Uint8Array {
  const cipher = createCipheriv('chacha20-poly1305', key, nonce, { authTagLength: TAG_BYTES });
  cipher.setAAD(header, { plaintextLength: plaintext.length });
  return new Uint8Array(
    Buffer.concat([header, cipher.update(plaintext), cipher.final(), cipher.getAuthTag()]),
  );
}

test('nodeCrypto.aead: with libsodium, seals and opens the bytes of OpenSSL at every size', async (t) => {
  await preloadCipher();
  t.is(cipherLibrary(), 'libsodium');
  const prng = new Prng(1);
  for (let size = 0; size <= SODIUM_BYTES_MAX + 1; size++) {
    const [key, nonce, header, plaintext] = [
      prng.bytes(32),
      prng.bytes(12),
      prng.bytes(size % 37),
      prng.bytes(size),
    ];
    const expected = sealByOpenSsl(key, nonce, header, plaintext);
    const aead = nodeCrypto.aead(key);
    const datagram = aead.seal(nonce, header, plaintext);
    const opened = aead.open(nonce, header, expected.subarray(header.length));
    t.is(Buffer.compare(datagram, expected), 0, `seal, ${size} bytes`);
    t.is(Buffer.compare(opened!, plaintext), 0, `open, ${size} bytes`);
  }
});

test('Sodium.open: rejects any changed bit of key, nonce, header, ciphertext or tag, and any truncation', async (t) => {
  const sodium = await loadSodium();
  const prng = new Prng(2);
  const [key, nonce, header, plaintext] = [prng.bytes(32), prng.bytes(12), prng.bytes(20), prng.bytes(70)];
  const sealed = sodium.seal(key, nonce, header, plaintext).subarray(header.length);
  for (const part of [key, nonce, header, sealed]) {
    for (let bit = 0; bit < 8 * part.length; bit++) {
      part[bit >> 3]! ^= 1 << (bit & 7);
      t.is(sodium.open(key, nonce, header, sealed), null);
      part[bit >> 3]! ^= 1 << (bit & 7);
    }
  }
  for (let length = 0; length < sealed.length; length++) {
    t.is(sodium.open(key, nonce, header, sealed.subarray(0, length)), null);
  }
  t.deepEqual(sodium.open(key, nonce, header, sealed), plaintext);
});

test('Sodium: a short nonce and an oversized datagram fail an assertion', async (t) => {
  const sodium = await loadSodium();
  const [key, empty] = [new Uint8Array(32), new Uint8Array(0)];
  t.throws(() => sodium.seal(key, new Uint8Array(11), empty, empty), { name: 'AssertionError' });
  const large = new Uint8Array(SODIUM_BYTES_MAX);
  t.throws(() => sodium.seal(key, new Uint8Array(12), empty, large), { name: 'AssertionError' });
});

/** Seals datagrams in a new process, `intervalMs` apart on a fake clock. Returns its log and final library. */
function libraryAfter(datagrams: number, intervalMs: number, flags: readonly string[] = []): string {
  const script = `
    const { nodeCrypto, cipherLibrary, logCipherChange } = await import('${import.meta.resolve('#core/node/crypto.ts')}');
    if (process.argv.includes('no-wasm')) delete globalThis.WebAssembly;
    logCipherChange({ log: (level, message) => console.log(message) });
    let now = 0;
    (await import('${import.meta.resolve('#core/node/clock.ts')}')).nodeClock.now = () => now;
    const aead = nodeCrypto.aead(new Uint8Array(32));
    const seal = () => aead.seal(new Uint8Array(12), new Uint8Array(8), new Uint8Array(100)).join();
    const first = seal();
    for (let count = 1; count < ${datagrams}; count++, now += ${intervalMs}) seal();
    // A pending WebAssembly compilation keeps the process alive.
    process.once('beforeExit', () => process.stdout.write(seal() === first ? cipherLibrary() : 'different bytes'));`;
  return execFileSync(process.execPath, ['--input-type=module', '-e', script, ...flags], {
    encoding: 'utf8',
  });
}

test('nodeCrypto.aead: a busy process changes to libsodium, and a slow one does not', (t) => {
  t.is(libraryAfter(BUSY_DATAGRAMS, 1), 'encrypting small datagrams with libsodium\nlibsodium');
  t.is(libraryAfter(2 * BUSY_DATAGRAMS, 4), 'node:crypto');
});

test('nodeCrypto.aead: a busy process without WebAssembly continues with node:crypto', (t) => {
  t.regex(libraryAfter(BUSY_DATAGRAMS, 1, ['no-wasm']), /^cannot load libsodium.*\nnode:crypto$/);
});

test('Sodium.seal: a datagram keeps its bytes while later ones are sealed and discarded', async (t) => {
  const sodium = await loadSodium();
  const [key, nonce, header] = [new Uint8Array(32), new Uint8Array(12), new Uint8Array(32)];
  const seal = (size: number): Uint8Array => sodium.seal(key, nonce, header, new Uint8Array(size).fill(size));
  const datagrams = Array.from({ length: 1_200 }, (_, size) => {
    discard(seal(size));
    return seal(size);
  });
  t.true(datagrams.every((datagram, size) => datagram.length > size && equalBytes(datagram, seal(size))));
});
