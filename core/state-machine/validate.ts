/**
 * Stateless validation of an operation: names, sizes and ranges. The server validates a request before admitting it,
 * and the machine again when applying it. If invalid input reaches the Raft log, every replica therefore rejects it
 * identically (code 4).
 */

import { unreachable } from '../base/assert.ts';
import { utf8Bytes } from '../base/bytes.ts';
import type { Reason } from '../base/codes.ts';
import {
  BATCH_RECORDS_MAX,
  BATCH_WRITES_MAX,
  COUNTER_MAX,
  IDEMPOTENCY_KEY_PATTERN,
  KEY_PATTERN,
  KEY_TTL_MAX_MS,
  LOCK_NAME_PATTERN,
  NAME_PATTERN,
  RECORD_BYTES_MAX,
  RECORD_BYTES_MIN,
  SLOTS_MAX,
  TTL_MAX_MS,
  VALUE_BYTES_MAX,
} from '../base/limits.ts';
import { stepBytes } from '../base/step-bytes.ts';
import type {
  ClientSequence,
  Fence,
  Operation,
  Retention,
  SharingMode,
  TransactionWrite,
} from './commands.ts';

/** The nonce that identifies an attempt to open a session: 128 random bits in lower-case hexadecimal. */
export const NONCE_PATTERN = /^[0-9a-f]{32}$/;

/** Returns null if the operation is well formed. */
export function validateOperation(operation: Operation): Reason | null {
  switch (operation.type) {
    case 'acquire':
      if (!isLockName(operation.lock)) return 'bad-name';
      if (!isIntegerInRange(operation.owner, 1)) return 'malformed';
      // The lowest ttl depends on the session's profile. The leader raises a lower one before it proposes the request.
      if (!isIntegerInRange(operation.ttlMs, 1, TTL_MAX_MS)) return 'bad-ttl';
      if (operation.slots !== undefined && !isSemaphore(operation)) return 'bad-slots';
      return isIntegerInRange(operation.resendMs, 1, TTL_MAX_MS) ? null : 'bad-ttl';
    case 'cancel':
      if (!isLockName(operation.lock)) return 'bad-name';
      return isIntegerInRange(operation.owner, 1) ? null : 'malformed';
    case 'cancel-acquire':
      if (!isLockName(operation.lock)) return 'bad-name';
      return [operation.owner, operation.sequence].every((number) => isIntegerInRange(number, 1)) &&
        isIntegerInRange(operation.slot, 0)
        ? null
        : 'malformed';
    case 'release':
      if (!isLockName(operation.lock)) return 'bad-name';
      return isIntegerInRange(operation.owner, 1) && isIntegerInRange(operation.token, 0)
        ? null
        : 'malformed';
    case 'force-release':
      return isLockName(operation.lock) ? null : 'bad-name';
    case 'append': {
      if (!isName(operation.log)) return 'bad-name';
      const reason = operation.fence === null ? null : validateFence(operation.fence);
      if (reason !== null) return reason;
      return isIntegerInRange(operation.data.length, RECORD_BYTES_MIN, RECORD_BYTES_MAX) ? null : 'bad-size';
    }
    case 'keep-log':
      if (!isName(operation.log)) return 'bad-name';
      return isRetention(operation.keep) ? null : 'bad-keep';
    case 'create-log':
      if (!isName(operation.log)) return 'bad-name';
      if (!isRetention(operation.keep ?? {})) return 'bad-keep';
      return operation.guard === null || isLockName(operation.guard) ? null : 'bad-name';
    case 'delete-log':
      return isName(operation.log) ? null : 'bad-name';
    case 'trim-log':
      if (!isName(operation.log)) return 'bad-name';
      return isIntegerInRange(operation.before, 0) ? null : 'bad-range';
    case 'kv-put':
      if (!isKey(operation.key)) return 'bad-key';
      return isValue(operation.value) ? null : 'bad-value';
    case 'kv-delete':
      return isKey(operation.key) ? null : 'bad-key';
    case 'kv-cas':
      if (!isKey(operation.key)) return 'bad-key';
      if (operation.expect !== null && !isValue(operation.expect)) return 'bad-value';
      return isValue(operation.value) ? null : 'bad-value';
    case 'fenced':
      return validateFence(operation.fence) ?? validateOperation(operation.operation);
    case 'if-held':
      return operation.tokens.map(validateFence).find(Boolean) ?? validateOperation(operation.operation);
    case 'batch':
      return (
        validateWrites(operation.writes) ?? (operation.fence === null ? null : validateFence(operation.fence))
      );
    case 'once':
      if (!isIdempotencyKey(operation.key)) return 'bad-idempotency-key';
      return validateOperation(operation.operation);
    // The leader that executes the change validates it.
    case 'administer':
    case 'new-client-id':
    case 'close-session':
      return null;
    default:
      return unreachable(operation);
  }
}

function isIdempotencyKey(key: string | ClientSequence): boolean {
  return typeof key === 'string' ? IDEMPOTENCY_KEY_PATTERN.test(key) : isIntegerInRange(key.sequence, 1);
}

function isRetention({ bytes = 1, ageMs = 1 }: Retention): boolean {
  return isIntegerInRange(bytes, 1) && isIntegerInRange(ageMs, 1);
}

function isSemaphore({ mode, slots = 0 }: SharingMode): boolean {
  return mode === 'shared' && isIntegerInRange(slots, 2, SLOTS_MAX);
}

function validateWrites(writes: readonly TransactionWrite[]): Reason | null {
  if (!isIntegerInRange(writes.length, 1, BATCH_WRITES_MAX)) return 'bad-size';
  if (writes.reduce((count, write) => count + recordCount(write), 0) > BATCH_RECORDS_MAX) return 'bad-size';
  if (writes.reduce((bytes, write) => bytes + stepBytes(write), 0) > RECORD_BYTES_MAX) return 'bad-size';
  for (const write of writes) {
    const reason = validateWrite(write);
    if (reason !== null) return reason;
  }
  return null;
}

const recordCount = (write: TransactionWrite): number =>
  write.type === 'append-many' ? write.records.length : Number(write.type === 'append');

function validateWrite(write: TransactionWrite): Reason | null {
  switch (write.type) {
    case 'append':
      return validateOperation({ ...write, fence: null });
    case 'append-many': {
      if (!isName(write.log)) return 'bad-name';
      if (write.times !== undefined && write.times.length !== write.records.length) return 'malformed';
      const hasNoEmptyRecord = write.records.every(({ length }) => length >= RECORD_BYTES_MIN);
      return write.records.length > 0 && hasNoEmptyRecord ? null : 'bad-size';
    }
    case 'read-clock':
      return null;
    case 'kv-add':
      if (!isKey(write.key)) return 'bad-key';
      return isIntegerInRange(write.by, -COUNTER_MAX) ? null : 'number-too-large';
    case 'kv-bind':
      return isKey(write.key) ? null : 'bad-key';
    case 'kv-expire':
      if (!isKey(write.key)) return 'bad-key';
      return isIntegerInRange(write.ttlMs, 1, KEY_TTL_MAX_MS) ? null : 'bad-ttl';
    case 'kv-check':
      if (!isKey(write.key)) return 'bad-key';
      return isIntegerInRange(write.revision, 0) ? null : 'malformed';
    default:
      return validateOperation(write);
  }
}

function validateFence({ lock, token }: Fence): Reason | null {
  if (!isLockName(lock)) return 'bad-name';
  return isIntegerInRange(token, 0) ? null : 'malformed';
}

export function isName(name: string): boolean {
  return NAME_PATTERN.test(name);
}

function isLockName(name: string): boolean {
  return LOCK_NAME_PATTERN.test(name);
}

function isKey(key: string): boolean {
  return KEY_PATTERN.test(key);
}

/** A lone surrogate has no UTF-8 encoding, so it would not survive a snapshot unchanged. */
function isValue(value: string): boolean {
  if (value.length > VALUE_BYTES_MAX) return false;
  return value.isWellFormed() && utf8Bytes(value) <= VALUE_BYTES_MAX;
}

function isIntegerInRange(value: number, low: number, high = COUNTER_MAX): boolean {
  return Number.isSafeInteger(value) && value >= low && value <= high;
}
