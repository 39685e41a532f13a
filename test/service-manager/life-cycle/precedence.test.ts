// Whether a node that has the lock gives way to the last holder. sim/services covers the wait itself.

import test from 'ava';
import { type Absentee, Precedence } from '#service-manager/life-cycle/precedence.ts';
import { headKey } from '#service-manager/records/folders.ts';
import { inCluster } from '../../support/simulated.ts';

test.serial('a term that ends during the decision leaves no wait behind', (t) =>
  inCluster(async ({ a: client }) => {
    const site = {
      client,
      name: 'a',
      node: 'pi1',
      ttlMs: 5_000,
      warn() {},
      notice() {},
      onDefect: (error: unknown) => t.fail(String(error)),
    };
    const [lock, status] = [await client.lock('a'), await client.status()];
    const head = { format: 1, token: 0, number: 1, firstToken: 0, side: 0, from: 0, digest: '', savedAt: 0 };
    await client.kv.put(headKey('a'), JSON.stringify(head));
    await new Precedence(site, 1_000).markRunning(lock, { clusterId: status.clusterId, token: 1 }, '/srv/a');
    const [standby, term] = [new Precedence(site, 1_000), new AbortController()];
    const absentee = (await standby.findAbsentee(null, term.signal)) as Absentee;
    t.is(await standby.examine(absentee, term.signal), 'expected');
    client.status = async () => {
      term.abort(new Error('ended'));
      return status;
    };
    await t.throwsAsync(standby.examine(absentee, term.signal), { message: 'ended' });
    t.is(standby.impediment, null);
  }),
);
