/** Derives a node's row on the console's Nodes page from its server's status. No IO. */

import type { ServerStatus } from 'bramble';
import type { NodeVitals } from '../api.ts';
import type { PiHealth } from '../collectors/pi.ts';
import type { MetricsWindow } from '../collectors/status-metrics.ts';

/** The window of the mean request latency. It is short, so that a chart shows a spike at the right time. */
const REQUEST_WINDOW_MS = 900;

function meanMs(recent: MetricsWindow, histogram: string, windowMs?: number): number | null {
  const count = recent.increase(`${histogram}.count`, windowMs);
  return count === 0 ? null : Math.round((recent.increase(`${histogram}.sum`, windowMs) / count) * 100) / 100;
}

export function nodeVitals(
  status: ServerStatus,
  recent: MetricsWindow,
  pi: PiHealth,
  celsius: number | null,
): NodeVitals {
  const numbers = recent.latest;
  return {
    version: status.version,
    uptimeMs: Math.round(status.uptimeMs),
    stateBytes: (numbers.get('log_bytes') ?? 0) + (numbers.get('snapshot_bytes') ?? 0),
    freeBytes: numbers.get('free_bytes'),
    fsyncMs: meanMs(recent, 'fsync_ms'),
    requestMs: meanMs(recent, 'request_ms', REQUEST_WINDOW_MS),
    celsius,
    throttled:
      pi.throttled.length === 0
        ? null
        : pi.throttled.filter(({ now }) => now).map(({ condition }) => condition),
    limits: numbers
      .withPrefix('table_used.')
      .map(([table, used]) => ({ table, used, limit: numbers.get(`table_limit.${table}`) ?? 0 })),
  };
}
