/** The TTL and the grace period that the templates of services and workers pass to their command. */

import { TTL_MIN_MS } from '../../core/base/limits.ts';
import { formatDuration, parseDuration } from '../../host/parsing/durations.ts';
import { graceLimitMs } from '../job/watch-protocol.ts';
import type { UnitSettings } from './description.ts';

export const TEMPLATE_TIMES = { ttl: '30s', grace: '5s' } as const;

/** Shortens the grace period in proportion if a TTL has no room for `grace`, which the unit would otherwise get. */
export function withFittingGrace(settings: UnitSettings, grace: string = TEMPLATE_TIMES.grace): UnitSettings {
  const ttlMs = parseDuration(settings.ttl ?? '');
  if (ttlMs === null || settings.grace !== undefined) return settings;
  const limitMs = graceLimitMs(Math.max(ttlMs, TTL_MIN_MS));
  if ((parseDuration(grace) ?? 0) <= limitMs) return settings;
  return { grace: formatDuration(Math.min(limitMs, Math.round(ttlMs / 6))), ...settings };
}
