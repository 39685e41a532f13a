/**
 * When a server without a leader campaigns, and how that wait backs off.
 *
 * If the leader has named its successors, they campaign in that order, so that votes do not split. Otherwise, and in
 * every further round, the wait is random.
 *
 * The backoff counts terms, not timeouts. A term begins only after a majority has granted its pre-votes, so a term that
 * commits nothing shows that the majority is connected but too slow for the timeout. A partitioned server begins no
 * terms, and is as quick as before when the partition ends.
 */

import type { Entropy } from '../base/ports.ts';
import {
  ELECTION_TIMEOUT_CEILING_MS,
  ELECTION_TIMEOUT_MS_MAX,
  FIRST_SUCCESSOR_MS,
  VOTE_RESEND_MS,
} from '../base/timeouts.ts';
import type { Timing } from './interface.ts';

/** A healthy cluster needs one term for a failover, and a second one after a split vote. */
const TERMS_WITHOUT_BACKOFF = 2;
/** A timeout that allows for stalls leaves only this many staggers for the random wait, to keep the failover bound. */
const STAGGERS_AFTER_STALLS = 4;

export class ElectionTimer {
  timing: Timing;
  /** The election timeout that the leader has announced; 0 while it is unknown. */
  leaderTimeoutMs = 0;
  /** The terms that this server has entered since it last saw an entry committed in its own term. */
  termsWithoutCommit = 0;
  /** This server's position among the leader's successors, and their number; null if the leader has not named it. */
  turn: { readonly position: number; readonly count: number } | null = null;
  /** Whether this is the first round after the leader's timeout, whose requests are retransmitted sooner. */
  #isFirstRound = false;
  /** Until when this successor leaves the election to one that was quicker. */
  #deferredUntil: number | null = null;
  readonly #entropy: Pick<Entropy, 'fraction'>;
  #startedAt = Number.NEGATIVE_INFINITY;
  #fraction = 0;
  #requestedAt = 0;

  constructor(timing: Timing, entropy: Pick<Entropy, 'fraction'>) {
    this.timing = timing;
    this.#entropy = entropy;
  }

  /** This server's own timeout: the measured one, which doubles with each further term that fails. */
  get ownTimeoutMs(): number {
    const { electionTimeoutMs, voteWriteMs } = this.timing;
    const doublings = this.termsWithoutCommit - TERMS_WITHOUT_BACKOFF;
    if (doublings <= 0) return electionTimeoutMs;
    return Math.min((electionTimeoutMs + voteWriteMs) * 2 ** doublings, ELECTION_TIMEOUT_MS_MAX);
  }

  /** This server's own timeout, or the leader's if that is longer. */
  get timeoutMs(): number {
    return Math.max(this.ownTimeoutMs, this.leaderTimeoutMs);
  }

  restart(now: number): void {
    this.#startedAt = now;
    this.#deferredUntil = null;
    this.#fraction = this.#entropy.fraction();
  }

  /**
   * This server has granted a pre-vote. Its own turn may be only moments away, because servers hear their leader for the
   * last time at different moments. It waits for the other's campaign, but only once, since that one may be unable to win.
   */
  defer(now: number): void {
    if (this.turn !== null) this.#deferredUntil ??= now + 2 * this.timing.staggerMs;
  }

  /** The part of the leader's timeout that says how long an election takes: not its allowance for stalls or idleness. */
  get #leaderElectionMs(): number {
    return this.timing.idle === undefined ? Math.min(this.leaderTimeoutMs, ELECTION_TIMEOUT_CEILING_MS) : 0;
  }

  /** The leader has timed out. */
  forgetLeader(): void {
    this.#isFirstRound = this.turn !== null;
    this.turn = null;
    this.leaderTimeoutMs = this.#leaderElectionMs;
  }

  /** The deadline follows the current timeout, so a long wait ends early when the cluster becomes fast again. */
  dueAt(isCandidate: boolean): number {
    const { timeoutMs } = this;
    const waitMs = isCandidate ? timeoutMs + this.timing.voteWriteMs : timeoutMs;
    return Math.max(
      this.#startedAt + waitMs + this.#delayMs,
      this.#deferredUntil ?? Number.NEGATIVE_INFINITY,
    );
  }

  /** How much longer than the timeout this server waits. */
  get #delayMs(): number {
    const { ownTimeoutMs, timing, turn } = this;
    const allowsForStalls =
      this.leaderTimeoutMs > ELECTION_TIMEOUT_CEILING_MS && ownTimeoutMs <= ELECTION_TIMEOUT_CEILING_MS;
    const spreadMs = Math.min(
      Math.max(ownTimeoutMs, this.#leaderElectionMs),
      allowsForStalls ? STAGGERS_AFTER_STALLS * timing.staggerMs : Number.POSITIVE_INFINITY,
    );
    if (turn === null) return this.#fraction * spreadMs;
    const staggerMs = Math.min(timing.staggerMs, (spreadMs - FIRST_SUCCESSOR_MS) / turn.count);
    return FIRST_SUCCESSOR_MS + turn.position * staggerMs;
  }

  requested(now: number): void {
    this.#requestedAt = now;
  }

  /** A voter that heard the leader last refuses the first pre-vote, but grants one a moment later. */
  get retransmitAt(): number {
    return (
      this.#requestedAt + Math.min(VOTE_RESEND_MS, this.#isFirstRound ? this.timing.staggerMs : Infinity)
    );
  }
}
