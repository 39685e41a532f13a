// What helps an owner to choose the right version: times, the short list, and the warnings about a prepared folder.

import test from 'ava';
import { notableSaves } from '#cli/folder/notable-saves.ts';
import { reviewPrepared } from '#cli/folder/review-folder.ts';
import { chooseByTime } from '#cli/folder/save-by-time.ts';
import { localTime, localTimestamp, parseRecordTime, parseSaveTime, parseTime } from '#cli/times.ts';
import type { Entry } from '#service-manager/folder/format.ts';

const NOW = Date.parse('2027-01-31T12:00:00');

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
    t.is(localTime(parseTime(text, NOW)!), `2027-${expected}`, text);
  t.is(parseTime('2027-01-02T03:04:05.6+01:00', NOW), Date.parse('2027-01-02T02:04:05.600Z'));
  for (const text of [
    '',
    '20',
    '20m',
    '20 ago',
    '1 2m ago',
    '2 months ago',
    '25:00',
    '2027-02-30',
    '2027-01',
    '2027-02-30 10:00',
  ])
    t.is(parseTime(text, NOW), null, text);
});

test('omitted digits are zero for records, and include the whole second for saves', (t) => {
  const timeMs = Date.parse('2027-01-31T09:05:00');
  t.is(parseRecordTime('9:05', NOW)?.getTime(), timeMs);
  t.is(parseRecordTime('9:05:00.007', NOW)?.getTime(), timeMs + 7);
  t.is(parseRecordTime('9:05:00.0071', NOW)?.getTime(), timeMs + 8);
  t.is(parseRecordTime(localTimestamp(new Date(timeMs + 250)), NOW)?.getTime(), timeMs + 250);
  t.is(parseRecordTime('now', NOW)?.getTime(), NOW);
  t.is(parseRecordTime('9999999999999 days ago', NOW), null);
  t.is(parseSaveTime('9:05', NOW), timeMs + 999);
});

test('a time means the last save up to then, unless that save’s clock contradicts an earlier one', (t) => {
  const saves = [200, 210, 40, 50, 240].map((minute, index) => ({
    digest: `${index}`,
    changedAt: minute * 60_000,
  }));
  t.is(chooseByTime(saves.slice(0, 2), 209 * 60_000).digest, '0');
  t.is(chooseByTime(saves, 240 * 60_000).digest, '4');
  t.throws(() => chooseByTime(saves, 215 * 60_000), { message: /^save-3 .* was made after save-1 / });
  t.throws(() => chooseByTime(saves, 0), { message: /its oldest is save-0/ });
});

test('the short list has both sides of a restore, and of a large change that keeps the size', (t) => {
  const saves = Array.from({ length: 100 }, (_, n) => ({
    n,
    changedAt: 0,
    files: 1,
    bytes: 9e6,
    changedBytes: n === 30 ? 9e6 : 4_096,
    isRestore: n === 60,
  }));
  t.deepEqual(
    notableSaves(saves).map(({ n }) => n),
    [0, 29, 30, 59, 60, 96, 97, 98],
  );
});

const files = (entries: Record<string, Partial<Entry>>) =>
  new Map(
    Object.entries({ '': {}, ...entries }).map(([path, entry]) => [
      path,
      { entry: { uid: 5, gid: 5, mode: 0o644, ...entry } as Entry },
    ]),
  );

test('a prepared folder gets a warning if it shares no name with the service’s files', (t) => {
  t.regex(
    reviewPrepared(files({ db: {} }), files({ app: {}, 'app/db': {} })).join(),
    /shares no name.*subfolder "app"/,
  );
  t.deepEqual(reviewPrepared(files({ db: {}, old: {} }), files({ db: {}, added: {} })), []);
  t.deepEqual(reviewPrepared(files({}), files({ db: {} })), []);
});

test('a prepared folder gets a warning if the service could no longer write a file', (t) => {
  const present = files({ db: {}, key: { mode: 0o400 } });
  t.regex(
    reviewPrepared(present, files({ db: { mode: 0o444 }, added: { uid: 9 } })).join(),
    /cannot write "db" and 1 more/,
  );
  t.deepEqual(reviewPrepared(present, files({ db: { uid: 9, mode: 0o664 }, key: { mode: 0o400 } })), []);
});
