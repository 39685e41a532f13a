/**
 * The errors that the library throws. Each message says what was tried, with which values, what came back, and whether
 * the operation may have happened. If a server sent a code, the error carries it.
 *
 * There is one class for each decision that a caller has to take:
 *
 *   UsageError            correct the program: nothing was sent
 *   UnavailableError      ask again later: nothing has happened, and nothing is wrong with the request
 *   RefusedError          the answer stays no until something changes: nothing has happened; `reason` says why
 *   UnknownOutcomeError   check the present state before you ask again: the operation may have happened
 *   LockLostError         stop using what the lock protects
 */

import { CODES, type Code, codeRow, type Reason } from './codes.ts';
import { escapeControls } from './printable.ts';

export class BrambleError extends Error {
  override readonly name: string = 'BrambleError';
  /** The server's code, or null if no server answered. */
  readonly code: Code | null;
  readonly reason: Reason;
  /** True if the operation certainly did not happen; false if it may have. */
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

/** `instanceof BrambleError` is also true for a SuppressedError that tells of a lost lock (`takesAfterLoss`). */
Object.defineProperty(BrambleError, Symbol.hasInstance, {
  // The classes below inherit this function.
  value(this: typeof BrambleError, value: unknown): boolean {
    return isInstance(this, value) || (this === BrambleError && takesAfterLoss(value));
  },
});

/**
 * The operation cannot be done now, and nothing was begun. The caller may ask the same again later.
 *
 * Every UnreachableError is an UnavailableError. So is every RefusedError of a server that is busy, full or about to
 * stop, though its own class stays RefusedError.
 */
export class UnavailableError extends BrambleError {
  override readonly name: string = 'UnavailableError';

  static override [Symbol.hasInstance](value: unknown): boolean {
    if (isInstance(UnavailableError, value)) return true;
    return value instanceof RefusedError && value.code === CODES.unavailable;
  }
}

/** A server answered with a code other than 0: the operation did not happen. */
export class RefusedError extends BrambleError {
  override readonly name = 'RefusedError';
  /** True if the operation needed a lock that the caller has lost. The error is then a LockLostError, too. */
  isLockLost = false;
  constructor(message: string, code: Code, reason: Reason) {
    super(`${message} (code ${code}: ${codeRow(code).meaning})`, { code, reason, definite: true });
  }
}

/** The request was sent, but no answer came in time. The operation may or may not have happened. */
export class UnknownOutcomeError extends BrambleError {
  override readonly name = 'UnknownOutcomeError';
  constructor(message: string) {
    super(message, { code: null, definite: false });
  }
}

/** The client could reach no server, or no leader. Nothing was begun. */
export class UnreachableError extends UnavailableError {
  static override [Symbol.hasInstance](value: unknown): value is UnreachableError {
    return isInstance(UnreachableError, value);
  }

  override readonly name = 'UnreachableError';
  constructor(message: string) {
    super(message, { code: null, definite: true });
  }
}

/** The caller no longer holds the lock: its lease passed the holder's deadline, or a server said so. */
export class LockLostError extends BrambleError {
  override readonly name = 'LockLostError';
  constructor(message: string) {
    super(message, { code: 2, definite: true });
  }

  /**
   * Also true for two other errors:
   * - the RefusedError that revealed the loss
   * - a SuppressedError that tells of a lost lock (`takesAfterLoss`)
   */
  static override [Symbol.hasInstance](value: unknown): value is LockLostError {
    return isLoss(value) || takesAfterLoss(value);
  }
}

/** The usual `instanceof`, without the classes' own rules. */
function isInstance(type: abstract new (...args: never[]) => unknown, value: unknown): boolean {
  return Function.prototype[Symbol.hasInstance].call(type, value);
}

function isLoss(value: unknown): value is BrambleError {
  if (isInstance(LockLostError, value)) return true;
  return isInstance(RefusedError, value) && (value as RefusedError).isLockLost;
}

/**
 * When an `await using` block throws and then a disposal throws as well, JavaScript combines both into a
 * SuppressedError. That happens in a block whose work was aborted by `lock.signal`: the lock's disposal throws the
 * LockLostError.
 *
 * This function gives such an error everything that a caller expects of a LockLostError: its name, message and fields.
 * The library cannot do so earlier, since JavaScript creates the error after the library's last call. So the first
 * `instanceof` calls this function, or the first look at a field (`watchSuppressedErrors`).
 */
function takesAfterLoss(value: unknown): boolean {
  const loss = suppressedLoss(value);
  if (loss === null) return false;
  const { name, message, code, reason, definite } = loss;
  const fields = { name, message, code, reason, definite, cause: (value as Suppressing).suppressed };
  for (const [field, own] of Object.entries(fields))
    Reflect.defineProperty(value as Suppressing, field, { value: own, configurable: true, writable: true });
  return true;
}

const WATCHED = ['name', 'code', 'reason', 'definite'] as const;

/**
 * From now on a SuppressedError that tells of a lost lock has a LockLostError's fields, also if the program does not ask
 * for its class first. Every other one stays as it is. The client calls this only when the disposal of a lock fails,
 * because it changes the prototype of a class that belongs to all. Before Node 24 there is no such class: compilers use
 * a plain Error, for which only `instanceof` helps.
 */
export function watchSuppressedErrors(): void {
  const { SuppressedError } = globalThis as { SuppressedError?: { readonly prototype: object } };
  if (SuppressedError === undefined || isWatching) return;
  isWatching = true;
  for (const field of WATCHED) {
    const usual: unknown = Reflect.get(SuppressedError.prototype, field);
    Reflect.defineProperty(SuppressedError.prototype, field, {
      configurable: true,
      get(this: object): unknown {
        const loss = takesAfterLoss(this) ? suppressedLoss(this) : null;
        return loss === null ? usual : Reflect.get(loss, field);
      },
      set(this: object, value: unknown) {
        Reflect.defineProperty(this, field, { value, configurable: true, writable: true, enumerable: true });
      },
    });
  }
}

let isWatching = false;

interface Suppressing {
  /** What the disposal threw. */
  readonly error: unknown;
  /** What was thrown before. */
  readonly suppressed: unknown;
}

/** Finds the lost lock in a SuppressedError, which may hold further ones. Null if `value` is something else. */
function suppressedLoss(value: unknown): BrambleError | null {
  if (!(value instanceof Error) || !('error' in value && 'suppressed' in value)) return null;
  for (const part of [value.error, value.suppressed]) {
    const loss = isLoss(part) ? part : suppressedLoss(part);
    if (loss !== null) return loss;
  }
  return null;
}

/** An argument of the caller is wrong. Nothing was sent. */
export class UsageError extends BrambleError {
  override readonly name = 'UsageError';
  constructor(message: string, reason: Reason = 'malformed') {
    super(message, { code: 4, reason, definite: true });
  }
}

/**
 * Data that was durable is damaged. The server refuses it and names the file and the offset. A torn tail of the log is
 * no damage: the server cuts it off.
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
