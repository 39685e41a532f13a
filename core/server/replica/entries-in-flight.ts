/**
 * Remembers which entries are on their way to which member, in messages of many fragments. The transport delivers such
 * a message or reports that it gave up. If the leader sent the entries again meanwhile, it would fill a slow line with
 * what the member already has, and the member would never catch up.
 *
 * Invariants: entries count only for the term in which their message was sent, since the leader of another term may
 * have other entries at the same indexes; entries are forgotten once the transport is done with their message and with
 * all earlier ones.
 */

import type { RaftMessage } from '../../raft/messages.ts';

interface Range {
  readonly term: number;
  readonly previousIndex: number;
  readonly lastIndex: number;
  isOver: boolean;
}

export class EntriesUnderWay {
  readonly #ranges = new Map<string, Range[]>();

  /**
   * Whether every entry of this message is already on its way to the member. A message without entries asks whether the
   * member has the entry at `previousIndex`; the answer is then whether that entry is on its way.
   */
  has({ to, term, body }: RaftMessage): boolean {
    const ranges = this.#ranges.get(to);
    if (ranges === undefined || body.type !== 'append') return false;
    const last = body.previousIndex + body.entries.length;
    let reached = Math.min(body.previousIndex, last - 1);
    for (const range of ranges) {
      if (range.term === term && range.previousIndex <= reached) reached = Math.max(reached, range.lastIndex);
    }
    return reached >= last;
  }

  #forget(to: string): void {
    const ranges = this.#ranges.get(to) ?? [];
    let first = Number.POSITIVE_INFINITY;
    for (const { isOver, previousIndex } of ranges) if (!isOver) first = Math.min(first, previousIndex);
    const left = ranges.filter(({ isOver, previousIndex }) => !isOver || previousIndex > first);
    if (left.length > 0) this.#ranges.set(to, left);
    else this.#ranges.delete(to);
  }

  /**
   * Notes a message that is about to be sent. The caller calls the returned function when the transport is done with
   * the message. If the message overtakes earlier ones, the member keeps its entries until those come. So its entries
   * count as on their way for as long as the earlier ones do.
   */
  add({ to, term, body }: RaftMessage): () => void {
    if (body.type !== 'append') return () => {};
    const { previousIndex, entries } = body;
    const range = { term, previousIndex, lastIndex: previousIndex + entries.length, isOver: false };
    this.#ranges.set(to, [...(this.#ranges.get(to) ?? []), range]);
    return () => {
      range.isOver = true;
      this.#forget(to);
    };
  }
}
