// A simulated process whose events run beside the real event loop, so that one test can await either kind of adapter.

import { Events, Life } from '#sim/world/events.ts';
import type { Teardown } from '../support/processes.ts';

export function runningWorld(t: Teardown): { readonly events: Events; readonly life: Life } {
  const events = new Events(() => {});
  const timer = setInterval(() => {
    while (events.step(Number.POSITIVE_INFINITY));
  }, 1);
  t.teardown(() => clearInterval(timer));
  return { events, life: new Life('contract') };
}
