/**
 * Writes the cluster time to the log when something depends on it and no client entry carries it: a key's TTL has
 * elapsed, or a table that is more than half full has expired entries. Otherwise an idle cluster writes nothing.
 *
 * A restarted server knows only the last time in the log. So a leader also writes the time when it begins and when it
 * leaves, and while a key has a TTL, after each quarter of the remaining TTL.
 */

import { CLIENT_IDS_MAX, IDEMPOTENCY_TABLE_BYTES_MAX, TIME_ENTRY_INTERVAL_MS } from '../../../base/limits.ts';
import type { Timer } from '../../../base/ports.ts';
import { RECHECK_MS, TIME_ENTRY_INTERVAL_MS_MIN, UNRECORDED_MS_MIN } from '../../../base/timeouts.ts';
import type { PauseAwareTime } from '../../pause-aware-clock.ts';
import type { Proposer, ReplicatedState } from '../../replica/interface.ts';
import type { ClusterTime } from './cluster-time.ts';

const NEVER = Number.POSITIVE_INFINITY;

export interface TimekeeperOptions {
  readonly replica: ReplicatedState;
  readonly proposer: Proposer;
  readonly clock: PauseAwareTime;
  readonly time: ClusterTime;
}

export class Timekeeper {
  readonly #options: TimekeeperOptions;
  #timer: Timer | null = null;
  #timerAtMs = NEVER;
  /** The index of the last proposed time entry. No other is proposed until it is applied. */
  #proposedIndex = 0;

  constructor(options: TimekeeperOptions) {
    this.#options = options;
  }

  /** Call this when the server begins to serve, and after each entry that it applies as the leader. */
  schedule(): void {
    if (this.#options.replica.appliedIndex >= this.#proposedIndex) this.#wakeAt(this.#dueAtMs());
  }

  /** Writes the time now, if anything depends on it. */
  checkpoint(): void {
    const { replica, time } = this.#options;
    const { timeMs, keyExpiries, cachedResults, clientIds, keeps } = replica.machine;
    if (replica.appliedIndex < this.#proposedIndex || time.now() - timeMs < UNRECORDED_MS_MIN) return;
    const isAging = (name: string): boolean =>
      keeps.nextAgedAtMs(name, replica.machine.log(name)?.start ?? 0) < NEVER;
    const hasExpiries = keyExpiries.dueAtMs < NEVER || cachedResults.bytes > 0 || clientIds.size > 0;
    if (hasExpiries || [...keeps.names()].some(isAging)) this.#write();
  }

  stopServing(): void {
    this.#timer?.cancel();
    this.#timerAtMs = NEVER;
    this.#proposedIndex = 0;
  }

  #dueAtMs(): number {
    const { timeMs, keyExpiries, cachedResults, clientIds } = this.#options.replica.machine;
    const keyExpiryAtMs = keyExpiries.dueAtMs;
    const checkpointAtMs =
      keyExpiryAtMs === NEVER
        ? NEVER
        : timeMs + Math.min((keyExpiryAtMs - timeMs) / 4, TIME_ENTRY_INTERVAL_MS);
    const resultExpiryAtMs =
      cachedResults.bytes > IDEMPOTENCY_TABLE_BYTES_MAX / 2 ? cachedResults.dueAtMs : NEVER;
    const clientIdExpiryAtMs = clientIds.size > CLIENT_IDS_MAX / 2 ? clientIds.dueAtMs : NEVER;
    return Math.min(
      keyExpiryAtMs,
      Math.max(
        timeMs + TIME_ENTRY_INTERVAL_MS_MIN,
        Math.min(checkpointAtMs, resultExpiryAtMs, clientIdExpiryAtMs),
      ),
    );
  }

  #wakeAt(atMs: number): void {
    if (atMs >= this.#timerAtMs) return;
    const { clock, time } = this.#options;
    this.#timer?.cancel();
    this.#timerAtMs = atMs;
    this.#timer = clock.after(Math.max(1, atMs - time.now()), () => this.#wake());
  }

  #wake(): void {
    this.#timerAtMs = NEVER;
    if (this.#dueAtMs() > this.#options.time.now()) this.schedule();
    else this.#write();
  }

  #write(): void {
    const { time, proposer } = this.#options;
    const timeMs = time.now();
    const proposed = proposer.propose({ type: 'expire-keys', timeMs });
    if ('index' in proposed) this.#proposedIndex = proposed.index;
    else this.#wakeAt(timeMs + RECHECK_MS);
  }
}
