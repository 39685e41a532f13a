// Gateways of a cluster with a key: their tokens, their own key to the servers, and their certificate.

import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { get } from 'node:https';
import { join } from 'node:path';
import { connect as connectTls } from 'node:tls';
import test from 'ava';
import { connect, RefusedError } from '#core/index.ts';
import { jsonOf, startGateway } from '../support/gateways.ts';
import { bramble, eventually, freePort, startServer, temporaryFolder } from '../support/processes.ts';
import { connectTo } from './raw.ts';

test('a gateway with tokens: each token reaches only its prefix, and a new token works without a restart', async (t) => {
  const server = await startServer(t, { secure: true });
  const folder = temporaryFolder(t);
  const keyFile = join(folder, 'gateway.key');
  const clusterKey = server.environment.BRAMBLE_KEY_FILE as string;
  t.is((await bramble(t, ['key', 'derive', clusterKey, keyFile, '--role', 'gateway'])).code, 0);
  const tokens = join(folder, 'tokens.json');
  const make = async (...args: string[]): Promise<{ authorization: string }> => {
    const made = await bramble(t, ['gateway', 'token', ...args, '--tokens', tokens]);
    t.is(made.code, 0, made.stderr);
    return { authorization: `Bearer ${made.stdout.toString().trim()}` };
  };
  const app = await make('app', '--prefixes', 'app/');
  const flags = ['--key-file', keyFile, '--tokens', tokens];
  const gateway = await startGateway(t, [server.address], { flags });
  const status = async (path: string, options: RequestInit = {}): Promise<number> =>
    (await gateway.ask(path, options)).status;

  t.is(await status('/kv/app/a', { method: 'PUT', body: '1', headers: app }), 200);
  t.is(await status('/kv/app/a'), 401);
  t.is(await status('/kv/other', { headers: app }), 403);
  t.is(await status('/kv', { headers: app }), 403);
  t.is(await status('/kv?prefix=app/', { headers: app }), 200);
  t.is(await status('/logs/file_1', { headers: app }), 403);
  t.is(await status('/locks/files', { method: 'POST', headers: app }), 403);
  t.deepEqual(await jsonOf(gateway.ask('/logs', { headers: app })), []);
  t.is(
    await status('/kv/app/a', { method: 'PUT', body: '2', headers: { ...app, 'bramble-token': 'files:1' } }),
    403,
  );
  t.is(await status('/kv/app/a', { headers: { ...app, 'sec-fetch-site': 'cross-site' } }), 403);
  const writes = JSON.stringify([{ put: 'app/b', value: '1' }, { delete: 'other' }]);
  t.is(await status('/writes', { method: 'POST', body: writes, headers: app }), 403);
  t.is(await status(`/leases/${'a'.repeat(32)}?lock=files`, { method: 'PUT', headers: app }), 403);
  t.is(await status('/openapi.json'), 200);

  const all = await make('all', '--may', 'read,write,administer');
  await eventually(
    async () => (await status('/logs/file_1', { headers: all })) === 200,
    'the new token takes effect',
  );
  t.is(await status('/kv/app/a', { headers: app }), 200);

  const client = await connect({ servers: [server.address], keyFile });
  t.teardown(() => client.close());
  const refused = await t.throwsAsync(client.members.transferLeader('n1'), { instanceOf: RefusedError });
  t.is(refused?.reason, 'not-allowed-for-this-key');
});

test('a token that may not trim a log cannot change its retention', async (t) => {
  const server = await startServer(t);
  const tokens = join(temporaryFolder(t), 'tokens.json');
  const [writer, owner] = ['w'.repeat(16), 'o'.repeat(16)];
  const entries = {
    writer: { token: writer, may: ['read', 'write'] },
    owner: { token: owner, may: ['read', 'write', 'administer'] },
  };
  writeFileSync(tokens, JSON.stringify(entries), { mode: 0o600 });
  const gateway = await startGateway(t, [server.address], { flags: ['--insecure', '--tokens', tokens] });
  const as = (token: string) => ({ authorization: `Bearer ${token}` });
  const put = async (token: string, query: string): Promise<number> =>
    (await gateway.ask(`/logs/readings${query}`, { method: 'PUT', headers: as(token) })).status;
  const keeps = async (): Promise<unknown> => {
    const logs = await jsonOf<{ log: string; keep: unknown }[]>(gateway.ask('/logs', { headers: as(owner) }));
    return logs.find(({ log }) => log === 'readings')?.keep;
  };

  t.is(await put(writer, '?keep-age=1h'), 201);
  t.is(await put(writer, '?keep-age=60m'), 200, 'the same again changes nothing');
  t.is(await put(writer, ''), 200);
  t.is(await put(writer, '?keep-age=1ms'), 403);
  t.is(await put(writer, '?keep-age=1h&keep-bytes=1'), 403);
  t.deepEqual(await keeps(), { ageMs: 3_600_000 });
  t.is(await put(owner, '?keep-bytes=1000'), 200);
  t.deepEqual(await keeps(), { bytes: 1_000, ageMs: 3_600_000 }, 'the other limit stays');
  t.is(await put(writer, '?keep-age=1h'), 200, 'a program may repeat its creation');
  t.is(await put(writer, '?keep-all&keep-age=1h'), 403);
  t.is(await put(owner, '?keep-all&keep-bytes=1000'), 200);
  t.deepEqual(await keeps(), { bytes: 1_000 });
  t.is(await put(owner, '?keep-all'), 200);
  t.is(await keeps(), undefined);
});

test('a gateway does not start without tokens, --open or --insecure', async (t) => {
  const folder = temporaryFolder(t);
  const key = join(folder, 'cluster.key');
  await bramble(t, ['key', 'new', key]);
  const servers = ['--servers', `127.0.0.1:${await freePort()}`, '--listen', '127.0.0.1:0'];
  const closed = await bramble(t, ['gateway', '--key-file', key, ...servers]);
  t.is(closed.code, 78);
  t.regex(closed.stderr, /No access control is configured/);
  const both = await bramble(t, ['gateway', '--key-file', key, '--open', '--tokens', 'x', ...servers]);
  t.is(both.code, 78);
});

test('a removed flag or key fails as unknown', async (t) => {
  const folder = temporaryFolder(t);
  writeFileSync(join(folder, 'gateway.json'), '{"legacyRequests":true}');
  const lines = [
    'gateway --legacy-requests',
    'gateway --config gateway.json',
    'write --legacy-requests',
    'agent --send-token',
  ];
  for (const line of lines)
    t.regex((await bramble(t, line.split(' '), { folder })).stderr, /unknown (flag|key)/, line);
});

test('a gateway serves HTTPS with its owner’s certificate', async (t) => {
  const server = await startServer(t);
  const folder = temporaryFolder(t);
  const [cert, key] = [join(folder, 'cert.pem'), join(folder, 'key.pem')];
  const how = ['-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-days', '2'];
  const who = ['-subj', '/CN=gateway', '-addext', 'subjectAltName=IP:127.0.0.1'];
  execFileSync('openssl', ['req', ...how, ...who, '-keyout', key, '-out', cert], { stdio: 'ignore' });
  const flags = ['--insecure', '--tls-cert', cert, '--tls-key', key];
  const gateway = await startGateway(t, [server.address], { flags });
  const { url } = gateway;
  t.regex(url, /^https:/);
  const status = await new Promise((resolve, reject) => {
    get(`${url}/v1/kv`, { ca: readFileSync(cert) }, (answer) => resolve(answer.statusCode)).on(
      'error',
      reject,
    );
  });
  t.is(status, 200);

  const silent = Array.from({ length: 20 }, () => connectTo(gateway));
  t.teardown(() => {
    for (const socket of silent) socket.destroy();
  });
  await Promise.all(silent.map((socket) => once(socket, 'connect')));
  const halfClosed = async (request: string): Promise<string> => {
    const socket = connectTls({ host: '127.0.0.1', port: Number(new URL(url).port), ca: readFileSync(cert) });
    return (await socket.end(`${request} HTTP/1.0\r\n\r\n`).toArray()).join('');
  };
  t.regex(await halfClosed('POST /v1/kv/count'), /"value":1/);
  const connections = /"connections":(\d+)/.exec(await halfClosed('GET /v1/status'))?.[1];
  t.true(Number(connections) > silent.length, 'connections count before their handshake');
});
