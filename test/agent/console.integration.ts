// The agent's routes behind the console's pages, with a real server and gateway.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { connect } from 'bramble';
import type { NodesView } from '../../agent/console-api.ts';
import { startAgent, TOKEN } from '../support/agents.ts';
import { jsonOf, startGateway } from '../support/gateways.ts';
import { eventually, startServer, temporaryFolder } from '../support/processes.ts';
import { serve } from './serve.ts';

const API_TOKEN = 'a-token-that-may-only-read';
const WRITER = 'a-token-that-may-write';

test('the agent forwards only the console’s requests, and only with a token that the gateway knows', async (t) => {
  const server = await startServer(t);
  const file = join(temporaryFolder(t), 'tokens.json');
  writeFileSync(
    file,
    JSON.stringify({
      app: { token: API_TOKEN, may: ['read'], prefixes: ['app'] },
      writer: { token: WRITER },
    }),
    {
      mode: 0o600,
    },
  );
  const gateway = await startGateway(t, [server.address], {
    flags: ['--insecure', '--optional-tokens', file],
  });
  const agent = await startAgent(t, server, { flags: ['--gateway', gateway.url] });
  await using client = await connect({ servers: [server.address], insecure: true });
  await client.write([
    { put: 'app', value: 'mine' },
    { put: 'other', value: 'private' },
  ]);
  const send = (path: string, authorization = `Bearer ${API_TOKEN}`, method = 'GET') =>
    fetch(`${agent.url}/gateway/v1/${path}`, { method, headers: { authorization } });

  const allowed = await send('kv/app');
  t.deepEqual([await allowed.text(), allowed.headers.get('cache-control')], ['mine', 'no-store']);
  for (const authorization of ['', `Bearer ${TOKEN}`, `Basic ${btoa(`user:${API_TOKEN}`)}`])
    t.is((await send('kv/app', authorization)).status, 401, 'although the gateway is open');
  t.is((await send('kv/other')).status, 403);
  const put = (headers: object) =>
    fetch(`${agent.url}/gateway/v1/kv/app`, {
      method: 'PUT',
      body: 'mine',
      headers: { authorization: `Bearer ${WRITER}`, ...headers },
    });
  t.deepEqual(
    [
      (await put({ 'bramble-token': 'app:999' })).status,
      (await put({ 'x-bramble-token': 'app:999' })).status,
      (await put({})).status,
    ],
    [409, 400, 200],
    'the gateway gets each condition',
  );
  t.is((await send('kv/app', undefined, 'DELETE')).status, 403);
  t.is((await send('recipe-metrics')).status, 404);
  t.is((await gateway.ask('/recipe-metrics', { headers: { 'x-forwarded-for': '192.0.2.1' } })).status, 403);
  const tokenless = await startGateway(t, [server.address]);
  const second = await startAgent(t, server, { flags: ['--gateway', tokenless.url] });
  const headers = { authorization: `Bearer ${API_TOKEN}` };
  t.is((await fetch(`${second.url}/gateway/v1/kv/app`, { headers })).status, 401, 'it knows no tokens');

  await client.logs.create('events');
  await client.append('events', 'one');
  await client.consumers.seek('events', 'mailer', 'start');
  await client.jobs.once('backup', { everyMs: 86_400_000 }, async () => {});
  t.deepEqual(await jsonOf(send('recipes')), { elections: [], consumers: [], jobs: [] });
  let metrics = '';
  await eventually(
    async () => /^bramble_job_overdue/m.test((metrics = await (await agent.get('/metrics')).text())),
    'the job has metrics',
  );
  t.regex(metrics, /^bramble_consumer_lag_records\{.*log="events",consumer="mailer"\} 1$/m);
  t.regex(metrics, /^bramble_service_level\{.*name="mailer of events",state="not running"\} 1$/m);
  t.regex(metrics, /^bramble_job_overdue\{.*name="backup"\} 0$/m);
  t.regex(metrics, /^bramble_job_last_success_timestamp_seconds\{.*name="backup"\} \d{10}\b/m);

  gateway.running.kill('SIGKILL');
  await gateway.running.ended;
  t.like(await jsonOf(send('kv/app')), { error: { code: 'gateway-unreachable' } });
});

test('without forwarding, the agent still reports vitals, history and this cluster’s firing alerts', async (t) => {
  const alert = (alertname: string, cluster: string, state = 'firing') => ({
    state,
    labels: { alertname, cluster, severity: 'warning' },
    annotations: { summary: 'text' },
  });
  const alerts = [
    alert('BrambleNodeDown', 'bramble'),
    alert('BrambleNoLeader', 'bramble', 'pending'),
    alert('BrambleNoLeader', 'another'),
    alert('Private', 'bramble'),
  ];
  const prometheus = await serve(t, ({ headers }, response) =>
    response.end(
      headers.authorization === `Basic ${btoa('me:p@ss')}` ? JSON.stringify({ data: { alerts } }) : '',
    ),
  );
  const url = `http://${prometheus}`;
  const secret = url.replace('//', '//me:p%40ss@');
  const board = join(import.meta.dirname, '..', 'fixtures', 'raspberry-pi');
  const agent = await startAgent(t, await startServer(t), {
    flags: [
      ...['--prometheus', secret, '--grafana', `${secret}/grafana/`, '--sys-root', board],
      ...['--gateway', url, '--console-gateway', 'none'],
    ],
  });
  await eventually(async () => (await agent.view()).leader !== null, 'there is a leader');
  const nodes = await jsonOf<NodesView>(agent.get('/api/nodes'));
  t.deepEqual(nodes.alerts, [{ name: 'BrambleNodeDown', severity: 'warning', summary: 'text' }]);
  t.is(nodes.grafana, `${url}/grafana`);
  t.true((nodes.vitals.n1?.celsius ?? 0) > 20);
  t.true(nodes.vitals.n1?.limits.some(({ table }) => table === 'keys'));
  t.not((await jsonOf<{ samples: unknown[] }>(agent.get('/api/history'))).samples.length, 0);
  t.like(await jsonOf(agent.get('/gateway/v1/token')), { error: { code: 'no-gateway' } });
});
