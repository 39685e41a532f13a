/**
 * Estimates how long clients have waited for a lock. The servers store no times, so a wait is as old as its first
 * observation. Queues are FIFO, which distinguishes a client that still waits from one that got the lock between two
 * observations and has queued again. No IO.
 */

import type { LockView } from '../api.ts';
import type { ListedLock } from '../console-api.ts';

/** After a longer gap between observations, a wait may have begun at any time in the gap. */
const OBSERVATION_GAP_MS = 5_000;
/** How much older than the previous one an observation can be. */
const LATE_MS_MAX = 2_000;
/** A queue is forgotten after it has been outside the observed locks for this long. */
const RETENTION_MS = 60_000;

interface Wait {
  readonly session: number;
  readonly sinceMs: number;
  readonly isLowerBound: boolean;
}

interface Queue {
  readonly waits: readonly Wait[];
  /** The highest token among the holders. */
  readonly token: number;
  /** Whether the observation included every waiter. */
  readonly isComplete: boolean;
  readonly observedAtMs: number;
}

export class WaiterAges {
  readonly #queues = new Map<string, Queue>();
  /** When a list of all locks was last observed. A lock without an entry had no waiters then. */
  #completeAtMs = Number.NEGATIVE_INFINITY;

  /** Observes a list of locks. `isComplete` means that no other lock has waiters. */
  observeAll(locks: readonly LockView[], isComplete: boolean, nowMs: number): void {
    for (const lock of locks) this.observe(lock, nowMs);
    const names = new Set(locks.map(({ name }) => name));
    for (const [name, { observedAtMs }] of this.#queues) {
      if (isComplete ? !names.has(name) : nowMs - observedAtMs > RETENTION_MS) this.#queues.delete(name);
    }
    if (isComplete) this.#completeAtMs = nowMs;
  }

  /** Observes one lock, and returns its queue with ages. */
  observe({ name, holders, waiters, queue }: LockView, nowMs: number): ListedLock['queue'] {
    const previous = this.#queues.get(name) ?? {
      waits: [],
      token: 0,
      isComplete: true,
      observedAtMs: this.#completeAtMs,
    };
    const isLowerBound = !previous.isComplete || nowMs - previous.observedAtMs > OBSERVATION_GAP_MS;
    const sessions = previous.waits.map(({ session }) => session);
    let next = servedCount(previous, holders);
    const waits = queue.map(({ session }): Wait => {
      const at = sessions.indexOf(session, next);
      if (at !== -1) next = at + 1;
      return previous.waits[at] ?? { session, sinceMs: nowMs, isLowerBound };
    });
    const token = holders.reduce((highest, holder) => Math.max(highest, holder.token), 0);
    // Observations have two sources, so an older one can arrive late.
    const isLate = token < previous.token && nowMs - previous.observedAtMs <= LATE_MS_MAX;
    if (!isLate) {
      // Keep the waiters beyond the end of a truncated queue.
      const known = [...waits, ...previous.waits.slice(next)].slice(0, waiters);
      this.#queues.set(name, {
        waits: known,
        token,
        isComplete: known.length === waiters,
        observedAtMs: nowMs,
      });
    }
    return queue.map((waiter, at) => {
      const wait = waits[at] as Wait;
      return {
        ...waiter,
        age: { ms: Math.max(0, Math.round(nowMs - wait.sinceMs)), isLowerBound: wait.isLowerBound },
      };
    });
  }
}

/** How many of the earlier waiters have left the queue: all up to the newest holder, or all if it was not among them. */
function servedCount({ waits, token }: Queue, holders: LockView['holders']): number {
  const newest = holders.filter((holder) => holder.token > token).toSorted((a, b) => b.token - a.token)[0];
  if (newest === undefined) return 0;
  return waits.findIndex(({ session }) => session === newest.session) + 1 || waits.length;
}
