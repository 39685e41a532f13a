// The encoding of operations and cached results.

import test from 'ava';
import { decode, Writer } from '#core/base/bytes.ts';
import { CODE_TABLE, REASONS } from '#core/base/codes.ts';
import {
  COUNTER_MAX,
  DECODED_NAME_BYTES_MAX,
  DECODED_VALUE_BYTES_MAX,
  RECORD_BYTES_MAX,
  RESULT_BYTES_MAX,
} from '#core/base/limits.ts';
import { Prng } from '#core/base/prng.ts';
import type { Operation, OperationResult } from '#core/state-machine/commands.ts';
import { OPERATION } from '#core/wire/operation-codec.ts';
import { decodeResult, encodeResult } from '#core/wire/result-codec.ts';
import { answer, OPERATION_TYPES, operation } from '../support/arbitrary.ts';
import { same } from '../support/same.ts';
import { scale } from '../support/scale.ts';
import { fuzzDecoder } from './fuzz.ts';

function bytesOf(one: Operation): Uint8Array {
  const writer = new Writer();
  OPERATION.write(writer, one);
  return writer.finish();
}

function bytesOfAnswer(one: OperationResult): Uint8Array {
  const writer = new Writer();
  encodeResult(writer, one);
  return writer.finish();
}

for (const type of OPERATION_TYPES) {
  test(`OPERATION.read: ${type} round-trips with a canonical encoding`, (t) => {
    const prng = new Prng(7);
    for (let round = 0; round < scale(2_000); round++) {
      const one = operation(prng, type);
      const bytes = bytesOf(one);
      const back = decode(bytes, OPERATION.read);
      same(t, back, { ok: true, value: one });
      if (back.ok) same(t, bytesOf(back.value), bytes);
    }
  });
}

test('OPERATION.read: mutated bytes are refused with a problem, or encode back to the same bytes', (t) => {
  fuzzDecoder(t, {
    seed: 8,
    rounds: scale(100_000),
    sample: (prng) => bytesOf(operation(prng)),
    decode: (bytes) => decode(bytes, OPERATION.read),
    encode: bytesOf,
  });
});

test('OPERATION.read: decodes names and values that are too long for the service, so that it can refuse them with a reason', (t) => {
  const name = 'n'.repeat(DECODED_NAME_BYTES_MAX);
  const value = 'v'.repeat(DECODED_VALUE_BYTES_MAX);
  const put: Operation = { type: 'kv-put', key: name, value };
  t.deepEqual(decode(bytesOf(put), OPERATION.read), { ok: true, value: put });
  const data = new Uint8Array(RECORD_BYTES_MAX + 1);
  const append: Operation = { type: 'append', log: 'a', data, fence: null };
  same(t, decode(bytesOf(append), OPERATION.read), { ok: true, value: append });
});

test('OPERATION.read: one byte beyond the hard bounds is refused', (t) => {
  const name = decode(
    bytesOf({ type: 'kv-delete', key: 'n'.repeat(DECODED_NAME_BYTES_MAX + 1) }),
    OPERATION.read,
  );
  t.false(name.ok);
  const value = decode(
    bytesOf({ type: 'kv-put', key: 'k', value: 'v'.repeat(DECODED_VALUE_BYTES_MAX + 1) }),
    OPERATION.read,
  );
  t.false(value.ok);
});

test('OPERATION.read: an unknown tag, an unknown mode and a trailing byte are refused', (t) => {
  t.false(decode(Uint8Array.of(0), OPERATION.read).ok);
  t.false(decode(Uint8Array.of(13), OPERATION.read).ok);
  const acquire = bytesOf({
    type: 'acquire',
    lock: 'a',
    owner: 1,
    mode: 'shared',
    ttlMs: 1,
    resendMs: 1,
    wait: true,
  });
  t.is(acquire[4], 1, 'the offset of the mode');
  acquire[4] = 2;
  t.false(decode(acquire, OPERATION.read).ok);
  t.false(decode(Uint8Array.of(12, 0), OPERATION.read).ok);
});

test('decodeResult: every code and reason round-trips with a canonical encoding', (t) => {
  for (const { code } of CODE_TABLE) {
    for (const reason of REASONS) {
      const one: OperationResult = { code, reason, value: COUNTER_MAX, ttlMs: COUNTER_MAX };
      const bytes = bytesOfAnswer(one);
      t.true(bytes.length <= RESULT_BYTES_MAX);
      same(t, decode(bytes, decodeResult), { ok: true, value: one });
    }
  }
});

test('decodeResult: an unknown code or reason is refused', (t) => {
  t.false(decode(Uint8Array.of(CODE_TABLE.length, 0, 0, 0), decodeResult).ok);
  t.false(decode(Uint8Array.of(0, REASONS.length, 0, 0), decodeResult).ok);
  t.true(decode(Uint8Array.of(0, REASONS.length - 1, 0, 0), decodeResult).ok);
});

test('decodeResult: mutated bytes are refused with a problem, or encode back to the same bytes', (t) => {
  fuzzDecoder(t, {
    seed: 9,
    rounds: scale(50_000),
    sample: (prng) => bytesOfAnswer(answer(prng)),
    decode: (bytes) => decode(bytes, decodeResult),
    encode: bytesOfAnswer,
  });
});
