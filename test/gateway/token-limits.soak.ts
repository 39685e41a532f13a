// The limits of API tokens, and the gateway's audit lines.

import { randomBytes } from 'node:crypto';
import { readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { jsonOf, Reading, startGateway } from '../support/gateways.ts';
import {
  bramble,
  connectTo,
  eventually,
  jsonLines,
  startServer,
  temporaryFolder,
} from '../support/processes.ts';
import { pythonFolder, startPython } from '../support/python.ts';

const SECRETS = { sensor: 'the-secret-of-the-sensor', other: 'the-secret-of-the-other' };
const newLease = (): string => randomBytes(16).toString('hex');
const times = <T>(count: number, each: (index: number) => Promise<T>): Promise<T[]> =>
  Promise.all(Array.from({ length: count }, (_, index) => each(index)));
const countOf = (results: readonly string[], wanted: string): number =>
  results.filter((each) => each === wanted).length;

async function withLimits(t: ExecutionContext, limits: string) {
  const file = join(temporaryFolder(t), 'tokens.json');
  const sensor = { token: SECRETS.sensor, prefixes: ['home/', 'home-'] };
  writeFileSync(
    file,
    JSON.stringify({ sensor, other: { token: SECRETS.other, may: ['read', 'write', 'administer'] } }),
    { mode: 0o600 },
  );
  const server = await startServer(t);
  const command = (words: string) => server.run(['gateway', ...words.split(' '), '--tokens', file]);
  t.is((await command(`limit sensor ${limits}`)).code, 0);
  const open = async () => {
    const gateway = await startGateway(t, [server.address], { flags: ['--insecure', '--tokens', file] });
    const send = (token: string, request: string, body?: unknown) => {
      const [method = '', path = ''] = request.split(' ');
      const headers = { authorization: `Bearer ${token}` };
      return gateway.ask(path, { method, headers, body: body === undefined ? null : JSON.stringify(body) });
    };
    /** Resolves to `ok`, or to the reason of the refusal. */
    const as = (token: string) => async (request: string, body?: unknown) => {
      const response = await send(token, request, body);
      const { reason } = await jsonOf<{ reason: string }>(response);
      return response.ok ? 'ok' : reason;
    };
    return { gateway, send, as, sensor: as(SECRETS.sensor), other: as(SECRETS.other) };
  };
  return { file, limitsFile: file.replace(/json$/, 'limits.json'), server, command, open, ...(await open()) };
}

test.serial(
  'while a limited token misbehaves in each way, another token’s locks and the periodic jobs continue',
  async (t) => {
    const { server, command, gateway, sensor, other } = await withLimits(
      t,
      '--keys 1000 --logs 5 --leases 10 --ttl 1m --requests-per-second 50',
    );
    const client = await connectTo(t, server);
    const refusals = new Set<string>();
    let [count, isDone] = [0, false];
    const floods = Object.entries({
      keys: () =>
        sensor(
          'POST /writes',
          Array.from({ length: 100 }, () => ({ put: `home/${count++}`, value: '' })),
        ),
      logs: () => sensor(`PUT /logs/home-${count++}`),
      leases: () => sensor(`PUT /leases/${newLease()}?lock=home-${count++}&ttl=1m`),
      ttl: () => sensor(`PUT /leases/${newLease()}?lock=home-${count++}&ttl=1h`),
      // A burst would take the rate from the other floods, so it comes last.
      rate: async () =>
        refusals.has('keys') && refusals.has('logs') && refusals.has('leases') && refusals.has('ttl')
          ? ((await times(200, () => sensor('GET /token'))).find((each) => each !== 'ok') ?? 'ok')
          : 'ok',
    }).map(async ([way, request]) => {
      while (!isDone) {
        const result = await request();
        refusals.add(result === 'over-limit' ? way : result);
        // Without a pause, the fastest flood would take the whole rate.
        await new Promise((resolve) => setTimeout(resolve, Math.random() * 40));
      }
    });
    t.teardown(() => void (isDone = true));
    let runs = 0;
    await eventually(async () => {
      const lease = newLease();
      t.deepEqual(
        [await other(`PUT /leases/${lease}?lock=files&ttl=10s`), await other(`DELETE /leases/${lease}`)],
        ['ok', 'ok'],
      );
      await client.jobs.once('backup', { everyMs: 1_000, ttlMs: 10_000 }, () => runs++);
      return (
        runs >= 3 && ['keys', 'logs', 'leases', 'ttl', 'too-many-requests'].every((way) => refusals.has(way))
      );
    }, 'three runs, and a refusal of each kind');
    isDone = true;
    await Promise.all(floods);
    const listed = (await command('token list')).stdout.toString();
    t.regex(listed, /^sensor .* keys 1000 of 1000, logs 5 of 5, leases 10 of 10, TTL 1m, 50 requests\/s$/m);
    t.regex(listed, /^other .* no limits$/m);
    t.regex(
      gateway.running.stderr,
      /"audit":"refused","client":"sensor","address":"127.0.0.1","reason":"over-limit"/,
    );
  },
);

test.serial('every write that creates a key counts, and existing keys stay writable', async (t) => {
  const { sensor, other, open } = await withLimits(t, '--keys 3');
  for (let count = 0; count < 5; count++) t.is(await sensor('PUT /kv/home/a', 1), 'ok');
  t.is(await sensor('PUT /kv/_bramble/jobs/home-job', 1), 'ok');
  t.is(countOf(await times(20, (index) => sensor(`PUT /kv/home-${index}`, 1)), 'ok'), 1);
  const second = await open();
  for (const [request, body] of [
    ['PUT /kv/home/new', 1],
    ['PUT /kv/home/new?ttl=1s', 1],
    ['POST /kv/home/new'],
    ...['elections', 'services', 'consumers', 'jobs'].map(
      (kind) => [`PUT /kv/_bramble/${kind}/home/new@1`, 1] as const,
    ),
    [
      'POST /writes',
      [
        { put: 'home/a', value: '' },
        { put: 'home/new', value: '' },
      ],
    ],
    ['POST /writes', [{ add: 'home/new' }]],
    ['POST /writes', [{ cas: 'home/new', expect: null, value: '' }]],
  ] as const)
    t.is(await second.sensor(request, body), 'over-limit', request);
  t.is(await sensor('POST /writes', [{ add: 'home/a' }, { touch: 'home/a', ttlMs: 600_000 }]), 'ok');
  t.is(await sensor('DELETE /kv/home/a'), 'ok');
  t.is(await sensor('POST /writes', [{ add: 'home/new' }, { add: 'home/new' }]), 'ok');
  t.is(await other('PUT /kv/home/unlimited', 1), 'ok');
});

test.serial(
  'every way to hold or await a lock counts, and a release at any gateway frees its place',
  async (t) => {
    const { sensor, other, send, open } = await withLimits(t, '--leases 3 --ttl 1m --logs 1');
    t.is(await other(`PUT /leases/${newLease()}?lock=home-taken&ttl=1h`), 'ok');
    const waiting = `PUT /leases/${newLease()}?lock=home-taken&wait=0s`;
    const lease = newLease();
    t.is(await sensor(`PUT /leases/${lease}?lock=home-a&ttl=1m`), 'ok');
    const connection = new Reading(await send(SECRETS.sensor, 'POST /locks/home-b?ttl=1m'));
    await connection.until(/token/);
    t.is(await sensor(`${waiting}&ttl=1m`), 'ok');
    for (const request of [
      `PUT /leases/${newLease()}?lock=home-c`,
      'POST /locks/home-c?shared=1',
      `POST /locks/home-c?lease=${newLease()}`,
      `PUT /leases/${lease}?lock=home-a&ttl=61s`,
    ])
      t.is(await sensor(request), 'over-limit', request);
    t.deepEqual([await sensor(`${waiting}&ttl=1m`), await sensor(`POST /leases/${lease}`)], ['ok', 'ok']);
    t.is(await (await open()).sensor(`DELETE /leases/${lease}`), 'ok');
    t.is(await sensor('POST /locks/home-c?ttl=2m'), 'over-limit');
    t.is(
      countOf(await times(20, () => sensor(`PUT /leases/${newLease()}?lock=home-c&slots=100&ttl=1m`)), 'ok'),
      1,
    );
    await connection.leave();
    for (const [log, result] of [
      ['a', 'ok'],
      ['b', 'over-limit'],
      ['a', 'ok'],
    ] as const)
      t.is(await sensor(`PUT /logs/home-${log}`), result);
  },
);

test.serial('a Python job continues and warns when its own token has no key left', async (t) => {
  const { gateway } = await withLimits(t, '--keys 1');
  const program = `client = bramble.Client(${JSON.stringify(gateway.url)}, token="${SECRETS.sensor}")
print(client.once("home-job", id, every=86400).ran)
client.put("home/new", "")`;
  const { stdout, stderr } = await startPython(t, await pythonFolder(t, gateway), program, {
    urls: [gateway.url],
  }).ended;
  t.is(stdout.toString(), 'True\n', stderr);
  t.regex(
    stderr,
    /has reached its limit of keys, so job.*AccessDenied: The token "sensor" is limited to 1 keys/s,
  );
});

test.serial(
  'an abandoned import makes room for the next one of its token, and a recent one does not',
  async (t) => {
    const { gateway } = await withLimits(t, '--keys 1');
    const program = `client = bramble.Client(${JSON.stringify(gateway.url)}, token="${SECRETS.sensor}")
client.create_log("home-import")
def run(records, key):
    try: print(client.append_all("home-import", records, idempotency_key=key).appended)
    except bramble.Error as error: print(error.reason)
run(["a", ""], "first")
run(["b"], "second")
[position] = client.keys("_bramble/imports/home-import@")
client.touch(position, 86400)
run(["b"], "second")`;
    const { stdout, stderr } = await startPython(t, await pythonFolder(t, gateway), program, {
      urls: [gateway.url],
    }).ended;
    t.is(stdout.toString(), 'bad-size\nover-limit\n1\n', stderr);
  },
);

test.serial('a changed limits file takes effect, and an invalid one does not', async (t) => {
  const { file, limitsFile, command, gateway, sensor } = await withLimits(t, '--keys 0');
  t.is(statSync(limitsFile).mode & 0o777, 0o644);
  t.is((await command('limit sensor --logs 2')).stdout.toString(), 'sensor: keys 0, logs 2\n');
  t.deepEqual([(await command('limit senser --keys 1')).code, (await command('limit sensor')).code], [1, 2]);
  const offline = await bramble(t, ['gateway', 'token', 'list', '--json', '--tokens', file]);
  t.like(jsonLines(offline.stdout)[0], { name: 'sensor', limits: { keys: 0, logs: 2 }, usage: undefined });
  t.regex(offline.stderr, /Cannot show the usage/);

  writeFileSync(limitsFile, readFileSync(limitsFile, 'utf8').replace('keys', 'kyes'));
  await gateway.running.errorLine(/unknown field.*kyes.*the previous limits stay/);
  t.is(await sensor('PUT /kv/home/a', 1), 'over-limit');
  writeFileSync(limitsFile, '{"sensor": {"keys": 1}, "senser": {}}');
  await gateway.running.errorLine(/senser.*no token has that name/);
  t.deepEqual([await sensor('PUT /kv/home/a', 1), await sensor('PUT /kv/home/b', 1)], ['ok', 'over-limit']);
  rmSync(limitsFile);
  await eventually(async () => (await sensor('PUT /kv/home/b', 1)) === 'ok', 'the end of the limits');
});

test.serial(
  'the gateway logs refusals and removals with the token’s name, but no secret, value or put',
  async (t) => {
    const { gateway, as, sensor, other } = await withLimits(t, '--keys 10');
    const lease = newLease();
    await times(100, () => as('a-guessed-secret')(`POST /leases/${lease}`));
    await sensor('PUT /kv/foreign%0A%1B', 'a value');
    await sensor('DELETE /logs/home-a');
    for (const request of [
      'PUT /logs/a',
      'PUT /logs/a?keep-bytes=1000000',
      'DELETE /logs/a?before=0',
      'DELETE /logs/a',
      `PUT /leases/${lease}?lock=l&ttl=1m`,
    ])
      t.is(await other(request), 'ok');
    await other('PUT /kv/k', 'a value');
    await other('POST /writes', [{ delete: 'k' }]);
    await other('DELETE /locks/l');
    await gateway.running.errorLine(/force-release/);
    const lines = jsonLines<{ audit?: string; client?: string; address?: string }>(gateway.running.stderr);
    t.deepEqual(
      lines.filter(({ address }) => address === '127.0.0.1').map(({ audit, client }) => `${audit} ${client}`),
      [
        ...Array(10).fill('refused null'),
        'refused sensor',
        'refused sensor',
        ...['keep-log', 'trim-log', 'delete-log', 'delete-keys', 'force-release'].map(
          (type) => `${type} other`,
        ),
      ],
    );
    t.notRegex(gateway.running.stderr, new RegExp(`secret|a value|${lease}`));
  },
);

test.serial('gateway token warns when one token’s prefix contains another’s', async (t) => {
  const file = join(temporaryFolder(t), 'tokens.json');
  const create = async (name: string, prefixes: string): Promise<string> => {
    const { stdout, stderr } = await bramble(t, [
      'gateway',
      'token',
      name,
      '--prefixes',
      prefixes,
      '--tokens',
      file,
    ]);
    t.regex(stdout.toString(), /^[\w-]{32}\n$/);
    return stderr;
  };
  const warning = /the prefix "team1" of token "team1" also reaches "team10\/" of token "team10"/;
  t.is(await create('team1', 'team1'), '');
  t.regex(await create('team10', 'team10/'), warning);
  t.regex(await create('team1', 'team1'), warning);
  t.notRegex(await create('team1', 'team1/'), /Warning/);
});

test.serial(
  'the limits cover workers, new queues and a job’s writes, and a deleted queue is audited',
  async (t) => {
    const { gateway, send, sensor, other } = await withLimits(t, '--keys 4 --leases 2 --ttl 1m');
    await sensor('PUT /logs/home-jobs');
    await sensor('POST /logs/home-jobs', 'a job');
    const queue = '/queues/home-jobs/q';
    const workers = [0, 1, 2].map(() => `${queue}/workers/${newLease()}`);
    t.is(await sensor(`PUT ${workers[0]}?ttl=1h`), 'over-limit');
    t.is(await sensor(`PUT ${workers[0]}?ttl=1m`), 'ok');
    const isRefused = async (request: string, body?: object) =>
      (await sensor(request, body)) === 'over-limit';
    const { claim } = await jsonOf(send(SECRETS.sensor, `POST ${workers[0]}/claim`));
    const writes = [0, 1, 2, 3].map((at) => ({ put: `home/${at}`, value: '' }));
    t.true(await isRefused(`POST ${queue}/claims/${claim}/complete`, { writes }));
    t.true(await isRefused(`PUT /queues/home-jobs/new/workers/${newLease()}`));
    t.is(await sensor(`POST ${queue}/claims/${claim}/complete`), 'ok');
    t.is(await sensor(`PUT ${workers[1]}?ttl=1m`), 'ok');
    t.true(await isRefused(`PUT ${workers[2]}`));
    for (const worker of workers) await sensor(`DELETE ${worker}`);
    t.is(await other(`DELETE ${queue}`), 'ok');
    await eventually(() => gateway.running.stderr.includes('delete-queue'), 'the audit line');
  },
);
