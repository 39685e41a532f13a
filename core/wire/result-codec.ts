/**
 * Encodes a cached operation result, for responses and in snapshots.
 *
 *   answer := code u8, reason varint (its index in REASONS), value varint, ttlMs varint
 *             with 128 in the code: then results (count varint, each signed)
 *   signed := negative flag, absolute varint
 *
 * Invariants:
 * - A result has exactly one encoding, so a retried request gets identical bytes.
 * - A result has at most RESULT_BYTES_MAX bytes, excluding a transaction's `results`.
 * - REASONS is append-only.
 */

import { assert } from '../base/assert.ts';
import type { Reader, Writer } from '../base/bytes.ts';
import { isCode, REASONS, type Reason } from '../base/codes.ts';
import { DECODED_BATCH_WRITES_MAX, RESULT_BYTES_MAX } from '../base/limits.ts';
import type { OperationResult } from '../state-machine/commands.ts';
import { type Codec, SIGNED } from './codec.ts';

const REASON_INDEX: ReadonlyMap<Reason, number> = new Map(REASONS.map((reason, index) => [reason, index]));

export function encodeReason(writer: Writer, reason: Reason): void {
  const index = REASON_INDEX.get(reason);
  assert(index !== undefined, () => `reason ${reason} is not in REASONS`);
  writer.varint(index);
}

export function decodeReason(reader: Reader): Reason {
  const index = reader.varint();
  return REASONS[index] ?? reader.fail(`unknown reason ${index}`);
}

export function encodeResult(writer: Writer, answer: OperationResult): void {
  const sizeBefore = writer.size;
  const { results } = answer;
  writer.u8(results === undefined ? answer.code : answer.code | HAS_RESULTS);
  encodeReason(writer, answer.reason);
  writer.varint(answer.value).varint(answer.ttlMs);
  assert(
    writer.size - sizeBefore <= RESULT_BYTES_MAX,
    () => `a result of ${writer.size - sizeBefore} bytes is too large`,
  );
  if (results !== undefined) writer.list(results, (result) => SIGNED.write(writer, result));
}

/** A flag in the code byte: a list of transaction results follows. */
const HAS_RESULTS = 0x80;

export function decodeResult(reader: Reader): OperationResult {
  const codeByte = reader.u8();
  const code = codeByte & ~HAS_RESULTS;
  if (!isCode(code)) return reader.fail(`unknown code ${code}`);
  const answer = { code, reason: decodeReason(reader), value: reader.varint(), ttlMs: reader.varint() };
  if (codeByte === code) return answer;
  return { ...answer, results: reader.list(DECODED_BATCH_WRITES_MAX, () => SIGNED.read(reader)) };
}

export const RESULT: Codec<OperationResult> = { write: encodeResult, read: decodeResult };
