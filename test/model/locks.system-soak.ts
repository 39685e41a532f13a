// The model keeps its invariants in every state, and needs each of its rules for that.

import { readFileSync } from 'node:fs';
import test from 'ava';
import { check, rules } from './check.ts';

test.serial('with all rules enabled, no interleaving violates an invariant', async (t) => {
  const { steps, broken, states, isWhole } = await check(null);
  t.is(broken, null, steps.join('\n'));
  t.true(isWhole);
  t.true(states > 1_000_000, `only ${states} states: the servers or clients of the model do nothing`);
  t.log(`${states} states`);
});

/** What breaks without a rule, and the step that the rule forbids. */
const EXPECTED: Readonly<Record<string, readonly [broken: string, step: RegExp]>> = {
  MAJORITY: ['two clients have the lock', /tells . that it has the lock/],
  NEWEST_LOG: ['two clients have the lock', /n3 is elected by n2/],
  ONCE: ['a client keeps a lock that it released', /duplicate acquire/],
  SENT: ['two clients have the lock', /time passes/],
  RESTART: ['two clients have the lock', /lease is over/],
  CONFIRMED: ['two clients have the lock', /renews .'s lease/],
  RETRIED: ['a client keeps a lock that it released', /acknowledges .'s deferred release/],
  SAME_TERM: ['a client waits for itself', /acknowledges .'s deferred release/],
  FIRST: ['a client waits for a lock that was released', /defers .'s release/],
  NO_WAITER: ['a client waits for a lock that was released', /defers .'s release/],
  NONE_PENDING: ['a client waits for a lock that was released', /defers .'s release/],
};

test('every rule of the model has a test that leaves it out', (t) => {
  t.deepEqual(
    rules().map(({ name }) => name),
    Object.keys(EXPECTED),
  );
});

for (const rule of rules()) {
  test.serial(`without ${rule.name} an invariant is violated (${rule.text})`, async (t) => {
    const { steps, broken } = await check(rule);
    const [invariant, step] = EXPECTED[rule.name] ?? ['', /^$/];
    const trace = steps.join('\n');
    t.is(broken, invariant, trace);
    t.regex(trace, step);
    t.log(`${steps.length} steps`);
  });
}

test('the protocol page shows the counterexample that the model gives', async (t) => {
  const rule = rules().find(({ name }) => name === 'SENT') ?? null;
  const { steps, broken } = await check(rule);
  t.true(
    readFileSync('docs/internals/protocol.md', 'utf8').includes([...steps, `broken: ${broken}`].join('\n')),
  );
});
