// Work queues over HTTP.

import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { connect } from '#core/index.ts';
import { jsonOf, startGateway, type TestGateway } from '../support/gateways.ts';
import { eventually, shared, startServer, temporaryFolder } from '../support/processes.ts';

const TOKEN = 'a-token-for-one-prefix';
const WRITER = 'a-token-that-cannot-read';
const cluster = shared(test, async (scope) => {
  const { address } = await startServer(scope);
  const file = join(temporaryFolder(scope), 'tokens.json');
  const tokens = { mine: { token: TOKEN, prefixes: ['mine'] }, writer: { token: WRITER, may: ['write'] } };
  writeFileSync(file, JSON.stringify(tokens), { mode: 0o600 });
  const flags = ['--insecure', '--optional-tokens', file];
  const client = await connect({ servers: [address], insecure: true });
  scope.teardown(() => client.close());
  return { address, client, gateway: await startGateway(scope, [address], { flags }) };
});

const newLease = (): string => randomBytes(16).toString('hex');

/** Creates a log with these records. Returns a function that sends requests for its queue `q`. */
async function queueOf(log: string, ...records: (string | Uint8Array)[]) {
  const { client, gateway: usual } = cluster();
  await client.logs.create(log);
  for (const record of records) await client.append(log, record);
  return async (
    request: string,
    body?: object,
    { gateway = usual, headers = {} }: { gateway?: TestGateway; headers?: Record<string, string> } = {},
  ): Promise<Record<string, unknown>> => {
    const [method, path = ''] = request.split(' ') as [string, string?];
    const options = { method, headers, ...(body && { body: JSON.stringify(body) }) };
    const response = await gateway.ask(`/queues/${log}/q${path}`, options);
    return { status: response.status, ...(await jsonOf(response)) };
  };
}

async function worker(
  t: ExecutionContext,
  send: Awaited<ReturnType<typeof queueOf>>,
  ttl = '1m',
): Promise<string> {
  const path = `/workers/${newLease()}`;
  t.like(await send(`PUT ${path}?ttl=${ttl}`), { status: 200 });
  return path;
}

test('a claim survives the death of its gateway, and a repeated completion commits once', async (t) => {
  const send = await queueOf('moved', Uint8Array.of(255));
  const gateway = await startGateway(t, [cluster().address]);
  const own = `/workers/${newLease()}`;
  await send(`PUT ${own}?ttl=1m`, undefined, { gateway, headers: { 'bramble-client': 'pi1' } });
  const job = await send(`POST ${own}/claim`, undefined, { gateway });
  t.like(job, { state: 'claimed', attempt: 1, record: { offset: 0, data: '/w==', encoding: 'base64' } });
  gateway.running.kill('SIGKILL');
  await gateway.running.ended;

  t.deepEqual(await send(`POST ${own}/claim`), job);
  t.like((await jsonOf<object[]>(cluster().gateway.ask('/queues?log=moved')))[0], {
    running: 1,
    workers: [{ name: 'pi1', jobs: [{ offset: 0, attempt: 1 }] }],
  });
  const complete = (headers = {}) =>
    send(`POST /claims/${job.claim}/complete`, { writes: [{ add: 'moved/n', by: 1 }] }, { headers });
  for (let sent = 0; sent < 2; sent++)
    t.like(await complete({ 'idempotency-key': 'moved' }), { status: 200 });
  t.like(await complete(), { status: 412 });
  t.is((await cluster().client.kv.get('moved/n'))?.value, '1');
  t.like(await send(`POST ${own}/claim`, { follow: false }), { status: 200, state: 'drained' });
});

test('the job of a worker that stops renewing goes to another, and the late worker is refused', async (t) => {
  const send = await queueOf('late', 'a');
  const [alive, dead] = [await worker(t, send), await worker(t, send, '5s')];
  const lost = await send(`POST ${dead}/claim`);
  let job = lost;
  await eventually(
    async () => (job = await send(`POST ${alive}/claim`)).state === 'claimed',
    'the job moves',
  );
  t.like(job, { attempt: 2, record: { data: 'a' } });
  const writes = [{ put: 'late/result', value: 'late' }];
  t.like(await send(`POST /claims/${lost.claim}/complete`, { writes }), { status: 409 });
  t.like(await send(`POST /claims/${lost.claim}/fail`), { status: 409 });
  t.like(await send(`POST ${dead}/claim`), { status: 409, reason: 'lease-ended' });
  t.like(await send(`PUT ${dead}`), { status: 409, reason: 'lease-ended' });
  t.is(await cluster().client.kv.get('late/result'), null);
});

test('a returned job and a graceful stop use no attempt; failures park it; retry and drop end that', async (t) => {
  const send = await queueOf('parks', 'a');
  const first = await worker(t, send);
  t.like(await send(`DELETE /claims/${(await send(`POST ${first}/claim`)).claim}`), { status: 200 });
  t.like(await send(`POST ${first}/claim`), { attempt: 1 });
  t.like(await send(`DELETE ${first}`), { status: 200 });
  t.like(await send(`POST ${first}/claim`), { status: 409, reason: 'lease-ended' });
  const own = await worker(t, send);
  const failAttempt = async (attempt: number): Promise<unknown> => {
    const job = await send(`POST ${own}/claim`, { attempts: 2 });
    t.like(job, { attempt });
    return (await send(`POST /claims/${job.claim}/fail`, { error: 'broken', exitCode: 3, retryDelayMs: 1 }))
      .parked;
  };
  t.like(await send('GET /progress'), { status: 202, from: 0, to: 1, waiting: 1, workers: 1 });
  t.deepEqual([await failAttempt(1), await failAttempt(2)], [false, true]);
  t.like(await send('GET /progress?wait=10s'), { status: 200, total: 1, parked: 1 });
  const parked = { offset: 0, cause: 'failed', attempts: 2, exitCode: 3, error: 'broken' };
  t.like(await send('GET /parked'), { jobs: [parked], next: null });
  t.deepEqual((await send('GET /parked?skip=1')).jobs, []);
  t.like(await send('POST /parked/retry', { all: true }), { count: 1, gone: 0 });
  t.deepEqual([await failAttempt(1), await failAttempt(2)], [false, true]);
  t.like(await send('POST /parked/drop', { offsets: [0] }), { count: 1 });
  t.like(await send('POST /parked/drop', { offsets: [0] }), { status: 404 });
  t.like(await send('DELETE'), { status: 409 });
  await send(`DELETE ${own}`);
  t.like(await send('DELETE'), { status: 200 });
});

test('a waiting claim gets a new job, but not once its client has left', async (t) => {
  const { client, gateway } = cluster();
  const send = await queueOf('idle');
  const [gone, own] = [await worker(t, send), await worker(t, send)];
  t.like(await send(`POST ${gone}/claim`, { waitMs: 0 }), { status: 202, state: 'waiting' });
  const signal = AbortSignal.timeout(500);
  await t.throwsAsync(gateway.ask(`/queues/idle/q${gone}/claim`, { method: 'POST', signal }), { any: true });
  await send('GET /progress');
  const claiming = send(`POST ${own}/claim`);
  await client.append('idle', 'a');
  t.like(await claiming, { state: 'claimed', attempt: 1 });
});

test('a gap fails a claim, unless it skips gaps, which it then reports', async (t) => {
  const send = await queueOf('gap', 'a', 'b', 'c');
  const own = await worker(t, send);
  await cluster().client.logs.trim('gap', 2);
  t.like(await send(`POST ${own}/claim`), { status: 410, reason: 'trimmed-away' });
  const job = await send(`POST ${own}/claim`, { skipGaps: true });
  t.like(job, { record: { data: 'c' }, gaps: [{ reason: 'trimmed-away' }] });
});

test('a token’s prefixes cover the queue, its keys and its results, and nothing else', async (t) => {
  const { gateway, client } = cluster();
  const as = { headers: { authorization: `Bearer ${TOKEN}` } };
  const [mine, other] = [await queueOf('mine', 'a'), await queueOf('other', 'secret')];
  await client.logs.create('mine-results');
  const own = `/workers/${newLease()}`;
  const theirs = await worker(t, other);
  t.like(await other(`PUT ${own}`, undefined, as), { status: 403 });
  t.like(await other('GET /parked', undefined, as), { status: 403 });
  t.like(await mine(`POST ${theirs}/claim`, undefined, as), { reason: 'lease-of-another-lock' });
  const writer = { headers: { authorization: `Bearer ${WRITER}` } };
  t.like(await other(`POST ${theirs}/claim`, undefined, writer), { status: 403 });

  await mine(`PUT ${own}`, undefined, as);
  const { claim } = await mine(`POST ${own}/claim`, undefined, as);
  const complete = (append: string) =>
    mine(`POST /claims/${claim}/complete`, { writes: [{ append, data: 'x' }] }, as);
  t.like(await complete('other'), { status: 403 });
  t.like(await complete('mine-results'), { status: 200 });
  const logsOf = (queues: readonly { log: string }[]): string[] => queues.map(({ log }) => log);
  t.deepEqual(logsOf(await jsonOf(gateway.ask('/queues', as))), ['mine']);
  t.deepEqual(logsOf((await jsonOf<{ queues: [] }>(gateway.ask('/services', as))).queues), ['mine']);
  t.is((await gateway.ask('/kv?prefix=_bramble/queues/mine@', as)).status, 200);
  t.is((await gateway.ask('/kv?prefix=_bramble/queues/other@', as)).status, 403);
});

test('each route refuses what it does not understand, and the job stays claimed', async (t) => {
  const send = await queueOf('strict', 'a');
  const own = await worker(t, send);
  const job = await send(`POST ${own}/claim`);
  const claim = `/claims/${job.claim}`;
  for (const [request, body, detail] of [
    [`PUT ${own}?form=end`, undefined, /"form" is unknown/],
    [`PUT ${own}`, { ttlMs: 5 }, /takes no body/],
    [`PUT ${own}`, { name: 'pi1' }, /takes no body/],
    [`POST ${own}/claim`, { slots: 2 }, /unknown field "slots"/],
    [`POST ${own}/claim`, { slot: 256 }, /at most 255/],
    [`POST ${claim}/complete`, { result: 'x' }, /unknown field "result"/],
    [`POST ${claim}/complete`, [{ put: 'k', value: 'v' }], /must be an object/],
    [`POST ${claim}/complete`, { writes: [{ put: 'k', value: 'v', colour: 1 }] }, /unknown field "colour"/],
    [`POST ${claim}/fail`, { exit: 1 }, /unknown field "exit"/],
    [`DELETE ${claim}`, { error: 'x' }, /takes no body/],
    ['POST /claims/1.2/complete', undefined, /claim/],
    ['POST /parked/drop', undefined, /"offsets" or "all"/],
    ['GET /progress?from=1&to=0', undefined, /after its end/],
  ] as const) {
    const problem = await send(request, body);
    t.is(problem.status, 400, request);
    t.regex(String(problem.detail), detail);
  }
  t.deepEqual(await send(`POST ${own}/claim`), job);
  const absent = cluster().gateway.ask(`/queues/absent/q/workers/${newLease()}`, { method: 'PUT' });
  t.like(await jsonOf(absent), { status: 404, reason: 'no-such-log' });
});
