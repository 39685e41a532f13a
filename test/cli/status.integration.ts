import test from 'ava';
import { connect } from '#core/index.ts';
import type { TableUsage } from '../../problems/table-usage.ts';
import { connectTo, eventually, freePort, startServer } from '../support/processes.ts';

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

test('bramble status and doctor: exit with 1 without a leader, and still print everything', async (t) => {
  const addresses = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
  const peers = addresses.map((address, at) => `n${at + 1}=${address}`).join();
  const start = (at: number) =>
    startServer(t, {
      listen: addresses[at] as string,
      flags: ['--node', `n${at + 1}`, '--peers', peers],
      environment: { BRAMBLE_NEW_CLUSTER: '0' },
    });
  const [lonely, other] = await Promise.all([start(0), start(1)]);
  const client = await connectTo(t, lonely);
  await eventually(async () => (await client.status()).leader !== null, 'the cluster has formed');
  await other.kill();
  await eventually(async () => (await client.status()).leader === null, 'the leader is gone');
  const [text, json, doctor] = await Promise.all(
    [['status'], ['status', '--json'], ['doctor']].map((words) => lonely.run(words)),
  );
  t.deepEqual([text?.code, json?.code, doctor?.code], [1, 1, 1]);
  t.regex(text?.stderr ?? '', /^Needs attention: the cluster has no leader/);
  t.regex(
    `${text?.stdout}`,
    /^cluster .* leader none.*\nMEMBER.*\nno agent responds.*\nfailure: the cluster has no/s,
  );
  t.like(JSON.parse(`${json?.stdout}`), {
    leader: null,
    problems: { 0: { code: 'no-leader' } },
    hasAgent: false,
  });
  t.regex(`${doctor?.stdout}`, /^wrong +leader: the cluster has no leader/m);
});
