import test from 'ava';
import { formatSize } from '#host/parsing/sizes.ts';

test('formatSize: picks the largest unit, and shows a decimal only below 10', (t) => {
  t.deepEqual(
    [0, 999, 1_500, 9_960, 999_600, 205e6, 2e12].map((bytes) => formatSize(bytes)),
    ['0 B', '999 B', '1.5 kB', '10 kB', '1.0 MB', '205 MB', '2.0 TB'],
  );
  t.deepEqual(
    [1_000, 1_024, 128 * 2 ** 20].map((bytes) => formatSize(bytes, 1_024)),
    ['1000 B', '1.0 KiB', '128 MiB'],
  );
});
