// Logs that are trimmed or replaced, on three simulated servers.

import test from 'ava';
import { DATA } from '#sim/world/server-process.ts';
import { inCluster } from '../support/simulated.ts';

const RECORD_BYTES = 20_000;
const KEPT_BYTES = 400_000;
const SETTINGS = { latencyMs: [0.1, 0.2], syncMs: [0.5, 1], snapshotAfterEntries: 10 } as const;

test('a follower that was down receives a log in a snapshot, while retention keeps trimming it', (t) =>
  inCluster(async ({ cluster, a, pause, until, logged }) => {
    await until(() => cluster.leader);
    const away = cluster.followers[0]!;
    away.kill();
    await a.logs.create('l', { keep: { bytes: KEPT_BYTES } });
    for (let appended = 0; appended < 70; appended++) {
      if (appended === 35) away.start();
      await a.append('l', new Uint8Array(RECORD_BYTES).fill(appended));
      await pause(100);
    }
    await pause(2_000);
    t.true(logged.some((message) => message.includes('installed a snapshot')));
    const { id, start, count } = away.server!.inside.machine.log('l')!;
    t.true(start >= 50);
    const { records } = await away.storage!.readRecords(id, {
      from: start,
      to: count,
      bytesMax: 2 * KEPT_BYTES,
    });
    t.deepEqual(
      records.map((record) => record[0]),
      Array.from({ length: 70 - start }, (_, at) => start + at),
    );
    for (const { disk } of cluster.servers)
      t.true(Buffer.concat(records).equals(disk.read(`${DATA}/files/l`)!));
    const files = away.disk.list(`${DATA}/store`).filter((name) => name.endsWith('.data'));
    const storedBytes = files.reduce((sum, name) => sum + away.disk.read(`${DATA}/store/${name}`)!.length, 0);
    t.true(storedBytes - away.storage!.replacedBytes <= 1.25 * KEPT_BYTES, `${storedBytes} bytes`);
  }, SETTINGS));

test('tail: the reader does not resume at its old offset in a log that was deleted and recreated', (t) =>
  inCluster(async ({ a, b }) => {
    await a.logs.create('jobs');
    for (let n = 0; n < 3; n++) await a.append('jobs', `old ${n}`);
    const records = a.tail('jobs', { follow: true })[Symbol.asyncIterator]();
    for (let n = 0; n < 3; n++) t.is((await records.next()).value?.text, `old ${n}`);
    await b.logs.delete('jobs');
    await b.logs.create('jobs');
    for (let n = 0; n < 5; n++) await b.append('jobs', `new ${n}`);
    t.like(await t.throwsAsync(records.next()), { name: 'RefusedError', code: 1, reason: 'no-such-log' });
  }));
