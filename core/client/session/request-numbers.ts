/**
 * Assigns sequence numbers to a session's requests, so that the servers execute each at most once, and limits how many
 * are in flight. A session uses either a slot table or a sliding window. The two differ only here and in how an acquire
 * is cancelled (lock/cancel-acquire.ts).
 */

import { assert } from '../../base/assert.ts';
import { ChurnMap } from '../../base/churn.ts';
import { REQUESTS_IN_FLIGHT_MAX } from '../../base/limits.ts';
import type { Operation, OperationResult } from '../../state-machine/commands.ts';

/**
 * The kind of capacity that a request needs. An 'ending' request, such as a release, must not wait for other requests,
 * because they may be waiting for it.
 */
export type RequestKind = 'ordinary' | 'acquire' | 're-enter' | 'ending';

export interface RequestNumber {
  readonly sequence: number;
  /** The request's slot in the table of open requests; undefined with a window. */
  readonly slot: number | undefined;
}

export interface RequestNumbers {
  /**
   * All requests with lower sequence numbers have completed. Always 1 with a slot table, where reusing a slot tells the
   * servers that its previous request has completed.
   */
  readonly answeredBelow: number;
  /** True if no request is in flight and no capacity is reserved for a held lock. */
  readonly idle: boolean;
  /** True if a request can begin now. */
  hasCapacity(kind: RequestKind): boolean;
  /** True if a request can start once those in flight complete. If false, it needs another session. */
  willHaveCapacity(kind: RequestKind): boolean;
  begin(operation: Operation): RequestNumber;
  /** Marks a request as long-running: it waits in a lock's queue, or is a deferred release. */
  markQueued(sequence: number): void;
  /**
   * Frees a request's number. `result` is null if the client has abandoned the request; `isIndefinite` is true if a
   * server may still have it.
   */
  finish(sequence: number, result: OperationResult | null, isIndefinite: boolean): void;
  /** This owner will send no further requests for its lock. */
  removeOwner(owner: number): void;
}

/**
 * Sequence numbers for a session with a slot table. Each open request has its own slot. Reusing a slot tells the
 * servers that the client has received the previous result in it.
 */
export class TableNumbers implements RequestNumbers {
  readonly answeredBelow = 1;
  #nextSequence = 1;
  #slotCount = 0;
  readonly #freeSlots: number[] = [];
  readonly #open = new ChurnMap<
    number,
    { readonly slot: number; readonly mayWait: boolean; isQueued: boolean }
  >();
  /** How many open requests are not marked as queued. */
  #inFlight = 0;

  get idle(): boolean {
    return this.#open.size === 0;
  }

  hasCapacity(kind: RequestKind): boolean {
    return kind === 'ending' || this.#inFlight < REQUESTS_IN_FLIGHT_MAX;
  }

  willHaveCapacity(): boolean {
    return true;
  }

  begin(operation: Operation): RequestNumber {
    const sequence = this.#nextSequence++;
    const mayWait = operation.type === 'acquire' && operation.wait;
    const slot = this.#freeSlots.pop() ?? this.#slotCount++;
    this.#open.set(sequence, { slot, mayWait, isQueued: false });
    this.#inFlight++;
    return { sequence, slot };
  }

  markQueued(sequence: number): void {
    const request = this.#open.get(sequence);
    if (request === undefined || request.isQueued) return;
    request.isQueued = true;
    this.#inFlight--;
  }

  finish(sequence: number, _result: OperationResult | null, isIndefinite: boolean): void {
    const request = this.#open.get(sequence);
    assert(request !== undefined, () => `request ${sequence} finished twice`);
    this.#open.delete(sequence);
    // The acquire may still be queued on the servers, which would refuse any other request in its slot. Retire the
    // slot.
    if (!isIndefinite || !request.mayWait) this.#freeSlots.push(request.slot);
    if (!request.isQueued) this.#inFlight--;
  }

  removeOwner(): void {}
}
