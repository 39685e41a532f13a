// Every duration and size at its documented maximum, through the library, the command line, HTTP and Python.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import * as limits from '#core/base/limits.ts';
import { startGateway } from '../support/gateways.ts';
import { connectTo, startServer, type TestServer } from '../support/processes.ts';
import { pythonFolder, startPython } from '../support/python.ts';

const DAY_MS = 86_400_000;
const WRITE_BYTES = limits.RECORD_BYTES_MAX / limits.BATCH_WRITES_MAX;

/** A transaction of the maximum length and size. */
const writesOf = (character: string) =>
  Array.from({ length: limits.BATCH_WRITES_MAX }, (_, at) => ({
    put: `w/${String(at).padStart(3, '0')}`,
    value: character.repeat(WRITE_BYTES - 'w/000'.length),
  }));

/** The texts consist of the characters that grow most in a URL or in JSON. */
const MAX = {
  key: '🫐'.repeat(limits.KEY_CHARACTERS_MAX),
  value: '\x01'.repeat(limits.VALUE_BYTES_MAX),
  keyTtlMs: limits.KEY_TTL_MAX_MS,
  idempotencyKey: 'i'.repeat(limits.IDEMPOTENCY_KEY_BYTES_MAX),
  name: 'n'.repeat(limits.NAME_BYTES_MAX),
  record: '\x01'.repeat(limits.RECORD_BYTES_MAX),
  // Retention has no documented maximum. These are a century and nearly a petabyte.
  keep: { ageMs: 36_500 * DAY_MS, bytes: 999_999_999_999_999 },
  writes: writesOf('\x01'),
  lockTtlMs: limits.TTL_MAX_MS,
  slots: limits.SLOTS_MAX,
  waitMs: 596 * 3_600_000,
  everyMs: 366 * DAY_MS,
};
const TIMED_KEYS = [MAX.key, 'added', 'swapped', 'touched'];

/** Writes everything in `MAX`, runs the jobs `days` and `months`, and leaves a slot of the semaphore held. */
type Surface = (t: ExecutionContext, server: TestServer) => Promise<void>;

const library: Surface = async (t, server) => {
  const client = await connectTo(t, server, { timeoutMs: MAX.waitMs });
  const { key, value, keyTtlMs: ttlMs, idempotencyKey, name } = MAX;
  await client.kv.put(key, value, { ttlMs, idempotencyKey });
  await client.kv.add('added', 1, { ttlMs });
  await client.kv.cas('swapped', value, value, { ttlMs });
  await client.kv.touch('touched', ttlMs);
  await client.logs.create(name, { keep: MAX.keep });
  await client.append(name, MAX.record);
  await client.write(MAX.writes);
  await client.jobs.once('days', { everyMs: MAX.everyMs }, () => {});
  await client.jobs.once('months', { everyMonths: 12 }, () => {});
  await client.lock(name, { ttlMs: MAX.lockTtlMs, slots: MAX.slots, waitMs: MAX.waitMs });
};

const commandLine: Surface = async (t, server) => {
  const run = async (args: string[], input = ''): Promise<string> => {
    const { code, stdout, stderr } = await server.run(args, { input });
    t.is(code, 0, `${args.slice(0, 2).join(' ')}: ${stderr}`);
    return stdout.toString();
  };
  const { key, value, name, keep } = MAX;
  const [ttl, wait] = [['--ttl', `${MAX.keyTtlMs}ms`], `${MAX.waitMs}ms`];
  await run(['kv', 'put', key, ...ttl, '--idempotency-key', MAX.idempotencyKey, '--timeout', wait], value);
  t.is(await run(['kv', 'get', key]), `${value}\n`);
  await run(['kv', 'add', 'added', '--ttl', '365d']);
  await run(['kv', 'cas', 'swapped', value, value, ...ttl]);
  await run(['kv', 'touch', 'touched', ...ttl]);
  await run(['log', 'create', name, `--keep-days=${keep.ageMs / DAY_MS}`, `--keep-size=${keep.bytes}`]);
  await run(['append', name], MAX.record);
  await run(['write'], MAX.writes.map((write) => JSON.stringify(write)).join('\n'));
  await run(['once', 'days', '--every', `${MAX.everyMs}ms`, '--time-limit', '366d', '--', 'sleep', '0.1']);
  await run(['once', 'months', '--every', '12mo', '--', 'true']);
  await server.hold(name, '--ttl', `${MAX.lockTtlMs}ms`, '--slots', `${MAX.slots}`, '--wait', wait);
};

const http: Surface = async (t, server) => {
  const { ask } = await startGateway(t, [server.address]);
  const send = async (method: string, path: string, body?: string, headers = {}): Promise<string> => {
    const response = await ask(path, { method, body, headers });
    const text = await response.text();
    t.true(response.ok, `${method} ${path}: ${text.slice(0, 300)}`);
    return text;
  };
  const { key, value, keyTtlMs: ttlMs, name, keep } = MAX;
  await send('PUT', `/kv/${key}?ttl=${ttlMs}ms`, value, { 'idempotency-key': MAX.idempotencyKey });
  t.is(await send('GET', `/kv/${key}`), value);
  await send('POST', '/kv/added?add=1&ttl=365d');
  const timed = [
    { cas: 'swapped', expect: value, value, ttlMs },
    { touch: 'touched', ttlMs },
  ];
  await send('PUT', `/logs/${name}?keep-age=${keep.ageMs}ms&keep-bytes=${keep.bytes}`);
  await send('POST', `/logs/${name}`, MAX.record);
  for (const writes of [timed, MAX.writes]) await send('POST', '/writes', JSON.stringify(writes));
  const lock = `lock=${name}&ttl=${MAX.lockTtlMs}ms&slots=${MAX.slots}&wait=${MAX.waitMs}ms`;
  await send('PUT', `/leases/${'a'.repeat(32)}?${lock}`);
  t.is((await ask(`/kv/added?ttl=${ttlMs + 1}ms`, { method: 'PUT', body: 'v' })).status, 400);
};

const PYTHON = `
given = json.load(open("max.json", encoding="utf-8"))
key, value, name, keep, ttl = given["key"], given["value"], given["name"], given["keep"], given["keyTtlMs"] / 1000
client.put(key, value, ttl=ttl - 0.001)
client.put(key, value, ttl=ttl, idempotency_key=given["idempotencyKey"])
assert client.get(key) == value == next(client.watch(key)).value
client.add("added", ttl=ttl)
client.compare_and_swap("swapped", value, value, ttl=ttl)
client.touch("touched", ttl)
client.create_log(name, keep_age=ttl)
client.set_retention(name, keep_age=keep["ageMs"] / 1000, keep_bytes=keep["bytes"])
client.append(name, given["record"])
assert client.read(name)[0].text == given["record"] == next(client.follow(name)).text
client.transaction(bramble.Put(write["put"], write["value"]) for write in given["writes"])
client.once("days", lambda _: time.sleep(0.1), every=given["everyMs"] / 1000, time_limit=given["everyMs"] / 1000)
client.once("months", lambda _: None, every_months=12)
client.semaphore(name, given["slots"], given["waitMs"] / 1000, given["lockTtlMs"] / 1000).acquire()
print("held")
time.sleep(600)
`;

const python: Surface = async (t, server) => {
  const gateway = await startGateway(t, [server.address]);
  const folder = await pythonFolder(t, gateway);
  writeFileSync(join(folder, 'max.json'), JSON.stringify(MAX));
  await startPython(t, folder, PYTHON, { urls: [gateway.url], timeoutS: MAX.waitMs / 1_000 }).line(/held/);
};

const acceptsMaximums = test.macro(async (t, surface: Surface) => {
  const server = await startServer(t);
  const client = await connectTo(t, server);
  for (const key of ['swapped', 'touched']) await client.kv.put(key, MAX.value);
  await surface(t, server);

  t.is((await client.kv.get(MAX.key))?.value, MAX.value);
  for (const key of TIMED_KEYS) t.is(Math.round(Number(await client.kv.ttl(key)) / DAY_MS), 365, key);
  const log = (await client.logs.list()).find(({ name }) => name === MAX.name);
  t.like(log, { bytes: MAX.record.length, keep: MAX.keep });
  t.is((await client.kv.snapshot('w/')).entries.length, MAX.writes.length);
  t.like((await client.locks.list())[0]?.grants, [{ ttlMs: MAX.lockTtlMs, slots: MAX.slots }]);
  // HTTP has no route that runs a job.
  if (surface !== http) t.like(await client.jobs.list(), [{ everyMs: MAX.everyMs }, { everyMonths: 12 }]);
});

test('the library accepts every maximum', acceptsMaximums, library);
test('the command line accepts every maximum', acceptsMaximums, commandLine);
test('HTTP accepts every maximum', acceptsMaximums, http);
test('Python accepts every maximum', acceptsMaximums, python);
