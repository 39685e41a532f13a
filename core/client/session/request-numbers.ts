/**
 * Assigns sequence numbers to a session's requests, so that the servers execute each at most once, and limits how many
 * are in flight. Each open request has its own slot in the session's table on the servers. Reusing a slot tells the
 * servers that the client has received the previous result in it.
 */

import { assert } from '../../base/assert.ts';
import { ChurnMap } from '../../base/churn.ts';
import { REQUESTS_IN_FLIGHT_MAX } from '../../base/limits.ts';
import type { Operation } from '../../state-machine/commands.ts';

/**
 * The kind of capacity that a request needs. An 'ending' request, such as a release, must not wait for other requests,
 * because they may be waiting for it.
 */
export type RequestKind = 'ordinary' | 'ending';

export interface RequestNumber {
  readonly sequence: number;
  /** The request's slot in the table of open requests. */
  readonly slot: number;
}

export class RequestNumbers {
  #nextSequence = 1;
  #slotCount = 0;
  readonly #freeSlots: number[] = [];
  readonly #open = new ChurnMap<
    number,
    { readonly slot: number; readonly mayWait: boolean; isQueued: boolean }
  >();
  /** How many open requests are not marked as queued. */
  #inFlight = 0;

  /** True if no request is open. */
  get idle(): boolean {
    return this.#open.size === 0;
  }

  /** True if a request can begin now. */
  hasCapacity(kind: RequestKind): boolean {
    return kind === 'ending' || this.#inFlight < REQUESTS_IN_FLIGHT_MAX;
  }

  begin(operation: Operation): RequestNumber {
    const sequence = this.#nextSequence++;
    const mayWait = operation.type === 'acquire' && operation.wait;
    const slot = this.#freeSlots.pop() ?? this.#slotCount++;
    this.#open.set(sequence, { slot, mayWait, isQueued: false });
    this.#inFlight++;
    return { sequence, slot };
  }

  /** Marks a request as long-running: it waits in a lock's queue, or is a deferred release. */
  markQueued(sequence: number): void {
    const request = this.#open.get(sequence);
    if (request === undefined || request.isQueued) return;
    request.isQueued = true;
    this.#inFlight--;
  }

  /** Frees a request's number. `isIndefinite` is true if it has no result, and a server may still have it. */
  finish(sequence: number, isIndefinite: boolean): void {
    const request = this.#open.get(sequence);
    assert(request !== undefined, () => `request ${sequence} finished twice`);
    this.#open.delete(sequence);
    // The acquire may still be queued on the servers, which would refuse any other request in its slot. Retire the
    // slot.
    if (!isIndefinite || !request.mayWait) this.#freeSlots.push(request.slot);
    if (!request.isQueued) this.#inFlight--;
  }
}
