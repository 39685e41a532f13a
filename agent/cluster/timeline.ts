/** Numbers the cluster's events and retains the most recent ones. No IO. */

import type { FaultView, Happening, HappeningKind, LateView, StandstillView } from '../api.ts';

/** An event that has no id or time yet. */
export interface News {
  readonly kind: HappeningKind;
  readonly node: string | null;
  readonly text: string;
  readonly fault?: FaultView;
  readonly late?: LateView;
  readonly standstill?: StandstillView;
}

/** How many events are retained for clients that connect late or reconnect. */
const KEPT = 500;
/** A looping client can flood these kinds. They are retained separately so that they cannot evict the others. */
const REPEATED: readonly HappeningKind[] = ['append-refused', 'lease-expired', 'node-lost', 'node-back'];

interface Kept {
  readonly id: number;
  readonly at: number;
  readonly news: News;
}

const isRepeated = ({ news: { kind } }: Kept): boolean => REPEATED.includes(kind);

export class Timeline {
  readonly #now: () => number;
  /** The most recent events of each class, oldest first. */
  #repeated: readonly Kept[] = [];
  #lasting: readonly Kept[] = [];
  #next = 1;

  constructor(now: () => number) {
    this.#now = now;
  }

  add(items: readonly News[]): Happening[] {
    if (items.length === 0) return [];
    const added = items.map((one) => ({ id: this.#next++, at: this.#now(), news: one }));
    this.#repeated = [...this.#repeated, ...added.filter(isRepeated)].slice(-KEPT);
    this.#lasting = [...this.#lasting, ...added.filter((one) => !isRepeated(one))].slice(-KEPT);
    return added.map((one) => this.#happening(one));
  }

  /** Returns the events after `id`. An id that has not been issued yet predates a restart, so it yields all events. */
  after(id: number): Happening[] {
    const from = id >= this.#next ? 0 : id;
    return [...this.#repeated, ...this.#lasting]
      .filter((one) => one.id > from)
      .sort((one, other) => one.id - other.id)
      .map((one) => this.#happening(one));
  }

  #happening({ id, at, news: told }: Kept): Happening {
    return { id, ...told, msAgo: Math.round(this.#now() - at) };
  }
}
