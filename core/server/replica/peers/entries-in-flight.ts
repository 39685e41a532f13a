/**
 * Tracks which entries are in flight to each member in fragmented messages. The transport either delivers such a
 * message or reports failure. Retransmitting its entries meanwhile would saturate a slow link with duplicates, and the
 * member would never catch up.
 *
 * Invariants: entries count only for the term in which they were sent, since another term may have different entries at
 * the same indexes; entries are forgotten once the transport has finished with their message and all earlier ones.
 */

import type { RaftMessage } from '../../../raft/messages.ts';

interface Range {
  readonly term: number;
  readonly previousIndex: number;
  readonly lastIndex: number;
  isSettled: boolean;
}

export class EntriesInFlight {
  readonly #ranges = new Map<string, Range[]>();

  /**
   * Returns the message without its leading entries that are already in flight to the member, or null if all are. An
   * empty append probes for the entry at `previousIndex`, and is null if that entry is in flight.
   */
  remainder(message: RaftMessage): RaftMessage | null {
    const { to, term, body } = message;
    const ranges = this.#ranges.get(to);
    if (ranges === undefined || body.type !== 'append') return message;
    const lastIndex = body.previousIndex + body.entries.length;
    let coveredIndex = Math.min(body.previousIndex, lastIndex - 1);
    for (const range of ranges) {
      if (range.term === term && range.previousIndex <= coveredIndex)
        coveredIndex = Math.max(coveredIndex, range.lastIndex);
    }
    if (coveredIndex >= lastIndex) return null;
    const coveredCount = coveredIndex - body.previousIndex;
    const previous = body.entries[coveredCount - 1];
    if (previous === undefined) return message;
    const entries = body.entries.slice(coveredCount);
    return {
      ...message,
      body: { ...body, previousIndex: coveredIndex, previousTerm: previous.term, entries },
    };
  }

  #forget(to: string): void {
    const ranges = this.#ranges.get(to) ?? [];
    let firstUnsettledIndex = Number.POSITIVE_INFINITY;
    for (const { isSettled, previousIndex } of ranges)
      if (!isSettled) firstUnsettledIndex = Math.min(firstUnsettledIndex, previousIndex);
    const remaining = ranges.filter(
      ({ isSettled, previousIndex }) => !isSettled || previousIndex > firstUnsettledIndex,
    );
    if (remaining.length > 0) this.#ranges.set(to, remaining);
    else this.#ranges.delete(to);
  }

  /**
   * Records a message that is about to be sent. Call the returned function when the transport has delivered or
   * abandoned it. If the message overtakes earlier ones, the member buffers it, so its entries count as in flight for
   * as long as the earlier ones do.
   */
  add({ to, term, body }: RaftMessage): () => void {
    if (body.type !== 'append') return () => {};
    const { previousIndex, entries } = body;
    const range = { term, previousIndex, lastIndex: previousIndex + entries.length, isSettled: false };
    this.#ranges.set(to, [...(this.#ranges.get(to) ?? []), range]);
    return () => {
      range.isSettled = true;
      this.#forget(to);
    };
  }
}
