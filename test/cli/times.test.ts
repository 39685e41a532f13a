// The times that commands show and accept.

import test from 'ava';
import { localTime, localTimestamp, parseSaveTime, parseSince, parseUntil, zoneOf } from '#cli/times.ts';
import { zoneOfRule } from '#core/base/time-zones.ts';

const NOW = Date.parse('2027-01-31T12:00:00');
const BERLIN = zoneOf('Europe/Berlin');

test('a time is an age, or a time of day with an optional date', (t) => {
  for (const [text, expected] of Object.entries({
    '20 minutes ago': '01-31 11:40:00',
    '1h30m ago': '01-31 10:30:00',
    ' 1 Hour 5 sec  ago': '01-31 10:59:55',
    'an hour ago': '01-31 11:00:00',
    '2 days ago': '01-29 12:00:00',
    'a week ago': '01-24 12:00:00',
    '9:05': '01-31 09:05:00',
    '23:50:10': '01-30 23:50:10',
    yesterday: '01-30 00:00:00',
    Today: '01-31 00:00:00',
    '2027-01-02': '01-02 00:00:00',
    'yesterday 09:05': '01-30 09:05:00',
    '~2027-01-02 03:04:05': '01-02 03:04:05',
  }))
    t.is(localTime(+parseSince(text, NOW)!), `2027-${expected}`, text);
  t.is(parseSince('2027-01-02T03:04:05.6+01:00', NOW)?.getTime(), Date.parse('2027-01-02T02:04:05.600Z'));
  for (const text of [
    '',
    '20',
    '-20',
    '20x',
    '--1h',
    '20 ago',
    '1 2m ago',
    '2 months ago',
    '25:00',
    '10:00+25:00',
    '2027-02-30',
    '2027-01',
    '2027-02-30 10:00',
  ])
    t.is(parseSince(text, NOW), null, text);
});

test('omitted digits are zero for records, and include the whole second for saves', (t) => {
  const timeMs = Date.parse('2027-01-31T09:05:00');
  t.is(parseSince('9:05', NOW)?.getTime(), timeMs);
  t.is(parseSince('9:05:00.007', NOW)?.getTime(), timeMs + 7);
  t.is(parseSince('9:05:00.0071', NOW)?.getTime(), timeMs + 8);
  t.is(parseSince(localTimestamp(new Date(timeMs + 250)), NOW)?.getTime(), timeMs + 250);
  t.is(parseSince('now', NOW)?.getTime(), NOW);
  for (const [text, hours] of Object.entries({
    '7d': 168,
    '-1h': 1,
    '-1h30m': 1.5,
    '2w': 336,
    '-2 days': 48,
  }))
    t.is(parseSince(text, NOW)?.getTime(), NOW - hours * 3_600_000, text);
  t.is(parseSince('9999999999999 days ago', NOW), null);
  t.is(parseSaveTime('9:05', NOW), timeMs + 999);
});

test('an end without a day is today’s, the next one for a follower, or the first after such a start', (t) => {
  for (const [now, since, until, follow, expected] of [
    ['31 12:00', null, '17:00', false, '31 17:00'],
    ['31 12:00', null, '9:00', false, '31 09:00'],
    ['30 12:00', null, '17:00', true, '30 17:00'],
    ['30 12:00', null, '9:00', true, '31 09:00'],
    ['31 12:00', '9:00', '17:00', false, '31 17:00'],
    ['31 12:00', '9:00', '11:00', true, '31 11:00'],
    ['31 12:00', '14:00', '17:00', false, '30 17:00'],
    ['31 12:00', '22:00', '6:00', false, '31 06:00'],
    ['30 12:00', '9:00', '9:00', false, '31 09:00'],
    ['30 23:00', '22:00', '6:00', true, '31 06:00'],
    ['31 00:05', '23:00', '23:30', false, '30 23:30'],
    ['31 12:00', 'yesterday 9:00', '17:00', false, '31 17:00'],
    ['31 12:00', '9:00', 'yesterday 17:00', true, '30 17:00'],
  ] as const) {
    const end = parseUntil(until, Date.parse(`2027-01-${now}+01:00`), { since, follow }, BERLIN);
    t.is(localTime(+end!, BERLIN), `2027-01-${expected}:00`, `${now}: ${since} to ${until}`);
  }
  const afterMidnight = Date.parse('2027-01-31T00:05+01:00');
  t.is(localTime(+parseSince('23:00', afterMidnight, BERLIN)!, BERLIN), '2027-01-30 23:00:00');
});

test('a time with a zone takes its day from that zone', (t) => {
  // In Auckland it is the morning of 31 January.
  const [nowMs, zone] = [Date.parse('2027-01-30T20:00Z'), zoneOf('Pacific/Auckland')];
  const until = (text: string) => parseUntil(text, nowMs, { since: null, follow: false }, zone)?.toJSON();
  t.is(until('21:00Z'), '2027-01-30T21:00:00.000Z');
  t.is(until('yesterday 10:00Z'), '2027-01-29T10:00:00.000Z');
  t.is(until('today 10:00+0900'), '2027-01-31T01:00:00.000Z');
  t.is(until('21:00'), '2027-01-31T08:00:00.000Z');
  t.is(parseSince('21:00Z', nowMs, zone)?.toJSON(), '2027-01-29T21:00:00.000Z');
});

test('a zone that is given as a rule works as its name does, also when the clocks change', (t) => {
  for (const zone of [BERLIN, zoneOf(zoneOfRule('CET-1CEST,M3.5.0,M10.5.0/3'))]) {
    const nowMs = Date.parse('2027-03-28T10:00Z');
    for (const [text, expected] of Object.entries({
      '11:00': '03-28T11:00:00.000+02:00',
      '13:00': '03-27T13:00:00.000+01:00',
      '2:30': '03-28T03:30:00.000+02:00',
      '2027-10-31 2:30': '10-31T02:30:00.000+02:00',
      '2027-10-31 3:00': '10-31T03:00:00.000+01:00',
    }))
      t.is(localTimestamp(parseSince(text, nowMs, zone)!, zone), `2027-${expected}`, text);
    t.is(localTime(Number.MAX_SAFE_INTEGER, zone), 'unknown');
  }
});
