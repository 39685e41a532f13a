import test from 'ava';
import { paced } from '../../http/paced.ts';
import { ManualClock } from '../support/manual-clock.ts';

const VALID_MS = 3_000;
const STEP_MS = 1_000;

/** Resolves to how long the result of each call is shared, if the calls take these times. */
async function lifetimes(durationsMs: number[]): Promise<number[]> {
  const clock = new ManualClock();
  let calls = 0;
  const read = paced(clock, VALID_MS, async () => {
    clock.advance(durationsMs[calls] ?? 0);
    return calls++;
  });
  const lifetimesMs = durationsMs.map(() => 0);
  for (let call = await read(); call < durationsMs.length; call = await read()) {
    lifetimesMs[call]! += STEP_MS;
    clock.advance(STEP_MS);
  }
  return lifetimesMs;
}

test('paced: calls that remain slow run only a fraction of the time', async (t) => {
  t.deepEqual(await lifetimes([4_000, 4_000, 4_000, 10]), [VALID_MS, 20_000, 20_000, VALID_MS]);
});

test('paced: a stall during one call does not keep its result for longer', async (t) => {
  t.deepEqual(await lifetimes([15_000, 10, 3_600_000, 10]), Array(4).fill(VALID_MS));
});
