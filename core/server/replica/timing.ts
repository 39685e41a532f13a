/**
 * The election timeout T, computed from what the server measures (docs/internals/protocol.md, "Failover time").
 *
 *   T = clamp(10 × smoothed round trip to the nearest majority + 2 × loop lag's p99, 150 ms, 500 ms); heartbeats every T / 3
 *
 * T does not depend on the disk, since heartbeats do not wait for disks. Votes do wait for them. So before a candidate
 * campaigns again, it waits 2 × fsync p99 longer, but at most VOTE_WRITE_MS_MAX.
 */

import {
  ELECTION_TIMEOUT_CEILING_MS,
  ELECTION_TIMEOUT_FLOOR_MS,
  VOTE_WRITE_MS_MAX,
} from '../../base/limits.ts';
import type { Timing } from '../../raft/interface.ts';

export interface Measurements {
  /** The smoothed round-trip time to the nearest majority; 0 before the first measurement. */
  readonly roundTripMs: number;
  readonly loopLagMs: number;
  readonly syncP99Ms: number;
}

export function timingFor(measured: Measurements): Timing {
  const unclampedMs = 10 * measured.roundTripMs + 2 * measured.loopLagMs;
  const electionTimeoutMs = Math.min(
    Math.max(unclampedMs, ELECTION_TIMEOUT_FLOOR_MS),
    ELECTION_TIMEOUT_CEILING_MS,
  );
  return {
    electionTimeoutMs,
    heartbeatMs: electionTimeoutMs / 3,
    voteWriteMs: Math.min(2 * measured.syncP99Ms, VOTE_WRITE_MS_MAX),
  };
}

const SAMPLES_MAX = 64;

/** The p99 of the newest samples; 0 without any. */
export class RecentSamples {
  readonly #samples: number[] = [];
  #next = 0;

  add(sample: number): void {
    this.#samples[this.#next % SAMPLES_MAX] = sample;
    this.#next += 1;
  }

  get p99(): number {
    // Of fewer than 100 samples, that is the largest.
    return Math.max(0, ...this.#samples);
  }
}
