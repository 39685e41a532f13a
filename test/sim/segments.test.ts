// A log with retention on three simulated servers.

import test from 'ava';
import { DATA } from '#sim/world/server-process.ts';
import { Cluster, simulated } from './cluster.ts';

const RECORD_BYTES = 20_000;
const KEPT_BYTES = 400_000;

test('a follower that was down receives a log in a snapshot, while retention keeps trimming it', async (t) => {
  const found = await simulated(() => {
    const logged: string[] = [];
    const log = (_who: string, message: string) => void logged.push(message);
    const cluster = new Cluster(1, {
      latencyMs: [0.1, 0.2],
      syncMs: [0.5, 1],
      snapshotAfterEntries: 10,
      log,
    });
    cluster.pass(() => cluster.leader !== null);
    const away = cluster.followers[0] as (typeof cluster.servers)[number];
    away.kill();
    let appended = 0;
    const writer = cluster.client(async (client) => {
      await client.logs.create('l', { keep: { bytes: KEPT_BYTES } });
      for (; appended < 70; appended++) {
        await client.append('l', new Uint8Array(RECORD_BYTES).fill(appended));
        await new Promise<void>((resolve) => client.clock.after(100, resolve));
      }
    });
    cluster.pass(() => appended === 35);
    away.start();
    cluster.pass(() => writer.isDone);
    cluster.pass(() => false, 2_000);
    const { id, start, count } = away.server?.inside.machine.log('l') ?? { id: 0, start: 0, count: 0 };
    const records = away.storage?.readRecords(id, { from: start, to: count, bytesMax: 2 * KEPT_BYTES });
    cluster.pass(() => false, 100);
    const files = away.disk.list(`${DATA}/store`).filter((name) => name.endsWith('.data'));
    const storedBytes = files.reduce(
      (sum, name) => sum + (away.disk.read(`${DATA}/store/${name}`)?.length ?? 0),
      0,
    );
    const plainFiles = cluster.servers.map(({ disk }) => disk.read(`${DATA}/files/l`) as Uint8Array);
    return {
      plainFiles,
      logged,
      start,
      records,
      storedBytes: storedBytes - (away.storage?.replacedBytes ?? 0),
    };
  });
  t.true(found.logged.some((message) => message.startsWith('installed a snapshot')));
  t.true(found.start >= 50);
  const wanted = Array.from({ length: 70 - found.start }, (_, at) => found.start + at);
  t.deepEqual(
    (await found.records)?.map((record) => record[0]),
    wanted,
  );
  for (const file of found.plainFiles) t.true(Buffer.concat((await found.records) ?? []).equals(file));
  t.true(found.storedBytes <= 1.25 * KEPT_BYTES, `${found.storedBytes} bytes`);
});
