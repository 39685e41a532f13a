/** Builds the report about the local node that other agents fetch with `GET /api/node`. No IO. */

import type { ServerStatus } from 'bramble';
import { ownAilments } from '../../problems/ailments.ts';
import { LIMITS } from '../../problems/limits.ts';
import type {
  FaultView,
  IncidentView,
  LockView,
  NodeReport,
  NodeView,
  NodeVitals,
  PeerReport,
  ScenarioView,
} from '../api.ts';
import { PARTITIONED_MS } from '../collectors/link-history.ts';
import type { PiHealth } from '../collectors/pi.ts';
import { type MetricsWindow, StatusMetrics } from '../collectors/status-metrics.ts';

export interface ReportInput {
  readonly node: string;
  readonly serverAddress: string;
  readonly url: string | null;
  readonly status: ServerStatus | null;
  readonly isResponsive: boolean;
  readonly isDiskReadOnly?: boolean;
  readonly heardMsAgo: number | null;
  readonly recentMetrics: MetricsWindow;
  readonly locks: readonly LockView[] | null;
  readonly incidents: readonly IncidentView[];
  readonly faults: readonly FaultView[];
  readonly scenario: ScenarioView | null;
}

export function nodeReport(input: ReportInput): NodeReport {
  const { status, isResponsive } = input;
  const metrics = StatusMetrics.of(status);
  return {
    node: nodeView(input, metrics),
    cluster: status?.cluster ?? '',
    // The last known leader of an unresponsive server is stale.
    leader: isResponsive ? (status?.leader ?? null) : null,
    term: status?.term ?? 0,
    members: (status?.members ?? []).map(({ id, address, role, voter, commitIndex, reachable }) => ({
      id,
      address,
      role,
      voter,
      commitIndex,
      reachable,
    })),
    links: links(input),
    locks: input.locks,
    faults: input.faults,
    scenario: input.scenario,
    leaseExpiries: metrics.get('grant.expired') ?? 0,
    lateAppendsRefused: metrics.get('append.refused') ?? 0,
    incidents: input.incidents,
    committedPerSecond: committedPerSecond(input),
    ...(status?.clusterId
      ? { origin: { clusterId: status.clusterId, tokensIssued: metrics.get('tokens_issued') ?? 0 } }
      : {}),
  };
}

/** Window of the commit rate: short enough to show a stall promptly, long enough to hide one late poll. */
const COMMIT_RATE_WINDOW_MS = 900;

/** Counts the proposals that this leader committed. The commit index is unsuitable: it jumps during catch-up. */
function committedPerSecond({ status, node, isResponsive, recentMetrics }: ReportInput): number | null {
  if (!isResponsive || status?.leader !== node || !recentMetrics.hasRate) return null;
  return roundToHundredths(recentMetrics.perSecond('proposals.committed', COMMIT_RATE_WINDOW_MS));
}

function nodeView(input: ReportInput, metrics: StatusMetrics): NodeView {
  const { status, isResponsive } = input;
  const ownMember = status?.members.find((member) => member.id === status.node);
  const health = isResponsive
    ? (status?.health ?? 'ok')
    : status === null
      ? 'never responded'
      : 'not responding';
  const ailments =
    isResponsive && status !== null ? ownAilments(status, (name) => metrics.get(name)) : ['silent'];
  return {
    id: input.node,
    address: ownMember?.address ?? input.serverAddress,
    agent: input.url,
    role: isResponsive ? (ownMember?.role ?? 'unknown') : 'unknown',
    voter: ownMember?.voter ?? false,
    term: status?.term ?? 0,
    lastIndex: metrics.get('last_index') ?? 0,
    commitIndex: metrics.get('commit_index') ?? 0,
    appliedIndex: metrics.get('applied_index') ?? 0,
    snapshotIndex: metrics.get('snapshot_index') ?? 0,
    health,
    ...(ailments.length > 0 ? { ailment: ailments[0] } : {}),
    ...(input.isDiskReadOnly ? { isDiskReadOnly: true } : {}),
    ...(ailments.includes('disk-stalled') ? { isDiskStalled: true } : {}),
    ...(metrics.get('disk_repairs') ? { diskRepairs: metrics.get('disk_repairs') as number } : {}),
    heardMsAgo: input.heardMsAgo === null ? null : Math.round(input.heardMsAgo),
  };
}

const roundToHundredths = (value: number | null): number | null =>
  value === null ? null : Math.round(value * 100) / 100;

function links({ status, node, isResponsive, recentMetrics }: ReportInput): PeerReport[] {
  const metrics = recentMetrics.latest;
  const peers = (status?.members ?? []).filter((member) => member.id !== node);
  return peers.map(({ id }) => {
    const received = recentMetrics.increase(`peer_received.${id}`);
    const lost = recentMetrics.increase(`peer_lost.${id}`);
    const silentMs = metrics.get(`peer_silent_ms.${id}`);
    // The server counts datagrams lost in a partition only after it heals, up to 8 s later on a quiet link. Those
    // losses do not describe the current state of the link.
    const wasPartitioned = recentMetrics.highest(`peer_silent_ms.${id}`) >= PARTITIONED_MS;
    const hears = isResponsive && silentMs !== null && silentMs < LIMITS.silence.heardMs;
    return {
      peer: id,
      roundTripMs: hears ? roundToHundredths(metrics.get(`peer_round_trip_ms.${id}`)) : null,
      sentPerSecond: isResponsive ? (roundToHundredths(recentMetrics.perSecond(`peer_sent.${id}`)) ?? 0) : 0,
      lossInward: !isResponsive || wasPartitioned || received + lost === 0 ? null : lost / (received + lost),
      hears,
    };
  });
}

/** The window of the mean request latency. It is short, so that a chart shows a spike at the right time. */
const REQUEST_WINDOW_MS = 900;

function meanMs(recentMetrics: MetricsWindow, histogram: string, windowMs?: number): number | null {
  const count = recentMetrics.increase(`${histogram}.count`, windowMs);
  return count === 0
    ? null
    : Math.round((recentMetrics.increase(`${histogram}.sum`, windowMs) / count) * 100) / 100;
}

/** Derives the node's row on the console's Nodes page. */
export function nodeVitals(
  status: ServerStatus,
  recentMetrics: MetricsWindow,
  pi: PiHealth,
  celsius: number | null,
): NodeVitals {
  const metrics = recentMetrics.latest;
  return {
    version: status.version,
    uptimeMs: Math.round(status.uptimeMs),
    stateBytes: (metrics.get('log_bytes') ?? 0) + (metrics.get('snapshot_bytes') ?? 0),
    freeBytes: metrics.get('free_bytes'),
    fsyncMs: meanMs(recentMetrics, 'fsync_ms'),
    requestMs: meanMs(recentMetrics, 'request_ms', REQUEST_WINDOW_MS),
    celsius,
    throttled:
      pi.throttled.length === 0
        ? null
        : pi.throttled.filter(({ now }) => now).map(({ condition }) => condition),
    limits: metrics
      .withPrefix('table_used.')
      .map(([table, used]) => ({ table, used, limit: metrics.get(`table_limit.${table}`) ?? 0 })),
  };
}
