import test from 'ava';
import type { Operation } from '#core/state-machine/commands.ts';
import { Machine } from '#core/state-machine/machine.ts';

function costOf(operation: Operation): number {
  const session = {
    session: 1,
    nonce: '0'.repeat(32),
    profile: 'default',
    answeredBelow: null,
    requests: [],
  } as const;
  const machine = Machine.fromImage({ ...new Machine().image(), nextSession: 2, sessions: [session] });
  const numbers = { session: 1, sequence: 1, slot: 0, answeredBelow: 0 };
  machine.apply({ index: 1, term: 1, command: { type: 'request', ...numbers, operation, unresponsive: [] } });
  return machine.replayCost;
}

test('the replay cost counts large values, and each write of a transaction even if that is refused', (t) => {
  const put = { type: 'kv-put', key: 'k', value: 'v' } as const;
  const writes = Array.from({ length: 100 }, () => put);
  const failing = { type: 'kv-check', key: 'absent', revision: 7 } as const;
  const large = 25 * costOf(put);
  t.true(costOf({ ...put, value: 'v'.repeat(60_000) }) > large);
  t.true(costOf({ type: 'batch', fence: null, writes }) > large);
  t.true(costOf({ type: 'batch', fence: null, writes: [...writes, failing] }) > large);
});
