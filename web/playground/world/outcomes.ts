/** Finds the committed entries that the state machine rejects, by applying the leader's log to a private copy. */

import type { RaftLog } from '#core/raft/log.ts';
import { Machine } from '#core/state-machine/machine.ts';
import { decodeCommand } from '#core/wire/command-codec.ts';

export class Outcomes {
  #machine = new Machine();
  /** The terms of the applied entries, starting at index 1. */
  #terms: number[] = [];

  /** Applies newly committed entries, and returns the indexes of those that were rejected. */
  follow(log: RaftLog, commitIndex: number): readonly number[] {
    if (log.snapshotIndex > 0) return [];
    const last = Math.min(this.#terms.length, commitIndex);
    // With an injected bug, even a committed entry can be lost.
    if (last > 0 && log.term(last) !== this.#terms[last - 1]) {
      this.#machine = new Machine();
      this.#terms = [];
    }
    const rejectedIndexes: number[] = [];
    for (const { index, term, type, data } of log.slice(
      this.#terms.length + 1,
      Math.max(commitIndex, this.#terms.length) + 1,
    )) {
      this.#terms.push(term);
      const decoded = type === 'command' ? decodeCommand(data) : null;
      if (decoded?.ok !== true) continue;
      const { hasStaleToken, answers } = this.#machine.apply({
        index,
        term,
        command: decoded.value,
      });
      if (hasStaleToken || answers.some(({ answer }) => answer.code !== 0)) rejectedIndexes.push(index);
    }
    return rejectedIndexes;
  }
}
