// An inherited lease never ends early, and each rule of the handover is needed for that.

import test from 'ava';
import { check, rules } from './check.ts';

test.serial('with all rules enabled, no inherited lease ends before its deadline', async (t) => {
  const { steps, broken, states, isWhole } = await check(null, 'handover');
  t.is(broken, null, steps.join('\n'));
  t.true(isWhole);
  t.log(`${states} states`);
});

for (const rule of rules('handover')) {
  test.serial(`without ${rule.name} a lease ends early (${rule.text})`, async (t) => {
    const { steps, broken } = await check(rule);
    t.is(broken, "a lease ends before its holder's deadline");
    t.regex(steps.join('\n'), /inherits the table/);
  });
}
