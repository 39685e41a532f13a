// Keeps a released lock in the list briefly. A lock that changes holders many times per second is often free when the
// agent polls.

import type { ClusterView, LockView } from '../../../agent/api.ts';
import { hasLockData } from './server-state.ts';

/** How long a released lock stays listed. Without this, the layout would shift on every poll. */
const RETENTION_MS = 5_000;

export class RecentLocks {
  readonly #heldAt = new Map<string, number>();
  #pausable: readonly string[] = [];

  /**
   * Returns the locks whose holder the lab can pause, whether they are held or not. The lab reports none during a
   * pause, so the previous list is used then.
   */
  pausable({ scenario, locks }: ClusterView): readonly LockView[] {
    const reportedNames =
      scenario?.pausable ?? locks.filter(({ pausable }) => pausable).map(({ name }) => name);
    if (reportedNames.length > 0 || scenario === null) this.#pausable = reportedNames;
    return this.#pausable.map((name) => ({
      ...(locks.find((lock) => lock.name === name) ?? {
        name,
        mode: 'exclusive',
        holders: [],
        waiters: 0,
        queue: [],
      }),
      ...(reportedNames.includes(name) ? { pausable: true } : {}),
    }));
  }

  /**
   * The first `max` locks by name that are or were recently held. A view contains at most `max` locks, so the state of
   * locks with later names is unknown.
   */
  update(view: ClusterView, nowMs: number, locksMax: number): readonly LockView[] {
    const { locks } = view;
    // If the view has no lock data, the earlier locks must not be shown as free.
    if (!hasLockData(view)) this.#heldAt.clear();
    for (const { name } of locks) this.#heldAt.set(name, nowMs);
    for (const [name, atMs] of this.#heldAt) if (nowMs - atMs > RETENTION_MS) this.#heldAt.delete(name);
    const heldNames = new Set(locks.map(({ name }) => name));
    const releasedLocks = [...this.#heldAt.keys()]
      .filter((name) => !heldNames.has(name))
      .map((name): LockView => ({ name, mode: 'exclusive', holders: [], waiters: 0, queue: [] }));
    return [...locks, ...releasedLocks]
      .sort((left, right) => (left.name < right.name ? -1 : 1))
      .slice(0, locksMax);
  }
}
