// One contract for the real clock and the simulator's.

import test from 'ava';
import type { Clock } from '#core/base/ports.ts';
import { nodeClock } from '#core/node/clock.ts';
import { DriftingClock } from '#sim/world/clock.ts';
import type { Teardown } from '../support/processes.ts';
import { runningWorld } from './world.ts';

const MAKERS: Record<string, (t: Teardown) => Clock> = {
  nodeClock: () => nodeClock,
  DriftingClock: (t) => {
    const { events, life } = runningWorld(t);
    return new DriftingClock(events, life, { rate: 1.01, origin: 5_000 });
  },
};

for (const [name, make] of Object.entries(MAKERS)) {
  test(`${name}: concurrent timers fire once and never early, unless they are cancelled`, async (t) => {
    const clock = make(t);
    const delays = Array.from({ length: 50 }, (_, at) => at * 0.3 - 1);
    const fired: number[] = [];
    const wait = (delayMs: number) =>
      new Promise<void>((resolve) => {
        const dueAt = clock.now() + delayMs;
        clock.after(delayMs, () => t.fail('a cancelled timer fired')).cancel();
        clock.after(delayMs, () => {
          t.true(clock.now() >= dueAt);
          fired.push(delayMs);
          resolve();
        });
      });
    await Promise.all(delays.map(wait));
    t.deepEqual(
      fired.sort((a, b) => a - b),
      delays,
    );
  });

  test(`${name}: a timer can cancel another one that is due at the same moment`, async (t) => {
    const clock = make(t);
    let fired = 0;
    await new Promise<void>((resolve) => {
      const timers = [1, 2, 3].map(() =>
        clock.after(1, () => {
          fired += 1;
          for (const timer of timers) timer.cancel();
          clock.after(5, resolve);
        }),
      );
    });
    t.is(fired, 1);
  });

  test(`${name}: soon runs callbacks in order, after the caller and those that are pending`, async (t) => {
    const clock = make(t);
    const order: string[] = [];
    await new Promise<void>((resolve) => {
      clock.soon(() => {
        order.push('first');
        clock.soon(() => resolve(void order.push('nested')));
      });
      clock.soon(() => order.push('second'));
      order.push('caller');
    });
    t.deepEqual(order, ['caller', 'first', 'second', 'nested']);
  });
}
