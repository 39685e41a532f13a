/**
 * The timeouts that follow from what the server measures (docs/internals/timing.md). They make a
 * cluster fast, but its progress does not depend on them: Raft backs off if they prove too short.
 *
 * The election timeout does not depend on the disk, since heartbeats do not wait for disks. Votes do wait for them.
 */

import { staggerMs } from '../../base/failover-time.ts';
import {
  ELECTION_TIMEOUT_CEILING_MS,
  ELECTION_TIMEOUT_FLOOR_MS,
  ELECTION_TIMEOUT_MS_MAX,
  IDLE_AFTER_MS,
  IDLE_NOTICE_MS,
  STALL_TIMEOUT_MS_MAX,
  SYNC_MS_MAX,
  VOTE_WRITE_MS_MAX,
} from '../../base/timeouts.ts';
import type { Timing } from '../../raft/interface.ts';

export interface Measurements {
  /** A leader's smoothed round-trip time to the nearest majority, which includes pauses; 0 on other servers. */
  readonly roundTripMs: number;
  /** The round-trip time of the links to the nearest responsive majority; 0 if it is unknown. */
  readonly linkMs: number;
  readonly lagMs: number;
  /** The slowest recent sync, which may include a pause of the process. */
  readonly syncP99Ms: number;
  /** How long syncs take, disregarding a single slow one. */
  readonly syncMs: number;
}

/** `quietMs` is the time since the last write or read. */
export function timingFor(measurements: Measurements, quietMs = 0): Timing {
  const { roundTripMs, linkMs, lagMs, syncP99Ms, syncMs } = measurements;
  // Ten round trips keep a leader in office through jitter, but about three suffice for an election.
  const unclampedMs = 10 * Math.max(roundTripMs, linkMs / 3) + 2 * lagMs;
  const clampedMs = Math.min(Math.max(unclampedMs, ELECTION_TIMEOUT_FLOOR_MS), ELECTION_TIMEOUT_CEILING_MS);
  const idleHeartbeatMs = quietMs < IDLE_AFTER_MS + IDLE_NOTICE_MS ? 0 : ELECTION_TIMEOUT_CEILING_MS / 3;
  return {
    electionTimeoutMs: Math.min(Math.max(clampedMs, 2 * linkMs), ELECTION_TIMEOUT_MS_MAX),
    // A longer timeout spans more heartbeats instead of slowing them, so that it also tolerates more packet loss.
    heartbeatMs: clampedMs / 3,
    // A candidate that gives up before the votes can be on disk may discard an election that it has won.
    voteWriteMs: Math.max(Math.min(2 * syncP99Ms, VOTE_WRITE_MS_MAX), 2 * Math.min(syncMs, SYNC_MS_MAX)),
    staggerMs: staggerMs(linkMs, syncMs),
    stallMsMax: Math.min(STALL_TIMEOUT_MS_MAX + 10 * linkMs + 3 * syncMs, ELECTION_TIMEOUT_MS_MAX),
    idle:
      quietMs < IDLE_AFTER_MS
        ? undefined
        : { timeoutMs: ELECTION_TIMEOUT_CEILING_MS, heartbeatMs: idleHeartbeatMs },
  };
}
