// Writers' times with real processes: through an upgrade and its rollback, in backups, and in an outage of a minute.

import { join } from 'node:path';
import process from 'node:process';
import { setTimeout } from 'node:timers/promises';
import test, { type ExecutionContext } from 'ava';
import { bramble, connectTo, startServer, type TestServer, temporaryFolder } from '../support/processes.ts';
import { previousRelease } from '../support/releases.ts';

const START_MS = Date.UTC(2025, 0, 1);
const HOUR_MS = 3_600_000;
const TZ = { TZ: 'UTC' };

/** Hourly readings for a year. Its two halves take turns, as if two writers imported them. */
const YEAR_CSV = `time,hour\n${Array.from({ length: 8_760 }, (_, at) => {
  const hour = (at % 2) * 4_380 + Math.floor(at / 2);
  return `${new Date(START_MS + hour * HOUR_MS).toJSON().slice(0, 16).replace('T', ' ')},${hour}\n`;
}).join('')}`;

async function stop(server: TestServer): Promise<void> {
  server.running.kill('SIGTERM');
  await server.running.ended;
}

async function ok(t: ExecutionContext, server: TestServer, command: string, input = ''): Promise<string> {
  const { code, stdout, stderr } = await server.run(command.split(' '), { input, environment: TZ });
  t.is(code, 0, stderr);
  return `${stdout}`;
}

test('version 6 refuses times and can be rolled back; after the raise, they last through backups', async (t) => {
  const { entry } = await previousRelease();
  const folder = temporaryFolder(t);
  const dataDir = join(folder, 'data');
  const copied = '{"data":"copied\\n","time":"2020-01-01T00:00:00.000Z"}\n';
  for (const release of [entry, undefined, entry]) {
    const server = await startServer(t, { dataDir, entry: release });
    await (await connectTo(t, server)).logs.create('a').catch(() => {});
    await ok(t, server, 'append a --lines', 'piped\n');
    const [refused, copy] = [
      await server.run(['append', 'a', '--time-field', 'time'], { input: YEAR_CSV }),
      await server.run(['append', 'a', '--from-json'], { input: copied }),
    ];
    t.deepEqual([refused.code, copy.code], [4, 0]);
    t.regex(refused.stderr, /cluster-version raise/);
    t.regex(copy.stderr, /Cannot keep the records’ times/);
    await stop(server);
  }

  const server = await startServer(t, { dataDir });
  await ok(t, server, 'cluster-version raise');
  await ok(t, server, 'append a --time-field time --to-json', YEAR_CSV);
  t.is(await ok(t, server, 'read a --since 1h'), 'piped\ncopied\n'.repeat(3));
  const week = Array.from({ length: 168 }, (_, at) => `{"hour":${8_016 + at}}\n`).join('');
  const readWeek = (from: TestServer) => ok(t, from, 'read a --since 2025-12-01 --until 2025-12-08');
  t.is(await readWeek(server), week);
  const old = await server.run(['read', 'a', '--since', '2025-12-01', '--until', '2025-12-08'], {
    entry,
    environment: TZ,
  });
  t.is(`${old.stdout}`, week);

  const [online, offline] = [join(folder, 'online'), join(folder, 'offline')];
  await ok(t, server, `backup ${online}`);
  await stop(server);
  t.is((await bramble(t, ['backup', offline, '--data', dataDir])).code, 0);
  for (const file of [online, offline]) {
    t.is((await bramble(t, ['restore', file, '--data', `${file}.data`])).code, 0);
    const restored = await startServer(t, { dataDir: `${file}.data` });
    t.is(await readWeek(restored), week);
    await stop(restored);
  }
});

for (const outage of ['stalled', 'killed'])
  test(`a pipeline has a reading for each second of a minute in which its server is ${outage}`, async (t) => {
    const server = await startServer(t);
    const client = await connectTo(t, server);
    await client.logs.create('a');
    const append = server.start(['append', 'a', '--lines'], { keepStdin: true });
    const writeReading = () => append.child.stdin?.write(`${Date.now()}\n`);
    writeReading();
    await append.line(/^0$/);
    if (outage === 'stalled') process.kill(server.pid, 'SIGSTOP');
    else await server.kill();
    for (let second = 0; second < 60; second++) {
      writeReading();
      await setTimeout(1_000);
    }
    const endedAt = Date.now();
    if (outage === 'stalled') process.kill(server.pid, 'SIGCONT');
    else await startServer(t, { dataDir: server.dataDir, listen: server.address });
    append.child.stdin?.end();
    t.is((await append.ended).code, 0);
    const records = (await client.read('a', { from: 1 })).records;
    const times = records.map(({ time }) => Number(time));
    t.deepEqual([times.length, times], [60, times.toSorted()]);
    t.true(new Set(times.filter((timeMs) => timeMs < endedAt)).size >= 59, `${times}`);
    t.log(
      `at most ${Math.max(...records.map(({ text, time }) => Math.abs(Number(time) - Number(text))))} ms off`,
    );
  });
