/** Derives a node's row on the console's Nodes page from its server's status. No IO. */

import type { ServerStatus } from 'bramble';
import type { NodeVitals } from '../api.ts';
import type { PiHealth } from '../collectors/pi.ts';
import type { MetricsWindow } from '../collectors/status-metrics.ts';

/** The window of the mean request latency. It is short, so that a chart shows a spike at the right time. */
const REQUEST_WINDOW_MS = 900;

function meanMs(recentMetrics: MetricsWindow, histogram: string, windowMs?: number): number | null {
  const count = recentMetrics.increase(`${histogram}.count`, windowMs);
  return count === 0
    ? null
    : Math.round((recentMetrics.increase(`${histogram}.sum`, windowMs) / count) * 100) / 100;
}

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
