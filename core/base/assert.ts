/**
 * Assertions, which stay on in production, and the default branch of exhaustive switches.
 *
 * A failed assertion means that the program is wrong, not its input. The process ends, and the service manager starts it
 * again from the durable state. The one exception is a client's request that has changed nothing yet: there an error
 * fails only that request (server/service/request-guard.ts), unless it comes from a `critical` section.
 */

export class AssertionError extends Error {
  override readonly name = 'AssertionError';
}

/**
 * Throws AssertionError with `message` unless `condition` holds. Check one condition in each call. Pass a message that
 * names values as a function: building the text takes longer than most conditions, and it is rarely needed.
 */
export function assert(condition: boolean, message: string | (() => string)): asserts condition {
  if (!condition) throw new AssertionError(typeof message === 'string' ? message : message());
}

/** An error that has left shared state half changed. Nothing may catch it. */
export class CriticalError extends Error {
  override readonly name = 'CriticalError';
}

/** Runs code that changes Raft's state, or what must agree with it. Any error in it becomes a CriticalError. */
export function critical<T>(work: () => T): T {
  try {
    return work();
  } catch (cause) {
    throw cause instanceof CriticalError ? cause : new CriticalError(String(cause), { cause });
  }
}

/**
 * The default branch of a switch over a union. If a case is missing, the code does not compile. If an unknown value
 * comes at run time, this throws.
 */
export function unreachable(value: never): never {
  throw new AssertionError(`unreachable: ${JSON.stringify(value)}`);
}
