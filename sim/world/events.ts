/**
 * The simulator's event queue and global clock. Every event of a run executes here sequentially, so a seed replays the
 * run exactly.
 *
 * Invariants:
 * - Time is monotonic.
 * - Events with equal times run in creation order.
 * - Events of a dead process are dropped. Events of a paused process run when it resumes.
 * - The microtask queue is drained after each event, so the JavaScript engine does not influence the order.
 */

import type { Timer } from '../../core/base/ports.ts';

/** An interval during which a process's machine was suspended and its clock stopped. */
export interface Sleep {
  readonly fromMs: number;
  /** The end of the suspension. Equal to `fromMs` while the machine is still suspended. */
  toMs: number;
}

/** One incarnation of a process, from start to death. A restart creates a new one. */
export class Life {
  readonly name: string;
  dead = false;
  paused = false;
  isAsleep = false;
  readonly sleeps: Sleep[] = [];
  /** The CPU time spent on each datagram, in milliseconds. It also delays the process's other events. */
  datagramMs = 0;
  /** No event of this process runs before this time. */
  busyUntil = 0;
  /** Events that came due while the process was paused. A timer among them can still be cancelled. */
  readonly held: Event[] = [];
  /** Called after each event of this process. */
  afterEvent: () => void = () => {};

  constructor(name: string) {
    this.name = name;
  }
}

export interface Event extends Timer {
  at: number;
  order: number;
  readonly life: Life | null;
  run: (() => void) | null;
}

export class Events {
  /** Milliseconds since the run began. */
  now = 0;
  /** The number of events that have run. */
  count = 0;
  /** The number of events dequeued, including those that did not run. */
  taken = 0;
  /** The process of the last dequeued event, or null if the event had none. */
  latest: Life | null = null;
  readonly #settle: (() => void) | null;
  /** The event that has run but whose microtasks are still pending. */
  #unsettled: { readonly life: Life | null } | null = null;
  #order = 0;
  #heap: Event[] = [];
  /** A FIFO of events due at the current time. Most events are of this kind and bypass the heap. */
  #soon: Event[] = [];
  #soonHead = 0;
  #hash = 0x811c9dc5;
  #hash2 = 0x1b873593;

  /** `settle` drains the microtask queue. If it is null, the caller drains it after each step and calls `finish`. */
  constructor(settle: (() => void) | null) {
    this.#settle = settle;
  }

  /** Mixes a number into the trace hash. */
  note(value: number): void {
    this.#hash = Math.imul(this.#hash ^ (value | 0), 0x01000193);
    this.#hash2 = (Math.imul(this.#hash2 ^ this.#hash, 0x85ebca6b) + (this.#hash >>> 15)) | 0;
  }

  /** A hash of everything that has happened so far, as 16 hexadecimal digits. */
  get trace(): string {
    return [this.#hash, this.#hash2].map((half) => (half >>> 0).toString(16).padStart(8, '0')).join('');
  }

  /** The number of timers that have neither run nor been cancelled. */
  get timers(): number {
    return this.#heap.filter(({ run }) => run !== null).length;
  }

  /** Schedules `run` after `delayMs` in the process `life`, or outside any process if `life` is null. */
  after(delayMs: number, life: Life | null, run: () => void): Timer {
    return this.at(this.now + Math.max(0, delayMs), life, run);
  }

  /** Runs `run` at `atMs`, which must not have passed. */
  at(atMs: number, life: Life | null, run: () => void): Timer {
    const event = this.#event(atMs, life, run);
    this.#push(event);
    return event;
  }

  /** Runs `run` now, after all events that are already waiting to run now. */
  soon(life: Life | null, run: () => void): void {
    this.#soon.push(this.#event(this.now, life, run));
  }

  #event(at: number, life: Life | null, run: () => void): Event {
    const event: Event = {
      at,
      order: this.#order++,
      life,
      run,
      cancel: () => {
        event.run = null;
      },
    };
    return event;
  }

  /** Suspends a process and its machine. Datagrams that arrive during the suspension are dropped. */
  sleep(life: Life): void {
    life.paused = true;
    life.isAsleep = true;
    life.sleeps.push({ fromMs: this.now, toMs: this.now });
  }

  /** Resumes a paused process. Its overdue events run immediately. */
  resume(life: Life): void {
    const sleep = life.sleeps.at(-1);
    if (life.isAsleep && sleep !== undefined) sleep.toMs = this.now;
    life.isAsleep = false;
    life.paused = false;
    for (const event of life.held.splice(0)) {
      event.at = this.now;
      event.order = this.#order++;
      this.#soon.push(event);
    }
  }

  /** Runs the next event. Returns false if none is due by `until`. */
  step(until: number): boolean {
    const event = this.#next(until);
    if (event === null) return false;
    this.taken += 1;
    const { run, life } = event;
    this.latest = life;
    if (run === null || life?.dead === true) return true;
    if (life?.paused === true) {
      life.held.push(event);
      return true;
    }
    this.now = Math.max(this.now, event.at);
    if (life !== null && life.busyUntil > this.now) {
      event.at = life.busyUntil;
      this.#push(event);
      return true;
    }
    this.count += 1;
    this.note(this.now * 1_000);
    event.run = null;
    run();
    if (this.#settle === null) {
      this.#unsettled = event;
      return true;
    }
    this.#settle();
    life?.afterEvent();
    return true;
  }

  /** Whether the caller must drain the microtask queue and call `finish` before the next step. */
  get isUnsettled(): boolean {
    return this.#unsettled !== null;
  }

  /** Completes a step after the caller has drained the microtask queue. */
  finish(): void {
    const event = this.#unsettled;
    this.#unsettled = null;
    event?.life?.afterEvent();
  }

  #next(until: number): Event | null {
    const top = this.#heap[0];
    const soon = this.#soon[this.#soonHead];
    if (soon !== undefined && (top === undefined || top.at > soon.at || top.order > soon.order)) {
      this.#soonHead += 1;
      if (this.#soonHead === this.#soon.length) {
        this.#soon = [];
        this.#soonHead = 0;
      }
      return soon;
    }
    if (top === undefined || top.at > until) return null;
    this.#pop();
    return top;
  }

  #push(event: Event): void {
    const heap = this.#heap;
    let at = heap.length;
    heap.push(event);
    while (at > 0) {
      const parent = (at - 1) >> 1;
      const above = heap[parent] as Event;
      if (isBefore(above, event)) break;
      heap[at] = above;
      at = parent;
    }
    heap[at] = event;
  }

  #pop(): void {
    const heap = this.#heap;
    const last = heap.pop() as Event;
    const size = heap.length;
    if (size === 0) return;
    let at = 0;
    for (;;) {
      let child = 2 * at + 1;
      if (child >= size) break;
      if (child + 1 < size && isBefore(heap[child + 1] as Event, heap[child] as Event)) child += 1;
      if (isBefore(last, heap[child] as Event)) break;
      heap[at] = heap[child] as Event;
      at = child;
    }
    heap[at] = last;
  }
}

function isBefore(a: Event, b: Event): boolean {
  return a.at < b.at || (a.at === b.at && a.order < b.order);
}
