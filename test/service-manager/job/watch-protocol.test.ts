import { once } from 'node:events';
import { PassThrough } from 'node:stream';
import test from 'ava';
import { forEachLine, graceLimitMs, stopTimes, ttlForGraceMs } from '#service-manager/job/watch-protocol.ts';

test('stopTimes: TERM comes an eighth of the ttl before the deadline, and KILL just before the deadline', (t) => {
  t.deepEqual(stopTimes({ ttlMs: 2_000, deadlineMs: 10_000, stopRequestedAtMs: null }), {
    terminateAtMs: 9_750,
    killAtMs: 9_950,
  });
});

test('stopTimes: a stop request terminates the job immediately, with a short grace period', (t) => {
  t.deepEqual(stopTimes({ ttlMs: 2_000, deadlineMs: 10_000, stopRequestedAtMs: 5_000 }), {
    terminateAtMs: 5_000,
    killAtMs: 5_250,
  });
  t.deepEqual(stopTimes({ ttlMs: 3_600_000, deadlineMs: 4_000_000, stopRequestedAtMs: 0 }), {
    terminateAtMs: 0,
    killAtMs: 1_000,
  });
});

test('stopTimes: a stop request never moves KILL past the deadline, and KILL never comes before TERM', (t) => {
  for (const ttlMs of [1_000, 2_000, 60_000, 3_600_000]) {
    for (const stopRequestedAtMs of [null, 0, 9_000, 9_990, 10_000, 20_000]) {
      const { terminateAtMs, killAtMs } = stopTimes({
        ttlMs,
        deadlineMs: 10_000,
        stopRequestedAtMs,
      });
      t.true(killAtMs < 10_000);
      t.true(terminateAtMs <= killAtMs);
    }
  }
});

test('stopTimes: a grace period moves TERM forward, and never moves KILL past the deadline', (t) => {
  const lease = { ttlMs: 20_000, graceMs: 5_000, deadlineMs: 100_000 };
  const times = (stopRequestedAtMs: number | null) =>
    Object.values(stopTimes({ ...lease, stopRequestedAtMs }));
  t.deepEqual(times(null), [94_500, 99_500]);
  t.deepEqual(times(85_000), [85_000, 90_000]);
  t.deepEqual(times(99_000), [94_500, 99_500]);
});

test('the longest grace period leaves a renewal interval and a failover before TERM', (t) => {
  for (const ttlMs of [1_600, 2_000, 30_000, 60_000, 3_600_000]) {
    const graceMs = graceLimitMs(ttlMs);
    const { terminateAtMs } = stopTimes({ ttlMs, graceMs, deadlineMs: ttlMs, stopRequestedAtMs: null });
    t.is(terminateAtMs, ttlMs / 4 + 1_000);
    t.is(ttlForGraceMs(graceMs), Math.ceil(ttlMs / 1_000) * 1_000);
  }
});

test('forEachLine: reassembles lines split across chunks', async (t) => {
  const lines: string[] = [];
  const stream = new PassThrough();
  forEachLine(stream, (line) => lines.push(line));
  for (const byte of Buffer.from('one\ntwö\n\nthree')) stream.write(Uint8Array.of(byte));
  stream.end();
  await once(stream, 'end');
  t.deepEqual(lines, ['one', 'twö', '']);
});
