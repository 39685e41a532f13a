// A disk whose sync fails: nothing is acknowledged, and the server exits with the cause.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import test from 'ava';
import type { ServerProcess } from '#sim/world/server-process.ts';
import { fileError } from '../support/faulty-file-system.ts';
import { connectTo, startServer, temporaryFolder } from '../support/processes.ts';
import { type WholeServer, withWholeServer } from '../support/whole-server.ts';

const PRELOAD = fileURLToPath(new URL('../support/failing-fdatasync.ts', import.meta.url));

test('server: exits when a sync fails, and does not acknowledge the waiting write', async (t) => {
  const fatal = Promise.withResolvers<Error>();
  // As in the real program, a fatal error ends the server, and its state in memory is lost.
  const onFailure = (server: ServerProcess, error: Error): void => {
    server.kill();
    fatal.resolve(error);
  };
  const scenario = async ({ disk, client }: WholeServer) => {
    await client.logs.create('open');
    await client.append('open', 'before\n');
    let failures = 0;
    disk.intercept = ({ operation, path }) => {
      if (operation !== 'sync') return;
      failures += 1;
      throw fileError('EIO', operation, path);
    };
    const appending = client.append('open', 'during\n');
    t.regex((await fatal.promise).message, /EIO/);
    t.is(failures, 1, 'a failed sync is not retried');
    const error = (await t.throwsAsync(appending)) as Error & { definite: boolean };
    t.false(error.definite, 'its outcome is unknown to the client');
  };
  await withWholeServer(scenario, { onFailure });
});

test('server: after a sync fails for lack of space, it acknowledges nothing until a later sync succeeds', (t) =>
  withWholeServer(async ({ disk, client, b: reader, until, restart }) => {
    await client.logs.create('open');
    await client.append('open', 'before\n');
    let failures = 0;
    disk.intercept = ({ operation, path }) => {
      if (operation !== 'sync' || !path.includes('/wal/')) return;
      failures += 1;
      throw fileError('ENOSPC', operation, path);
    };
    let acknowledged = false;
    const appending = client.append('open', 'during\n').then((done) => {
      acknowledged = true;
      return done;
    });
    await until(() => failures >= 3);
    t.false(acknowledged);
    const cut = disk.powerCut({ names: 'synced', data: 'synced' });
    disk.intercept = () => {};
    t.is((await appending).offset, 1);

    // A power cut before the successful sync would have left nothing of the write.
    await restart(cut);
    t.deepEqual(
      (await reader.read('open')).records.map((record) => record.text),
      ['before\n'],
    );
  }));

test('bramble server: exits with 1 and a message when fdatasync fails', async (t) => {
  const folder = temporaryFolder(t);
  const marker = join(folder, 'fail');
  const server = await startServer(t, {
    environment: { NODE_OPTIONS: `--import "${PRELOAD}"`, TEST_FAIL_FDATASYNC: marker },
  });
  const client = await connectTo(t, server, { timeoutMs: 3_000 });
  await client.logs.create('open');
  await client.append('open', 'before\n');
  writeFileSync(marker, '');
  const error = (await t.throwsAsync(() => client.append('open', 'during\n'))) as Error & {
    definite: boolean;
  };
  t.false(error.definite);
  const { code, stderr } = await server.running.ended;
  t.is(code, 1, stderr);
  t.regex(stderr, /The disk failed: EIO/);

  const again = await startServer(t, { dataDir: server.dataDir });
  const reader = await connectTo(t, again);
  const texts = (await reader.read('open')).records.map((record) => record.text);
  t.is(texts[0], 'before\n', 'what was acknowledged is there');
  t.true(texts.length <= 2);
});
