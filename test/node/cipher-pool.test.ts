// Precomputed ciphers. A cipher for the wrong nonce would make a datagram unreadable, or reuse a nonce.

import test from 'ava';
import { hex } from '#core/base/bytes.ts';
import { Prng } from '#core/base/prng.ts';
import { CipherPool } from '#core/node/cipher-pool.ts';
import { nodeCrypto } from '#core/node/crypto.ts';

function nonceOf(counter: number): Uint8Array {
  const nonce = new Uint8Array(12);
  new DataView(nonce.buffer).setBigUint64(4, BigInt(counter), true);
  return nonce;
}

/** A pool whose ciphers only record their nonce. `created` lists all of them. */
function counted() {
  const created: { nonce: string }[] = [];
  const pool = new CipherPool((nonce) => {
    created.push({ nonce: hex(nonce) });
    return created.at(-1) as { nonce: string };
  });
  return { pool, created };
}

test('CipherPool: gives each cipher once and for its own nonce, while datagrams are lost, duplicated and late', (t) => {
  const prng = new Prng(7);
  for (const start of [1, 65_000, 2 ** 32 - 500]) {
    const { pool, created } = counted();
    const given = new Set<object>();
    let counter = start;
    for (let count = 0; count < 5_000; count++) {
      const step = prng.fraction() < 0.02 ? Math.floor(prng.fraction() * 7) - 3 : 1;
      counter = Math.max(1, counter + step);
      const cipher = pool.take(nonceOf(counter));
      t.is(cipher.nonce, hex(nonceOf(counter)));
      given.add(cipher);
    }
    t.is(given.size, 5_000);
    t.true(created.length > 5_000 && created.length <= 7_500, `${created.length} ciphers`);
  }
});

test('CipherPool: a key with few datagrams has no precomputed ciphers', (t) => {
  const { pool, created } = counted();
  for (let counter = 1; counter <= 32; counter++) pool.take(nonceOf(counter));
  t.is(created.length, 32);
});

test('CipherPool: when a thousand keys are busy, only the latest ones keep their ciphers', (t) => {
  const keys = Array.from({ length: 1_000 }, counted);
  for (const { pool } of keys) for (let counter = 1; counter <= 33; counter++) pool.take(nonceOf(counter));
  const filled = keys.filter(({ pool, created }) => {
    const before = created.length;
    pool.take(nonceOf(34));
    return created.length === before;
  });
  t.deepEqual(filled, keys.slice(-32));
});

test('nodeCrypto.aead: a busy key seals like a new one, and the real datagram still opens after a forged one', (t) => {
  const prng = new Prng(8);
  const key = prng.bytes(32);
  const [sender, receiver] = [nodeCrypto.aead(key), nodeCrypto.aead(key)];
  const header = prng.bytes(32);
  for (let counter = 1; counter <= 300; counter++) {
    const nonce = nonceOf(counter);
    const plaintext = prng.bytes(counter);
    const datagram = sender.seal(nonce, header, plaintext);
    t.deepEqual(datagram, nodeCrypto.aead(key).seal(nonce, header, plaintext));
    if (counter % 70 === 0) t.is(receiver.open(nonce, header, prng.bytes(40)), null);
    t.deepEqual(receiver.open(nonce, header, datagram.subarray(header.length)), plaintext);
  }
});
