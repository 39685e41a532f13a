/**
 * The errors that the library throws. Each message names the action, its values, the result, and whether the operation
 * may have taken effect. If a server sent a code, the error carries it.
 *
 * There is one class for each way in which a caller must react:
 *
 *   UsageError            fix the program: nothing was sent
 *   UnavailableError      retry later: the request is valid and was not executed
 *   RefusedError          a retry fails until the state changes: the request was not executed; `reason` says why
 *   UnknownOutcomeError   check the current state before retrying: the operation may have taken effect
 *   LockLostError         stop using the resource that the lock protects
 */

import { CODES, type Code, codeRow, type Reason } from './codes.ts';
import { escapeControls } from './printable.ts';

/** The base class of the client's errors. */
export class BrambleError extends Error {
  override readonly name: string = 'BrambleError';
  /** The server's return code, or null if no server responded. */
  readonly code: Code | null;
  /** The specific cause of a refusal, or 'none'. */
  readonly reason: Reason;
  /** True if the operation definitely did not take effect; false if it may have. */
  readonly definite: boolean;
  constructor(
    message: string,
    options: { code: Code | null; reason?: Reason; definite: boolean; cause?: unknown },
  ) {
    // Messages quote names and keys, and programs print and log them.
    super(escapeControls(message), options.cause === undefined ? undefined : { cause: options.cause });
    this.code = options.code;
    this.reason = options.reason ?? 'none';
    this.definite = options.definite;
  }
}

/** `instanceof BrambleError` is also true for a SuppressedError that wraps a lost lock (`adoptLockLoss`). */
Object.defineProperty(BrambleError, Symbol.hasInstance, {
  // The classes below inherit this function.
  value(this: typeof BrambleError, value: unknown): boolean {
    return isInstance(this, value) || (this === BrambleError && adoptLockLoss(value));
  },
});

/**
 * The cluster is temporarily unavailable, and the request was not executed. The caller may retry later.
 *
 * `instanceof UnavailableError` is true for every UnreachableError, and for every RefusedError from a server that is
 * busy, full or shutting down.
 */
export class UnavailableError extends BrambleError {
  override readonly name: string = 'UnavailableError';

  static override [Symbol.hasInstance](value: unknown): boolean {
    if (isInstance(UnavailableError, value)) return true;
    return value instanceof RefusedError && value.code === CODES.unavailable;
  }
}

/** The offsets of records that are damaged on every server: from `from` up to, but not including, `to`. */
export interface LostRecords {
  readonly from: number;
  readonly to: number;
}

/** A server responded with a nonzero code. The operation did not take effect. */
export class RefusedError extends BrambleError {
  override readonly name = 'RefusedError';
  /** True if the operation needed a lock that the caller has lost. The error is then a LockLostError, too. */
  isLockLost = false;
  /** With the reason `records-lost`: which records. A reader can continue at `lost.to`. */
  declare readonly lost?: LostRecords;
  constructor(message: string, code: Code, reason: Reason) {
    super(`${message} (code ${code}: ${codeRow(code).meaning})`, { code, reason, definite: true });
    accounts.set(this, message);
  }
}

/** The request was sent, but no response arrived in time. The operation may or may not have taken effect. */
export class UnknownOutcomeError extends BrambleError {
  override readonly name = 'UnknownOutcomeError';
  constructor(message: string) {
    super(message, { code: null, definite: false });
  }
}

/** The client could not reach a server or a leader. The request was not executed. */
export class UnreachableError extends UnavailableError {
  static override [Symbol.hasInstance](value: unknown): value is UnreachableError {
    return isInstance(UnreachableError, value);
  }

  override readonly name = 'UnreachableError';
  constructor(message: string) {
    super(message, { code: null, definite: true });
  }
}

/** The caller no longer holds the lock: its deadline has passed, or a server reported the loss. */
export class LockLostError extends BrambleError {
  override readonly name = 'LockLostError';
  constructor(message: string) {
    super(message, { code: 2, definite: true });
  }

  /**
   * Also true for two other errors:
   * - the RefusedError that revealed the loss
   * - a SuppressedError that wraps a LockLostError
   */
  static override [Symbol.hasInstance](value: unknown): value is LockLostError {
    return isLockLoss(value) || adoptLockLoss(value);
  }
}

/** The standard `instanceof` check, which ignores the `Symbol.hasInstance` overrides in this file. */
function isInstance(type: abstract new (...args: never[]) => unknown, value: unknown): boolean {
  return Function.prototype[Symbol.hasInstance].call(type, value);
}

function isLockLoss(value: unknown): value is BrambleError {
  if (isInstance(LockLostError, value)) return true;
  return isInstance(RefusedError, value) && (value as RefusedError).isLockLost;
}

/**
 * When an `await using` block throws and its disposal throws as well, JavaScript combines both into a SuppressedError.
 * That happens when `lock.signal` aborts the block's work, because the disposal throws the LockLostError.
 *
 * This function copies the LockLostError's name, message and fields to such an error. The library cannot do so earlier,
 * because JavaScript creates the error after the library's last call. So the first `instanceof` or the first field
 * access (`watchSuppressedErrors`) calls this function.
 */
function adoptLockLoss(value: unknown): boolean {
  const loss = suppressedLoss(value);
  if (loss === null) return false;
  const { name, message, code, reason, definite } = loss;
  const fields = { name, message, code, reason, definite, cause: (value as SuppressedErrorLike).suppressed };
  for (const [field, fieldValue] of Object.entries(fields))
    Reflect.defineProperty(value as SuppressedErrorLike, field, {
      value: fieldValue,
      configurable: true,
      writable: true,
    });
  return true;
}

const FORWARDED_FIELDS = ['name', 'code', 'reason', 'definite'] as const;

/**
 * Makes a SuppressedError that wraps a lost lock expose the LockLostError's fields, even without a prior `instanceof`.
 * Other SuppressedErrors are unaffected. Because this patches a global prototype, the client calls it only when the
 * disposal of a lock fails. Safari, in which the playground runs the client, may lack the class.
 */
export function watchSuppressedErrors(): void {
  const { SuppressedError } = globalThis as { SuppressedError?: { readonly prototype: object } };
  if (SuppressedError === undefined || isPrototypePatched) return;
  isPrototypePatched = true;
  for (const field of FORWARDED_FIELDS) {
    const original: unknown = Reflect.get(SuppressedError.prototype, field);
    Reflect.defineProperty(SuppressedError.prototype, field, {
      configurable: true,
      get(this: object): unknown {
        const loss = adoptLockLoss(this) ? suppressedLoss(this) : null;
        return loss === null ? original : Reflect.get(loss, field);
      },
      set(this: object, value: unknown) {
        Reflect.defineProperty(this, field, { value, configurable: true, writable: true, enumerable: true });
      },
    });
  }
}

let isPrototypePatched = false;

interface SuppressedErrorLike {
  /** What the disposal threw. */
  readonly error: unknown;
  /** What the `await using` block threw before the disposal. */
  readonly suppressed: unknown;
}

/** Finds the LockLostError in a possibly nested SuppressedError. Returns null if there is none. */
function suppressedLoss(value: unknown): BrambleError | null {
  if (!(value instanceof Error) || !('error' in value && 'suppressed' in value)) return null;
  for (const part of [value.error, value.suppressed]) {
    const loss = isLockLoss(part) ? part : suppressedLoss(part);
    if (loss !== null) return loss;
  }
  return null;
}

/** An argument is invalid. Nothing was sent. */
export class UsageError extends BrambleError {
  override readonly name = 'UsageError';
  constructor(message: string, reason: Reason = 'malformed') {
    super(message, { code: 4, reason, definite: true });
  }
}

/** The messages of definite errors, without their claim that the request had no effect. */
const accounts = new WeakMap<BrambleError, string>();

/** The part of a message that also holds if an earlier attempt may have taken effect. */
export const accountOf = (error: BrambleError): string => accounts.get(error) ?? error.message;

/** Creates an error whose message says that the request was not executed. */
export function notExecuted<Definite extends BrambleError>(
  create: (message: string) => Definite,
  account: string,
  hint = '',
): Definite {
  const error = create(`${account}; the request was not executed${hint}`);
  accounts.set(error, account + hint);
  return error;
}

const lateUses = new WeakSet<UsageError>();

/** For a call on a closed client or a released lock. Users know it as a plain UsageError, so it is no subclass. */
export function lateUseError(message: string): UsageError {
  const error = new UsageError(message);
  lateUses.add(error);
  return error;
}

/** Whether the call was valid, but came after the end of its client or its lock. */
export const isLateUse = (error: UsageError): boolean => lateUses.has(error);

/**
 * Durable data is corrupt. The server refuses to use it, and reports the file and offset. A torn tail of the
 * write-ahead log is not corruption: the server truncates it.
 */
export class DamageError extends Error {
  override readonly name = 'DamageError';
  readonly file: string;
  readonly offset: number;
  constructor(problem: string, file: string, offset: number) {
    super(`${file} is damaged at offset ${offset}: ${problem}`);
    this.file = file;
    this.offset = offset;
  }
}

/** The records [from, to) of a log are not intact on this disk. */
export class DamagedRecordsError extends DamageError {
  readonly from: number;
  readonly to: number;
  /** True if no member has an intact copy. Otherwise a repair may still bring them back. */
  readonly isLost: boolean;

  constructor(
    cause: DamageError,
    range: { readonly from: number; readonly to: number; readonly isLost?: boolean },
  ) {
    super('', cause.file, cause.offset);
    this.message = cause.message;
    this.from = range.from;
    this.to = range.to;
    this.isLost = range.isLost ?? false;
  }
}
