/** Converts times with the IANA time zone database. A local time is in milliseconds since 1970, read as if it were UTC. */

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
  const format = new Intl.DateTimeFormat('en-US', { timeZone, timeZoneName: 'longOffset' });
  const [, sign, hours = 0, minutes = 0] = /GMT([+-])(\d+):(\d+)/.exec(format.format(timeMs)) ?? [];
  return timeMs + (sign === '-' ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * 60_000;
}
