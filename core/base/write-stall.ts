/**
 * Measures for how long a leader has had entries that it cannot commit, whatever the cause. An idle leader has no such
 * entries, and a request that waits for a lock is committed like any other.
 */

export class WriteStall {
  #commitIndex = 0;
  #since: number | null = null;

  /** `lastIndex` is 0 if there is no leader to measure. */
  observe(lastIndex: number, commitIndex: number, now: number): void {
    if (lastIndex <= commitIndex) this.#since = null;
    else if (this.#since === null || commitIndex !== this.#commitIndex) this.#since = now;
    this.#commitIndex = commitIndex;
  }

  /** For how long the last index has been above an unchanged commit index. */
  lengthMs(now: number): number {
    return this.#since === null ? 0 : now - this.#since;
  }
}
