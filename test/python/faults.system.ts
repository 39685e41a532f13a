// One short pass of Python clients under faults.

import test from 'ava';
import { contendUnderFaults } from './faults.ts';

test('five Python processes never share a lock while proxies, gateways and the leader fail', (t) =>
  contendUnderFaults(t, { programs: ['threads', 'asyncio', 'fork'], locks: 2, seconds: 0, quietMs: 500 }));
