// The times of records in the commands, the gateway and backups, in a log that also has records without one.

import { join } from 'node:path';
import test from 'ava';
import { BackupReader, writeBackup } from '#node-manager/backup/backup-file.ts';
import { Reading, startGateway } from '../support/gateways.ts';
import {
  bramble,
  connectTo,
  eventually,
  jsonLines,
  startServer,
  type TestServer,
  temporaryFolder,
} from '../support/processes.ts';
import { previousRelease } from '../support/releases.ts';

interface Line {
  readonly offset: number;
  readonly time?: string;
}

async function stop(server: TestServer): Promise<void> {
  server.running.kill('SIGTERM');
  await server.running.ended;
}

/** Releases before 0.16.0 wrote such backups of a cluster whose records had times. */
async function copyWithoutTimes(from: string, to: string): Promise<void> {
  const reader = await BackupReader.open(from);
  await writeBackup(to, async (block) => {
    for (let bytes = await reader.block(); bytes.length > 0; bytes = await reader.block()) await block(bytes);
  });
  await reader.close();
}

test('records get times from cluster version 6 on, which commands, HTTP and backups keep', async (t) => {
  const { entry } = await previousRelease();
  const folder = temporaryFolder(t);
  const dataDir = join(folder, 'data');
  const text = async (server: TestServer, ...args: string[]): Promise<string> => {
    const { code, stdout, stderr } = await server.run(args);
    t.is(code, 0, stderr);
    return stdout.toString();
  };

  const old = await startServer(t, { dataDir, entry, environment: { BRAMBLE_CLUSTER_VERSION_MAX: '5' } });
  const early = await connectTo(t, old);
  await early.logs.create('a');
  await early.append('a', 'old');
  t.is((await early.read('a')).records[0]?.time, null);
  await stop(old);

  const server = await startServer(t, { dataDir });
  const client = await connectTo(t, server);
  for (const record of ['one', 'two', 'three']) {
    await client.append('a', record);
    const appendedAt = Date.now();
    await eventually(() => Date.now() > appendedAt, 'the clock advances');
  }
  const json = await text(server, 'read', 'a', '--json');
  const [none, one, two, three] = jsonLines<Line>(json).map(({ time }) => time) as string[];
  t.is(none, undefined);

  const period = await server.run(['read', 'a', '--since', two!, '--until', three!, '--time'], {
    environment: { TZ: 'Asia/Kolkata' },
  });
  const [printed, record] = period.stdout.toString().split(' ');
  t.deepEqual(
    [new Date(printed!).toJSON(), printed?.slice(-6), record, period.stderr],
    [two, '+05:30', 'two\n', ''],
  );
  for (const command of ['read', 'tail']) {
    t.regex((await server.run([command, 'a', '--since', 'yesterday'])).stderr, /have no time/);
    const { stdout, stderr } = await server.run([command, 'a', '--until', 'now']);
    t.is(stdout.toString(), 'one\ntwo\nthree\n');
    t.regex(stderr, /^Skipped 1 older record of "a"/);
  }
  t.like(jsonLines(await text(server, 'log', 'list', 'a', '--json')), [{ log: 'a', lastTime: three }]);
  t.regex((await server.run(['log', 'list', 'absent'])).stderr, /no log "absent"|no such log/);
  const script = ['sh', '-c', 'echo $BRAMBLE_RECORD_TIME'];
  t.is(
    await text(server, 'consume', 'a', '--name', 'c', '--from', three!, '--no-follow', '--', ...script),
    `${three}\n`,
  );
  await client.logs.create('copy');
  t.is((await server.run(['append', 'copy', '--from-json'], { input: json })).code, 0);

  const gateway = await startGateway(t, [server.address]);
  const response = await gateway.ask(`/logs/a?as=jsonl&until=${three}`);
  t.is(response.headers.get('bramble-untimed'), '1');
  t.deepEqual(
    jsonLines<Line>(await response.text()).map(({ time }) => time),
    [one, two],
  );
  const events = new Reading(await gateway.ask(`/logs/a?as=events&until=${two}`));
  t.regex(await events.until(/event: end/), /event: untimed\n.*\n\nid: 1@.*\n.*"one".*\n\nevent: end/);
  t.is((await gateway.ask('/logs/a?since=yesterday')).status, 400);

  const [online, offline, timeless] = [
    join(folder, 'online'),
    join(folder, 'offline'),
    join(folder, 'timeless'),
  ];
  await text(server, 'backup', online);
  await copyWithoutTimes(online, timeless);
  await stop(server);
  t.is((await bramble(t, ['backup', offline, '--data', dataDir])).code, 0);
  for (const file of [online, offline, timeless]) {
    const restored = `${file}.data`;
    const { code, stderr } = await bramble(t, ['restore', file, '--data', restored]);
    t.deepEqual([code, /did not copy the times/.test(stderr)], [0, file === timeless], stderr);
    const again = await startServer(t, { dataDir: restored });
    const gaps: Error[] = [];
    const options = { since: new Date(two!), onGap: (error: Error) => void gaps.push(error) };
    const { records } = await (await connectTo(t, again)).read('a', options);
    t.deepEqual(
      [records.map(({ time }) => time?.toJSON()), gaps.length],
      file === timeless ? [[], 1] : [[two, three], 0],
    );
    await stop(again);
  }
});
