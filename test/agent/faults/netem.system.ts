// Real netem between servers, in user-mode Linux, since the kernels of test machines often lack it.

import { join } from 'node:path';
import test from 'ava';
import { runInGuest } from '../../support/user-mode-linux.ts';

interface Result {
  readonly before: number;
  readonly during: number;
  readonly after: number;
  readonly lost: number;
  readonly counted: Readonly<Record<string, number>>;
  readonly narrow: number;
  readonly inherited: boolean;
  readonly hands: readonly string[];
  readonly foreign: string;
  readonly left: string;
}

test('faults by tc: they affect only one link, end with their time or their agent, and leave a foreign qdisc alone', async (t) => {
  t.timeout(20 * 60_000, 'a kernel starts, and in it five programs');
  const result = await runInGuest<Result>(t, join(import.meta.dirname, '../../support/netem-guest.ts'));
  t.log(
    `the way to n2, longer than to n3 by ms: ${result.before}, ${result.during}, ${result.after}; lost: ${result.lost}`,
  );
  const counted = Object.entries(result.counted).map(([kind, count]) => `${kind} ${count}`);
  t.log(
    `felt at n2 and not at n3: ${counted.join(', ')}; a way of 8 kbit/s is longer by ms: ${result.narrow}`,
  );
  t.deepEqual(result.hands, ['tc', 'tc', 'tc']);
  t.true(result.during > 250 && result.after < 100);
  t.true(result.lost > 0);
  t.true(result.inherited, 'the next agent has undone what a killed one and its guard had left');
  t.regex(result.foreign, /eth0 has a queueing discipline that bramble did not create/);
  t.regex(result.left, /^qdisc pfifo 5: root/);
});
