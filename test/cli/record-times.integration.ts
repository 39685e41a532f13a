// The times of records in `read`, `tail` and `log list`. record-times.soak.ts follows them through an upgrade.

import test from 'ava';
import { connectTo, eventually, jsonLines, startServer } from '../support/processes.ts';

test('read and tail select and print records by time, and log list shows the first and the last', async (t) => {
  const server = await startServer(t);
  const client = await connectTo(t, server);
  const ok = async (...args: string[]): Promise<string> => {
    // A rule, which `Date` would ignore.
    const { code, stdout, stderr } = await server.run(args, {
      environment: { TZ: 'AAA-2BBB-2,M3.5.0,M10.5.0' },
    });
    t.deepEqual([code, stderr], [0, '']);
    return `${stdout}`;
  };
  await client.logs.create('a');
  for (const record of ['one', 'two', 'three']) {
    await client.append('a', record);
    const appendedAt = Date.now();
    await eventually(() => Date.now() > appendedAt, 'the clock advances');
  }
  const { records } = await client.read('a');
  const [one, two, three] = records.map(({ time }) => time?.toJSON()) as [string, string, string];

  t.is(
    await ok('read', 'a', '--since', two, '--until', three, '--time'),
    `${new Date(Date.parse(two) + 7_200_000).toJSON().replace('Z', '+02:00')} two\n`,
  );
  t.deepEqual(jsonLines(await ok('tail', 'a', '--since', three, '--until', 'now', '--follow', '--json')), [
    { log: 'a', offset: 2, data: 'three', time: three },
  ]);
  await client.append('a', Uint8Array.of(0xff, 0));
  const all = (await client.read('a')).records;
  t.is(await ok('read', 'a', '--json'), all.map((record) => `${JSON.stringify(record)}\n`).join(''));
  t.like(all[3]?.toJSON(), { data: '/wA=', encoding: 'base64' });
  t.deepEqual(jsonLines(await ok('log', 'list', 'a', '--json')), [
    {
      log: 'a',
      guard: null,
      start: 0,
      count: 4,
      bytes: 13,
      firstTime: one,
      lastTime: all[3]?.time?.toJSON(),
    },
  ]);
});

test('read, tail and consume fail if their period may have trimmed records, unless they skip gaps', async (t) => {
  const server = await startServer(t);
  const client = await connectTo(t, server);
  await client.logs.create('a');
  await client.appendAll('a', ['one\n', 'two\n']);
  await client.logs.trim('a', 1);
  const check = async (command: string, child: readonly string[] = []): Promise<void> => {
    const run = (...flags: string[]) => server.run([...command.split(' '), 'yesterday', ...flags, ...child]);
    const refused = await run();
    t.deepEqual([refused.code, `${refused.stdout}`], [4, '']);
    t.regex(refused.stderr, /complete only since \d{4}-/);
    const skipping = await run('--skip-gaps');
    t.deepEqual([skipping.code, `${skipping.stdout}`], [0, 'two\n']);
    t.regex(skipping.stderr, /were trimmed.*continuing/);
  };
  await Promise.all([
    check('read a --since'),
    check('tail a --since'),
    check('consume a --name c --no-follow --from', ['--', 'cat']),
  ]);
});
