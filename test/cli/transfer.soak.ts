// Keys and records leave a server and come back unchanged.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { connect } from '#core/index.ts';
import { connectTo, eventually, jsonLines, sharedServer, temporaryFolder } from '../support/processes.ts';

const server = sharedServer(test);

/** Runs a command that must succeed and returns its stdout. */
async function ok(
  t: ExecutionContext,
  args: readonly string[],
  input: string | Uint8Array = '',
): Promise<Buffer> {
  const ended = await server().run(args, { input });
  t.is(ended.code, 0, `${args.join(' ')}: ${ended.stderr}`);
  return ended.stdout;
}

const toLines = (objects: readonly object[]): string =>
  objects.map((each) => `${JSON.stringify(each)}\n`).join('');

test.serial(
  'kv export and import round-trip odd keys and values over many pages and transactions',
  async (t) => {
    const odd = [
      '',
      ' ',
      '\ufeffmark',
      '\0\x01\x7f\x9b',
      'a\r\nb\n',
      '\u2028\u202e\ufffd',
      '🌿',
      '"\\',
      'null',
    ];
    const entries = [
      ...odd.map((value, index) => ({ key: `all/odd${index}`, value })),
      ...[' ', '"\\', '__proto__', '🌿', '\u202e', '\ufeff', 'k'.repeat(124)].map((key) => ({
        key: `all/${key}`,
        value: key,
      })),
      ...Array.from({ length: 20 }, (_, index) => ({ key: `all/large${index}`, value: 'é'.repeat(32_768) })),
      ...Array.from({ length: 300 }, (_, index) => ({ key: `all/small${index}`, value: `${index}` })),
    ].sort((a, b) => (a.key < b.key ? -1 : 1));
    await ok(t, ['kv', 'import'], toLines([...entries, { key: 'allowed', value: 'stays' }]));
    const exported = await ok(t, ['kv', 'export', 'all/']);
    t.deepEqual(jsonLines(exported), entries);
    t.deepEqual(jsonLines(await ok(t, ['kv', 'delete', '--prefix', 'all/', '--json'])), [
      { prefix: 'all/', deleted: entries.length },
    ]);
    t.deepEqual(jsonLines(await ok(t, ['kv', 'export', 'all'])), [{ key: 'allowed', value: 'stays' }]);
    const file = join(temporaryFolder(t), 'all.jsonl');
    writeFileSync(file, exported);
    t.deepEqual(jsonLines(await ok(t, ['kv', 'import', file, '--lock', 'import', '--json'])), [
      { imported: entries.length },
    ]);
    t.true(exported.equals(await ok(t, ['kv', 'export', 'all/'])));
  },
);

test.serial('kv import applies TTLs and deletions, also of absent keys', async (t) => {
  const lines = [
    { key: 'mixed/expires', value: '1', ttlMs: 1 },
    { key: 'mixed/deleted', value: '1' },
    { key: 'mixed/absent', value: null },
    { key: 'mixed/deleted', value: null },
    { key: 'mixed/kept', value: '1' },
  ];
  await ok(t, ['kv', 'import'], toLines(lines));
  await eventually(
    async () => `${await ok(t, ['kv', 'list', 'mixed/'])}` === 'mixed/kept\t1\n',
    'the key expires',
  );
});

test.serial(
  'kv import writes nothing from an invalid file or with a stale token, and reports where stdin failed',
  async (t) => {
    const valid = toLines([{ key: 'bad/a', value: '1' }]);
    const input = `${valid}{"key":"bad/b"}\n`;
    const file = join(temporaryFolder(t), 'bad.jsonl');
    writeFileSync(file, input);
    t.like(await server().run(['kv', 'import', file]), {
      code: 2,
      stderr: `${file}, line 2: "value" is missing\n`,
    });
    const fenced = await server().run(['kv', 'import', '--lock', 'import', '--token', '1', '--json'], {
      input: valid,
    });
    t.like(JSON.parse(fenced.stderr), { exit: 4, code: 2, reason: 'token-not-current', definite: true });
    t.is(`${await ok(t, ['kv', 'export', 'bad/'])}`, '');
    t.regex(
      (await server().run(['kv', 'import'], { input })).stderr,
      /stopped after 1 key.*\nstdin, line 2: /,
    );
  },
);

test.serial(
  'kv get --raw returns the bytes of a file, and --quiet omits only the confirmation',
  async (t) => {
    const value = Buffer.from('\ufeffa = 1\0\r\n');
    t.is(`${await ok(t, ['kv', 'put', 'file', '--quiet'], value)}`, '');
    t.deepEqual(await ok(t, ['kv', 'get', 'file', '--raw', '-q']), value);
  },
);

test.serial(
  'append --from-json copies binary records, which read and tail return unchanged with --raw',
  async (t) => {
    const records = [Buffer.of(0x61, 0, 0xff), Buffer.from('\ufefftext'), Buffer.from('two\nlines\n')];
    for (const log of ['origin', 'copy'])
      t.like(await server().run(['log', 'create', log, '-q']), { code: 0, stderr: '' });
    for (const record of records) await ok(t, ['append', 'origin'], record);
    t.is(
      `${await ok(t, ['append', 'copy', '--from-json'], await ok(t, ['read', 'origin', '--json']))}`,
      '0\n1\n2\n',
    );
    t.deepEqual(await ok(t, ['read', 'copy', '--raw']), Buffer.concat(records));
    t.deepEqual(await ok(t, ['tail', 'copy', '-n2', '--raw']), Buffer.concat(records.slice(1)));
    const follower = server().start(['tail', '-fn', '1', 'copy']);
    await follower.line(/^lines$/);
    await ok(t, ['append', 'copy', 'later']);
    t.is(await follower.line(/later/), 'later');
    follower.kill('SIGTERM');
  },
);

test.serial('log list shows consumers and their lag, and is unchanged without consumers', async (t) => {
  t.regex(`${await ok(t, ['log', 'list'])}`, /^LOG .* KEEPS\n/);
  const client = await connectTo(t, server());
  await client.logs.create('orders');
  for (const data of ['a', 'b', 'c']) await client.append('orders', data);
  await client.consumers.seek('orders', 'mailer', 1);
  t.regex(`${await ok(t, ['log', 'list'])}`, /^orders .* mailer \(lag 2\)$/m);
  t.like(
    jsonLines(await ok(t, ['log', 'list', '--json'])).find(
      (line) => (line as { log: string }).log === 'orders',
    ),
    {
      consumers: [{ name: 'mailer', offset: 1, lag: 2, state: 'ok' }],
    },
  );
});

test.serial('kv export and import keep TTLs, and omit ephemeral keys', async (t) => {
  await using client = await connect({ servers: [server().address], insecure: true });
  const lock = await client.lock('owner', { ttlMs: 600_000 });
  await client.kv.put('leased/bound', '1', { lock, bound: true });
  await client.kv.put('leased/plain', '2');
  await client.kv.put('leased/timed', '3', { ttlMs: 600_000 });
  let ttlMsMax = 600_000;
  for (let pass = 0; pass < 2; pass++) {
    const exported = await ok(t, ['kv', 'export', 'leased/']);
    const lines = jsonLines(exported) as { ttlMs?: number }[];
    const { ttlMs = 0 } = lines[1] ?? {};
    t.deepEqual(lines, [
      { key: 'leased/plain', value: '2' },
      { key: 'leased/timed', value: '3', ttlMs },
    ]);
    t.true(ttlMs > 0 && ttlMs <= ttlMsMax, `${ttlMs}`);
    ttlMsMax = ttlMs;
    await ok(t, ['kv', 'delete', '--prefix', 'leased/']);
    await ok(t, ['kv', 'import'], exported);
  }
});
