/**
 * The state of this server's log: which entries match the leader's, and which are durable, committed, and already
 * returned for persisting or applying. Also the follower's side of AppendEntries (Raft, figure 2).
 *
 * Invariants:
 * - A committed entry is never replaced, and commitIndex never decreases.
 * - Each entry is returned once for persisting and, after it is committed, once for applying.
 */

import { assert } from '../base/assert.ts';
import type { Persisted, Role } from './interface.ts';
import type { LogSnapshot, RaftLog } from './log.ts';
import type { RaftBody } from './messages.ts';
import { Stash } from './stash.ts';
import type { LogEntry } from './types.ts';

type Append = Extract<RaftBody, { type: 'append' }>;

export class LocalLog {
  /** True while a snapshot is replacing the state machine. No entry is applied meanwhile. */
  installing = false;
  readonly #log: RaftLog;
  #durableIndex: number;
  #commitIndex: number;
  /** On a follower: the index up to which its log is known to agree with the log of this term's leader. */
  #receivedIndex: number;
  readonly #stash = new Stash();
  #persistFrom: number;
  #applyFrom: number;
  /**
   * True if a write has completed since entries were last returned for applying. The next write may already be in
   * flight.
   */
  #hasWritten = false;

  /** Takes a log that was recovered from the disk, and the commit index that was written with it. */
  constructor(log: RaftLog, writtenCommitIndex: number) {
    this.#log = log;
    this.#durableIndex = log.lastIndex;
    // If a torn tail was cut off, the log may end before entries that were known to be committed.
    this.#commitIndex = Math.max(log.snapshotIndex, Math.min(writtenCommitIndex, log.lastIndex));
    this.#receivedIndex = this.#commitIndex;
    this.#persistFrom = log.lastIndex + 1;
    this.#applyFrom = log.snapshotIndex + 1;
  }

  get durableIndex(): number {
    return this.#durableIndex;
  }

  get commitIndex(): number {
    return this.#commitIndex;
  }

  get receivedIndex(): number {
    return this.#receivedIndex;
  }

  // --- a leader's entries --------------------------------------------------------------------------------------------

  /** Only the committed prefix is known to match the next leader's log. */
  forgetLeader(): void {
    this.#receivedIndex = this.#commitIndex;
    this.#stash.clear();
  }

  limitStash(bytesMax: number): void {
    if (this.#stash.bytes > bytesMax) this.#stash.clear();
  }

  /** Handles an append from the current leader and returns the reply. */
  receive(append: Append): RaftBody {
    const { previousIndex, previousTerm } = append;
    // Committed entries always agree, even if a snapshot has replaced them and their terms are gone.
    const isMatch = previousIndex <= this.#commitIndex || this.#log.term(previousIndex) === previousTerm;
    if (!isMatch) return this.#refuse(append);
    this.#accept(append);
    for (let next = this.#stash.take(this.#log); next !== null; next = this.#stash.take(this.#log))
      this.#accept(next);
    return { type: 'append-reply', durableIndex: this.#receivedIndex };
  }

  /** Appends entries whose predecessor matches this log. Conflicting entries are removed first (Raft §5.3). */
  #accept({ previousIndex, entries, commitIndex }: Append): void {
    for (const entry of entries) {
      if (entry.index <= this.#commitIndex || this.#log.term(entry.index) === entry.term) continue;
      if (entry.index <= this.#log.lastIndex) this.#truncateFrom(entry.index);
      this.#log.append(entry);
    }
    this.#receivedIndex = Math.max(this.#receivedIndex, previousIndex + entries.length);
    this.commitReceived(commitIndex);
  }

  #truncateFrom(index: number): void {
    assert(
      index > this.#commitIndex,
      () => `entry ${index} is committed (${this.#commitIndex}) and would be replaced`,
    );
    this.#log.truncateFrom(index);
    this.#durableIndex = Math.min(this.#durableIndex, index - 1);
    this.#persistFrom = Math.min(this.#persistFrom, index);
  }

  #refuse(append: Append): RaftBody {
    const { previousIndex, previousTerm } = append;
    const { lastIndex } = this.#log;
    // The whole log matches the leader's, so the append arrived out of order and only the entries before it are
    // missing.
    if (this.#receivedIndex === lastIndex && previousIndex > lastIndex) {
      this.#stash.add(append);
      return { type: 'append-gap', from: lastIndex + 1, to: previousIndex };
    }
    const hintIndex = this.#log.lastAtOrBelow(previousIndex, previousTerm);
    const hintTerm = this.#log.term(hintIndex) ?? 0;
    return { type: 'append-conflict', previousIndex, hintIndex, hintTerm };
  }

  // --- what is committed ---------------------------------------------------------------------------------------------

  /** Advances the commit index to the leader's, but not beyond the prefix that is known to match. */
  commitReceived(index: number): void {
    this.commit(Math.min(index, this.#receivedIndex));
  }

  commit(index: number): void {
    if (index <= this.#commitIndex) return;
    assert(
      index <= this.#log.lastIndex,
      () => `cannot commit entry ${index}: the log ends at ${this.#log.lastIndex}`,
    );
    this.#commitIndex = index;
  }

  // --- what the server writes and applies ----------------------------------------------------------------------------

  /**
   * Returns the entries to persist and to apply now. A follower delays applying until its current write completes: no
   * client waits for a follower's state machine, but the leader waits for its disk.
   */
  take(role: Role): { readonly entries: readonly LogEntry[]; readonly committed: readonly LogEntry[] } {
    const end = this.#log.lastIndex + 1;
    const entries = this.#persistFrom < end ? this.#log.slice(this.#persistFrom, end) : [];
    this.#persistFrom = end;
    const isWriting = this.#durableIndex < this.#log.lastIndex && !this.#hasWritten;
    if (this.installing || (role !== 'leader' && isWriting)) return { entries, committed: [] };
    this.#hasWritten = false;
    const committedEnd = this.#commitIndex + 1;
    const committed = this.#applyFrom < committedEnd ? this.#log.slice(this.#applyFrom, committedEnd) : [];
    this.#applyFrom = Math.max(this.#applyFrom, committedEnd);
    return { entries, committed };
  }

  /** Records a durable write, unless its last entry has since been replaced by one of another term. */
  persisted(write: Persisted): void {
    this.#hasWritten = true;
    if (write.index > this.#durableIndex && this.#log.term(write.index) === write.entryTerm) {
      this.#durableIndex = write.index;
    }
  }

  // --- snapshots -----------------------------------------------------------------------------------------------------

  /**
   * Installs a durable snapshot from the leader that is ahead of the applied entries. Later entries may already be
   * committed.
   */
  install(snapshot: LogSnapshot): void {
    const { index, term } = snapshot;
    assert(
      index >= this.#applyFrom,
      () => `cannot install a snapshot at ${index}: the applied index is ${this.#applyFrom - 1}`,
    );
    const hasLastEntry = this.#log.term(index) === term;
    assert(
      hasLastEntry || index > this.#commitIndex,
      () => `the snapshot at ${index} conflicts with a committed entry`,
    );
    this.#log.install(snapshot);
    this.#commitIndex = Math.max(this.#commitIndex, index);
    this.#applyFrom = index + 1;
    this.#receivedIndex = Math.max(this.#receivedIndex, index);
    this.#durableIndex = hasLastEntry ? Math.max(this.#durableIndex, index) : index;
    this.#persistFrom = hasLastEntry ? Math.max(this.#persistFrom, index + 1) : index + 1;
    this.#stash.clear();
  }

  /**
   * Records a durable local snapshot, which makes all entries that it covers durable. `persisted` may have missed them:
   * it ignores a write whose last entry another leader has replaced.
   */
  saved(index: number): void {
    assert(
      index < this.#applyFrom,
      () => `the saved snapshot at ${index} is beyond the applied index ${this.#applyFrom - 1}`,
    );
    this.#durableIndex = Math.max(this.#durableIndex, index);
  }

  /** Drops the entries up to `index`, which the durable snapshot covers. */
  compact(index: number): void {
    assert(
      index <= this.#durableIndex,
      () => `cannot compact to ${index}: the durable index is ${this.#durableIndex}`,
    );
    assert(
      index < this.#applyFrom,
      () => `cannot compact to ${index}: the applied index is ${this.#applyFrom - 1}`,
    );
    this.#log.compact(index);
  }
}
