/** The TTL and the grace period that the templates of services and workers pass to their command. */

import { TTL_MIN_MS } from '../../core/base/limits.ts';
import { formatDuration, parseDuration } from '../../host/parsing/durations.ts';
import { graceLimitMs } from '../job/watch-protocol.ts';
import type { Values } from './settings.ts';

export const TEMPLATE_TIMES = { ttl: '30s', grace: '5s' } as const;

const limitMsOf = (ttlMs: number): number => graceLimitMs(Math.max(ttlMs, TTL_MIN_MS));

export function hasRoomForGrace({ ttl = '', grace = '' }: Values): boolean {
  const ttlMs = parseDuration(ttl);
  return ttlMs === null || (parseDuration(grace) ?? 0) <= limitMsOf(ttlMs);
}

/** Shortens the grace period in proportion if a TTL has no room for `grace`, which the unit would otherwise get. */
export function withFittingGrace(settings: Values, grace: string = TEMPLATE_TIMES.grace): Values {
  const ttlMs = parseDuration(settings.ttl ?? '');
  if (ttlMs === null || settings.grace !== undefined || hasRoomForGrace({ ...settings, grace }))
    return settings;
  return { grace: formatDuration(Math.min(limitMsOf(ttlMs), Math.round(ttlMs / 6))), ...settings };
}
