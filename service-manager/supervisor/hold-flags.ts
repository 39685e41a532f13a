/** The flags of the commands that run CMD under a lock, and their validation. */

import { TTL_MAX_MS, TTL_MIN_MS } from '../../core/base/limits.ts';
import type { Context, Flag } from '../../host/parsing/command.ts';
import { formatDuration, parseLongDuration } from '../../host/parsing/durations.ts';
import { wrongUsage } from '../../host/process/exit.ts';
import { runsJob } from '../container/container-flags.ts';
import { graceLimitMs, ttlForGraceMs } from '../job/watch-protocol.ts';

export const TTL_FLAG: Flag = {
  name: 'ttl',
  type: 'duration',
  placeholder: 'TIME',
  help: 'how long an unresponsive holder keeps the lock',
  default: '2s',
};

/** The default is longer than that of `bramble lock`, so that a short outage does not terminate CMD. */
export const JOB_TTL_FLAG: Flag = { ...TTL_FLAG, default: '10s' };

/** The shortest TTL with which an address survives a failover of the cluster's leader, and the default for one. */
export const VIP_TTL_MS_MIN = 4_000;

export const GRACE_FLAG: Flag = {
  name: 'grace',
  type: 'duration',
  placeholder: 'TIME',
  help: 'the time from SIGTERM to SIGKILL; must fit in --ttl',
};

export const WAIT_FLAG: Flag = {
  name: 'wait',
  type: 'duration',
  placeholder: 'TIME',
  help: 'stop waiting after this time',
};

export const TIME_LIMIT_FLAG: Flag = {
  name: 'time-limit',
  type: 'text',
  placeholder: 'TIME',
  help: 'terminate CMD after this time, and exit with 124',
  isFlagOnly: true,
};

export const FINISHES_WORK_FLAG: Flag = {
  name: 'finishes-work',
  type: 'switch',
  help: 'CMD exits with 0 only when its work is done, so that code counts even after a termination signal',
  isFlagOnly: true,
};

export function readTimeLimit({ command, settings }: Context): number | null {
  const text = settings.text('time-limit');
  if (text === null) return null;
  const limitMs = parseLongDuration(text) ?? 0;
  if (limitMs >= 1) return limitMs;
  throw wrongUsage(
    `bramble ${command.words[0]}: --time-limit must be a positive time with its unit, such as 30s, 2h or 1d, not ${JSON.stringify(text)}`,
  );
}

/** A move of a folder, a container or a unit is costly, so a short outage must not cause one, and CMD gets time to write its files. */
export const SLOW_MOVE = { ttlMs: 30_000, graceMs: 5_000 };

/** The default grace period of such a service. */
export const slowGraceMs = (ttlMs: number): number =>
  Math.min(
    graceLimitMs(Math.max(ttlMs, TTL_MIN_MS)),
    Math.round(Math.min(1, ttlMs / SLOW_MOVE.ttlMs) * SLOW_MOVE.graceMs),
  );

const movesSlowly = (settings: Context['settings']): boolean =>
  ['folder', 'container', 'unit'].some((flag) => settings.source(flag) !== null);

export function readTtl({ command, settings }: Context): number {
  if (movesSlowly(settings) && settings.source('ttl') === 'default') return SLOW_MOVE.ttlMs;
  const ttlMs = settings.number('ttl') as number;
  if (ttlMs >= 1 && ttlMs <= TTL_MAX_MS) return Math.round(ttlMs);
  throw wrongUsage(
    `bramble ${command.words[0]}: --ttl must be 1ms to ${formatDuration(TTL_MAX_MS)}, not ${formatDuration(ttlMs)}`,
  );
}

/** Returns --grace, or null. Throws if it does not fit in a lease of `ttlMs`. */
export function readGrace(context: Context, ttlMs: number): number | null {
  const { command, settings } = context;
  const graceMs = settings.number('grace');
  const prefix = `bramble ${command.words[0]}: --grace`;
  if (!runsJob(context) && settings.source('grace') === 'flag') throw wrongUsage(`${prefix} requires -- CMD`);
  if (!runsJob(context)) return null;
  const limitMs = graceLimitMs(Math.max(ttlMs, TTL_MIN_MS));
  if (graceMs === null) return movesSlowly(settings) ? slowGraceMs(ttlMs) : null;
  if (graceMs <= limitMs) return graceMs;
  const requiredTtlMs = ttlForGraceMs(graceMs);
  const alternative = requiredTtlMs > TTL_MAX_MS ? '' : `, or --ttl ${formatDuration(requiredTtlMs)} or more`;
  throw wrongUsage(
    `${prefix} ${formatDuration(graceMs)} does not fit in a lease of ${formatDuration(ttlMs)}; use --grace ${formatDuration(limitMs)} or less${alternative}`,
  );
}
