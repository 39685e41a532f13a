// Kills gateways, servers and a proxy in turn under load: every acknowledged write is applied exactly once.

import { once } from 'node:events';
import { connect } from 'node:net';
import { join } from 'node:path';
import test from 'ava';
import { Cluster } from '../support/cluster.ts';
import { gatewayClients } from '../support/gateway-client.ts';
import { Fleet, jsonOf, startGateway } from '../support/gateways.ts';
import { bramble, eventually, startServer, temporaryFolder } from '../support/processes.ts';
import { pythonFolder, startPython } from '../support/python.ts';
import { RecordedWork } from '../support/recorded-work.ts';

test.serial('a history of clients that went through dying gateways is linearizable', async (t) => {
  const cluster = await Cluster.start(t, 3);
  const admin = await cluster.connect();
  await cluster.leader(admin);
  const fleet = await Fleet.start(t, cluster.addresses, 3);
  const file = join(temporaryFolder(t), 'history.jsonl');
  const work = await RecordedWork.start(t, file, gatewayClients(fleet.urls, 8));
  for (let round = 0; round < 3; round++) {
    await work.nextWrite();
    await fleet.kill(round);
    await work.nextWrite();
    const leader = await cluster.leader(admin);
    await cluster.kill(leader);
    await work.nextWrite();
    await cluster.launch(leader);
    await fleet.launch(round);
  }
  await eventually(() => work.counts.done > 100, 'a hundred operations');
  await work.stop();
  const { code, stdout, stderr } = await bramble(t, ['check', file]);
  t.is(code, 0, `${stdout}${stderr}`);
  t.log(`${JSON.stringify(work.counts)}; ${stdout.toString().trim().split('\n').at(-1)}`);
});

test.serial(
  'a request that is retried with its idempotency key after a gateway and the leader die appends only one record',
  async (t) => {
    const cluster = await Cluster.start(t, 3);
    const admin = await cluster.connect();
    await cluster.leader(admin);
    const fleet = await Fleet.start(t, cluster.addresses, 2);
    await admin.logs.create('orders');
    const order = { method: 'POST', body: 'order 17', headers: { 'idempotency-key': 'order-17' } };
    const first = await jsonOf(fleet.gateway(0).ask('/logs/orders', order));
    await fleet.kill(0);
    await cluster.kill(await cluster.leader(admin));
    const second = await jsonOf(fleet.gateway(1).ask('/logs/orders', order));
    t.deepEqual(second, first);
    const other = await fleet.gateway(1).ask('/logs/orders', { ...order, body: 'order 18' });
    t.is(other.status, 422);
    t.is((await admin.read('orders')).records.length, 1);
  },
);

test.serial(
  'when a Python holder is killed, the next client gets the lock, the holder’s ephemeral keys are deleted, and its late write is refused',
  async (t) => {
    const server = await startServer(t);
    const gateway = await startGateway(t, [server.address]);
    const folder = await pythonFolder(t, gateway);
    // Only the end of the connection can pass the lock on: the lease would last for an hour.
    const hold = `
lock = client.lock("files", ttl=3600).__enter__()
client.put("registry/" + str(os.getpid()), "here", lock=lock, bound=True)
print(lock.token)
signal.pause()
`;
    const start = () => startPython(t, folder, hold, { urls: [gateway.url] });
    const holder = start();
    const token = await holder.line(/^\d+$/);
    const next = start();
    await eventually(async () => {
      const [lock] = await jsonOf<{ waiters: number }[]>(gateway.ask('/locks'));
      return lock?.waiters === 1;
    }, 'the next one waits');
    const killedAt = performance.now();
    holder.kill('SIGKILL');
    const nextToken = await next.line(/^\d+$/);
    t.log(`the next holder had the lock, and its key, after ${Math.round(performance.now() - killedAt)} ms`);
    t.true(Number(nextToken) > Number(token));
    const keys = await jsonOf<{ key: string }[]>(gateway.ask('/kv?prefix=registry/'));
    t.deepEqual(
      keys.map(({ key }) => key),
      [`registry/${next.pid}`],
    );
    const headers = { 'bramble-token': `files:${token}` };
    const late = await gateway.ask('/logs/file_7', { method: 'POST', body: 'late', headers });
    t.deepEqual([late.status, (await jsonOf(late)).reason], [409, 'token-not-current']);
  },
);

test.serial(
  'a thousand followers that read nothing block neither a writer nor a follower that reads',
  async (t) => {
    const server = await startServer(t);
    const gateway = await startGateway(t, [server.address]);
    await gateway.ask('/logs/news', { method: 'PUT' });
    const { hostname, port } = new URL(gateway.url);
    const request = 'GET /v1/logs/news?as=events HTTP/1.1\r\nhost: 127.0.0.1\r\n\r\n';
    const deaf = await Promise.all(
      Array.from({ length: 1_000 }, async () => {
        const socket = connect(Number(port), hostname).on('error', () => {});
        socket.write(request);
        await once(socket, 'readable');
        return socket;
      }),
    );
    t.teardown(() => {
      for (const socket of deaf) socket.destroy();
    });
    const follower = await gateway.ask('/logs/news?as=events');
    const isFollowed = (async () => {
      let end = '';
      for await (const part of follower.body as ReadableStream<Uint8Array>) {
        end = `${end}${Buffer.from(part)}`.slice(-30_000);
        if (end.includes('"offset":299')) return true;
      }
      return false;
    })().catch(() => false);
    const body = 'x'.repeat(20_000);
    for (let number = 0; number < 300; number++) {
      t.is((await gateway.ask('/logs/news', { method: 'POST', body })).status, 201);
    }
    const hasAll = await isFollowed;
    const { numbers } = await jsonOf<{ numbers: Record<string, number> }>(gateway.ask('/status'));
    t.log(JSON.stringify(numbers));
    t.true(hasAll, `a follower that reads gets every record; the gateway said: ${gateway.running.stderr}`);
  },
);
