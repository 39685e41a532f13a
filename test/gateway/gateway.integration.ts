// Keys, logs and locks over HTTP: a gateway in front of a server.

import test from 'ava';
import { jsonOf, Reading, sharedGateway } from '../support/gateways.ts';
import { eventually } from '../support/processes.ts';

const gateway = sharedGateway(test);

const put = (path: string, body: string, headers: Record<string, string> = {}): Promise<Response> =>
  gateway().ask(path, { method: 'PUT', body, headers });
const post = (path: string, body: string | Uint8Array<ArrayBuffer>, headers = {}): Promise<Response> =>
  gateway().ask(path, { method: 'POST', body, headers });

test('a key: its value is the body, and its revision the ETag', async (t) => {
  const written = await put('/kv/config/a%20b?', 'grün\n');
  const etag = written.headers.get('etag') as string;
  t.is(written.status, 200);
  const read = await gateway().ask('/kv/config/a%20b');
  t.deepEqual([read.headers.get('etag'), await read.text()], [etag, 'grün\n']);
  t.is((await gateway().ask('/kv/config/a%20b', { headers: { 'if-none-match': etag } })).status, 304);
  t.is((await gateway().ask('/kv/config/a%20b', { method: 'HEAD' })).headers.get('content-length'), '6');
  t.is((await put('/kv/config/a%20b', 'x', { 'if-none-match': '*' })).status, 412);
  t.is((await put('/kv/config/a%20b', 'x', { 'if-match': '"999999"' })).status, 412);
  t.is((await put('/kv/config/a%20b', 'blau', { 'if-match': etag })).status, 200);
  const stale = { method: 'DELETE', headers: { 'if-match': etag } };
  t.is((await gateway().ask('/kv/config/a%20b', stale)).status, 412);
  t.is((await gateway().ask('/kv/config/a%20b', { method: 'DELETE' })).status, 200);
  t.is((await gateway().ask('/kv/config/a%20b')).status, 404);
  t.is((await put('/kv/config/a%20b', 'x', { 'if-none-match': '*' })).status, 200);
});

test('keys under a prefix: come as a list, or as events that resume after an id without a gap', async (t) => {
  await put('/kv/tree/a', '1');
  await put('/kv/tree/b', '2');
  const list = await jsonOf<{ key: string }[]>(gateway().ask('/kv?prefix=tree/'));
  t.deepEqual(
    list.map(({ key }) => key),
    ['tree/a', 'tree/b'],
  );
  t.is((await (await gateway().ask('/kv?prefix=tree/&as=jsonl')).text()).trim().split('\n').length, 2);
  t.deepEqual(await jsonOf(gateway().ask('/kv?prefix=no/')), []);

  const events = new Reading(await gateway().ask('/kv?prefix=tree/&as=events'));
  const text = await events.until(/tree\/b.*\n\n/s);
  t.regex(text, /event: reset\n.*tree\/a.*tree\/b/s);
  const last = [...text.matchAll(/^id: (.+)$/gm)].at(-1)?.[1] as string;
  await events.leave();
  await gateway().ask('/kv/tree/a', { method: 'DELETE' });
  await put('/kv/tree/c', '3');
  const headers = { accept: 'text/event-stream', 'last-event-id': last };
  const more = new Reading(await gateway().ask('/kv?prefix=tree/', { headers }));
  const rest = await more.until(/tree\/c/);
  t.regex(rest, /"key":"tree\/a","value":null/);
  t.notRegex(rest, /tree\/b|reset/);
  await more.leave();
});

test('keys: a client that resumes at a compacted revision gets a reset', async (t) => {
  await put('/kv/old/gone', '1');
  await put('/kv/old/stays', '1');
  const { revision } = await jsonOf<{ revision: number }>(put('/kv/old/first', '1'));
  await gateway().ask('/kv/old/gone', { method: 'DELETE' });
  for (let round = 0; round < 45; round++) {
    await Promise.all(Array.from({ length: 100 }, (_, at) => put(`/kv/other/${at}`, String(round))));
  }
  const events = new Reading(await gateway().ask(`/kv?prefix=old/&as=events&since=${revision}`));
  t.regex(await events.until(/old\/first.*\n\n/s), /event: reset\n.*old\/stays/s);
  await events.leave();
});

test('a log: created once, appended to, read in every form, and followed', async (t) => {
  t.is((await put('/logs/jobs', '')).status, 201);
  t.is((await put('/logs/jobs', '')).status, 200);
  t.is((await put('/logs/jobs?guard=workers', '')).status, 409);
  t.is((await jsonOf(post('/logs/jobs', 'one'))).offset, 0);
  t.is((await jsonOf(post('/logs/jobs', Uint8Array.of(0xff, 0)))).offset, 1);
  t.is((await jsonOf(post('/logs/jobs', 'three\n'))).offset, 2);
  const bytes = await (await gateway().ask('/logs/jobs?as=bytes&from=1&limit=1')).arrayBuffer();
  t.deepEqual([...new Uint8Array(bytes)], [0xff, 0]);
  t.is(await (await gateway().ask('/logs/jobs?last=1')).text(), 'three\n');
  const lines = await (await gateway().ask('/logs/jobs?as=jsonl')).text();
  t.deepEqual(
    lines
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line).data),
    ['one', '/wA=', 'three\n'],
  );
  const events = new Reading(await gateway().ask('/logs/jobs?last=0&as=events'));
  await post('/logs/jobs', 'four');
  const text = await events.until(/"four"/);
  t.notRegex(text, /three/);
  const id = /^id: (\S+)\ndata/m.exec(text)?.[1] as string;
  await events.leave();
  await post('/logs/jobs', 'five');
  const resumed = new Reading(
    await gateway().ask('/logs/jobs?as=events', { headers: { 'last-event-id': id } }),
  );
  t.notRegex(await resumed.until(/"five"/), /"four"/);
  await resumed.leave();
  t.is((await gateway().ask('/logs/jobs?before=4', { method: 'DELETE' })).status, 200);
  t.is(await (await gateway().ask('/logs/jobs')).text(), 'five\n');
});

test('a log loses its old records, however often a program creates it again', async (t) => {
  const create = async () => (await put('/logs/readings?keep-age=2s', '')).text();
  await create();
  t.is((await post('/logs/readings', 'old')).status, 201);
  await eventually(async () => {
    await create();
    const logs = await jsonOf<{ log: string; start: number }[]>(gateway().ask('/logs'));
    return logs.find(({ log }) => log === 'readings')?.start === 1;
  }, 'the record is deleted');
});

test('a follower that resumes a log that was deleted and created again gets 404', async (t) => {
  await put('/logs/again', '');
  await post('/logs/again', 'old');
  const events = new Reading(await gateway().ask('/logs/again?as=events'));
  const id = /^id: (\S+)$/m.exec(await events.until(/"old"/))?.[1] as string;
  await events.leave();
  await gateway().ask('/logs/again', { method: 'DELETE' });
  await put('/logs/again', '');
  const answer = await gateway().ask('/logs/again?as=events', { headers: { 'last-event-id': id } });
  t.is(answer.status, 404);
});

test('a lock is held as long as the connection is open, and its token guards writes', async (t) => {
  const first = new Reading(await post('/locks/files', ''));
  const { token } = JSON.parse((await first.until(/"token".*\n/)).trim().split('\n').at(-1) as string);
  const second = new Reading(await post('/locks/files', ''));
  await second.until(/waiting.*\n.*waiting.*\n/s);
  t.is((await post('/locks/files?wait=0s', '')).status, 409);
  t.is((await post('/logs/file_1', 'x')).status, 428);
  t.is((await post('/logs/file_1', 'x', { 'bramble-token': `files:${token}` })).status, 201);
  await first.leave();
  const granted = await second.until(/"token".*\n/);
  t.notRegex(granted, /"state":"waiting"[^\n]*token/);
  const late = await post('/logs/file_1', 'late', { 'bramble-token': `files:${token}` });
  const problem = await jsonOf(late);
  t.deepEqual([late.status, problem.reason, problem.mayHaveHappened], [409, 'token-not-current', false]);
  t.is((await gateway().ask('/locks/files', { method: 'DELETE' })).status, 200);
  t.regex(await second.until(/"lost".*\n/), /"problem":\{/);
  const isHeld = async (): Promise<boolean> => {
    const locks = await jsonOf<{ lock: string }[]>(gateway().ask('/locks'));
    return locks.some(({ lock }) => lock === 'files');
  };
  await eventually(async () => !(await isHeld()), 'the lock is free');
});

test('a lease holds a lock without a connection, and its ephemeral key ends with it', async (t) => {
  const lease = `/leases/${'a1'.repeat(16)}`;
  const ask = (method: string, query = '') => gateway().ask(`${lease}${query}`, { method });
  const { token } = await jsonOf(ask('PUT', '?lock=far&ttl=1m'));
  t.is((await jsonOf(ask('PUT', '?lock=far&ttl=1m'))).token, token, 'asked twice, held once');
  t.is((await jsonOf(ask('POST'))).token, token);
  const waiting = await gateway().ask(`/leases/${'b2'.repeat(16)}?lock=far&wait=0s`, { method: 'PUT' });
  t.deepEqual([waiting.status, (await jsonOf(waiting)).token], [202, null]);
  const headers = { 'bramble-token': `far:${token}` };
  t.is((await put('/kv/registry/a?bound', 'here', headers)).status, 200);
  t.is((await ask('DELETE')).status, 200);
  t.is((await gateway().ask('/kv/registry/a')).status, 404);
  t.is((await jsonOf(ask('POST'))).reason, 'lease-ended');
  t.is((await put('/kv/registry/a', 'late', headers)).status, 409);
});

test('a transaction applies all of its writes or none', async (t) => {
  const write = (writes: unknown) => post('/writes', JSON.stringify(writes));
  await put('/logs/batch', '');
  const good = await write([
    { put: 'batch/a', value: '1' },
    { add: 'batch/n', by: 5 },
    { append: 'batch', data: '/wA=', encoding: 'base64' },
  ]);
  t.deepEqual((await jsonOf<{ results: number[] }>(good)).results.slice(1), [5, 0]);
  t.is((await write([{ put: 'batch/a', value: '2' }, { delete: 'batch/none' }])).status, 404);
  t.is(await (await gateway().ask('/kv/batch/a')).text(), '1');
  t.is((await jsonOf(post('/kv/batch/n?add=-7', ''))).value, -2);
  for (const wrong of [
    {},
    [{}],
    [5],
    [{ put: 'a', delete: 'b' }],
    [{ put: 'a', delete: ['b'] }],
    [{ put: 'a' }],
  ])
    t.is((await write(wrong)).status, 400, JSON.stringify(wrong));
});

test('several clients hold a lock shared, and a wait ends in time', async (t) => {
  const one = new Reading(await post('/locks/both?shared', ''));
  const two = new Reading(await post('/locks/both?shared=true', ''));
  await Promise.all([one.until(/"token"/), two.until(/"token"/)]);
  const slots = new Reading(await post('/locks/three?slots=1', ''));
  await slots.until(/"token"/);
  t.is((await post('/locks/three?slots=1&wait=0s', '')).status, 409);
  await slots.leave();
  const third = new Reading(await post('/locks/both?wait=100ms', ''));
  t.regex(await third.until(/refused.*\n/), /"reason":"wait-cancelled"/);
  await Promise.all([one.leave(), two.leave()]);
});

test('a gateway refuses each bad request with its own status and reason', async (t) => {
  const cases: [number, string, string, RequestInit?][] = [
    [404, 'no-such-route', '/nothing'],
    [405, 'no-such-method', '/kv', { method: 'POST' }],
    [400, 'bad-request', '/logs/file_1?form=3'],
    [400, 'bad-request', '/logs/file_1?from=minus'],
    [406, 'not-acceptable', '/kv', { headers: { accept: 'image/png' } }],
    [400, 'bad-key', '/kv/a%00b'],
    [400, 'bad-request', '/kv/%ff'],
    [400, 'bad-name', '/logs/..%2Fx', { method: 'PUT' }],
    [413, 'too-large', '/logs/file_1', { method: 'POST', body: 'x'.repeat(1_048_577) }],
    [400, 'bad-size', '/logs/file_1', { method: 'POST', body: '' }],
    [400, 'bad-value', '/kv/a', { method: 'PUT', body: Uint8Array.of(0xff) }],
    [400, 'bad-request', '/kv/a', { method: 'DELETE', headers: { 'bramble-token': '17' } }],
    [400, 'bad-name', '/leases/1', { method: 'PUT' }],
  ];
  for (const [status, reason, path, options] of cases) {
    const answer = await gateway().ask(path, options);
    t.is(answer.headers.get('content-type'), 'application/problem+json', path);
    const problem = await jsonOf(answer);
    t.deepEqual([answer.status, problem.reason, problem.mayHaveHappened], [status, reason, false], path);
    t.is(typeof problem.detail, 'string');
  }
});

test('locks: the list names the gateway’s clients that hold each lock or wait for it', async (t) => {
  const lock = (client: string) =>
    gateway().ask('/locks/named?ttl=1m', { method: 'POST', headers: { 'bramble-client': client } });
  const alice = new Reading(await lock('alice'));
  await alice.until(/"token"/);
  const bob = new Reading(await lock('bob'));
  type Listed = { lock: string; holders: { client?: string }[]; queue: { client?: string }[] };
  const names = async () => {
    const locks = await jsonOf<Listed[]>(gateway().ask('/locks'));
    const { holders = [], queue = [] } = locks.find((one) => one.lock === 'named') ?? {};
    return [...holders, ...queue].map(({ client }) => client);
  };
  await eventually(async () => (await names()).filter(Boolean).length === 2, 'both client names are listed');
  t.deepEqual(await names(), ['alice', 'bob']);
  await Promise.all([alice.leave(), bob.leave()]);
});
