// The tc injector with real netem, in user-mode Linux, since the kernels of test machines often lack it.

import { join } from 'node:path';
import test from 'ava';
import { isSearch } from '../../support/scale.ts';
import { runInGuest } from '../../support/user-mode-linux.ts';
import { runSequence } from './sequences.ts';

test.serial(
  'faults by tc: each affects only its link, survives interference, and leaves other owners’ qdiscs alone',
  async (t) => {
    t.timeout(10 * 60_000, 'a kernel starts');
    const { dropped, before, after, refusal, foreign } = await runInGuest<Record<string, string>>(
      t,
      join(import.meta.dirname, 'netem-guest.ts'),
    );
    t.true(Number(dropped) > 0, 'the kernel has counted what it dropped');
    t.is(after, before, 'the next agent has reverted what a killed one had left');
    t.regex(refusal!, /lo has a queueing discipline that bramble did not create/);
    t.regex(foreign!, /^qdisc pfifo 5: root/);
  },
);

test.serial(
  'faults by tc: list, metrics and traffic agree after each step of a random sequence',
  async (t) => {
    await t.notThrowsAsync(runSequence(t, { backend: 'tc', subnet: 6, rounds: isSearch ? 3 : 1 }));
  },
);
