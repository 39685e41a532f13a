// What the plot of a log finds in its records, and what survives the thinning.

import test from 'ava';
import { Prng } from '#core/base/prng.ts';
import { intervalOf, parsePeriod } from '../../../web/console/pages/logs/period.ts';
import { Series } from '../../../web/console/pages/logs/series.ts';
import { forEachValue } from '../../../web/console/pages/logs/values.ts';

const MINUTE_MS = 60_000;

function valuesOf(text: string): Record<string, number> {
  const values: [string, number][] = [];
  forEachValue(text, (field, value) => values.push([field, value]));
  return Object.fromEntries(values);
}

test('forEachValue: finds a plain number and the numeric fields of an object, and takes nothing else for a number', (t) => {
  for (const text of ['-3.5', '-3.5\r\n', ' -35e-1 ', '\ufeff-3.50'])
    t.deepEqual(valuesOf(text), { value: -3.5 }, text);
  t.deepEqual(valuesOf('{"a":1,"b":{"c":"2.5"},"d":null,"e":true,"f":"","g":[1],"h":1e999}\n'), {
    a: 1,
    'b.c': 2.5,
  });
  for (const text of [
    '',
    ' ',
    '0x10',
    '1,234',
    '12 apples',
    'Infinity',
    'NaN',
    '[1]',
    '{"a":1',
    '2027-01-31',
  ])
    t.deepEqual(valuesOf(text), {}, text);
});

function seriesOf(minutes: readonly number[], valueAt = (_: number) => 1): Series {
  const series = new Series();
  for (const minute of minutes) series.add({ atMs: minute * MINUTE_MS, value: valueAt(minute) });
  return series;
}

const range = (from: number, to: number, step = 1): number[] =>
  Array.from({ length: Math.ceil((to - from) / step) }, (_, at) => from + at * step);

/** The minutes between which the line is interrupted. */
function gapsOf(series: Series): number[][] {
  const [timesMs, values] = series.points();
  return values.flatMap((value, at) =>
    value === null ? [[timesMs[at - 1]! / MINUTE_MS, timesMs[at + 1]! / MINUTE_MS]] : [],
  );
}

test('Series: thinning keeps a single spike, a single dip and a gap, in whatever order the readings come', (t) => {
  const minutes = [...range(0, 5_000), ...range(5_500, 10_000)];
  const prng = new Prng(1);
  const shuffled = minutes.map((minute) => [prng.fraction(), minute] as const).sort(([a], [b]) => a - b);
  for (const order of [minutes, shuffled.map(([, minute]) => minute)]) {
    const series = seriesOf(order, (minute) => ({ 777: 99, 8001: -99 })[minute] ?? minute % 7);
    const [timesMs, values] = series.points();
    t.true(timesMs.length < 5_000 && timesMs.every((ms, at) => at === 0 || ms >= timesMs[at - 1]!));
    t.deepEqual(
      [timesMs[values.indexOf(99)], timesMs[values.indexOf(-99)]],
      [777 * MINUTE_MS, 8_001 * MINUTE_MS],
    );
    t.deepEqual(gapsOf(series), [[4_999, 5_500]]);
    t.like(series.total(), { count: 9_500, highest: { value: 99 }, last: { atMs: 9_999 * MINUTE_MS } });
  }
});

test('Series: neither a change of the interval nor one missed reading is a gap', (t) => {
  t.deepEqual(gapsOf(seriesOf([...range(0, 600, 60), ...range(600, 630), ...range(631, 640)])), []);
  t.deepEqual(gapsOf(seriesOf([5])), []);
  t.deepEqual(gapsOf(seriesOf([5, 500])), []);
  t.deepEqual(gapsOf(seriesOf([...range(0, 20), 100, ...range(200, 220)])), [
    [19, 100],
    [100, 200],
  ]);
  t.deepEqual(gapsOf(seriesOf([...range(0, 20), ...range(500_000, 500_020)])), [[19, 500_000]]);
});

test('Series: each pause of a sensor that runs for two hours a week is a gap, although a run fits one bucket', (t) => {
  const starts = range(0, 40).map((week) => week * 10_080);
  t.deepEqual(
    gapsOf(seriesOf(starts.flatMap((start) => range(start, start + 120)))),
    starts.slice(1).map((start) => [start - 10_080 + 119, start]),
  );
});

test('Series: readings that are sent in batches form one line', (t) => {
  for (const count of [600, 4_000]) {
    const minutes = range(0, count).flatMap((minute) => range(0, 4).map((at) => minute + at / 6_000));
    t.deepEqual(gapsOf(seriesOf(minutes)), [], `${count} batches`);
  }
});

test('Series: a moving period forgets its old readings, and keeps its resolution', (t) => {
  const series = new Series();
  for (const minute of range(0, 3_000)) {
    series.add({ atMs: minute * MINUTE_MS, value: minute });
    if (minute % 10 === 9) series.dropBefore((minute - 59) * MINUTE_MS);
  }
  t.deepEqual(series.points()[1], range(2_940, 3_000));
});

test('parsePeriod: reads a preset and an interval, and nothing else', (t) => {
  t.deepEqual(parsePeriod('hour', 10_000_000), { lengthMs: 3_600_000, sinceMs: 6_400_000 });
  t.deepEqual(parsePeriod(intervalOf(1_000, 2_000), 0), { sinceMs: 1_000, untilMs: 2_000 });
  for (const text of ['', 'constructor', intervalOf(2_000, 1_000), '2027-01-01/soon'])
    t.is(parsePeriod(text, 0), null);
});
