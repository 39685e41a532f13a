/**
 * Decides when the client asks a server without a leader for the cluster's members.
 *
 * Such a server may have been removed, and then the client needs the new members. But mostly an election is under way.
 * The answer is a whole status in several datagrams, and a crowd that asked for it would keep slow servers from ending
 * the election.
 */

/** Most elections end within this time, in milliseconds. */
const ELECTION_MS = 500;
/** If an answer was more than SLOW_MS late, the client waits this long instead. It is less than ANSWER_TIMEOUT_MS. */
const SLOW_ELECTION_MS = 8_000;
const SLOW_MS = 100;

export class LeaderlessTime {
  /** When the first server said that it has no leader, or when the client last asked for the members. */
  #since: number | null = null;
  #isSlow = false;

  /**
   * A server has said, `lateMs` late, that it has no leader. Returns true if the client should ask it for the members.
   * If `isUrgent`, the client asks after the first refusal, unless that was late.
   */
  isOver(now: number, lateMs: number, isUrgent: boolean): boolean {
    this.#isSlow ||= lateMs > SLOW_MS;
    if (this.#since === null) {
      this.#since = now;
      return isUrgent && !this.#isSlow;
    }
    if (now - this.#since < (this.#isSlow ? SLOW_ELECTION_MS : ELECTION_MS)) return false;
    this.clear();
    this.#since = now;
    return true;
  }

  clear(): void {
    this.#since = null;
    this.#isSlow = false;
  }
}
