// Python clients under faults for five minutes, or for BRAMBLE_TEST_SECONDS.

import process from 'node:process';
import test from 'ava';
import { contendUnderFaults } from './faults.ts';

const seconds = Number(process.env.BRAMBLE_TEST_SECONDS ?? 300);

test('twenty Python processes never share a lock while proxies, gateways and the leader fail', (t) => {
  t.timeout((seconds + 600) * 1_000);
  const programs = [...Array(7).fill('threads'), ...Array(7).fill('asyncio'), 'fork', 'fork'];
  return contendUnderFaults(t, { programs, locks: 4, seconds, quietMs: 10_000 });
});
