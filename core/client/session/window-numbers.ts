/**
 * Sequence numbers for a session with a sliding window, which servers use below cluster version 3. The window spans 32
 * numbers from the oldest open request.
 *
 * An acquire that waits for hours keeps the window from advancing: after 31 further requests the client could not even
 * send the release that the acquire waits for. So the session reserves numbers for what each lock owner must still
 * send: 2 while it waits (a cancel, and a release if the grant wins the race), then 1 for each reentrant hold.
 */

import { assert } from '../../base/assert.ts';
import { ChurnMap } from '../../base/churn.ts';
import { SESSION_WINDOW } from '../../base/limits.ts';
import type { Operation, OperationResult } from '../../state-machine/commands.ts';
import type { RequestKind, RequestNumber, RequestNumbers } from './request-numbers.ts';

/** How many numbers a request needs: its own, plus those reserved for the requests that must follow it. */
const NUMBERS_NEEDED: Readonly<Record<RequestKind, number>> = {
  ordinary: 1,
  acquire: 3,
  're-enter': 2,
  ending: 1,
};

interface OpenAcquire {
  readonly owner: number;
  readonly isFirst: boolean;
}

/**
 * Assigns sequence numbers to a session's requests, and limits how many are in flight.
 *
 * Invariants:
 * - Sequence numbers increase by one and are never reused.
 * - Every open sequence number is in [answeredBelow, answeredBelow + SESSION_WINDOW). The server's table covers exactly
 *   this range.
 */
export class SequenceWindow {
  #next = 1;
  #answeredBelow = 1;
  /** True at index sequence % SESSION_WINDOW if the sequence is open. No two sequences in the window share an index. */
  readonly #open: boolean[] = Array(SESSION_WINDOW).fill(false);
  #openCount = 0;

  /** All requests below this sequence number are completed or abandoned. It is at least 1. */
  get answeredBelow(): number {
    return this.#answeredBelow;
  }

  get openCount(): number {
    return this.#openCount;
  }

  /** How many more requests may start before the oldest open one completes. */
  get room(): number {
    return this.#answeredBelow + SESSION_WINDOW - this.#next;
  }

  /** Returns the sequence for a new request. */
  begin(): number {
    assert(this.room > 0, () => `the window of ${SESSION_WINDOW} requests is full`);
    const sequence = this.#next++;
    this.#open[sequence % SESSION_WINDOW] = true;
    this.#openCount++;
    return sequence;
  }

  /** Call this when the request has a response, or was abandoned and will never be retransmitted. */
  finish(sequence: number): void {
    const isOpen = sequence >= this.#answeredBelow && this.#open[sequence % SESSION_WINDOW] === true;
    assert(isOpen, () => `request ${sequence} finished twice`);
    this.#open[sequence % SESSION_WINDOW] = false;
    this.#openCount--;
    while (this.#answeredBelow < this.#next && this.#open[this.#answeredBelow % SESSION_WINDOW] !== true) {
      this.#answeredBelow++;
    }
  }
}

export class WindowNumbers implements RequestNumbers {
  readonly #window = new SequenceWindow();
  /** How many numbers are reserved for each owner. */
  readonly #reserved = new ChurnMap<number, number>();
  #reservedTotal = 0;
  readonly #acquires = new ChurnMap<number, OpenAcquire>();
  /** The number of acquires that may block. */
  #blockingAcquires = 0;
  readonly #reservesNumbers: boolean;

  /** `reservesNumbers` is false for a caller that has only one request in flight at a time. */
  constructor(reservesNumbers: boolean) {
    this.#reservesNumbers = reservesNumbers;
  }

  get answeredBelow(): number {
    return this.#window.answeredBelow;
  }

  get idle(): boolean {
    return this.#window.openCount === 0 && this.#reservedTotal === 0;
  }

  hasCapacity(kind: RequestKind): boolean {
    const { room } = this.#window;
    return kind === 'ending' ? room >= 1 : room - this.#reservedTotal >= NUMBERS_NEEDED[kind];
  }

  willHaveCapacity(kind: RequestKind): boolean {
    return this.#blockingAcquires === 0 && SESSION_WINDOW - this.#reservedTotal >= NUMBERS_NEEDED[kind];
  }

  begin(operation: Operation): RequestNumber {
    const sequence = this.#window.begin();
    if (operation.type === 'release') this.#reserve(operation.owner, -1);
    if (operation.type === 'acquire' && this.#reservesNumbers) {
      const { owner } = operation;
      const isFirst = !this.#reserved.has(owner);
      this.#acquires.set(sequence, { owner, isFirst });
      this.#reserve(owner, isFirst ? 2 : 1);
      if (isFirst) this.#blockingAcquires++;
    }
    return { sequence, slot: undefined };
  }

  markQueued(): void {}

  finish(sequence: number, result: OperationResult | null): void {
    this.#window.finish(sequence);
    const acquire = this.#acquires.get(sequence);
    if (acquire === undefined) return;
    this.#acquires.delete(sequence);
    const { owner, isFirst } = acquire;
    const isGranted = result?.code === 0;
    this.#reserve(owner, (isFirst ? -1 : 0) - (isGranted ? 0 : 1));
    if (isFirst) this.#blockingAcquires--;
  }

  removeOwner(owner: number): void {
    let open = 0;
    for (const acquire of this.#acquires.values()) if (acquire.owner === owner) open++;
    this.#reserve(owner, open - (this.#reserved.get(owner) ?? 0));
  }

  #reserve(owner: number, change: number): void {
    const before = this.#reserved.get(owner) ?? 0;
    const reserved = Math.max(0, before + change);
    this.#reservedTotal += reserved - before;
    if (reserved === 0) this.#reserved.delete(owner);
    else this.#reserved.set(owner, reserved);
  }
}
