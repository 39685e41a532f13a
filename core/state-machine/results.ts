/** Constructors for an operation's result: success with a value, or rejection with a code and a reason. */

import { CODES, type Code, type Reason } from '../base/codes.ts';
import type { OperationResult } from './commands.ts';

export function done(value = 0, ttlMs = 0): OperationResult {
  return { code: CODES.done, reason: 'none', value, ttlMs };
}

export function refused(code: Code, reason: Reason, value = 0): OperationResult {
  return { code, reason, value, ttlMs: 0 };
}
