/** A mutable form of Effects, which collects the effects while a command is applied. */

import type { Effects } from './commands.ts';

type Appendable<T> = { -readonly [K in keyof T]: T[K] extends readonly (infer Item)[] ? Item[] : T[K] };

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
