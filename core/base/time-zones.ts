/**
 * Converts times to a time zone, which is an IANA name or the result of `zoneOfRule`. A local time is in milliseconds
 * since 1970, read as if it were UTC.
 */

import { ruleOffsetMs } from './zone-rules.ts';

const RULE_PREFIX = 'TZ=';

/** A formatter is expensive to create, and one call of a job converts all the times in its history. */
let last: { readonly timeZone: string; readonly format: Intl.DateTimeFormat } | undefined;

export const zoneOfRule = (rule: string): string => RULE_PREFIX + rule;

export const isRuleZone = (timeZone: string): boolean => timeZone.startsWith(RULE_PREFIX);

/** Whether this is an IANA name that this runtime knows. */
export function isKnownZone(timeZone: string): boolean {
  try {
    localTime(0, timeZone);
    return !isRuleZone(timeZone);
  } catch {
    return false;
  }
}

/** @throws RangeError if the time zone is unknown */
export function localTime(timeMs: number, timeZone: string): number {
  if (timeZone === 'UTC') return timeMs;
  if (isRuleZone(timeZone)) return timeMs + ruleOffsetMs(timeMs, timeZone.slice(RULE_PREFIX.length));
  try {
    // Unlike `from`, the constructor does not take a date with an offset for the name of a zone.
    const zoned = new Temporal.ZonedDateTime(BigInt(Math.floor(timeMs)) * 1_000_000n, timeZone);
    return timeMs + zoned.offsetNanoseconds / 1e6;
  } catch {
    // Temporal refuses some old names that a job may have stored, such as PST, and some builds of Node omit it.
    return timeMs + intlOffsetMs(timeMs, timeZone);
  }
}

/** Intl loads its data at the first use, which is slow on a Raspberry Pi. */
function intlOffsetMs(timeMs: number, timeZone: string): number {
  if (last?.timeZone !== timeZone)
    last = { timeZone, format: new Intl.DateTimeFormat('en-US', { timeZone, timeZoneName: 'longOffset' }) };
  const [, sign, hours = 0, minutes = 0] = /GMT([+-])(\d+):(\d+)/.exec(last.format.format(timeMs)) ?? [];
  return (sign === '-' ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * 60_000;
}
