/** The options of a periodic job, with their validation and defaults. */

import { UsageError } from '../../base/errors.ts';
import { checkSignal, checkValue, formatValue } from '../options/arguments.ts';
import type { LockOptions } from '../options/types.ts';
import { knownOptions } from '../options/validate-names.ts';
import { checkWallClock, type Period, periodAt } from './periods.ts';

const PERIOD_MS_MAX = 366 * 86_400_000;

/** The machine that a client runs on. Only periodic jobs use it. */
export interface Host {
  readonly name: string;
  /** The wall-clock time in milliseconds since 1970. */
  now(): number;
}

/** The options of `jobs.once`. Those of `client.lock` apply to the wait for another node's run. */
export interface JobOptions extends Pick<LockOptions, 'ttlMs' | 'waitMs' | 'signal' | 'onQueued' | 'holder'> {
  /** The length of a period in milliseconds: whole seconds, up to 366 days. Days begin at midnight, weeks on Monday. */
  readonly everyMs: number;
  /**
   * The IANA time zone of periods that exceed an hour; 'UTC' by default. Set it if daylight saving time moves the job's
   * local start time across a UTC period boundary, which would skip one run a year.
   */
  readonly timeZone?: string | undefined;
  /** The maximum number of runs in one period, across all nodes; 3 by default. */
  readonly attempts?: number | undefined;
  /** True is the same as `attempts: 1`: no node repeats a failed or interrupted run. */
  readonly atMostOnce?: boolean | undefined;
  /** How long after its last success the job is overdue, in milliseconds; 1.5 periods by default. */
  readonly overdueAfterMs?: number | undefined;
  /** The machine's name in listings. Defaults to the host name. */
  readonly node?: string | undefined;
}

export interface JobPlan {
  readonly period: Period;
  readonly everyMs: number;
  readonly timeZone: string;
  readonly attempts: number;
  readonly overdueAfterMs: number;
  readonly node: string;
}

const checkOptions = knownOptions<JobOptions>('{ everyMs: 86_400_000 }', {
  everyMs: 'value',
  timeZone: 'value',
  attempts: 'value',
  atMostOnce: 'switch',
  overdueAfterMs: 'value',
  node: 'value',
  ttlMs: 'value',
  waitMs: 'value',
  signal: 'value',
  onQueued: 'value',
  holder: 'value',
});

/** Validates the options, and determines the current period from the wall clock. */
export function planJob(options: JobOptions, host: Host, action: string): JobPlan {
  checkOptions(options, action);
  checkSignal(options.signal, action);
  const { everyMs, timeZone = 'UTC', atMostOnce, node = host.name } = options;
  const { attempts = atMostOnce ? 1 : 3, overdueAfterMs = everyMs * 1.5 } = options;
  const invalidOptionError = (label: string, value: unknown, expected: string): UsageError =>
    new UsageError(`${action}: ${label} is ${formatValue(value)}, not ${expected}`);
  if (!Number.isInteger(everyMs) || everyMs < 1 || everyMs % 1_000 !== 0 || everyMs > PERIOD_MS_MAX)
    throw invalidOptionError('everyMs', everyMs, 'whole seconds from 1 second to 366 days');
  for (const [label, value] of Object.entries({ attempts, overdueAfterMs }))
    if (!Number.isSafeInteger(value) || value < 1)
      throw invalidOptionError(label, value, 'a positive integer');
  if (atMostOnce && attempts !== 1)
    throw invalidOptionError('attempts', attempts, '1, as atMostOnce requires');
  checkValue(node, `${action} on this node`);
  const nowMs = host.now();
  checkWallClock(nowMs, action);
  try {
    return { period: periodAt(nowMs, everyMs, timeZone), everyMs, timeZone, attempts, overdueAfterMs, node };
  } catch {
    throw invalidOptionError('timeZone', timeZone, 'an IANA time zone such as "Europe/Berlin"');
  }
}
