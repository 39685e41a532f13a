// No route that changes something ignores a fencing token, wherever the request has it.

import test from 'ava';
import { startGateway } from '../support/gateways.ts';
import { connectTo, shared, startServer } from '../support/processes.ts';

const LEASE = 'ab'.repeat(16);

const site = shared(test, async (scope) => {
  const server = await startServer(scope);
  const client = await connectTo(scope, server);
  const gateways = await Promise.all(
    [[], ['--fence-acquires']].map((flags) =>
      startGateway(scope, [server.address], { flags: ['--insecure', ...flags] }),
    ),
  );
  await client.logs.create('log');
  await client.kv.put('key', '1');
  const acquire = async (): Promise<number> =>
    (await client.leases.acquire('deploy', { lease: LEASE, ttlMs: 600_000 })).token as number;
  const stale = await acquire();
  await client.leases.release(LEASE);
  const [url, fencingUrl] = gateways.map((gateway) => gateway.url) as [string, string];
  return { acquire, stale, url, fencingUrl };
});

/** The forms that a renewal and a release check. */
const withToken = (token: number): RequestInit[] => [
  { headers: { 'bramble-token': `deploy:${token}` } },
  ...[
    `{"token": ${token}}`,
    `{\n  "lease": "${LEASE}",\n  "lock": "deploy",\n  "token": ${token}.0,"ttlMs":600000,"remainingMs":1.5\n}\n`,
    `{"lock":"deploy","state":"leased","token":${token},"ttlMs":600000}`,
  ].map((body) => ({ body })),
];

/** The forms that no route takes. */
const withMisplacedToken = (token: number): RequestInit[] => [
  { headers: { 'x-bramble-token': `deploy:${token}` } },
  { headers: { 'bramble-token': `deploy ${token}` } },
  ...[
    `{"token":${token},"node":"pi1"}`,
    `{"fencingToken":"deploy:${token}"}`,
    `lock=deploy&token=${token}`,
    '{"ifRevision":987654}',
  ].map((body) => ({ body })),
];

async function statusOf(url: string, method: string, init: RequestInit): Promise<number> {
  const response = await fetch(url, { ...init, method });
  await response.body?.cancel();
  return response.status;
}

test.serial('every route that changes something refuses a stale token', async (t) => {
  const { acquire, stale, url, fencingUrl } = site();
  await acquire();
  const { paths } = (await (await fetch(`${url}/v1/openapi.json`)).json()) as {
    paths: Record<string, Record<string, { operationId: string }>>;
  };
  const names: Record<string, string> = {
    lease: LEASE,
    lock: 'deploy',
    key: 'key',
    log: 'log',
    queue: 'q',
    claim: '1.1.1.1',
  };
  const queries: Record<string, string[]> = { acquireLease: ['?lock=deploy'], addToKey: ['', '?add=1'] };
  const routes = Object.entries(paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, route]) => ({ path, method: method.toUpperCase(), ...route })),
  );
  const changing = routes.filter(({ method }) => method !== 'GET');
  t.true(changing.length >= 13);
  for (const { path, method, operationId } of changing) {
    const target = path.replace(/\{(\w+)\}/g, (_, name) => names[name] as string);
    const takesData = /^(putKey|append|write)$/.test(operationId);
    const isAcquire = /^(acquireLease|holdLock|createClientId|joinQueue)$/.test(operationId);
    for (const query of queries[operationId] ?? [''])
      for (const init of [...withToken(stale), ...withMisplacedToken(stale)]) {
        if (takesData && init.body !== undefined) continue;
        const base = isAcquire && init.body === undefined ? fencingUrl : url;
        const status = await statusOf(
          base + target + query,
          method,
          takesData ? { ...init, body: '[{"add":"key"}]' } : init,
        );
        t.true(
          status === 400 || status === 409,
          `${status} for ${method} ${target}${query} ${JSON.stringify(init)}`,
        );
      }
  }
  t.is(await (await fetch(`${url}/v1/kv/key`)).text(), '1');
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

test.serial('a renewal and a release accept no body, and refuse one that they cannot honour', async (t) => {
  const { acquire, url } = site();
  const lease = `${url}/v1/leases/${LEASE}`;
  for (const method of ['POST', 'DELETE']) {
    const token = await acquire();
    const refusals = {
      ping: 400,
      '{"ttlMs":5000}': 400,
      [`{"token":${token},"node":"pi1"}`]: 400,
      [`{"lease":"${'cd'.repeat(16)}"}`]: 400,
      [`{"token":${token},"lock":"other"}`]: 409,
    };
    for (const [body, status] of Object.entries(refusals))
      t.is(await statusOf(lease, method, { body }), status, body);
    t.is(await acquire(), token, 'the lease still has its grant');
    for (const body of ['', '{}', 'null', '{"token":null}']) {
      await acquire();
      t.is(await statusOf(lease, method, { body }), 200, body);
    }
  }
});

test.serial('a worker claims and leaves with a current token, but not with a stale one', async (t) => {
  const { acquire, stale, url } = site();
  const worker = `${url}/v1/queues/log/q/workers/${'ef'.repeat(16)}`;
  const headersOf = (token: number) => ({ headers: { 'bramble-token': `deploy:${token}` } });
  const current = await acquire();
  t.is(await statusOf(worker, 'PUT', headersOf(stale)), 200);
  const claim = (token: number) =>
    statusOf(`${worker}/claim`, 'POST', { ...headersOf(token), body: '{"follow":false}' });
  t.deepEqual([await claim(stale), await claim(current)], [409, 200]);
  t.is(await statusOf(worker, 'DELETE', headersOf(stale)), 409);
  t.is(await statusOf(worker, 'DELETE', headersOf(current)), 200);
});

test.serial('an increment refuses a body unless its URL says to ignore it', async (t) => {
  const { acquire, stale, url } = site();
  const form = new FormData();
  form.set('token', '482913');
  const payloads = [`{"token":${await acquire()}}`, '{"event":"open","token":"482913"}', 'opened', form];
  const hook = `${url}/v1/kv/hook`;
  for (const body of payloads) {
    for (const query of ['', '?add=1', '?add=1&ignore-body=false'])
      t.is(await statusOf(hook + query, 'POST', { body }), 400, `${query} ${body}`);
    t.is(await statusOf(`${hook}?ignore-body`, 'POST', { body }), 200, String(body));
  }
  const fenced = { headers: { 'bramble-token': `deploy:${stale}` }, body: 'opened' };
  t.is(await statusOf(`${hook}?ignore-body`, 'POST', fenced), 409);
  t.is(await (await fetch(hook)).text(), String(payloads.length));
});
