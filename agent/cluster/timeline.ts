/** Numbers the cluster's events and retains the most recent ones. No IO. */

import type { FaultView, StaleHolderView, StallView, TimelineEvent, TimelineEventKind } from '../api.ts';

/** An event that has no id or time yet. */
export interface EventDetails {
  readonly kind: TimelineEventKind;
  readonly node: string | null;
  readonly text: string;
  readonly fault?: FaultView;
  readonly late?: StaleHolderView;
  readonly standstill?: StallView;
}

/** How many events are retained for clients that connect late or reconnect. */
const EVENTS_MAX = 500;
/** A looping client can flood these kinds. They are retained separately so that they cannot evict the others. */
const FREQUENT_KINDS: readonly TimelineEventKind[] = [
  'append-refused',
  'lease-expired',
  'node-lost',
  'node-back',
];

interface StoredEvent {
  readonly id: number;
  readonly at: number;
  readonly event: EventDetails;
}

const isFrequent = ({ event: { kind } }: StoredEvent): boolean => FREQUENT_KINDS.includes(kind);

export class Timeline {
  readonly #now: () => number;
  /** The most recent events of FREQUENT_KINDS, and those of all other kinds. Both lists are oldest first. */
  #frequent: readonly StoredEvent[] = [];
  #infrequent: readonly StoredEvent[] = [];
  #nextId = 1;

  constructor(now: () => number) {
    this.#now = now;
  }

  add(items: readonly EventDetails[]): TimelineEvent[] {
    if (items.length === 0) return [];
    const added = items.map((event) => ({ id: this.#nextId++, at: this.#now(), event }));
    this.#frequent = [...this.#frequent, ...added.filter(isFrequent)].slice(-EVENTS_MAX);
    this.#infrequent = [...this.#infrequent, ...added.filter((entry) => !isFrequent(entry))].slice(
      -EVENTS_MAX,
    );
    return added.map((entry) => this.#toEvent(entry));
  }

  /** Returns the events after `id`. An id that has not been issued yet predates a restart, so it yields all events. */
  after(id: number): TimelineEvent[] {
    const from = id >= this.#nextId ? 0 : id;
    return [...this.#frequent, ...this.#infrequent]
      .filter((entry) => entry.id > from)
      .sort((entry, other) => entry.id - other.id)
      .map((entry) => this.#toEvent(entry));
  }

  #toEvent({ id, at, event: details }: StoredEvent): TimelineEvent {
    return { id, ...details, msAgo: Math.round(this.#now() - at) };
  }
}
