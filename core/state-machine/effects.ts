/** The effects of a command while it is being applied. They have the shape of Effects, but can still grow. */

import type { Effects } from './commands.ts';

type Growing<T> = { -readonly [K in keyof T]: T[K] extends readonly (infer Item)[] ? Item[] : T[K] };

export type EffectsDraft = Growing<Effects>;

export function noEffects(): EffectsDraft {
  return {
    answers: [],
    executed: false,
    opened: null,
    openRefused: 'none',
    granted: [],
    ended: [],
    queued: [],
    unqueued: [],
    endedSessions: [],
    endedLeases: [],
    files: [],
    changedLogs: [],
    kvChanges: [],
    bound: [],
    refusedLate: false,
  };
}
