/**
 * Deduplicates a session's requests with a sliding window of SESSION_WINDOW sequence numbers that starts at
 * `answeredBelow`. Requests may arrive in any order.
 *
 * The sequence number determines how a request is handled:
 * - It has a cached result: the client gets that result.
 * - It is pending: the request is in progress.
 * - It was not seen yet: the request is new.
 * - It is below the window: the request is dropped.
 * - It is above the window: the request is rejected.
 *
 * A request that waits for hours prevents the window from advancing.
 *
 * Invariants:
 * - `answeredBelow` only increases, and never passes a pending request.
 * - At most SESSION_WINDOW requests are stored, all of them in the window.
 * - A cached result never changes.
 */

import { assert } from '../base/assert.ts';
import { ChurnMap } from '../base/churn.ts';
import { SESSION_WINDOW } from '../base/limits.ts';
import type { OperationResult, RequestNumber, RequestState } from './commands.ts';
import type { RequestDeduplicator, StoredRequest } from './requests.ts';

export class RequestWindow implements RequestDeduplicator {
  #answeredBelow: number;
  /** By request number. Null: the request is pending. */
  readonly #requests = new ChurnMap<number, OperationResult | null>();
  /** How many requests are pending. Usually none is, since only a request that waits for a lock stays pending. */
  #pendingCount = 0;

  constructor(answeredBelow = 1, requests: readonly StoredRequest[] = []) {
    this.#answeredBelow = answeredBelow;
    for (const { sequence, answer } of requests) {
      this.#requests.set(sequence, answer);
      if (answer === null) this.#pendingCount += 1;
    }
  }

  state({ sequence, answeredBelow, slot }: RequestNumber): RequestState {
    const floor = this.#floor(answeredBelow);
    if (slot !== undefined || sequence >= floor + SESSION_WINDOW) return { type: 'above' };
    if (sequence < floor) return { type: 'below' };
    const answer = this.#requests.get(sequence);
    if (answer === undefined) return { type: 'unseen' };
    return answer === null ? { type: 'pending' } : { type: 'answered', answer };
  }

  begin({ sequence, answeredBelow }: RequestNumber): void {
    const floor = this.#floor(answeredBelow);
    if (floor > this.#answeredBelow) {
      this.#answeredBelow = floor;
      for (const stored of this.#requests.keys()) if (stored < floor) this.#requests.delete(stored);
    }
    assert(!this.#requests.has(sequence), () => `request ${sequence} started twice`);
    this.#requests.set(sequence, null);
    this.#pendingCount += 1;
    assert(this.#requests.size <= SESSION_WINDOW, 'a session stores more requests than fit in its window');
  }

  settle(sequence: number, answer: OperationResult): void {
    assert(this.#requests.get(sequence) === null, () => `request ${sequence} completed twice`);
    this.#requests.set(sequence, answer);
    this.#pendingCount -= 1;
  }

  image(): { answeredBelow: number; requests: StoredRequest[] } {
    const requests = Array.from(this.#requests, ([sequence, answer]) => ({ sequence, answer }));
    requests.sort((a, b) => a.sequence - b.sequence);
    return { answeredBelow: this.#answeredBelow, requests };
  }

  /**
   * Returns the start of the window, given that the client acknowledges all responses below `answeredBelow`. A client
   * may wrongly acknowledge a pending request. That request stays in the window, because a waiter must keep its queue
   * position.
   */
  #floor(answeredBelow: number): number {
    if (answeredBelow <= this.#answeredBelow) return this.#answeredBelow;
    if (this.#pendingCount === 0) return answeredBelow;
    let floor = answeredBelow;
    for (const [sequence, answer] of this.#requests) {
      if (answer === null && sequence < floor) floor = sequence;
    }
    return floor;
  }
}
