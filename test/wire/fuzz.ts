// The properties that every decoder must satisfy on corrupt input.

import type { ExecutionContext } from 'ava';
import { concatBytes, type Decoded } from '#core/base/bytes.ts';
import { Prng } from '#core/base/prng.ts';
import { mutated } from '../support/arbitrary.ts';
import { same } from '../support/same.ts';

export interface Fuzzing<Value> {
  readonly seed: number;
  readonly rounds: number;
  /** Returns valid bytes, which are then mutated. */
  sample(prng: Prng): Uint8Array;
  decode(bytes: Uint8Array): Decoded<Value>;
  encode(value: Value): Uint8Array;
  /** The encoder leaves out optional fields at the end that are false, so it may drop trailing zeros. */
  readonly dropsTrailingZeros?: boolean;
  /** The codec replaces what other versions cannot read, so the bytes are stable only after one round trip. */
  readonly replacesUnknown?: boolean;
}

/**
 * Asserts that the decoder never throws, names a problem when it refuses, and accepts only bytes that the encoder would
 * have written. The mutated inputs must produce both outcomes, or the run proves nothing.
 */
export function fuzzDecoder<Value>(t: ExecutionContext, fuzzing: Fuzzing<Value>): void {
  const {
    seed,
    rounds,
    sample,
    decode,
    encode,
    dropsTrailingZeros = false,
    replacesUnknown = false,
  } = fuzzing;
  const prng = new Prng(seed);
  const problems = new Set<string>();
  let accepted = 0;
  for (let round = 0; round < rounds; round++) {
    const valid = sample(prng);
    const bytes = mutated(prng, valid);
    const decoded = decode(bytes);
    if (!decoded.ok) {
      problems.add(decoded.problem);
      continue;
    }
    if (Buffer.compare(bytes, valid) !== 0) accepted++;
    const again = encode(decoded.value);
    const dropped = dropsTrailingZeros ? Math.max(0, bytes.length - again.length) : 0;
    if (replacesUnknown) {
      const second = decode(again);
      same(t, second.ok ? encode(second.value) : second.problem, again, `round ${round}`);
      continue;
    }
    same(t, concatBytes([again, new Uint8Array(dropped)]), bytes, `round ${round}`);
  }
  t.true(accepted > 0, 'some changed bytes are still valid');
  t.true(problems.size > 1, 'the decoder refuses for several reasons');
  t.true(
    [...problems].every((problem) => problem.length > 0),
    'each refusal names its problem',
  );
}
