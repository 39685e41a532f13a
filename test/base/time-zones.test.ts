// Local times in named zones. A job's stored runs count for the period of their local time, so every runtime and
// release must compute the same one.

import test from 'ava';
import { isKnownZone, localTime } from '#core/base/time-zones.ts';

const HOUR_MS = 3_600_000;

/** Reads the local time from the digits that Intl prints. */
function intlLocalTime(timeZone: string): (timeMs: number) => number {
  const format = new Intl.DateTimeFormat('sv-SE', { timeZone, dateStyle: 'short', timeStyle: 'medium' });
  return (timeMs) => Date.parse(`${format.format(timeMs).replace(' ', 'T')}Z`);
}

test('Temporal and Intl give the same local time in every zone, around each change from 2026 to 2028', (t) => {
  const [low, high] = [Date.UTC(2026, 0), Date.UTC(2029, 0)];
  const differences: string[] = [];
  let changes = 0;
  for (const zone of Intl.supportedValuesOf('timeZone')) {
    const expected = intlLocalTime(zone);
    let at: Temporal.ZonedDateTime | null =
      Temporal.Instant.fromEpochMilliseconds(low).toZonedDateTimeISO(zone);
    for (; at !== null && at.epochMilliseconds < high; at = at.getTimeZoneTransition('next'), changes++)
      for (const time of [at.epochMilliseconds - 1_000, at.epochMilliseconds])
        if (localTime(time, zone) !== expected(time)) differences.push(`${zone} ${time}`);
  }
  t.deepEqual(differences, []);
  t.true(changes > 1_000);
});

test('a name that only Intl knows stays valid, and a date is no zone', (t) => {
  const summer = Date.UTC(2027, 6) + 0.5;
  for (const zone of ['America/Los_Angeles', 'PST', 'SystemV/PST8PDT']) {
    t.true(isKnownZone(zone), zone);
    t.is(localTime(summer, zone), summer - 7 * HOUR_MS, zone);
  }
  for (const name of [
    '',
    'Europe/Nowhere',
    '2027-01-01T00:00Z',
    '2027-01-01T00:00[Europe/Berlin]',
    'TZ=CET-1',
  ])
    t.false(isKnownZone(name), name);
});
