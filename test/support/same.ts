// Equality of large values.

import { isDeepStrictEqual } from 'node:util';
import type { ExecutionContext } from 'ava';

/**
 * Like `t.deepEqual`, but fast. That treats each byte as a property and takes a second for a few hundred kB, so it is
 * called only to show a difference.
 */
export function same(t: ExecutionContext, actual: unknown, expected: unknown, message?: string): void {
  if (isDeepStrictEqual(actual, expected)) t.pass();
  else t.deepEqual(actual, expected, message);
}
