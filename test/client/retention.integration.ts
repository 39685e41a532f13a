// Log retention, through the library and the command line, against a real server.

import test from 'ava';
import { connectTo, eventually, startServer } from '../support/processes.ts';

test('keep: retention deletes the older half of an oversized log, and records beyond the age limit', async (t) => {
  const server = await startServer(t);
  const client = await connectTo(t, server);
  const log = async (wanted: string) => {
    const found = (await client.logs.list()).find(({ name }) => name === wanted);
    return found ?? { start: -1, count: -1 };
  };
  await client.logs.create('sized', { keep: { bytes: 10_000 } });
  await client.logs.create('aged', { keep: { ageMs: 1_500 } });
  await client.append('aged', 'old');
  for (let count = 0; count < 30; count++) await client.append('sized', 'x'.repeat(1_000));
  await eventually(async () => (await log('sized')).start > 0, 'the log is trimmed');
  await eventually(async () => {
    const { start, count } = await log('sized');
    return count - start <= 10;
  }, 'the log is within its size limit');
  t.true((await client.read('sized')).records.length >= 5);
  await eventually(async () => (await log('aged')).start === 1, 'the old record is gone');

  // Nothing is left to trim, so nothing is written.
  const applied = async () => (await client.status()).members[0]?.appliedIndex;
  const before = await applied();
  await new Promise((resolve) => setTimeout(resolve, 2_500));
  t.is(await applied(), before);
});

test('log create --keep-size, log keep: set and change a log’s retention', async (t) => {
  const server = await startServer(t);
  const run = async (args: readonly string[]) => (await server.run(args)).code;
  t.is(await run(['log', 'create', 'readings', '--keep-size', '20M', '--keep-days', '30']), 0);
  const keeps = async () => {
    const { stdout } = await server.run(['log', 'list']);
    const rows = String(stdout).split('\n') as [string, ...string[]];
    return rows.find((row) => row.startsWith('readings '))?.slice(rows[0].indexOf('KEEPS'));
  };
  t.is(await keeps(), '20M, 30 days');
  t.is(await run(['log', 'keep', 'readings', '--keep-days', '1']), 0);
  t.is(await keeps(), '20M, 1 day');
  t.is(await run(['log', 'keep', 'readings']), 2);
  t.is(await keeps(), '20M, 1 day');
  t.is(await run(['log', 'keep', 'readings', '--clear', '--keep-days', '1']), 0);
  t.is(await keeps(), '1 day');
  const { stdout } = await server.run(['log', 'list', '--json']);
  t.true(
    String(stdout).includes(
      '"log":"readings","guard":null,"start":0,"count":0,"bytes":0,"keep":{"ageMs":86400000}',
    ),
  );
  t.is(await run(['log', 'keep', 'readings', '--clear']), 0);
  t.is(await keeps(), 'all');
  t.is(await run(['log', 'keep', 'none', '--clear']), 4);
  const wrong = await server.run(['log', 'keep', 'readings', '--keep-size', '20 MB']);
  t.is(wrong.code, 2);
  t.regex(wrong.stderr, /such as 500K, 20M or 1G, not "20 MB"/);
  t.is(await run(['log', 'keep', 'readings', '--keep-days', '0']), 2);
});
