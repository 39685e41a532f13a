// How the server treats a WAL with a flipped bit. test/storage/damaged-log.soak.ts flips bits in more places.

import test from 'ava';
import { Prng } from '#core/base/prng.ts';
import { scale } from '../support/scale.ts';
import { ALL_RECORDS, assertRefusesBitFlips, assertTruncatesBitFlip, writeLog } from './damaged-log.ts';

test('server: a flipped bit followed by a valid record is refused with the segment and the offset', async (t) => {
  const log = await writeLog(t, 'SIGKILL');
  await assertRefusesBitFlips(t, log, { flips: scale(40), prng: new Prng(1) });
});

test('server: after kill -9 it drops a last batch with a flipped bit, as it drops a torn batch', async (t) => {
  const log = await writeLog(t, 'SIGKILL');
  await assertTruncatesBitFlip(t, log, { at: log.bytes.length - 1, expected: ALL_RECORDS.slice(0, -1) });
});

test('server: after a clean shutdown a last batch with a flipped bit is refused', async (t) => {
  const log = await writeLog(t, 'SIGTERM');
  // The seal is the last record, and the last batch precedes it.
  await assertRefusesBitFlips(t, log, {
    flips: scale(10),
    prng: new Prng(2),
    from: log.offsets.at(-2) as number,
  });
});

test('server: a flipped bit in the seal loses no record', async (t) => {
  const log = await writeLog(t, 'SIGTERM');
  await assertTruncatesBitFlip(t, log, { at: log.bytes.length - 1, expected: ALL_RECORDS });
});
