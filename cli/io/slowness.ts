/** Reports a cluster that is too slow for the default TTL, and the TTL that a lock needs to survive its failovers. */

import {
  ELECTION_TIMEOUT_CEILING_MS,
  ELECTION_TIMEOUT_FLOOR_MS,
  FAILOVER_BOUND_MS,
  TTL_DEFAULT_MS,
  TTL_MIN_MS,
} from '../../core/base/limits.ts';
import type { ClusterStatus } from '../../core/index.ts';

export interface Slowness {
  /** The worst values that any server reports. */
  readonly roundTripMs: number;
  readonly syncMs: number;
  readonly electionTimeoutMs: number;
  /** In whole seconds. */
  readonly neededTtlMs: number;
}

/** Returns null if the default TTL is enough. docs/internals/protocol.md derives the time of a failover. */
export function slowness({ servers }: Pick<ClusterStatus, 'servers'>): Slowness | null {
  const metrics = servers.flatMap(({ status }) => status?.metrics ?? []);
  const worst = (metric: string): number =>
    Math.round(Math.max(0, ...metrics.filter(({ name }) => name === metric).map(({ value }) => value)));
  const roundTripMs = worst('slowest_link_ms');
  const syncMs = worst('lasting_sync_ms');
  const electionTimeoutMs = worst('election_timeout_ms');
  const linkTimeoutMs = Math.max(Math.min(10 * roundTripMs, ELECTION_TIMEOUT_CEILING_MS), 2 * roundTripMs);
  const ttlMsFor = (timeoutMs: number): number =>
    ((2 * Math.max(timeoutMs, linkTimeoutMs) + 5 * roundTripMs + 4 * syncMs) * TTL_MIN_MS) /
    FAILOVER_BOUND_MS;
  // A briefly busy machine raises the election timeout a little, which is not worth a warning.
  if (electionTimeoutMs < FAILOVER_BOUND_MS && ttlMsFor(ELECTION_TIMEOUT_FLOOR_MS) <= TTL_DEFAULT_MS)
    return null;
  const neededTtlMs = 1_000 * Math.ceil(ttlMsFor(electionTimeoutMs) / 1_000);
  return { roundTripMs, syncMs, electionTimeoutMs, neededTtlMs };
}

export function describeSlowness({ roundTripMs, syncMs, electionTimeoutMs }: Slowness): string {
  return `the cluster is slow: round trips take up to ${roundTripMs} ms, disk syncs ${syncMs} ms, and the election timeout is ${electionTimeoutMs} ms`;
}

export function adviseTtl({ neededTtlMs }: Slowness): string {
  const seconds = neededTtlMs / 1_000;
  return `give locks a TTL of at least ${seconds} s (--ttl ${seconds}s), or a failover may cost their holders the lock`;
}
