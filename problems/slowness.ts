/** Reports a cluster that is too slow for the default TTL, and the TTL that a lock needs to survive its failovers. */

import { LOSS_NOTICEABLE, linkTimeoutMs, safeTtlMs } from '../core/base/failover-time.ts';
import { ELECTION_TIMEOUT_CEILING_MS, TTL_DEFAULT_MS } from '../core/base/limits.ts';
import type { ClusterStatus } from '../core/index.ts';

export interface Slowness {
  /** The worst values that any server reports. */
  readonly roundTripMs: number;
  readonly syncMs: number;
  readonly electionTimeoutMs: number;
  /** The share of round trips between servers that fail. Present only if it matters. */
  readonly lossPercent?: number;
  /** This client's round-trip time. Present only if it matters. */
  readonly clientRoundTripMs?: number;
  /** In whole seconds. */
  readonly neededTtlMs: number;
}

/** Only servers that campaign in the order of succession report this metric. */
const LOSS_METRIC = 'worst_link_loss';

/** Returns null if the default TTL is enough. docs/internals/protocol.md derives the time of a failover. */
export function slowness({ servers }: Pick<ClusterStatus, 'servers'>): Slowness | null {
  const statuses = servers.flatMap(({ status }) => status ?? []);
  if (statuses.length === 0) return null;
  const metrics = statuses.flatMap((status) => status.metrics);
  const valuesOf = (metric: string): number[] =>
    metrics.filter(({ name }) => name === metric).map(({ value }) => value);
  const worst = (metric: string): number => Math.round(Math.max(0, ...valuesOf(metric)));
  const roundTripMs = worst('slowest_link_ms');
  const syncMs = worst('lasting_sync_ms');
  const electionTimeoutMs = worst('election_timeout_ms');
  const loss = Math.max(0, ...valuesOf(LOSS_METRIC));
  const common = { roundTripMs, syncMs, loss };
  // The cluster may become busy or idle. Only stalls and failed elections raise the timeout above an idle one's.
  const raisedMs = electionTimeoutMs > ELECTION_TIMEOUT_CEILING_MS ? electionTimeoutMs : 0;
  const busyMs = Math.max(raisedMs, linkTimeoutMs(roundTripMs));
  const states = [
    { ...common, isBusy: true, electionTimeoutMs: busyMs },
    { ...common, isBusy: false, electionTimeoutMs: Math.max(busyMs, ELECTION_TIMEOUT_CEILING_MS) },
  ];
  // A command's first request also needs a handshake.
  const timesMs = servers.flatMap(({ status, slowResponseMs = 0 }) =>
    status === null ? [] : slowResponseMs,
  );
  const clientRoundTripMs = Math.round(Math.min(...timesMs) / 2);
  const isDistant = clientRoundTripMs > roundTripMs;
  const ttlMs = Math.max(...states.map((state) => safeTtlMs(state, isDistant ? clientRoundTripMs : 0)));
  if (ttlMs <= TTL_DEFAULT_MS) return null;
  return {
    roundTripMs,
    syncMs,
    electionTimeoutMs,
    ...(loss >= LOSS_NOTICEABLE ? { lossPercent: Math.round(100 * loss) } : {}),
    ...(isDistant ? { clientRoundTripMs } : {}),
    neededTtlMs: 1_000 * Math.ceil(ttlMs / 1_000),
  };
}

export function describeSlowness(slow: Slowness): string {
  const { roundTripMs, syncMs, electionTimeoutMs, lossPercent, clientRoundTripMs } = slow;
  return [
    `the cluster is slow: round trips take up to ${roundTripMs} ms, disk syncs ${syncMs} ms, and the election timeout is ${electionTimeoutMs} ms`,
    ...(lossPercent === undefined ? [] : [`${lossPercent} % of the round trips lose a datagram`]),
    ...(clientRoundTripMs === undefined ? [] : [`a round trip from here takes ${clientRoundTripMs} ms`]),
  ].join('; ');
}

export function adviseTtl({ neededTtlMs }: Slowness): string {
  const seconds = neededTtlMs / 1_000;
  return `give locks a TTL of at least ${seconds} s (--ttl ${seconds}s), or a failover may cost their holders the lock`;
}
