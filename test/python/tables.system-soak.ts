// A table that grew with each write would refuse a busy Python client after some minutes.

import test from 'ava';
import { tableUsage } from '../../problems/table-usage.ts';
import { Cluster } from '../support/cluster.ts';
import { isSearch } from '../support/scale.ts';
import { startWriters, THREADS } from './writers.ts';

test('the servers’ tables grow with the threads of Python clients, and not with their writes', async (t) => {
  const cluster = await Cluster.start(t, 3);
  const client = await cluster.connect();
  await cluster.leader(client);
  const { write } = await startWriters(t, cluster.addresses);
  await write(isSearch ? 10_000 : 300);
  const usage = tableUsage(await client.status());
  t.log(usage.map(({ table, used }) => `${table}: ${used}`).join(', '));
  t.like(
    usage.find(({ table }) => table === 'idempotency-keys'),
    { used: 0 },
  );
  t.deepEqual(
    usage.filter(({ unit, used }) => unit === 'entries' && used > 4 * THREADS),
    [],
  );
});
