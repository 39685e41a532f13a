// The input of `append --time-field`.

import test from 'ava';
import { zoneOf } from '#cli/times.ts';
import { type DateOrder, DateReader } from '#cli/transfer/dates.ts';
import { readTimedLines } from '#cli/transfer/timed-lines.ts';

const BERLIN = zoneOf('Europe/Berlin');

function readAll(values: readonly unknown[], order: DateOrder | null = null): string[] {
  const reader = new DateReader(order, BERLIN);
  return values.map((value) => reader.read(value).toISOString());
}

test('dates are read as people write them', (t) => {
  const spellings = [
    ...[
      '2027-01-31T13:05:00Z',
      '2027-01-31 14:05',
      '2027-01-31 13:05:00 UTC',
      '2027-01-31T08:05:00,000-0500',
    ],
    ...['2027/1/31 14:05', '31.01.2027, 14:05', '31.1.27 14:05', '31/01/2027 14:05', '1/31/2027 2:05 PM'],
    ...['Sun, 31 Jan 2027 13:05:00 GMT', 'January 31st, 2027 at 2:05 p.m.', '31-Jan-27 14:05:00'],
    ...['20270131T130500Z', '202701311405', '2027-01-31 18:35 +05:30', '2027-01-31 15:05 UTC+2'],
    ...[1_801_400_700, '1801400700.0', 1_801_400_700_000, '1801400700000000000'],
  ];
  for (const text of spellings) t.deepEqual(readAll([text]), ['2027-01-31T13:05:00.000Z'], String(text));
  t.deepEqual(
    readAll(['2027-01-30 24:00', '1/31/2027 12:00 AM', '20270131', '2027013100']),
    Array(4).fill('2027-01-30T23:00:00.000Z'),
  );
  t.deepEqual(readAll(['01/02/2027 00:00Z'], 'mdy'), readAll(['02/01/27 00:00Z'], 'dmy'));
});

test('a date that is ambiguous or invalid is refused with its cause', (t) => {
  for (const [text, message] of [
    ['01/02/2027', /ambiguous.*--date-order/],
    ['13/01/27', /ambiguous/],
    ['2027-02-30', /not a valid date/],
    ['2027-01-31 25:00', /no valid time of day/],
    ['2027-01-31 14:05 EST', /not a date/],
    ['1969-12-31', /before 1970/],
    ['2026-03-29 02:30', /clocks skip it.*TZ=UTC/],
    ['2026-10-25 02:30', /show it twice/],
    ...['46418.5', '14:05', 'Total', '', 'Foo 3 2027'].map((text) => [text, /not a date/] as const),
  ] as const)
    t.throws(() => readAll([text]), { message }, text);
  t.throws(() => readAll(['31/01/2027'], 'mdy'), { message: /not a valid date in the order mdy/ });
});

test('the order of the rows decides an hour that the clocks show twice', (t) => {
  const rows = (hours: string) => [...hours].map((hour) => `2026-10-25 0${hour}:00`);
  const expected = ['24T22', '24T23', '25T00', '25T01', '25T02', '25T03'].map(
    (hour) => `2026-10-${hour}:00:00.000Z`,
  );
  t.deepEqual(readAll(rows('012234')), expected);
  t.deepEqual(readAll(rows('432210')), expected.toReversed());
  t.throws(() => readAll(rows('00112222')), { message: /show it twice/ });
});

test('a date without a time of day is the start of its day, even if the clocks change at midnight', (t) => {
  const startOf = (day: string) => new DateReader(null, zoneOf('America/Havana')).read(day).toISOString();
  t.is(startOf('2026-03-08'), '2026-03-08T05:00:00.000Z');
  t.is(startOf('20261101'), '2026-11-01T04:00:00.000Z');
});

async function importText(text: string, name: string, toJson = false): Promise<string[]> {
  const records: string[] = [];
  const input = (async function* () {
    yield Buffer.from(text);
  })();
  for await (const lines of readTimedLines(
    input,
    { name, dateOrder: null, toJson },
    { isCheck: true, warn: (message) => void records.push(message) },
  ))
    for (const { number, item } of lines)
      records.push(`${number} ${Number(item.time) / 60_000} ${item.data}`);
  return records;
}

test('the rows of a CSV file are found below a title, with any delimiter, quotes and line endings', async (t) => {
  const text =
    '\ufeffMy station\r\n\r\n"Date";Time;°C;note\r\n1970-01-01;00:01Z;-3,5;"a;""b""\r\n\r\nc"\r\n;;;\r\n1970-01-01;00:02Z;1.234;007';
  t.deepEqual(await importText(text, 'date,time'), [
    'Skipped the lines before the header, which is line 3.',
    '4 1 1970-01-01;00:01Z;-3,5;"a;""b""\n\nc"\n',
    '8 2 1970-01-01;00:02Z;1.234;007\n',
  ]);
  t.deepEqual(await importText(text, 'date,time', true), [
    'Skipped the lines before the header, which is line 3.',
    '4 1 {"°C":-3.5,"note":"a;\\"b\\"\\n\\nc"}\n',
    'Column "°C" has numbers and text. Cells such as "1.234" stay strings.',
    '8 2 {"°C":"1.234","note":"007"}\n',
  ]);
  t.deepEqual(await importText('{"at":"1970-01-01T00:03Z"}\n', 'at'), ['1 3 {"at":"1970-01-01T00:03Z"}\n']);
});

test('a number with a thousands separator is read if its decimal mark decides it, and else is reported', async (t) => {
  const convert = (cell: string) => importText(`at;hPa\n1970-01-01T00:01Z;${cell}\n`, 'at', true);
  for (const cell of ['1,013.250', '1.013,250', '1\u00a0013,250', "1'013.250"])
    t.deepEqual(await convert(cell), ['2 1 {"hPa":1013.250}\n'], cell);
  for (const cell of ['1.013', '1 013', '1,013,250'])
    t.deepEqual(await convert(cell), [
      `Column "hPa" has numbers and text. Cells such as "${cell}" stay strings.`,
      `2 1 {"hPa":"${cell}"}\n`,
    ]);
  t.deepEqual(await convert('10.1.100.200'), ['2 1 {"hPa":"10.1.100.200"}\n']);
});

test('an invalid row is refused with its line', async (t) => {
  for (const [text, message] of [
    ['title\nwhen,value\n1,2\n', /line 2: no header has the column "at"; this line has \["when","value"\]/],
    ['at,v\n2027-01-31,1\n01/02/2027,2\n', /line 3: the time "01\/02\/2027" is ambiguous/],
    ['at,v\n2027-01-31,"1\n2027-01-31,2\n', /line 2: a quote is not closed/],
    ['at,v\n2027-01-31,1,5\n', /line 2: it has 3 cells, and the header 2/],
    ['at,at\n', /line 1: "at" names 2 columns/],
    ['{"at":1801400700}\n{"t":1}\n', /line 2: the field "at" is missing/],
  ] as const)
    await t.throwsAsync(importText(text, 'at', true), { message });
});
