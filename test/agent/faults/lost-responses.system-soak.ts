// Servers, agents, a client and Prometheus with real netem, in user-mode Linux.

import { join } from 'node:path';
import test from 'ava';
import { runInGuest } from '../../support/user-mode-linux.ts';
import type { Outcome } from './lost-responses-guest.ts';

test('while tc drops 30 % of the responses, each of 1,000 records is appended once, and the dashboards show why', async (t) => {
  t.timeout(20 * 60_000, 'a kernel starts, and in it ten programs');
  const outcome = await runInGuest<Outcome>(t, join(import.meta.dirname, 'lost-responses-guest.ts'));
  const { fault, records, dropped, repeated, lostByPeers, shown } = outcome;
  t.log(`${dropped} datagrams dropped, ${repeated} requests answered again`);
  t.like(fault, { node: outcome.leader, clients: true, direction: 'out', hand: 'tc' });
  t.deepEqual(
    records.toSorted((a, b) => a - b),
    [...Array(1_000).keys()],
  );
  t.true(dropped > 0 && repeated > 0);
  t.is(lostByPeers, 0);
  const link = `${fault.node} → clients`;
  t.deepEqual(shown, {
    rows: [`loss ${link}`],
    regions: [`loss ${link}`],
    firstScreen: [link],
    hasRetries: true,
  });
});
