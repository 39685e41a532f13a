/** Converts times with the IANA time zone database. A local time is in milliseconds since 1970, read as if it were UTC. */

/** A formatter is expensive to create, and one call of a job converts all the times in its history. */
let last: { readonly timeZone: string; readonly format: Intl.DateTimeFormat } | undefined;

export function isKnownZone(timeZone: string): boolean {
  try {
    localTime(0, timeZone);
    return true;
  } catch {
    return false;
  }
}

/** @throws RangeError if the time zone is unknown */
export function localTime(timeMs: number, timeZone: string): number {
  // Intl loads its data at the first use, which is slow on a Raspberry Pi.
  if (timeZone === 'UTC') return timeMs;
  if (last?.timeZone !== timeZone)
    last = { timeZone, format: new Intl.DateTimeFormat('en-US', { timeZone, timeZoneName: 'longOffset' }) };
  const { format } = last;
  const [, sign, hours = 0, minutes = 0] = /GMT([+-])(\d+):(\d+)/.exec(format.format(timeMs)) ?? [];
  return timeMs + (sign === '-' ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * 60_000;
}
