// No route that changes something ignores a fencing token, wherever the request has it.

import test from 'ava';
import { startGateway } from '../support/gateways.ts';
import { connectTo, shared, startServer } from '../support/processes.ts';

const LEASE = 'ab'.repeat(16);

const site = shared(test, async (scope) => {
  const server = await startServer(scope);
  const client = await connectTo(scope, server);
  const gateways = await Promise.all(
    [[], ['--legacy-requests'], ['--fence-acquires']].map((flags) =>
      startGateway(scope, [server.address], { flags: ['--insecure', ...flags] }),
    ),
  );
  await client.logs.create('log');
  await client.kv.put('key', '1');
  const acquire = async (): Promise<number> =>
    (await client.leases.acquire('deploy', { lease: LEASE, ttlMs: 600_000 })).token as number;
  const stale = await acquire();
  await client.leases.release(LEASE);
  const [url, legacyUrl, fencingUrl] = gateways.map((gateway) => gateway.url) as [string, string, string];
  return { acquire, stale, url, legacyUrl, fencingUrl };
});

const withToken = (token: number): RequestInit[] => [
  { headers: { 'bramble-token': `deploy:${token}` } },
  ...[
    `{"token": ${token}}`,
    `{\n  "lease": "${LEASE}",\n  "lock": "deploy",\n  "token": ${token}.0\n}\n`,
    `{"fencingToken":"deploy:${token}"}`,
    `{"fencing_token":"${token}"}`,
    `lock=deploy&token=${token}`,
  ].map((body) => ({ body })),
];

async function statusOf(url: string, method: string, init: RequestInit): Promise<number> {
  const response = await fetch(url, { ...init, method });
  await response.body?.cancel();
  return response.status;
}

test.serial('every route that changes something refuses a stale token', async (t) => {
  const { acquire, stale, url, legacyUrl, fencingUrl } = site();
  await acquire();
  const { paths } = (await (await fetch(`${url}/v1/openapi.json`)).json()) as {
    paths: Record<string, Record<string, { operationId: string; requestBody?: object }>>;
  };
  const names: Record<string, string> = { lease: LEASE, lock: 'deploy', key: 'key', log: 'log' };
  const queries: Record<string, string[]> = { acquireLease: ['?lock=deploy'], addToKey: ['', '?add=1'] };
  const routes = Object.entries(paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, route]) => ({ path, method: method.toUpperCase(), ...route })),
  );
  const changing = routes.filter(({ method }) => method !== 'GET');
  t.true(changing.length >= 13);
  for (const { path, method, operationId, requestBody } of changing) {
    const target = path.replace(/\{(\w+)\}/g, (_, name) => names[name] as string);
    // A body that the route takes is data.
    const data = { ...withToken(stale)[0], body: '[{"add":"key"}]' };
    for (const query of queries[operationId] ?? [''])
      for (const init of requestBody === undefined ? withToken(stale) : [data]) {
        const acceptsHeader =
          /^(acquireLease|holdLock|createClientId)$/.test(operationId) && 'headers' in init;
        for (const base of acceptsHeader ? [fencingUrl] : [url, legacyUrl]) {
          const status = await statusOf(base + target + query, method, init);
          t.true(
            status === 400 || status === 409,
            `${status} for ${method} ${target}${query} ${JSON.stringify(init)}`,
          );
        }
      }
  }
});

test.serial('a client that sends its last token with every request can replace a lost lock', async (t) => {
  const { acquire, stale, url } = site();
  await acquire();
  const init = { headers: { 'bramble-token': `deploy:${stale}` } };
  t.is(await statusOf(`${url}/v1/leases/${LEASE}?lock=deploy`, 'PUT', init), 200);
  t.is(await statusOf(`${url}/v1/locks/other`, 'POST', init), 200);
  t.is(await statusOf(`${url}/v1/clients`, 'POST', init), 201);
});

test.serial('a renewal and a release get 409 with a stale token, and 200 with the current one', async (t) => {
  const { acquire, stale, url } = site();
  const lease = `${url}/v1/leases/${LEASE}`;
  for (const method of ['POST', 'DELETE'])
    for (const [index, init] of withToken(stale).entries()) {
      const current = withToken(await acquire())[index] as RequestInit;
      t.is(await statusOf(lease, method, init), 409);
      t.is(await statusOf(lease, method, current), 200);
    }
  await acquire();
  const refusal = await fetch(lease, { method: 'DELETE', body: `{"token":${stale}}` });
  t.regex(await refusal.text(), new RegExp(`Cannot release the lease: .* fencing token ${stale}"`));
});

test.serial(
  'an increment gets 409 with a stale token in its body, and 200 with the current one',
  async (t) => {
    const { acquire, stale, url } = site();
    const current = withToken(await acquire());
    for (const [index, init] of withToken(stale).entries()) {
      t.is(await statusOf(`${url}/v1/kv/key?add=1`, 'POST', init), 409);
      t.is(await statusOf(`${url}/v1/kv/key?add=1`, 'POST', current[index] as RequestInit), 200);
    }
  },
);

test.serial('a body that means nothing to a route is still accepted', async (t) => {
  const { acquire, url } = site();
  await acquire();
  for (const body of [
    'ping',
    '{"token":"7f3a"}',
    '{"token":null}',
    '{"token":0}',
    '{"csrf_token":123,"user":{"token":4}}',
  ])
    for (const path of [`leases/${LEASE}`, 'kv/key?add=1'])
      t.is(await statusOf(`${url}/v1/${path}`, 'POST', { body }), 200, `${path} ${body}`);
});

function multipart(fields: Record<string, string>): FormData {
  const form = new FormData();
  for (const [name, value] of Object.entries(fields)) form.set(name, value);
  return form;
}

test.serial('an increment counts a webhook whose own token is a number', async (t) => {
  const { stale, url, legacyUrl } = site();
  const statuses = (body: string | FormData, query = '?add=1'): Promise<number[]> =>
    Promise.all([url, legacyUrl].map((base) => statusOf(`${base}/v1/kv/hook${query}`, 'POST', { body })));
  const payloads = [
    '{"event":"open","token":"482913"}',
    '{"Token":482913,"state":"open"}',
    '[{"event":"open","token":482913}]',
    "{'event': 'open', 'token': '482913'}",
    'id=7&token=482913',
    Array.from({ length: 20 }, (_, at) => `event=open&token=${at + 1_000}`).join('\n'),
    'The door was opened with token: 482913',
    multipart({ event: 'open', token: '482913' }),
  ];
  for (const body of payloads) t.deepEqual(await statuses(body), [200, 200], String(body));
  t.is(await (await fetch(`${url}/v1/kv/hook`)).text(), String(2 * payloads.length));
  t.deepEqual(await statuses('{"event":"open","token":"482913"}', ''), [400, 200]);
  for (const body of [
    '{"event":"open","lock":"door","token":482913}',
    '{"event":"open","lock":{"token":482913}}',
  ])
    t.deepEqual(await statuses(body), [409, 200], body);
  for (const body of [
    `token=${stale}`,
    `[{"token":${stale}}]`,
    `{"event":"open","fencing_token":${stale}}`,
    `{"event":"open","token":"deploy:${stale}"}`,
    `event=open&token=deploy%3A${stale}`,
    `{"lock":"deploy","state":"held","token":${stale},"mode":"exclusive","ttlMs":2000}`,
    multipart({ token: String(stale) }),
  ])
    t.deepEqual(await statuses(body), [409, 409], String(body));
});

test.serial('a lease and a deletion check a plain token beside other fields', async (t) => {
  const { acquire, stale, url, legacyUrl } = site();
  await acquire();
  const init = { body: `{"event":"done","token":${stale}}` };
  for (const base of [url, legacyUrl]) {
    for (const method of ['POST', 'DELETE'])
      t.is(await statusOf(`${base}/v1/leases/${LEASE}`, method, init), 409);
    t.is(await statusOf(`${base}/v1/kv/key`, 'DELETE', init), 400);
  }
});
