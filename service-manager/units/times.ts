/** The TTL and the grace period that the templates of services and workers pass to their command, and their effect. */

import { RENEW_FRACTION, TTL_MIN_MS } from '../../core/base/limits.ts';
import { formatDuration, parseDuration } from '../../host/parsing/durations.ts';
import { graceLimitMs, stopTimes } from '../job/watch-protocol.ts';
import { SLOW_MOVE, slowGraceMs, VIP_TTL_MS_MIN } from '../supervisor/hold-flags.ts';
import type { Description } from './description.ts';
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

/** The longest outage of the cluster through which a service keeps running. Null for a worker or a bare address. */
export function survivedOutageMs({
  template,
  settings,
  unit,
  container,
  folder,
}: Description): number | null {
  if (template === 'work' || !(unit ?? container ?? settings.command)) return null;
  const { ttl, grace } = template === 'failover' ? { ...TEMPLATE_TIMES, ...settings } : settings;
  const movesSlowly = (unit ?? container ?? folder) !== null;
  const ttlMs = parseDuration(ttl ?? '') ?? (movesSlowly ? SLOW_MOVE.ttlMs : VIP_TTL_MS_MIN);
  const graceMs = parseDuration(grace ?? '') ?? (movesSlowly ? slowGraceMs(ttlMs) : null);
  // The outage may begin just before a renewal is due.
  const deadlineMs = ttlMs * (1 - RENEW_FRACTION);
  return Math.round(stopTimes({ ttlMs, graceMs, deadlineMs, stopRequestedAtMs: null }).terminateAtMs);
}
