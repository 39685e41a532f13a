import test from 'ava';
import { Prng } from '#core/base/prng.ts';
import { drawTakeovers, runTakeovers } from './schedule.ts';

const FAULTS = ['freeze', 'kill', 'partition', 'planned move', 'power cut'];
const draw = (count: number, seed = 1) => drawTakeovers(new Prng(seed), FAULTS, count);

test('a seed decides the order and the timing, and even five takeovers have every kind of fault', (t) => {
  t.deepEqual(draw(15), draw(15));
  for (const field of ['fault', 'delayMs', 'lingerMs'] as const)
    t.notDeepEqual(
      draw(15, 1).map((each) => each[field]),
      draw(15, 2).map((each) => each[field]),
    );
  for (let seed = 0; seed < 20; seed++)
    t.deepEqual(
      draw(5, seed)
        .map(({ fault }) => fault)
        .sort(),
      FAULTS,
    );
});

test('a kind of fault that waits every time fails a run of any length', async (t) => {
  for (const count of [5, 10, 11, 100])
    for (const kind of FAULTS)
      await t.throwsAsync(
        runTakeovers(draw(count), async ({ fault }) => fault === kind),
        { message: new RegExp(`after every ${kind}$`) },
      );
});

test('one wait in ten takeovers is excused, but two are not', async (t) => {
  const waitsAtFirst = (times: number) => {
    let calls = 0;
    return async () => calls++ < times;
  };
  for (const count of [5, 10]) {
    t.deepEqual(await runTakeovers(draw(count), waitsAtFirst(1)), [draw(count)[0]!.fault]);
    await t.throwsAsync(runTakeovers(draw(count), waitsAtFirst(2)), { message: /too often/ });
  }
});
