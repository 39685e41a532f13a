/** The options of a periodic job, with their validation and defaults. */

import { UsageError } from '../../base/errors.ts';
import { isKnownZone } from '../../base/time-zones.ts';
import { checkFunction, checkSignal, checkValue, checkWait, formatValue } from '../options/arguments.ts';
import type { LockOptions } from '../options/types.ts';
import { knownOptions } from '../options/validate-names.ts';
import { defaultZone } from './job-zone.ts';
import { checkWallClock, type Schedule } from './periods.ts';
import { checkTimeLimit } from './time-limit.ts';

const PERIOD_MS_MAX = 366 * 86_400_000;
const MONTH_MS = 30 * 86_400_000;

/** The machine that a client runs on. Only periodic jobs use it. */
export interface Host {
  readonly name: string;
  /** The wall-clock time in milliseconds since 1970. */
  now(): number;
  /** The IANA name of its time zone, or else `TZ=` and a POSIX rule. Without this method, the zone is UTC. */
  timeZone?(): string;
}

/** The options of `jobs.once`. Those of `client.lock` apply to the wait for another node's run. */
export interface JobOptions extends Pick<LockOptions, 'ttlMs' | 'waitMs' | 'signal' | 'onQueued' | 'holder'> {
  /** The length of a period in milliseconds: whole seconds, up to 366 days. Days begin at midnight, weeks on Monday. */
  readonly everyMs?: number | undefined;
  /** Instead of `everyMs`: the number of calendar months in a period, 1 to 12. With 3, the periods are quarters. */
  readonly everyMonths?: number | undefined;
  /**
   * The IANA time zone of periods that exceed an hour. The default is the job's recorded zone unless that is UTC, and
   * otherwise this machine's. Pass 'UTC' if your timer fires by UTC.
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
  /**
   * After this many milliseconds the job's signal is aborted, and the run fails with a TimeLimitError. If the job has not
   * returned half a TTL later, its lock is released anyway.
   */
  readonly timeLimitMs?: number | undefined;
  /**
   * Abort it at shutdown. Unlike `signal`, it also aborts a running job's signal. The run then counts as failed even if
   * the job returns, and the call rejects with the signal's reason.
   */
  readonly stop?: AbortSignal | undefined;
  /** Declares that the job returns only when its work is done, so that it counts as a success even after `stop`. */
  readonly finishesWork?: boolean | undefined;
  /**
   * Called once if the cluster is unreachable at the start; by default the client logs a warning. The call waits for
   * the cluster, unless `timeoutMs` was passed to `connect`.
   */
  readonly onOutage?: ((error: Error) => void) | undefined;
}

export interface JobPlan extends Schedule {
  /** False if the caller has named no zone. `timeZone` is then the machine's, which a recorded zone replaces. */
  readonly hasOwnZone: boolean;
  /** The wall-clock time of the call. */
  readonly calledAt: number;
  readonly attempts: number;
  readonly overdueAfterMs: number;
  readonly node: string;
}

const checkOptions = knownOptions<JobOptions>('{ everyMs: 86_400_000 }', {
  everyMs: 'value',
  everyMonths: 'value',
  timeLimitMs: 'value',
  stop: 'value',
  finishesWork: 'switch',
  onOutage: 'value',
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

/** Validates the options, and reads the wall clock. */
export function planJob(options: JobOptions, host: Host, action: string): JobPlan {
  checkOptions(options, action);
  checkSignal(options.signal, action);
  checkSignal(options.stop, action);
  checkFunction(options.onOutage, 'onOutage', action);
  checkTimeLimit(options.timeLimitMs, action);
  if (options.waitMs !== undefined) checkWait(options.waitMs, action);
  const { everyMonths, atMostOnce, node = host.name } = options;
  const everyMs = everyMonths === undefined ? (options.everyMs as number) : everyMonths * MONTH_MS;
  const { attempts = atMostOnce ? 1 : 3, overdueAfterMs = everyMs * 1.5 } = options;
  const invalidOptionError = (label: string, value: unknown, expected: string): UsageError =>
    new UsageError(`${action}: ${label} is ${formatValue(value)}, not ${expected}`);
  if (everyMonths !== undefined && options.everyMs !== undefined)
    throw new UsageError(`${action}: everyMs and everyMonths are mutually exclusive`);
  if (everyMonths !== undefined && !(Number.isInteger(everyMonths) && everyMonths >= 1 && everyMonths <= 12))
    throw invalidOptionError('everyMonths', everyMonths, 'an integer from 1 to 12');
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
  const hasOwnZone = options.timeZone !== undefined;
  const { timeZone = zoneOn(host, everyMs, undefined) } = options;
  if (hasOwnZone && !isKnownZone(timeZone))
    throw invalidOptionError('timeZone', timeZone, 'an IANA time zone such as "Europe/Berlin"');
  return { calledAt: nowMs, everyMs, everyMonths, timeZone, hasOwnZone, attempts, overdueAfterMs, node };
}

function zoneOn(host: Host, everyMs: number, recorded: string | undefined): string {
  return defaultZone(everyMs, recorded, () => host.timeZone?.() ?? 'UTC');
}

/** The time zone of a call, once it has read the zone that the job has `recorded`. */
export function zoneOf(plan: JobPlan, recorded: string | undefined, host: Host): string {
  return plan.hasOwnZone ? plan.timeZone : zoneOn(host, plan.everyMs, recorded);
}
