/**
 * Decides when the client requests the member list from a server that has no leader.
 *
 * Such a server may have been removed, in which case the client needs the new members. But usually an election is in
 * progress, and the requests of many clients would delay it on slow servers.
 */

/** Most elections end within this time, in milliseconds. */
const ELECTION_MS = 500;
/** Replaces ELECTION_MS if a response was more than SLOW_RESPONSE_MS late. It is below the default request timeout. */
const SLOW_ELECTION_MS = 8_000;
const SLOW_RESPONSE_MS = 100;

export class MemberRefresh {
  /** When the first no-leader refusal arrived, or when the client last requested the members. */
  #since: number | null = null;
  #isSlow = false;

  /**
   * Records a no-leader refusal that was `lateMs` late. Returns true if the client should request the members. With
   * `isUrgent` the first refusal is enough, unless it was late.
   */
  isDue(now: number, lateMs: number, isUrgent: boolean): boolean {
    this.#isSlow ||= lateMs > SLOW_RESPONSE_MS;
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
