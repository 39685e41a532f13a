/** What applying a command produces: its effects, and the result of its operation. */

import { CODES, type Code, type Reason } from '../base/codes.ts';
import type { Effects, OperationResult } from './commands.ts';

type Appendable<T> = { -readonly [K in keyof T]: T[K] extends readonly (infer Item)[] ? Item[] : T[K] };

/** A mutable form of Effects, which collects the effects while a command is applied. */
export type EffectsDraft = Appendable<Effects>;

export function emptyEffects(): EffectsDraft {
  return {
    answers: [],
    executed: false,
    opened: null,
    openRefused: 'none',
    granted: [],
    ended: [],
    queued: [],
    dequeued: [],
    endedSessions: [],
    endedLeases: [],
    files: [],
    changedLogs: [],
    kvChanges: [],
    bound: [],
    hasStaleToken: false,
  };
}

/** A result is a success with a value, or a rejection with a code and a reason. */
export function done(value = 0, ttlMs = 0): OperationResult {
  return { code: CODES.done, reason: 'none', value, ttlMs };
}

export function refused(code: Code, reason: Reason, value = 0): OperationResult {
  return { code, reason, value, ttlMs: 0 };
}
