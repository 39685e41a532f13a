// The server starts on a real directory after each of many bit flips. The tests also damage the end of a full segment,
// where the next record is in another file.

import { readFileSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { bramble, connectTo, startServer, temporaryFolder } from '../support/processes.ts';
import './damaged-log.integration.ts';

test('server: refuses a damaged or truncated end of a segment once another segment follows', async (t) => {
  t.timeout(600_000);
  const server = await startServer(t, { dataDir: join(temporaryFolder(t), 'data') });
  const client = await connectTo(t, server);
  await client.logs.create('open');
  const record = Buffer.alloc(1_048_576, 'x');
  for (let count = 0; count < 20; count++) await client.append('open', record);
  await server.kill();
  const segment = join(server.dataDir, 'wal', '0000000000000001.wal');
  const whole = readFileSync(segment);
  const start = () =>
    bramble(t, ['server', '--insecure', '--listen', '127.0.0.1:0', '--data', server.dataDir]);

  const flipped = Buffer.from(whole);
  flipped[whole.length - 1] = (whole.at(-1) as number) ^ 1;
  writeFileSync(segment, flipped);
  const damaged = await start();
  t.is(damaged.code, 4);
  t.regex(damaged.stderr, /wal\/0000000000000001\.wal is damaged at offset \d+/);

  writeFileSync(segment, whole);
  truncateSync(segment, whole.length - 1);
  const cut = await start();
  t.is(cut.code, 4);
  t.regex(cut.stderr, /wal\/0000000000000001\.wal is damaged at offset \d+/);

  writeFileSync(segment, whole);
  const again = await startServer(t, { dataDir: server.dataDir });
  const reader = await connectTo(t, again);
  const { count } = await reader.read('open', { limit: 1 });
  t.is(count, 20, 'once repaired, it starts with all records');
});
