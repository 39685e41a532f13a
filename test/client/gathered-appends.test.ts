// Appends of one turn share a transaction, and each call still has the outcome that it would have alone.

import test from 'ava';
import type { BrambleError } from '#core/base/errors.ts';
import { CLIENT_QUEUE_MAX, DATAGRAM_BYTES_MAX, REQUESTS_IN_FLIGHT_MAX } from '#core/base/limits.ts';
import { Client } from '#core/client/client.ts';
import type { WriteOptions } from '#core/client/options/types.ts';
import { decodeRequest, encodeResponse } from '#core/wire/client-codec.ts';
import type { ResponseBody } from '#core/wire/client-messages.ts';
import { Life } from '#sim/world/events.ts';
import { answer, oneServer, pass, refused } from '../support/fake-servers.ts';
import { type Cluster, inCluster, reasonOf } from '../support/simulated.ts';

/** A network that keeps the order of datagrams. */
const IN_ORDER = { latencyMs: [0.2, 0.2] } as const;

const range = (length: number): number[] => Array.from({ length }, (_, at) => at);
const offsetsOf = async (calls: readonly Promise<{ offset: number }>[]): Promise<number[]> =>
  (await Promise.all(calls)).map(({ offset }) => offset);
const appendMany = (client: Client, count: number, log = 'log', options: WriteOptions = {}) =>
  range(count).map((at) => client.append(log, `record ${at}`, options));
const textsOf = async (client: Client): Promise<(string | null)[]> =>
  (await client.read('log')).records.map(({ text }) => text);

/** Connects a client that has created `log`. `sent` gets its first attempts, with a transaction's size as a number. */
async function connect(cluster: Cluster, timeoutMs?: number) {
  const life = new Life('writer');
  const ports = cluster.ports(life, { address: '10.2.0.1:10000' });
  const sent: (string | number)[] = [];
  const sizes: number[] = [];
  const send = ports.endpoint.send.bind(ports.endpoint);
  ports.endpoint.send = (to, message, ...rest) => {
    const request = decodeRequest(message);
    if (request.ok && request.value.attempt === 1) {
      const { body } = request.value;
      const operation = body.type === 'operation' ? body.operation : body;
      sent.push(operation.type === 'batch' ? operation.writes.length : operation.type);
      sizes.push(message.length);
    }
    return send(to, message, ...rest);
  };
  const client = new Client({ ...ports, timeoutMs });
  await cluster.until(() => cluster.leader);
  await client.logs.create('log');
  sent.length = 0;
  return { client, sent, sizes };
}

/** Like `connect`, once the client has discovered the members. */
async function connectAndWait(cluster: Cluster, timeoutMs?: number) {
  const connected = await connect(cluster, timeoutMs);
  await cluster.pause(1_500);
  connected.sent.length = 0;
  return connected;
}

test('append: the first of a turn leaves at once, and the others as one transaction, even in a new client', (t) =>
  inCluster(async ({ cluster }) => {
    const { client, sent } = await connect(cluster);
    const calls = appendMany(client, 20);
    t.deepEqual(sent, ['append']);
    t.deepEqual(await offsetsOf(calls), range(20));
    t.deepEqual(sent, ['append', 19]);
    t.deepEqual(
      await textsOf(client),
      range(20).map((at) => `record ${at}`),
    );
  }, IN_ORDER));

test('append: calls that await each other are each sent at once', (t) =>
  inCluster(async ({ cluster }) => {
    const { client, sent } = await connect(cluster);
    for (const count of range(3)) {
      const call = client.append('log', 'record');
      t.is(sent.length, count + 1);
      await call;
    }
    t.deepEqual(sent, ['append', 'append', 'append']);
  }));

test('append: gathered calls keep their order among all other calls of the client', (t) =>
  inCluster(async ({ cluster }) => {
    const { client, sent } = await connectAndWait(cluster);
    const calls = [
      ...appendMany(client, 3),
      client.kv.get('key'),
      ...appendMany(client, 3),
      client.append('log', 'once', { idempotencyKey: 'key' }),
      ...appendMany(client, 3),
      client.logs.delete('log'),
      ...appendMany(client, 3),
    ];
    const reasons = await Promise.all(calls.map(reasonOf));
    t.deepEqual(reasons, [...Array(12).fill('done'), ...Array(3).fill('no-such-log')]);
    t.deepEqual(
      sent.filter((type) => type !== 'introduce'),
      ['append', 2, 'kv-get', 'append', 2, 'once', 'append', 2, 'delete-log', 'append', 2],
    );
  }, IN_ORDER));

test('append: concurrent calls keep their order before another operation', (t) =>
  inCluster(async ({ cluster }) => {
    const { client, sent } = await connect(cluster);
    t.deepEqual(await offsetsOf(appendMany(client, 10)), range(10));
    const calls = [...appendMany(client, 10), client.logs.delete('log')];
    t.deepEqual(await Promise.all(calls.map(reasonOf)), Array(11).fill('done'));
    t.true(sent.includes(9));
  }, IN_ORDER));

test('append: a gathered call fails with the error that it has alone', (t) =>
  inCluster(async ({ cluster }) => {
    const { client, sent } = await connectAndWait(cluster);
    await client.logs.create('guarded', { guard: 'guard' });
    const [own, shared] = [await client.lock('own'), await client.lock('shared', { shared: true })];
    const stale = { token: { lock: 'own', token: own.token + 100 } };
    const errorOf = (call: Promise<unknown>) =>
      call.then(
        () => null,
        ({ name, message, code, reason, definite }: BrambleError) => ({
          name,
          message,
          code,
          reason,
          definite,
        }),
      );
    for (const log of ['log', 'guarded', 'absent'])
      for (const options of [{}, { lock: own }, { lock: shared }, stale]) {
        const alone = await errorOf(client.append(log, 'record', options));
        sent.length = 0;
        t.deepEqual(
          await Promise.all(appendMany(client, 4, log, options).map(errorOf)),
          Array(4).fill(alone),
        );
        t.true(sent.includes(3));
      }
    t.true(own.held && shared.held);
  }));

test('append: an invalid call, or one to another log, does not affect its neighbours', (t) =>
  inCluster(async ({ cluster }) => {
    const { client } = await connectAndWait(cluster);
    const calls = ['log', 'log', 'absent', 'log', '', 'log'].map((log) => client.append(log, 'record'));
    const reasons = await Promise.all(calls.map(reasonOf));
    t.deepEqual(reasons, ['done', 'done', 'no-such-log', 'done', 'bad-name', 'done']);
  }));

test('append: a release and a close wait for the gathered calls, and a lost lock fails them', (t) =>
  inCluster(async ({ cluster, b }) => {
    const { client } = await connectAndWait(cluster);
    const released = await client.lock('guard');
    await Promise.all([...appendMany(client, 5, 'log', { lock: released }), released.release()]);
    const lock = await client.lock('guard');
    await b.locks.forceRelease('guard');
    const refused = await Promise.all(appendMany(client, 5, 'log', { lock }).map(reasonOf));
    t.deepEqual(refused, Array(5).fill('token-not-current'));
    t.true(lock.signal.aborted);
    await Promise.all([...appendMany(client, 5), client.close()]);
    t.is((await textsOf(b)).length, 10);
  }));

test('append: a gathered call keeps the bytes that its buffer had when it began', (t) =>
  inCluster(async ({ cluster }) => {
    const { client } = await connectAndWait(cluster);
    const buffer = Buffer.alloc(1);
    await Promise.all([...'abcd'].map((letter) => client.append('log', buffer.fill(letter))));
    t.deepEqual(await textsOf(client), [...'abcd']);
  }, IN_ORDER));

test('append: each call keeps the fencing token that its options had when it began', (t) =>
  inCluster(async ({ cluster, b }) => {
    const { client } = await connectAndWait(cluster);
    const held = await b.lock('files');
    const token = { lock: 'files', token: 0 };
    const calls = [0, 0, 1, 0, 0].map((excess) => {
      token.token = held.token + excess;
      return reasonOf(client.append('log', 'record', { token }));
    });
    token.token = 0;
    t.deepEqual(await Promise.all(calls), ['done', 'done', 'token-not-current', 'done', 'done']);
  }, IN_ORDER));

test('append: gathered calls take effect once across a failover, and have an unknown outcome in an outage', (t) =>
  inCluster(async ({ cluster, pause }) => {
    const { client } = await connectAndWait(cluster, 3_000);
    const calls = appendMany(client, 30);
    await pause(0.7);
    cluster.leader?.kill();
    const offsets = await offsetsOf(calls);
    const texts = await textsOf(client);
    t.is(texts.length, 30);
    t.true(offsets.every((offset, at) => texts[offset] === `record ${at}`));
    for (const server of cluster.servers) server.kill();
    const startedAt = cluster.events.now;
    for (const call of await Promise.allSettled(appendMany(client, 5)))
      t.like(call, { reason: { name: 'UnknownOutcomeError' } });
    t.is(Math.round(cluster.events.now - startedAt), 3_000);
  }, IN_ORDER));

test('append: gathered calls count singly against the limits of the client', (t) =>
  inCluster(async ({ cluster }) => {
    const { client, sent } = await connectAndWait(cluster);
    const accepted = REQUESTS_IN_FLIGHT_MAX + CLIENT_QUEUE_MAX;
    const calls = appendMany(client, accepted + 1);
    t.is(await reasonOf(calls.pop() as Promise<unknown>), 'queue-full');
    t.deepEqual(await offsetsOf(calls), range(accepted));
    t.true(sent.length < accepted / 10, `${sent.length} requests`);
  }, IN_ORDER));

test('append: a transaction fits one datagram, so that no later request overtakes it', (t) =>
  inCluster(async ({ cluster }) => {
    const { client, sizes } = await connectAndWait(cluster);
    const log = 'l'.repeat(64);
    await client.logs.create(log);
    const lock = await client.lock('k'.repeat(64));
    const calls = range(200).map((at) => client.append(log, new Uint8Array(1 + 3 * at), { lock }));
    t.deepEqual(await offsetsOf(calls), range(200));
    t.true(Math.max(...sizes) < DATAGRAM_BYTES_MAX - 52);
  }, IN_ORDER));

/** A fake server. The test responds to the transactions in session 1 itself. */
async function fakeServer() {
  const texts = { node: 'n1', version: '', cluster: '', clusterId: '', health: 'ok' };
  const status = { ...texts, leader: null, term: 1, members: [], insecure: true, uptimeMs: 0, metrics: [] };
  let sessions = 0;
  const scene = oneServer({
    status: { type: 'status', status },
    'open-session': (_, reply) => reply({ type: 'opened', session: ++sessions, hasTable: true }),
    operation: () => {},
  });
  void scene.client.kv.put('key', 'value');
  await pass(scene.clock, 5);
  const { servers } = scene;
  /** Responds to these requests in one event, as if in one datagram. */
  const respond = (requests: typeof servers.sent, body: ResponseBody): void => {
    for (const { request, to } of requests)
      servers.deliver(encodeResponse({ request: request.request, attempt: request.attempt, body }), to);
  };
  respond(servers.of('operation'), answer());
  await pass(scene.clock, 1_100);
  servers.sent.length = 0;
  const sentTypes = () =>
    servers.of('operation').map(({ request: { body } }) => body.type === 'operation' && body.operation.type);
  return { ...scene, respond, sentTypes };
}

test('append: gathered calls keep their order when they are retried in a new session', async (t) => {
  const { clock, client, servers, respond, sentTypes } = await fakeServer();
  for (const call of [...appendMany(client, 4), client.kv.put('key', 'value')]) void reasonOf(call);
  respond(servers.sent.splice(0), refused(7, 'session-unknown'));
  await pass(clock, 5);
  t.deepEqual(sentTypes(), ['append', 'batch', 'kv-put']);
});

test('append: gathered calls share the datagram of the earlier calls of their turn, so the network keeps their order', (t) =>
  inCluster(async ({ cluster }) => {
    const { client } = await connectAndWait(cluster);
    for (const round of range(20)) {
      const transaction = client.write([{ append: 'log', data: 'first' }]);
      t.deepEqual(
        await offsetsOf(appendMany(client, 4)),
        range(4).map((at) => 5 * round + 1 + at),
      );
      await transaction;
    }
  }));
