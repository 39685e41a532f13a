// One contract for the real cryptography and randomness, and the simulator's. Their calls are synchronous, so the tests
// interleave them and check that no result changes afterwards.

import test from 'ava';
import { hex } from '#core/base/bytes.ts';
import { Prng } from '#core/base/prng.ts';
import { nodeCrypto, nodeEntropy } from '#core/node/crypto.ts';
import { KEY_BYTES, NONCE_BYTES, TAG_BYTES } from '#core/wire/seal.ts';
import { simulatedCrypto } from '#sim/world/crypto.ts';

for (const [name, crypto] of Object.entries({ nodeCrypto, simulatedCrypto })) {
  test(`${name}: interleaved datagrams open only with their own key, nonce, header and bytes`, (t) => {
    const prng = new Prng(1);
    const sealed = [0, 1, 100, 1_200, 60_000].map((size) => {
      const aead = crypto.aead(prng.bytes(KEY_BYTES));
      const [nonce, header, plaintext] = [prng.bytes(NONCE_BYTES), prng.bytes(8), prng.bytes(size)];
      return { aead, nonce, header, plaintext, body: aead.seal(nonce, header, plaintext).subarray(8) };
    });
    const opened = sealed.map(({ aead, nonce, header, body }) => aead.open(nonce, header, body));
    for (const [at, { aead, nonce, header, plaintext, body }] of sealed.entries()) {
      t.is(body.length, plaintext.length + TAG_BYTES);
      t.is(crypto.aead(prng.bytes(KEY_BYTES)).open(nonce, header, body), null);
      t.is(aead.open(prng.bytes(NONCE_BYTES), header, body), null);
      t.is(aead.open(nonce, prng.bytes(8), body), null);
      t.is(aead.open(nonce, header, body.subarray(1)), null);
      t.is(hex(opened[at] as Uint8Array), hex(plaintext));
    }
  });

  test(`${name}: derived keys and digests depend on every input, and on nothing else`, (t) => {
    const [a, b] = [Uint8Array.of(1), Uint8Array.of(2)];
    const derive = (change: object) => crypto.hkdf({ key: a, salt: a, info: a, size: 32, ...change });
    const all = () => [
      ...[{}, { key: b }, { salt: b }, { info: b }].map(derive),
      crypto.digest(a),
      crypto.digest(b),
    ];
    t.deepEqual(all(), all());
    t.is(new Set(all().map(hex)).size, 6);
    t.true(all().every(({ length }) => length === 32));
  });
}

for (const [name, entropy] of Object.entries({ nodeEntropy, Prng: new Prng(1) })) {
  test(`${name}: results have the requested size and range, and do not repeat`, (t) => {
    for (const size of [0, 1, 7, 70_000]) t.is(entropy.bytes(size).length, size);
    t.is(new Set(Array.from({ length: 1_000 }, () => entropy.bytes(16)).map(hex)).size, 1_000);
    t.true(Array.from({ length: 1_000 }, () => entropy.fraction()).every((x) => x >= 0 && x < 1));
  });
}
