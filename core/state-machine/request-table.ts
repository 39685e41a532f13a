/**
 * Deduplicates a session's requests with a slot table, as in NFSv4.1 (RFC 8881 §2.10.6). By reusing a slot, the client
 * acknowledges the response to the slot's previous request. That request is then closed and never executes again,
 * however late a duplicate arrives.
 *
 * A request's sequence number is compared with that of its slot:
 * - Equal, with a cached result: the client gets that result.
 * - Equal, without a result: the request is in progress.
 * - Lower: the request is closed.
 * - Higher: the request is new. It is rejected if the slot's request is still pending, or if the same number is pending
 *   in another slot.
 *
 * A request that waits for hours therefore blocks only its own slot.
 *
 * Invariants:
 * - A slot's sequence number only increases.
 * - No two pending requests have the same sequence number.
 * - A cached result never changes.
 */

import { assert } from '../base/assert.ts';
import { ChurnMap } from '../base/churn.ts';
import { SESSION_SLOTS_MAX } from '../base/limits.ts';
import type { OperationResult, RequestNumber, RequestState } from './commands.ts';
import type { RequestDeduplicator, StoredRequest } from './requests.ts';

interface Slot {
  sequence: number;
  answer: OperationResult | null;
}

export class RequestTable implements RequestDeduplicator {
  readonly #slots = new Map<number, Slot>();
  /** The slots with pending requests, by request number. */
  readonly #pending = new ChurnMap<number, Slot>();

  constructor(requests: readonly StoredRequest[] = []) {
    for (const { slot = 0, sequence, answer } of requests) {
      const entry = { sequence, answer };
      this.#slots.set(slot, entry);
      if (answer === null) this.#pending.set(sequence, entry);
    }
  }

  state({ sequence, slot }: RequestNumber): RequestState {
    if (slot === undefined || slot >= SESSION_SLOTS_MAX) return { type: 'above' };
    const entry = this.#slots.get(slot);
    if (sequence < (entry?.sequence ?? 1)) return { type: 'below' };
    if (entry?.sequence === sequence)
      return entry.answer === null ? { type: 'pending' } : { type: 'answered', answer: entry.answer };
    const isInUse = entry?.answer === null || this.#pending.has(sequence);
    return { type: isInUse ? 'above' : 'unseen' };
  }

  begin({ sequence, slot = 0 }: RequestNumber): void {
    const entry = this.#slots.get(slot) ?? { sequence: 0, answer: null };
    assert(
      sequence > entry.sequence,
      () => `request ${sequence} does not follow request ${entry.sequence} in its slot`,
    );
    entry.sequence = sequence;
    entry.answer = null;
    this.#slots.set(slot, entry);
    this.#pending.set(sequence, entry);
  }

  settle(sequence: number, answer: OperationResult): void {
    const entry = this.#pending.get(sequence);
    assert(entry !== undefined, () => `request ${sequence} completed twice`);
    this.#pending.delete(sequence);
    entry.answer = answer;
  }

  image(): { answeredBelow: null; requests: StoredRequest[] } {
    const requests = Array.from(this.#slots, ([slot, entry]) => ({ slot, ...entry }));
    requests.sort((a, b) => a.slot - b.slot);
    return { answeredBelow: null, requests };
  }
}
