import test from 'ava';
import {
  compactDuration,
  formatDuration,
  humanDuration,
  parseDuration,
  parseLongDuration,
} from '#host/parsing/durations.ts';

test('parseDuration: a number and its unit give milliseconds', (t) => {
  t.is(parseDuration('250ms'), 250);
  t.is(parseDuration('2s'), 2_000);
  t.is(parseDuration('1m'), 60_000);
  t.is(parseDuration('1h'), 3_600_000);
  t.is(parseDuration('1.5s'), 1_500);
  t.is(parseDuration('0ms'), 0);
  t.is(parseDuration('0.5ms'), 0.5);
  t.is(parseDuration('2.011s'), 2_011);
  t.is(parseDuration('4.1m'), 246_000);
});

for (const text of ['', '2', '-1s', '2 s', 's', '2S', '2d', '1e3ms', '.5s', '99999999h', '0x1s', '2s ']) {
  test(`parseDuration: refuses ${JSON.stringify(text)}`, (t) => {
    t.is(parseDuration(text), null);
  });
}

test('formatDuration: round-trips through parseDuration', (t) => {
  for (const durationMs of [0, 1, 999, 1_000, 1_500, 60_000, 90_000, 3_600_000]) {
    t.is(parseDuration(formatDuration(durationMs)), durationMs);
  }
  t.is(formatDuration(90_000), '90s');
});

test('humanDuration: rounds to a readable precision', (t) => {
  t.is(humanDuration(0.38), '0.4 ms');
  t.is(humanDuration(340.4), '340 ms');
  t.is(humanDuration(1_240), '1.2 s');
  t.is(humanDuration(125_000), '2 min 5 s');
  t.deepEqual([999.6, 120_000, 3_661_000, 273_700_000].map(humanDuration), [
    '1 s',
    '2 min',
    '1 h 1 min',
    '3 d 4 h',
  ]);
});

test('parseDuration: accepts several units in descending order', (t) => {
  t.deepEqual(['9m58s', '1h30m', '1s500ms'].map(parseDuration), [598_000, 5_400_000, 1_500]);
  t.deepEqual(['1s1m', '1m1m', '1m30', '1d1h', '1m 30s'].map(parseDuration), [null, null, null, null, null]);
  t.is(parseLongDuration('1d12h'), 129_600_000);
});

test('parseLongDuration: accepts every whole number of milliseconds that the servers can store', (t) => {
  for (const durationMs of [10_000_000_000, 31_536_000_000, 9_007_199_254_740_989, Number.MAX_SAFE_INTEGER])
    t.is(parseLongDuration(`${durationMs}ms`), durationMs);
  t.is(parseLongDuration('31535999.999s'), 31_535_999_999);
});

test('compactDuration: shows at most two units and never rounds up', (t) => {
  const expected = {
    '999ms': 999.9,
    '1.8s': 1_862,
    '59.9s': 59_999,
    '1m': 60_000,
    '9m58s': 598_624,
    '1h1m': 3_661_000,
    '3d4h': 273_700_000,
  };
  t.deepEqual(Object.values(expected).map(compactDuration), Object.keys(expected));
});
