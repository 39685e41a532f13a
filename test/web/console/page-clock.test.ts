// The page's clock keeps time although the browser's clock stops while its machine sleeps.

import test from 'ava';
import { PageClock } from '../../../web/console/page-clock.ts';

/** A browser and an agent. `passed` advances both clocks; `slept` advances only the agent's. */
function scene() {
  let browserMs = 50;
  let agentMs = 900_000;
  const clock = new PageClock(() => browserMs);
  return {
    clock,
    passed(ms: number): void {
      browserMs += ms;
      agentMs += ms;
    },
    slept(ms: number): void {
      agentMs += ms;
    },
    rebooted(): void {
      agentMs = 3_000;
    },
    /** `lateMs`: the view's delay. */
    view({ lateMs = 0, isFresh = false } = {}): void {
      clock.observe(agentMs - lateMs, isFresh);
    },
  };
}

test('PageClock: adds the time that the machine slept once, when the first view after it arrives', (t) => {
  const { clock, passed, slept, view } = scene();
  view({ isFresh: true });
  passed(1_000);
  view();
  slept(3_600_000);
  passed(500);
  t.is(clock.now(), 1_550);
  view({ isFresh: true });
  t.is(clock.now(), 3_601_550);
  passed(1_000);
  view();
  t.is(clock.now(), 3_602_550);
});

test('PageClock: does not mistake delayed views for a sleep of the machine', (t) => {
  const { clock, passed, view } = scene();
  view({ isFresh: true });
  passed(45_000);
  for (const lateMs of [45_000, 30_000, 10_000, 0]) view({ lateMs });
  t.is(clock.now(), 45_050);
});

test('PageClock: views that queued up while the machine slept advance the clock step by step', (t) => {
  const { clock, slept, view } = scene();
  view({ isFresh: true });
  slept(60_000);
  const seen = [59_700, 59_400, 30_000, 0].map((lateMs) => {
    view({ lateMs });
    return clock.now();
  });
  t.deepEqual(seen, [350, 650, 30_050, 60_050]);
});

test('PageClock: still notices a sleep after the agent’s machine has rebooted', (t) => {
  const { clock, passed, slept, rebooted, view } = scene();
  view({ isFresh: true });
  rebooted();
  passed(1_000);
  view({ isFresh: true });
  t.is(clock.now(), 1_050);
  slept(60_000);
  view();
  t.is(clock.now(), 61_050);
});
