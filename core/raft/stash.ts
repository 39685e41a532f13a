/**
 * Buffers appends that arrive out of order, which is common with UDP and cheaper than retransmission. The stash is
 * bounded; the leader retransmits what does not fit.
 */

import type { RaftLog } from './log.ts';
import { messageBytes, type RaftBody } from './messages.ts';

type Append = Extract<RaftBody, { type: 'append' }>;

const MESSAGES_MAX = 256;
const BYTES_MAX = 8 * 1_048_576;

export class Stash {
  readonly #appends = new Map<number, Append>();
  #bytes = 0;

  add(append: Append): void {
    const { previousIndex, entries } = append;
    const existing = this.#appends.get(previousIndex);
    // An empty append is only a probe. It must not keep out a real append at the same index that arrives later.
    if (existing !== undefined && existing.entries.length >= entries.length) return;
    const bytes =
      this.#bytes +
      messageBytes(append.entries) -
      (existing === undefined ? 0 : messageBytes(existing.entries));
    if ((existing === undefined && this.#appends.size >= MESSAGES_MAX) || bytes > BYTES_MAX) return;
    this.#appends.set(previousIndex, append);
    this.#bytes = bytes;
  }

  /** Removes and returns a stashed append whose preceding entry is now in the log; null if there is none. */
  take(log: RaftLog): Append | null {
    for (const [previousIndex, append] of this.#appends) {
      if (log.term(previousIndex) !== append.previousTerm) continue;
      this.#appends.delete(previousIndex);
      this.#bytes -= messageBytes(append.entries);
      return append;
    }
    return null;
  }

  get bytes(): number {
    return this.#bytes;
  }

  clear(): void {
    this.#appends.clear();
    this.#bytes = 0;
  }
}
