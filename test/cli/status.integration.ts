import test from 'ava';
import { connect } from '#core/index.ts';
import type { TableUsage } from '#host/io/tables.ts';
import { startServer } from '../support/processes.ts';

test('bramble status: shows the usage and limit of every table, as text and as JSON', async (t) => {
  const server = await startServer(t, { flags: ['--files', '3'] });
  const client = await connect({ servers: [server.address], insecure: true });
  t.teardown(() => client.close());
  await client.kv.put('a', 'four', { idempotencyKey: 'k' });
  await client.leases.acquire('leased', { ttlMs: 600_000 });
  await client.newClientId();
  const { tables } = JSON.parse((await server.run(['status', '--json'])).stdout.toString()) as {
    tables: TableUsage[];
  };
  const used = Object.fromEntries(tables.map(({ table, used }) => [table, used]));
  t.like(used, { sessions: 1, leases: 1, grants: 1, keys: 1, values: 4, logs: 3, 'client-ids': 1 });
  t.true((used['idempotency-keys'] ?? 0) > 0);
  t.true(tables.every(({ used, limit }) => limit > used));
  t.regex((await server.run(['status'])).stdout.toString(), /^values \(bytes\) +4 +205000000 +0%$/m);
});
