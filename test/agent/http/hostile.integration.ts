// The agent's HTTP server keeps responding, whatever unauthenticated clients send.

import { connect, type Socket } from 'node:net';
import test from 'ava';
import { Prng } from '#core/base/prng.ts';
import { startAgent, type TestAgent, TOKEN } from '../../support/agents.ts';
import { mutated } from '../../support/arbitrary.ts';
import { WAIT_TIMEOUT_MS } from '../../support/processes.ts';
import { scale } from '../../support/scale.ts';

/** No server listens at this address. The agent must cope with that too. */
const NO_SERVER = { address: '127.0.0.1:9', environment: { BRAMBLE_INSECURE: '1' } };

function open(agent: TestAgent): Socket {
  const { hostname, port } = new URL(agent.url);
  const socket = connect(Number(port), hostname);
  socket.on('error', () => {});
  return socket;
}

/** Sends `bytes` and returns the response. Stops when the connection closes or is idle for `silenceMs`. */
function sendRaw(agent: TestAgent, bytes: string | Uint8Array, silenceMs = WAIT_TIMEOUT_MS): Promise<string> {
  return new Promise((resolve) => {
    const socket = open(agent);
    let answer = '';
    const done = (): void => {
      socket.destroy();
      resolve(answer);
    };
    socket.on('data', (data) => {
      answer += data.toString('latin1');
      // The headers are enough, and an event stream would never end.
      if (answer.includes('\r\n\r\n')) done();
    });
    socket.on('close', done);
    socket.setTimeout(silenceMs, done);
    socket.write(bytes);
  });
}

const metricsMs = async (agent: TestAgent): Promise<number> => {
  const since = performance.now();
  const response = await agent.get('/metrics');
  await response.text();
  if (!response.ok) throw new Error(`/metrics answered ${response.status}`);
  return Math.round(performance.now() - since);
};

test('agent: malformed, mutated and oversized requests are refused, and it keeps running', async (t) => {
  const agent = await startAgent(t, NO_SERVER);
  const request = (line: string, body = ''): string =>
    `${line} HTTP/1.1\r\nhost: n1\r\ncontent-length: ${body.length}\r\n\r\n${body}`;
  t.regex(await sendRaw(agent, 'GARBAGE\r\n\r\n'), /^HTTP\/1.1 400/);
  t.regex(
    await sendRaw(agent, `GET / HTTP/1.1\r\nhost: n1\r\nx: ${'y'.repeat(20_000)}\r\n\r\n`),
    /^HTTP\/1.1 431/,
  );
  t.regex(await sendRaw(agent, request('GET /%E0%A4%A')), /^HTTP\/1.1 400/);
  t.regex(await sendRaw(agent, request('DELETE /../../etc/passwd')), /^HTTP\/1.1 404/);
  t.regex(await sendRaw(agent, request('GET //')), /^HTTP\/1.1 40/);

  const prng = new Prng(11);
  const bodies = ['{"kind":"delay","delayMs":4}', '[[[[[[', '"x"', 'null', `{"kind":"${'k'.repeat(5_000)}"}`];
  const lines = [
    'GET /api/status',
    'POST /api/faults',
    'PUT /api/scenario',
    'POST /api/paused-holder',
    'DELETE /api/faults/n1-x',
    'GET /api/events',
  ];
  const tries = Array.from({ length: scale(1_000) }, () => {
    const bytes = Buffer.from(request(prng.pick(lines), prng.pick(bodies)));
    // The agent waits for the rest of an incomplete request, so the test gives up early.
    return sendRaw(agent, prng.chance(0.7) ? mutated(prng, bytes) : bytes, 500);
  });
  const answers = await Promise.all(tries);
  const statuses = answers.map((answer) => /^HTTP\/1.1 (\d+)/.exec(answer)?.[1] ?? 'none');
  t.false(
    statuses.includes('500'),
    answers.find((answer) => answer.includes(' 500 ')),
  );
  const counts = [...new Set(statuses)]
    .sort()
    .map((status) => `${status}: ${statuses.filter((one) => one === status).length}`);
  t.log(
    `${tries.length} requests answered with ${counts.join(', ')}; /metrics afterwards in ${await metricsMs(agent)} ms`,
  );
});

test('agent: refuses a wrong method before it asks for a token, and lists the allowed methods', async (t) => {
  const agent = await startAgent(t, NO_SERVER);
  const ask = async (method: string, path: string, header: string): Promise<string> => {
    const { status, headers } = await fetch(`${agent.url}${path}`, { method });
    return `${status} ${headers.get(header)}`;
  };
  t.is(await ask('POST', '/metrics', 'allow'), '405 GET, HEAD');
  t.is(await ask('PUT', '/api/faults', 'allow'), '405 GET, HEAD, POST, DELETE');
  t.is(await ask('GET', '/api/faults/n1-x', 'allow'), '405 DELETE');
  t.is(await ask('GET', '/api/scenario', 'allow'), '405 PUT');
  t.regex(await ask('POST', '/api/faults', 'www-authenticate'), /^401 Bearer, Bramble nonce="/);
  t.regex(await ask('DELETE', '/api/faults/n1-x', 'www-authenticate'), /^401 Bearer, Bramble nonce="/);
  t.regex(await sendRaw(agent, 'GET //metrics HTTP/1.1\r\nhost: n1\r\n\r\n'), /^HTTP\/1.1 404/);
  t.regex(await sendRaw(agent, 'GET http://x/healthz HTTP/1.1\r\nhost: n1\r\n\r\n'), /^HTTP\/1.1 200/);
});

test('agent: refuses a foreign host name, except for metrics and health', async (t) => {
  const agent = await startAgent(t, { ...NO_SERVER }, { flags: ['--host-names', 'console.example'] });
  const ask = (path: string, host: string): Promise<string> =>
    sendRaw(agent, `GET ${path} HTTP/1.1\r\nhost: ${host}\r\n\r\n`);
  for (const path of ['/', '/api/status', '/api/events', '/api/node']) {
    t.regex(await ask(path, 'evil.example:7710'), /^HTTP\/1.1 421/, path);
  }
  t.regex(
    await sendRaw(agent, 'GET http://evil.example/ HTTP/1.1\r\nhost: 10.0.0.1\r\n\r\n'),
    /^HTTP\/1.1 421/,
  );
  for (const path of ['/metrics', '/healthz']) t.regex(await ask(path, 'agents'), /^HTTP\/1.1 200/, path);
  for (const host of ['10.0.0.1:7710', 'console.example'])
    t.regex(await ask('/', host), /^HTTP\/1.1 200/, host);
});

test('agent: refuses a change with a parameter, a condition or a body that it would ignore', async (t) => {
  const agent = await startAgent(t, NO_SERVER);
  const statusOf = async (method: string, path: string, headers = {}, body: string | null = null) =>
    (
      await fetch(`${agent.url}/api/${path}`, {
        method,
        body,
        headers: { authorization: `Bearer ${TOKEN}`, ...headers },
      })
    ).status;
  t.is(await statusOf('DELETE', 'faults?node=n1'), 400);
  t.is(await statusOf('DELETE', 'faults?here=true'), 400);
  t.is(await statusOf('DELETE', 'faults', {}, '{"id":"n1-abcde"}'), 400);
  t.is(await statusOf('DELETE', 'faults', { 'if-match': '"1"' }), 400);
  t.is(await statusOf('POST', 'faults?ttlSeconds=5', {}, '{"kind":"pause"}'), 400);
  t.is(await statusOf('POST', 'paused-holder', {}, '{"lock":"a","token":7}'), 400);
  t.is(await statusOf('POST', 'flipped-bit', {}, '{"node":"n1"}'), 404);
  for (const body of [null, '{}', 'null']) t.is(await statusOf('DELETE', 'faults?here=1', {}, body), 200);
});

test('agent: cuts off a client that sends requests without waiting for responses', async (t) => {
  const agent = await startAgent(t, NO_SERVER);
  const socket = open(agent);
  let answers = '';
  socket.on('data', (data) => {
    answers += data.toString('latin1');
  });
  const closed = new Promise((resolve) => socket.on('close', resolve));
  socket.write('GET / HTTP/1.1\r\nhost: n1\r\n\r\n'.repeat(50));
  await closed;
  t.true(answers.split('HTTP/1.1 200').length <= 2);
  const [first, second] = [await agent.get('/'), await agent.get('/')];
  t.deepEqual([first.status, second.status], [200, 200]);
});

test('agent: a thousand idle connections keep no client out', async (t) => {
  const agent = await startAgent(t, NO_SERVER);
  const sockets = Array.from({ length: 1_000 }, () => open(agent));
  t.teardown(() => {
    for (const socket of sockets) socket.destroy();
  });
  await Promise.all(
    sockets.map((socket) => new Promise((resolve) => socket.on('connect', resolve).on('close', resolve))),
  );
  for (const socket of sockets) socket.write('GET /metrics HTTP/1.1\r\nhost: x\r\n');
  t.is((await agent.get('/healthz')).status, 200);
  t.log(`/metrics beside 1000 connections in ${await metricsMs(agent)} ms`);
});
