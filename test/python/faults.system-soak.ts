// Python clients under faults: one short pass, or five minutes in a search.

import test from 'ava';
import { isSearch } from '../support/scale.ts';
import { contendUnderFaults } from './faults.ts';

const PASS = { programs: ['threads', 'asyncio', 'fork'], locks: 2, seconds: 0, quietMs: 500 };
const SEARCH = {
  programs: [...Array(7).fill('threads'), ...Array(7).fill('asyncio'), 'fork', 'fork'],
  locks: 4,
  seconds: 300,
  quietMs: 10_000,
};

test('Python processes never share a lock while proxies, gateways and the leader fail', (t) =>
  contendUnderFaults(t, isSearch ? SEARCH : PASS));
