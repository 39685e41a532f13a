import test from 'ava';
import type { Party } from '#service-manager/status/facts.ts';
import { verdicts } from '#service-manager/status/verdicts.ts';

test('verdicts: a holder that the leader cannot name is not taken for a machine outside the cluster', (t) => {
  const nodes = [{ id: 'pi1', address: '10.0.0.1:7700', isDown: false, units: [] }];
  const labelOf = (party: Party | null) => {
    const locks = [{ name: 'vip-10.0.0.53', holder: party && { ...party, token: 1 }, waiters: [{}] }];
    return verdicts({ nodes, locks }, null)[0]?.holder;
  };
  const holders = [{ client: 'pi1' }, { client: 'laptop' }, {}, null];
  t.deepEqual(holders.map(labelOf), ['pi1', 'other', 'unknown', 'nobody']);
});
