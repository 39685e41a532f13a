// Fragmentation and reassembly, and the rejection of invalid fragments.

import test from 'ava';
import { FRAGMENT_BYTES_MIN, MESSAGE_BYTES_MAX } from '#core/base/limits.ts';
import { Prng } from '#core/base/prng.ts';
import {
  Assembly,
  acknowledges,
  claimedGeometry,
  fragmentPayload,
  fullAcknowledgement,
  geometry,
} from '#core/wire/fragment.ts';
import { same } from '../support/same.ts';

test('geometry: consecutive parts cover a message of any size, and claimedGeometry agrees with each', (t) => {
  const prng = new Prng(5);
  for (let round = 0; round < 60; round++) {
    const partBytesMax = prng.between(FRAGMENT_BYTES_MIN * 2, 8_192);
    const size = prng.pick([partBytesMax + 1, 2 * partBytesMax, prng.between(partBytesMax + 1, 60_000)]);
    const message = prng.bytes(size);
    const shape = geometry(size, partBytesMax);
    t.is(shape.count, Math.ceil(size / partBytesMax));
    const assembly = new Assembly(shape);
    const indexes = Array.from({ length: shape.count }, (_, index) => index).sort(
      () => prng.fraction() - 0.5,
    );
    for (const index of indexes) {
      t.is(assembly.message, null);
      const part = fragmentPayload(message, shape, index);
      t.true(part.length <= partBytesMax);
      const fragment = { id: 1, index, count: shape.count, size, part };
      t.deepEqual(claimedGeometry(fragment), shape);
      t.true(assembly.add(fragment, shape));
      // Adding the same fragment again changes nothing.
      t.true(assembly.add(fragment, shape));
    }
    same(t, assembly.message, message);
  }
});

test('geometry: the largest message is fragmented; one byte more fails the assertion', (t) => {
  t.is(geometry(MESSAGE_BYTES_MAX, 1_330).count, Math.ceil(MESSAGE_BYTES_MAX / 1_330));
  t.throws(() => geometry(MESSAGE_BYTES_MAX + 1, 1_330), { name: 'AssertionError' });
});

test('claimedGeometry: refuses a false index, count or size', (t) => {
  const part = new Uint8Array(500);
  const sound = { id: 1, index: 0, count: 2, size: 1_000, part };
  t.truthy(claimedGeometry(sound));
  t.is(claimedGeometry({ ...sound, index: 2 }), null);
  t.is(claimedGeometry({ ...sound, count: 0 }), null);
  t.is(claimedGeometry({ ...sound, count: 1 }), null);
  t.is(claimedGeometry({ ...sound, count: 1_000_000_000 }), null);
  t.is(claimedGeometry({ ...sound, size: 0 }), null);
  t.is(claimedGeometry({ ...sound, size: 1_002 }), null);
  const half = new Uint8Array(MESSAGE_BYTES_MAX / 2 + 1);
  t.is(claimedGeometry({ ...sound, size: 2 * half.length, part: half }), null);
  t.is(claimedGeometry({ ...sound, count: 9_007_199_254_740_991, size: 1_000 }), null);
  t.is(claimedGeometry({ ...sound, part: new Uint8Array(0) }), null);
  // The parts before the last add up to more than the message, and would overflow its buffer.
  const count = 4_000;
  const size = 257 * count + 1;
  t.is(claimedGeometry({ id: 1, index: count - 2, count, size, part: new Uint8Array(258) }), null);
  // Parts that are smaller than any sender's.
  t.is(claimedGeometry({ id: 1, index: 0, count: 1_000, size: 1_000, part: new Uint8Array(1) }), null);
});

test('Assembly.add: a fragment of another geometry is refused', (t) => {
  const assembly = new Assembly(geometry(1_000, 500));
  const part = new Uint8Array(500);
  const sound = { id: 1, index: 0, count: 2, size: 1_000, part };
  t.false(assembly.add({ ...sound, size: 999 }, { count: 2, size: 999, partBytes: 500 }));
  t.false(assembly.add({ ...sound, index: 2, count: 3 }, { count: 3, size: 1_000, partBytes: 334 }));
});

test('acknowledges: covers exactly the received fragments within the bitmap’s range', (t) => {
  const prng = new Prng(6);
  for (let round = 0; round < 50; round++) {
    const shape = geometry(400 * 512, 512);
    const message = new Uint8Array(shape.size);
    const assembly = new Assembly(shape);
    const have = new Set<number>();
    const high = prng.between(1, shape.count);
    for (let index = 0; index < high; index++) {
      if (prng.chance(0.2) && index !== 0) continue;
      have.add(index);
      assembly.add(
        { id: 7, index, count: shape.count, size: shape.size, part: fragmentPayload(message, shape, index) },
        shape,
      );
    }
    const ack = assembly.acknowledgement(7);
    t.is(ack.id, 7);
    for (let index = 0; index < shape.count; index++) {
      const reach = index <= ack.base + ack.bitmap.length * 8;
      t.is(acknowledges(ack, index), have.has(index) && reach);
    }
  }
});

test('fullAcknowledgement: covers every fragment', (t) => {
  const ack = fullAcknowledgement(3, 5);
  for (let index = 0; index < 5; index++) t.true(acknowledges(ack, index));
  t.false(acknowledges(ack, 5));
});
