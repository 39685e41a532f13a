// Datagram headers and frames: round trips, invalid fields and fuzzing.

import test from 'ava';
import { concatBytes } from '#core/base/bytes.ts';
import { COUNTER_MAX } from '#core/base/limits.ts';
import { Prng } from '#core/base/prng.ts';
import {
  ACK_BITMAP_BYTES,
  BOOT_BYTES,
  decodeFrames,
  decodeHeader,
  encodeHeader,
  FRAGMENT_FRAME_OVERHEAD,
  HEADER_BYTES,
  type Header,
  MESSAGE_FRAME_OVERHEAD,
  nonceOf,
} from '#core/wire/frame.ts';
import { mutated } from '../support/arbitrary.ts';
import { encodeAckFrame, encodeFragmentFrame, encodeFrame, encodeMessageFrame } from '../support/frames.ts';
import { same } from '../support/same.ts';
import { scale } from '../support/scale.ts';
import { fuzzDecoder } from './fuzz.ts';

const HEADER: Header = {
  kind: 'data',
  keyClass: 'client',
  boot: new Prng(1).bytes(BOOT_BYTES),
  counter: 0x1_2345_6789,
  hint: Uint8Array.of(1, 2, 3, 4),
};

test('decodeHeader: every kind, class and counter round-trips', (t) => {
  for (const keyClass of ['peer', 'client', 'observer', 'gateway', 'insecure'] as const) {
    for (const counter of [1, 2 ** 32 - 1, 2 ** 32, COUNTER_MAX]) {
      const header: Header = { ...HEADER, keyClass, counter };
      const bytes = encodeHeader(header);
      t.is(bytes.length, HEADER_BYTES);
      t.deepEqual(decodeHeader(bytes), header);
    }
    for (const kind of ['hello-request', 'hello-reply'] as const) {
      const header: Header = { ...HEADER, kind, keyClass, counter: 0 };
      t.deepEqual(decodeHeader(encodeHeader(header)), header);
    }
  }
});

test('decodeHeader: reports the first invalid field', (t) => {
  const changed = (at: number, value: number) => {
    const bytes = encodeHeader(HEADER);
    bytes[at] = value;
    return decodeHeader(bytes);
  };
  t.is(decodeHeader(new Uint8Array(0)), 'short');
  t.is(decodeHeader(encodeHeader(HEADER).subarray(0, HEADER_BYTES - 1)), 'short');
  t.is(changed(0, 0), 'magic');
  t.is(changed(1, 0), 'magic');
  t.is(changed(2, 0), 'version');
  t.is(changed(2, 2), 'version');
  t.is(changed(3, 0x32), 'kind');
  t.is(changed(3, 0x00), 'class');
  t.is(changed(3, 0x05), 'class');
  t.is(changed(27, 0xff), 'counter');
});

test('decodeHeader: refuses a data header without a counter, and a hello with one', (t) => {
  t.is(decodeHeader(encodeHeader({ ...HEADER, counter: 0 })), 'counter');
  t.is(decodeHeader(encodeHeader({ ...HEADER, kind: 'hello-request', counter: 1 })), 'counter');
});

test('nonceOf: differs for every counter', (t) => {
  const seen = new Set<string>();
  for (const counter of [1, 2, 255, 256, 2 ** 32, 2 ** 32 + 1, COUNTER_MAX]) {
    seen.add(nonceOf(encodeHeader({ ...HEADER, counter })).join());
  }
  t.is(seen.size, 7);
});

test('decodeFrames: frames of every kind round-trip in one datagram', (t) => {
  const prng = new Prng(2);
  const message = prng.bytes(300);
  const fragment = { id: 9, index: 3, count: 7, size: 2_000, part: prng.bytes(286) };
  const ack = { id: 9, base: 2, bitmap: prng.bytes(ACK_BITMAP_BYTES) };
  const plaintext = concatBytes([
    encodeMessageFrame(message),
    encodeFragmentFrame(fragment),
    encodeAckFrame(ack),
  ]);
  t.deepEqual(decodeFrames(plaintext), {
    ok: true,
    value: [
      { type: 'message', message },
      { type: 'fragment', ...fragment },
      { type: 'fragment-ack', ...ack },
    ],
  });
});

test('frame overheads: hold for the largest numbers', (t) => {
  const message = new Uint8Array(8_192);
  t.true(encodeMessageFrame(message).length <= message.length + MESSAGE_FRAME_OVERHEAD);
  const fragment = { id: COUNTER_MAX, index: 9_999, count: 10_000, size: 1_114_112, part: message };
  t.true(encodeFragmentFrame(fragment).length <= message.length + FRAGMENT_FRAME_OVERHEAD);
});

test('decodeFrames: no frame, an empty message, an unknown kind and too long a bitmap are refused', (t) => {
  t.false(decodeFrames(new Uint8Array(0)).ok);
  t.false(decodeFrames(encodeMessageFrame(new Uint8Array(0))).ok);
  t.false(decodeFrames(Uint8Array.of(0)).ok);
  t.false(decodeFrames(Uint8Array.of(4)).ok);
  t.false(decodeFrames(encodeAckFrame({ id: 1, base: 0, bitmap: new Uint8Array(ACK_BITMAP_BYTES + 1) })).ok);
});

test('decodeFrames: mutated bytes are refused with a problem, or encode back to the same bytes', (t) => {
  fuzzDecoder(t, {
    seed: 3,
    rounds: scale(100_000),
    sample: (prng) =>
      concatBytes([
        encodeMessageFrame(prng.bytes(prng.between(1, 100))),
        encodeFragmentFrame({
          id: prng.between(0, 100_000),
          index: 0,
          count: 2,
          size: 600,
          part: prng.bytes(20),
        }),
        encodeAckFrame({ id: prng.between(0, 100_000), base: 1, bitmap: prng.bytes(8) }),
      ]),
    decode: decodeFrames,
    encode: (frames) => concatBytes(frames.map(encodeFrame)),
  });
});

test('decodeHeader: mutated bytes are refused with each of the six problems, or encode back to the same bytes', (t) => {
  const prng = new Prng(4);
  const problems = new Set<string>();
  let accepted = 0;
  for (let round = 0; round < scale(100_000); round++) {
    const bytes = mutated(prng, encodeHeader(HEADER));
    const header = decodeHeader(bytes);
    if (typeof header === 'string') problems.add(header);
    else {
      accepted++;
      same(t, encodeHeader(header), bytes.subarray(0, HEADER_BYTES), `round ${round}`);
    }
  }
  t.true(accepted > 0);
  t.deepEqual([...problems].sort(), ['class', 'counter', 'kind', 'magic', 'short', 'version']);
});
