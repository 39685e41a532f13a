// A trimmed log, through a real server: a restart, both kinds of backup, and a restore.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { RECORD_BYTES_MAX, SNAPSHOT_AFTER_BYTES } from '#core/base/limits.ts';
import { connect } from '#core/index.ts';
import { bramble, eventually, freePort, startServer, temporaryFolder } from '../support/processes.ts';

const RECORDS = Array.from({ length: 60 }, (_, at) => `${at} `.padEnd(10_000, '.'));
const KEPT_FROM = 17;

test('a trimmed log is intact after a restart, and after restoring from backup and backup --data', async (t) => {
  const start = async (options: Parameters<typeof startServer>[1]) => {
    const server = await startServer(t, options);
    const client = await connect({ servers: [server.address], insecure: true });
    t.teardown(() => Promise.race([client.close(), new Promise<void>((end) => setTimeout(end, 500))]));
    const isWhole = async (): Promise<boolean> => {
      const { records } = await client.read('l');
      return records.map(({ text }) => text).join() === RECORDS.slice(KEPT_FROM).join();
    };
    return { server, client, isWhole };
  };
  const first = await start({});
  const { dataDir } = first.server;
  await first.client.logs.create('l', { keep: { bytes: 1_000_000 } });
  for (const record of RECORDS.slice(0, 45)) await first.client.append('l', record);
  // The write-ahead log grows until a snapshot is due, so that the first records are read from their file.
  await first.client.logs.create('filler', { keep: { bytes: 1 } });
  for (let bytes = 0; bytes <= SNAPSHOT_AFTER_BYTES; bytes += RECORD_BYTES_MAX) {
    await first.client.append('filler', new Uint8Array(RECORD_BYTES_MAX));
  }
  const has = (directory: string, name: RegExp) =>
    readdirSync(join(dataDir, directory)).some((one) => name.test(one));
  await eventually(() => has('snapshots', /^0+[0-9]+\.snapshot$/), 'a snapshot is written');
  await first.client.logs.delete('filler');
  // These records exceed what backup --data keeps in memory.
  await first.client.logs.create('large');
  for (const [at, record] of RECORDS.slice(45).entries()) {
    await first.client.append('l', record);
    await first.client.append('large', new Uint8Array(RECORD_BYTES_MAX).fill(at));
  }
  await first.client.logs.trim('l', KEPT_FROM);
  const file = () => readFileSync(join(dataDir, 'files', 'l'), 'utf8');
  await eventually(() => file() === RECORDS.slice(KEPT_FROM).join(''), 'the file has the retained records');
  const [online, offline] = [join(temporaryFolder(t), 'online'), join(temporaryFolder(t), 'offline')];
  t.is((await first.server.run(['backup', online])).code, 0);
  await first.server.kill();
  t.is((await bramble(t, ['backup', offline, '--data', dataDir])).code, 0);
  t.true(await (await start({ dataDir, listen: first.server.address })).isWhole());
  for (const file of [online, offline]) {
    const restored = { dataDir: join(temporaryFolder(t), 'data'), listen: `127.0.0.1:${await freePort()}` };
    t.is(
      (await bramble(t, ['restore', file, '--data', restored.dataDir, '--listen', restored.listen])).code,
      0,
    );
    t.true(await (await start(restored)).isWhole(), file);
  }
});
