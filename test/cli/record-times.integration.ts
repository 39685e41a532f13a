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

test('an import keeps its readings’ times, and read merges, reverses and exports them', async (t) => {
  const server = await startServer(t);
  const client = await connectTo(t, server);
  const run = (command: string, input = '') =>
    server.run(command.split(' '), { input, environment: { TZ: 'UTC' } });
  const ok = async (command: string, input = ''): Promise<string> => {
    const { code, stdout, stderr } = await run(command, input);
    t.deepEqual([code, stderr], [0, '']);
    return `${stdout}`;
  };
  for (const log of ['out', 'in', 'copy']) await client.logs.create(log);
  await Promise.all([
    ok('append out --time-field date --to-json --quiet', 'date;°C\n01.01.2020;-3,5\n03.01.2020;4\n'),
    ok('append in =1+1 --time 2020-01-02'),
  ]);
  const [merged, csv, json, late] = await Promise.all([
    ok('tail out in --last 2 --until -1h --time'),
    ok('read out in --reverse --limit 2 --csv'),
    ok('read out --json'),
    run('append copy --time-field t', 't\n2020-01-01\n9000-01-01\n'),
  ]);
  t.is(merged, '2020-01-02T00:00:00.000+00:00 in: =1+1\n2020-01-03T00:00:00.000+00:00 out: {"°C":4}\n');
  t.is(
    csv,
    `time,log,offset,text\n2020-01-03T00:00:00.000Z,out,1,"{""°C"":4}"\n2020-01-02T00:00:00.000Z,in,0,'=1+1\n`,
  );
  t.is(late.code, 2);
  t.regex(late.stderr, /last confirmed line is 2.*line 3: the time is more than an hour ahead/s);
  await ok('append copy --from-json', json);
  const contents = async (log: string, from: number) =>
    (await client.read(log, { from })).records.map(({ text, time }) => [text, time]);
  t.deepEqual(await contents('copy', 1), await contents('out', 0));
});
