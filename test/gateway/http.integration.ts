// The gateway against RFC 9110 and RFC 9112: each part of a request is honoured or refused by name.

import { once } from 'node:events';
import test from 'ava';
import { jsonOf, sharedGateway } from '../support/gateways.ts';
import { eventually } from '../support/processes.ts';
import { connectTo, sendRaw, statusesOf } from './raw.ts';

const gateway = sharedGateway(test);

type Headers = Record<string, string>;
const send = (method: string, path: string, headers: Headers = {}, body: string | null = null) =>
  gateway().ask(path, { method, headers, body });
const text = async (path: string, headers: Headers = {}) => (await send('GET', path, headers)).text();

test('a request that the gateway cannot honour is refused by name and changes nothing', async (t) => {
  await send('PUT', '/kv/kept', {}, '21');
  await send('PUT', '/logs/kept');
  const writes = (write: string) => ['POST', '/writes', {}, `[${write}]`] as const;
  const cases: [number, RegExp, string, string, Headers?, string?][] = [
    [400, /use PUT/, 'POST', '/kv/kept', {}, '17'],
    [400, /no body/, 'DELETE', '/kv/kept', {}, '{"ifRevision":9}'],
    [400, /use POST/, 'PUT', '/logs/kept', {}, 'record'],
    [400, /no body/, 'POST', '/locks/kept', {}, '{"wait":"0s"}'],
    [400, /Content-Range/, 'PUT', '/kv/kept', { 'content-range': 'bytes 0-0/2' }, '1'],
    [415, /Content-Encoding/, 'POST', '/logs/kept', { 'content-encoding': 'gzip' }, '1'],
    [400, /Content-MD5/, 'PUT', '/kv/kept', { 'content-md5': 'AAAA' }, '1'],
    [415, /multipart/, 'PUT', '/kv/kept', { 'content-type': 'multipart/form-data; boundary=a' }, '1'],
    [415, /utf-16/, 'PUT', '/kv/kept', { 'content-type': 'text/plain; charset=utf-16' }, '1\0'],
    [
      400,
      /If-Unmodified-Since/,
      'PUT',
      '/kv/kept',
      { 'if-unmodified-since': new Date(0).toUTCString() },
      '1',
    ],
    [400, /If-None-Match/, 'PUT', '/kv/kept', { 'if-none-match': '7' }, '1'],
    [400, /if_match/, 'PUT', '/kv/kept', { if_match: '"7"' }, '1'],
    [400, /bramble-tokn/, 'PUT', '/kv/kept', { 'bramble-tokn': 'a:1' }, '1'],
    [400, /x-bramble-token/, 'PUT', '/kv/kept', { 'x-bramble-token': 'a:1' }, '1'],
    [400, /x-fencing-token/, 'POST', '/kv/kept', { 'x-fencing-token': '1' }],
    [400, /if-revision/, 'DELETE', '/kv/kept', { 'if-revision': '9' }],
    [400, /"certain" is unknown/, 'GET', '/ttl/kept?certain'],
    [400, /Method-Override/, 'POST', '/kv/kept', { 'x-http-method-override': 'DELETE' }],
    [400, /If-Match/, 'POST', '/logs/kept', { 'if-match': '"7"' }, '1'],
    [409, /no longer the holder/, 'DELETE', '/logs/kept', { 'bramble-token': 'a:1' }],
    [400, /Range/, 'DELETE', '/logs/kept', { range: 'bytes=0-1' }],
    [400, /Idempotency-Key/, 'DELETE', '/locks/kept', { 'idempotency-key': 'k' }],
    [400, /one entity tag/, 'PUT', '/kv/kept', { 'if-match': '*', 'idempotency-key': 'k' }, '1'],
    [400, /together/, 'POST', '/kv/kept', { 'bramble-sequence': '1' }],
    [412, /log of this name already exists/, 'PUT', '/logs/kept', { 'if-none-match': '*' }],
    [400, /more than once/, 'POST', '/kv/kept?add=1&add=2'],
    [400, /UTF-8/, 'GET', '/kv?prefix=%ff'],
    [400, /since/, 'GET', '/kv?since=1'],
    [400, /prefix/, 'GET', '/kv?prefix=a%5B&as=events'],
    [400, /JSON array/, 'GET', '/logs/kept?as=json&follow'],
    [400, /lock is/, 'POST', '/locks/a%20b'],
    [400, /slots/, 'POST', '/locks/a?slots=0'],
    [400, /slots/, 'POST', '/locks/a?slots=2&shared'],
    [400, /ttl/, 'POST', '/locks/a?ttl=2h'],
    [400, /lease/, 'POST', '/locks/a?lease=zz'],
    [400, /"if_revision"/, ...writes('{"put":"kept","value":"1","if_revision":9}')],
    [400, /ifRevision/, ...writes('{"add":"kept","ifRevision":null}')],
    [400, /"delete"/, ...writes('{"put":"kept","value":"1","delete":"kept"}')],
    [400, /"encoding"/, ...writes('{"put":"kept","value":"MQ==","encoding":"base64"}')],
    [400, /"value"/, ...writes('{"add":"kept","value":9}')],
    [400, /"ifRevision"/, ...writes('{"append":"kept","data":"1","ifRevision":9}')],
    [400, /bound/, ...writes('{"put":"kept","value":"1","bound":"true"}')],
    [400, /value/, ...writes('{"put":"kept","value":"1","value":"2"}')],
    [400, /base64/, ...writes('{"append":"kept","data":"a*bc","encoding":"base64"}')],
  ];
  for (const [status, detail, method, path, headers, body] of cases) {
    const problem = await jsonOf(send(method, path, headers, body));
    t.like(problem, { status, mayHaveHappened: false }, `${method} ${path} ${detail}`);
    t.regex(String(problem.detail), detail);
  }
  t.deepEqual([await text('/kv/kept'), await text('/logs/kept')], ['21', '']);
  t.like(await jsonOf(send('POST', '/kv/kept?add=2', {}, '{}')), { value: 23 });
});

test('the parts of a request that request nothing are accepted', async (t) => {
  for (const body of ['{}', '{ }\r\n', '[]', 'null', '""', '\n'])
    for (const [method, path] of [
      ['POST', '/kv/idle'],
      ['DELETE', '/kv/idle'],
      ['PUT', '/logs/idle'],
      ['DELETE', '/logs/idle'],
    ] as const)
      t.true((await send(method, path, {}, body)).ok, `${method} ${path} ${body}`);
  const headers = { 'content-encoding': 'UTF-8', 'x-http-method-override': 'PUT', 'if-modified-since': '0' };
  t.true((await send('PUT', '/kv/idle', headers, '1')).ok);
  const unset = '[{"put":"idle","value":"1","bound":null,"ttlMs":null,"data":null}]';
  t.true((await send('POST', '/writes', {}, unset)).ok);
  t.true((await send('GET', '/kv?prefix=idle&prefix=idle&since=0')).ok);
});

test('every method of a key evaluates If-Match and If-None-Match', async (t) => {
  const cases: [Headers, isTrue: boolean][] = [
    [{ 'if-match': 'NOW' }, true],
    [{ 'if-match': '*' }, true],
    [{ 'if-match': '"a,b", NOW, "999999"' }, true],
    [{ 'if-match': 'W/NOW' }, false],
    [{ 'if-match': '"999999"' }, false],
    [{ 'if-none-match': '"999999"' }, true],
    [{ 'if-none-match': '*' }, false],
    [{ 'if-none-match': '"999999", W/NOW' }, false],
    [{ 'if-match': '*', 'if-none-match': '"999999"' }, true],
  ];
  for (const method of ['GET', 'PUT', 'POST', 'DELETE']) {
    for (const [given, isTrue] of cases) {
      const etag = (await send('PUT', '/kv/tagged', {}, '5')).headers.get('etag') as string;
      const headers = Object.fromEntries(Object.entries(given).map(([n, v]) => [n, v.replace('NOW', etag)]));
      const { status } = await send(method, '/kv/tagged', headers, method === 'PUT' ? '6' : null);
      const refusal = method === 'GET' && 'if-none-match' in given ? 304 : 412;
      t.is(status, isTrue ? 200 : refusal, `${method} ${JSON.stringify(given)}`);
    }
  }
  t.is((await send('PUT', '/kv/untagged', { 'if-match': '*' }, '1')).status, 412);
});

test('concurrent writes under If-Match: * all happen', async (t) => {
  await send('PUT', '/kv/crowded', {}, '0');
  await Promise.all(Array.from({ length: 10 }, () => send('POST', '/kv/crowded', { 'if-match': '*' })));
  t.is(await text('/kv/crowded'), '10');
});

test('keys and logs come as JSON only to a client that prefers it', async (t) => {
  const { revision } = await jsonOf(send('PUT', '/kv/shown', {}, 'on\u202e'));
  await send('PUT', '/logs/shown');
  const location = (await send('POST', '/logs/shown', {}, 'one')).headers.get('location');
  const json = { accept: 'application/json' };
  t.is(await text('/kv/shown', json), `{"key":"shown","value":"on\\u202e","revision":${revision}}\n`);
  t.like(JSON.parse(await text('/logs/shown', json)), [{ log: 'shown', offset: 0, data: 'one' }]);
  const either = { accept: 'application/json, text/plain, */*' };
  t.deepEqual([await text('/kv/shown', either), await text('/logs/shown', either)], ['on\u202e', 'one\n']);
  t.is(await text('/kv/shown', { accept: 'image/png' }), 'on\u202e');
  t.is(await text(`/logs/${location}`), 'one');
  const { headers } = await send('GET', '/kv?prefix=shown');
  t.is(headers.get('vary'), 'Accept');
  t.true(Number(headers.get('bramble-revision')) >= Number(revision));
});

test('a key with a ttl expires', async (t) => {
  t.is((await send('PUT', '/kv/brief/a?ttl=200ms', {}, '1')).status, 200);
  t.is((await send('POST', '/writes', {}, '[{"put":"brief/b","value":"1","ttlMs":200}]')).status, 200);
  await eventually(async () => (await text('/kv?prefix=brief/')) === '[]\n', 'both keys expire');
});

test('a numbered write happens once, whether its number is in the headers or in the query', async (t) => {
  const { clientId } = await jsonOf<{ clientId: string }>(send('POST', '/clients'));
  const add = (sequence: number, id = clientId) =>
    jsonOf(send('POST', `/kv/numbered?client-id=${id}&sequence=${sequence}`));
  const first = await add(1);
  const headers = { 'bramble-client-id': clientId, 'bramble-sequence': '1' };
  t.deepEqual(await jsonOf(send('POST', '/kv/numbered', headers)), first);
  t.like(await add(1_000), { value: 2 });
  t.like(await add(1), { status: 409, reason: 'sequence-too-old' });
  t.like(await add(1, '987654321'), { status: 409, reason: 'client-id-unknown' });
});

test('OPTIONS and 405 list the methods, and the index lists the routes', async (t) => {
  for (const [method, status] of [
    ['OPTIONS', 204],
    ['PATCH', 405],
  ] as const) {
    const response = await send(method, '/kv/a');
    t.deepEqual(
      [response.status, response.headers.get('allow')],
      [status, 'GET, HEAD, PUT, POST, DELETE, OPTIONS'],
    );
  }
  for (const path of ['/', '/v1', '/v1/'])
    t.like(await jsonOf(fetch(`${gateway().url}${path}`)), { links: { getDescription: 'v1/openapi.json' } });
  const page = await fetch(gateway().url, { headers: { accept: 'text/html,*/*;q=0.8' } });
  t.regex(await page.text(), /<a href="v1\/status">/);
});

test('a client that closes its sending half gets its responses, pipelined ones in order', async (t) => {
  const put = (value: string) =>
    `PUT /v1/kv/piped HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1\r\n\r\n${value}`;
  const responses = await sendRaw(gateway(), `${put('a')}${put('b')}GET /v1/kv/piped HTTP/1.0\r\n\r\n`);
  t.deepEqual(statusesOf(responses), [200, 200, 200]);
  t.regex(responses, /\r\n\r\nb$/);
  const lease = `PUT /v1/leases/${'d4'.repeat(16)}?lock=piped HTTP/1.0\r\n\r\n`;
  t.deepEqual(statusesOf(await sendRaw(gateway(), lease)), [200]);
});

test('a request with wrong framing is refused and has no effect', async (t) => {
  await send('PUT', '/kv/framed', {}, '1');
  const head = 'PUT /v1/kv/framed HTTP/1.1\r\nHost: localhost\r\n';
  const cases: [number, string][] = [
    [400, 'PUT /v1/kv/framed HTTP/1.0\r\nContent-Length: 7\r\n\r\n21.5 °C'],
    [400, `${head}Content-Length: 7\r\n\r\n21.5 °C and more\r\n`],
    [400, `${head}Content-Length: 7\r\n\r\nshort`],
    [400, 'POST /v1/kv/framed HTTP/1.0\r\n\r\n17'],
    [400, 'DELETE /v1/kv/framed HTTP/1.1\r\n\r\n'],
    [400, 'PUT /v1/kv/küche HTTP/1.0\r\n\r\n'],
    [400, 'DELETE /v1/kv/framed#1 HTTP/1.0\r\n\r\n'],
    [400, `${head}Idempotency-Key: a\r\nIdempotency-Key: b\r\n\r\n`],
    [501, `${head}Transfer-Encoding: gzip, chunked\r\n\r\n1\r\nx\r\n0\r\n\r\n`],
    [417, `${head}Expect: wonders\r\n\r\n`],
    [413, `${head}Expect: 100-continue\r\nContent-Length: 9999999\r\n\r\n`],
  ];
  for (const [status, request] of cases) {
    const response = await sendRaw(gateway(), request);
    t.is(statusesOf(response)[0], status, request);
    t.regex(response, /"mayHaveHappened":false/, request);
  }
  t.is(await text('/kv/framed'), '1');
});

test('bytes that follow a request do not turn its response into a refusal', async (t) => {
  const socket = connectTo(gateway()).setEncoding('utf8');
  socket.write(`PUT /v1/leases/${'e5'.repeat(16)}?lock=late&ttl=1m HTTP/1.1\r\nHost: localhost\r\n\r\n`);
  await once(socket, 'data');
  socket.write(`PUT /v1/leases/${'f6'.repeat(16)}?lock=late HTTP/1.1\r\nHost: localhost\r\n\r\n`);
  await eventually(
    async () => /"lock":"late".*?"waiters":1/.test(await text('/locks')),
    'the second lease waits',
  );
  socket.end('°°°');
  t.deepEqual(statusesOf(String(await once(socket, 'data'))), [202]);
});

test('over HTTP/1.0 a long read states its length, so that a broken one shows', async (t) => {
  await send('PUT', '/logs/long');
  for (let at = 0; at < 4; at++) {
    await send('POST', '/logs/long', {}, 'x'.repeat(50_000));
    await send('PUT', `/kv/long/${at}`, {}, 'x'.repeat(50_000));
  }
  for (const path of ['/logs/long', '/logs/long?as=json', '/logs/long?limit=1', '/kv?prefix=long/']) {
    const [head, body] = (await sendRaw(gateway(), `GET /v1${path} HTTP/1.0\r\n\r\n`)).split('\r\n\r\n');
    t.regex(head as string, new RegExp(`^content-length: ${body?.length}$`, 'm'), path);
    t.true(body === (await text(path)), path);
  }
});

test('over HTTP/1.0 a stream that fails ends with a reset', async (t) => {
  await send('PUT', '/logs/doomed');
  const socket = connectTo(gateway());
  socket.write('GET /v1/logs/doomed?follow&limit=5 HTTP/1.0\r\n\r\n');
  await once(socket, 'data');
  const ended = t.throwsAsync(once(socket, 'end'), { code: 'ECONNRESET' });
  await send('DELETE', '/logs/doomed');
  await ended;
});

test('a retry of a creation or of a change of retention does not undo a later change', async (t) => {
  const put = async (query: string, headers: Headers = {}) =>
    (await send('PUT', `/logs/retained?${query}`, headers)).status;
  const steps = [
    ['keep-age=30d', 201],
    ['keep-bytes=100', 200],
    ['keep-bytes=9000', 200],
  ] as const;
  for (const [query, status] of steps) {
    const once = { 'idempotency-key': query };
    t.deepEqual([await put(query, once), await put(query, once)], [status, status], query);
    await put('keep-bytes=9000');
  }
  await put('keep-bytes=5000');
  for (const [query, status] of steps) t.is(await put(query, { 'idempotency-key': query }), status, query);
  t.regex(await text('/logs'), /"log":"retained"[^}]*"keep":\{"bytes":5000,"ageMs":2592000000\}/);
  t.is(await put('keep-bytes=1', { 'idempotency-key': 'keep-bytes=100' }), 422);
});

test('a lease that has ended is acquired again, but not by an abandoned request or a cancelled wait', async (t) => {
  const [lease, waiter] = [`/leases/${'a7'.repeat(16)}`, `/leases/${'b8'.repeat(16)}`];
  const query = '?lock=again&ttl=1m';
  await send('PUT', `${lease}${query}`);
  await send('DELETE', lease);
  t.deepEqual(statusesOf(await sendRaw(gateway(), `PUT /v1${lease}${query} HTTP/1.0\r\n\r\n`, true)), [409]);
  t.is((await send('PUT', `${lease}${query}`)).status, 200);
  const waiting = send('PUT', `${waiter}${query}`);
  await eventually(async () => (await send('DELETE', waiter)).ok, 'the wait is cancelled');
  t.false((await waiting).ok);
});
