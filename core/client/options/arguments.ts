/**
 * Validates arguments before a request starts, because untyped callers can pass any value. A request that cannot be
 * encoded would never get a response, and so would hold its sequence number forever.
 */

import { utf8 } from '../../base/bytes.ts';
import type { Reason } from '../../base/codes.ts';
import { UsageError } from '../../base/errors.ts';
import { excerpt } from '../../base/excerpt.ts';
import {
  IDEMPOTENCY_KEY_PATTERN,
  KEY_PATTERN,
  LOCK_NAME_PATTERN,
  NAME_BYTES_MAX,
  NAME_PATTERN,
  RECORD_BYTES_MAX,
  RECORD_BYTES_MIN,
  RECORD_TIME_MS_MAX,
  SLOTS_MAX,
  TTL_MAX_MS,
  VALUE_BYTES_MAX,
} from '../../base/limits.ts';
import type { LockMode, SharingMode } from '../../state-machine/commands.ts';

/** An invalid name that is long or has several lines is probably a value in the wrong place, and may be a secret. */
function withoutValue(action: string, name: unknown): string {
  const isValue = typeof name === 'string' && (name.length > NAME_BYTES_MAX || /[\r\n]./.test(name));
  return isValue ? action.replaceAll(name, () => excerpt(name)) : action;
}

export function checkLogName(name: string, action: string): void {
  if (typeof name === 'string' && NAME_PATTERN.test(name)) return;
  throw new UsageError(
    `${withoutValue(action, name)}: a name is 1 to 64 characters of A-Z a-z 0-9 . _ - and does not begin with "."`,
    'bad-name',
  );
}

export function checkLockName(name: string, action: string): void {
  if (typeof name === 'string' && LOCK_NAME_PATTERN.test(name)) return;
  throw new UsageError(
    `${withoutValue(action, name)}: a name is 1 to 64 characters of A-Z a-z 0-9 . _ - / : and does not begin with "."`,
    'bad-name',
  );
}

/** Formats a value for an error message. Strings are quoted, so that "5" does not look like a number. */
export function formatValue(value: unknown): string {
  return typeof value === 'string' ? `"${excerpt(value)}"` : String(value);
}

export function checkNonNegativeInteger(value: number, label: string, action: string): void {
  if (Number.isSafeInteger(value) && value >= 0) return;
  throw new UsageError(
    `${action}: ${label} is ${formatValue(value)}, not a non-negative integer`,
    'bad-range',
  );
}

export function checkIdempotencyKey(key: string, action: string): void {
  if (typeof key === 'string' && IDEMPOTENCY_KEY_PATTERN.test(key)) return;
  throw new UsageError(
    `${action}: an idempotency key is 1 to 255 printable ASCII characters`,
    'bad-idempotency-key',
  );
}

export function checkTtl(ttlMs: number, action: string, maxMs = TTL_MAX_MS): void {
  if (Number.isSafeInteger(ttlMs) && ttlMs >= 1 && ttlMs <= maxMs) return;
  throw new UsageError(
    `${action}: ttlMs is ${formatValue(ttlMs)}, not an integer from 1 to ${maxMs}`,
    'bad-ttl',
  );
}

export function checkWait(waitMs: number, action: string): void {
  if (typeof waitMs === 'number' && waitMs >= 0) return;
  throw new UsageError(
    `${action}: waitMs is ${formatValue(waitMs)}, not a number of milliseconds`,
    'bad-range',
  );
}

/** Validates `slots` and returns the sharing mode. A semaphore with one slot is an exclusive lock. */
export function parseSlots(
  {
    slots,
    shared,
    mode,
  }: {
    readonly slots?: number | undefined;
    readonly shared?: boolean | undefined;
    readonly mode?: LockMode | undefined;
  },
  action: string,
): Partial<SharingMode> {
  if (slots === undefined) return {};
  if (shared !== undefined || mode !== undefined)
    throw new UsageError(`${action}: slots cannot be combined with mode or shared`, 'bad-slots');
  if (!Number.isSafeInteger(slots) || slots < 1 || slots > SLOTS_MAX)
    throw new UsageError(
      `${action}: slots is ${formatValue(slots)}, not an integer from 1 to ${SLOTS_MAX}`,
      'bad-slots',
    );
  return slots === 1 ? {} : { mode: 'shared', slots };
}

export function checkMode(mode: LockMode, action: string): void {
  if (mode === 'shared' || mode === 'exclusive') return;
  throw new UsageError(`${action}: mode is "${mode}", neither "shared" nor "exclusive"`);
}

/** Validates a callback early. A non-function would otherwise throw later, where the caller cannot catch it. */
export function checkFunction(value: unknown, label: string, action: string): void {
  if (value === undefined || value === null || typeof value === 'function') return;
  throw new UsageError(`${action}: ${label} is not a function`);
}

export function checkSignal(signal: AbortSignal | undefined, action: string): void {
  if (signal === undefined || signal === null || typeof signal.throwIfAborted === 'function') return;
  throw new UsageError(`${action}: signal is not an AbortSignal`);
}

export function checkKey(key: string, action: string): void {
  if (typeof key === 'string' && KEY_PATTERN.test(key)) return;
  throw new UsageError(
    `${withoutValue(action, key)}: a key is 1 to 128 characters without [ and ], control characters and line breaks`,
    'bad-key',
  );
}

export function checkValue(value: string, action: string): void {
  const problem =
    typeof value !== 'string'
      ? 'is not a string'
      : !value.isWellFormed()
        ? 'has a lone surrogate, which UTF-8 cannot encode'
        : utf8(value).length > VALUE_BYTES_MAX
          ? `has ${utf8(value).length} bytes, more than ${VALUE_BYTES_MAX}`
          : null;
  if (problem !== null) throw new UsageError(`${action}: the value ${problem}`, 'bad-value');
}

/** Checks a record and returns its bytes. */
export function encodeRecord(data: string | Uint8Array, action: string): Uint8Array {
  if (typeof data === 'string' && !data.isWellFormed()) {
    throw new UsageError(
      `${action}: the string has a lone surrogate, which UTF-8 cannot encode; pass a Uint8Array`,
      'bad-value',
    );
  }
  const bytes = typeof data === 'string' ? utf8(data) : data;
  if (!(bytes instanceof Uint8Array)) {
    throw new UsageError(`${action}: a record is a string or a Uint8Array, not ${typeof data}`);
  }
  if (bytes.length < RECORD_BYTES_MIN || bytes.length > RECORD_BYTES_MAX) {
    throw new UsageError(
      `${action}: a record has ${RECORD_BYTES_MIN} to ${RECORD_BYTES_MAX} bytes, not ${bytes.length}`,
      'bad-size',
    );
  }
  return bytes;
}

/** As milliseconds, these are in the first months of 1970. As seconds, they are the years 2001 to 2286. */
const isInSeconds = (time: number): boolean => time >= 1e9 && time < 1e10;

/** Converts a Date or a number to milliseconds since 1970. */
export function parseTime(time: Date | number, label: string, action: string, reason: Reason): number {
  const timeMs = time instanceof Date ? time.getTime() : time;
  if (typeof timeMs !== 'number' || Number.isNaN(timeMs))
    throw new UsageError(
      `${action}: ${label} is ${formatValue(time)}, neither a valid Date nor milliseconds since 1970`,
      reason,
    );
  if (typeof time === 'number' && isInSeconds(time))
    throw new UsageError(
      `${action}: ${label} is ${time}, which as milliseconds is in 1970; multiply seconds by 1,000, or pass a Date`,
      reason,
    );
  return timeMs;
}

/** Validates the time that a writer gives its record, and returns it as the field of an append. */
export function timeField(time: Date | number | undefined, action: string): { readonly timeMs?: number } {
  if (time === undefined) return {};
  const timeMs = Math.floor(parseTime(time, 'time', action, 'bad-time'));
  if (timeMs >= 0 && timeMs <= RECORD_TIME_MS_MAX) return { timeMs };
  const text = new Date(timeMs).toJSON() ?? timeMs;
  throw new UsageError(
    `${action}: the time ${text} is ${timeMs < 0 ? 'before 1970' : 'after 9999'}`,
    'bad-time',
  );
}
