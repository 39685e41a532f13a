// Keeps a lock in the list for a moment after its release. A lock that passes from client to client many times a
// second is often free when an agent looks.

import type { ClusterView, LockView } from '../../agent/api.ts';
import { knowsLocks } from './summary.ts';

/** A lock stays in the list for this long after its release. Otherwise the page would jump with every look. */
const KEPT_MS = 5_000;

export class RecentLocks {
  readonly #heldAt = new Map<string, number>();

  /**
   * The locks that are held or were held a moment ago, the first `max` by name. A view contains at most `max`
   * locks, so it does not tell whether locks with later names are free.
   */
  of(view: ClusterView, nowMs: number, max: number): readonly LockView[] {
    const { locks } = view;
    // If the view does not contain the locks, the page cannot tell whether they are free.
    if (!knowsLocks(view)) this.#heldAt.clear();
    for (const { name } of locks) this.#heldAt.set(name, nowMs);
    for (const [name, atMs] of this.#heldAt) if (nowMs - atMs > KEPT_MS) this.#heldAt.delete(name);
    const held = new Set(locks.map(({ name }) => name));
    const free = [...this.#heldAt.keys()]
      .filter((name) => !held.has(name))
      .map((name): LockView => ({ name, mode: 'exclusive', holders: [], waiters: 0 }));
    return [...locks, ...free].sort((left, right) => (left.name < right.name ? -1 : 1)).slice(0, max);
  }
}
