// A folder that follows `bramble elect`, with real processes and servers.

import { rmSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { type Client, connect } from '#core/index.ts';
import { FOLDER_BYTES_MAX } from '#service-manager/folder/format.ts';
import { readFolders } from '#service-manager/status/folder-facts.ts';
import {
  bramble,
  eventually,
  freePort,
  sharedServer,
  startServer,
  temporaryFolder,
} from '../../support/processes.ts';
import { elect, exported, firstFolder, NOTES, queued, rowOf, shows } from './commands.ts';
import { readCopies, readFiles, writeFiles } from './support.ts';

const shared = sharedServer(test);

function exceedLimit(folder: string): () => void {
  writeFiles(folder, { huge: '' });
  truncateSync(join(folder, 'huge'), FOLDER_BYTES_MAX + 1);
  return () => rmSync(join(folder, 'huge'));
}

test.serial('nodes wait for the first files, and a move loses nothing', async (t) => {
  const server = await startServer(t);
  const [one, two] = [temporaryFolder(t), temporaryFolder(t)];
  const [first, second] = [elect(server, 'a', one), elect(server, 'a', two)];
  await second.errorLine(/^Waiting for the first files of "a"/);
  await firstFolder(t, server, 'a', one);
  await first.line(/^has first$/);
  await queued(server, 'a');
  t.is((await server.run(['folder', 'delete', 'a'])).code, 1);
  first.kill('SIGTERM');
  t.is((await first.ended).code, 0);
  await second.line(/^has first -stopped$/);
  t.regex(second.stderr, /Restored .* from the save of \S+ ago\.\n/);
  await shows(server, 'a', /"ok".*folder saved \S+ ago/);

  server.start(['lock', 'a', '--', 'sleep', '600']);
  await queued(server, 'a');
  second.kill('SIGTERM');
  await shows(server, 'a', /not saved.*the holder runs without --folder/);
  t.is((await server.run(['folder', 'delete', 'a'])).code, 0);
  t.is(await rowOf(server, 'a'), undefined);
});

test.serial(
  'a holder that has only just acquired the lock is not reported as lacking --folder',
  async (t) => {
    const server = shared();
    await elect(server, 'brief', await firstFolder(t, server, 'brief'), [], 'true').ended;
    const client = await connect({ servers: [server.address], insecure: true });
    t.teardown(() => client.close());
    // Each read of the locks finds another holder, as when the service fails at its start on every node.
    let lock = await client.lock('brief');
    const list = async () => {
      await lock.release();
      lock = await client.lock('brief');
      return client.locks.list();
    };
    const problemOf = async (reader: object) =>
      (await readFolders(reader as Client)).find(({ name }) => name === 'brief')?.problem;
    t.is(await problemOf({ kv: client.kv, locks: { list } }), null);
    t.is(await problemOf(client), 'the holder runs without --folder');
    await lock.release();
  },
);

test.serial('every save has the files of one moment', async (t) => {
  const server = shared();
  const folder = await firstFolder(t, server, 'b');
  // It counts in `a` and then in `z`, between which a save has much to read.
  writeFiles(folder, { a: '0', z: '0', m: Buffer.alloc(4e6) });
  const script = 'echo ready; i=0; while :; do i=$((i+1)); echo $i 1<>a; echo $i 1<>m; echo $i 1<>z; done';
  const holder = elect(server, 'b', folder, [], script);
  await holder.line(/^ready$/);
  const counts = new Set<string>();
  await eventually(async () => {
    const { a = '', z = '' } = readFiles(await exported(t, server, 'b'));
    t.true([0, 1].includes(Number(a) - Number(z)), `${a} and ${z}`);
    return counts.add(a).size > 4;
  }, 'several saves are checked');
  holder.kill('SIGTERM');
  await holder.ended;
});

test.serial('the preferred node takes over only once saves succeed', async (t) => {
  const server = shared();
  const folder = await firstFolder(t, server, 'c');
  const prefer = (name: string) => ['--prefer', 'best', '--prefer-after', '0s', '--client-name', name];
  const holder = elect(server, 'c', folder, prefer('other'));
  await holder.line(/^has first$/);
  const shrink = exceedLimit(folder);
  await shows(server, 'c', /not saved.*more than 128 MiB/);
  const best = elect(server, 'c', temporaryFolder(t), prefer('best'));
  await shows(server, 'c', /not saved.*standbys":\["/);
  await eventually(
    async () => (await server.run(['lock', 'list', 'c.preferred'])).stdout.includes('shared'),
    'a claim',
  );
  await shows(server, 'c', /not saved/);
  t.notRegex(holder.stderr, /Handing over/);
  shrink();
  await best.line(/^has first -stopped$/);
  t.false(holder.hasEnded);
});

test.serial(
  'the service starts again on its node if the final save for the preferred node fails',
  async (t) => {
    const server = shared();
    const prefer = (name: string) => ['--prefer', 'best', '--prefer-after', '0s', '--client-name', name];
    const script = NOTES.replace(
      'exit 0',
      `mkdir once && dd of=huge bs=1 seek=${FOLDER_BYTES_MAX} count=1 </dev/zero; exit 0`,
    );
    const folder = await firstFolder(t, server, 'd');
    const holder = elect(server, 'd', folder, prefer('other'), script);
    await holder.line(/^has first$/);
    const best = elect(server, 'd', temporaryFolder(t), prefer('best'));
    await holder.line(/^has first -stopped$/);
    t.is(best.stdout, '');
    rmSync(join(folder, 'huge'));
    holder.kill('SIGTERM');
    await best.line(/^has first -stopped -stopped$/);
  },
);

test.serial(
  'a stopped holder keeps the lock until its final save commits, or until a second signal',
  async (t) => {
    const server = shared();
    const [one, two] = [await firstFolder(t, server, 'e'), temporaryFolder(t)];
    const first = elect(server, 'e', one);
    await first.line(/^has first$/);
    const second = elect(server, 'e', two);
    await queued(server, 'e');
    const shrink = exceedLimit(one);
    first.kill('SIGTERM');
    await first.errorLine(/^Keeping the lock until the final save/);
    await queued(server, 'e');
    shrink();
    await second.line(/^has first -stopped$/);
    exceedLimit(two);
    second.kill('SIGTERM');
    await second.errorLine(/^Keeping the lock/);
    second.kill('SIGTERM');
    t.is((await second.ended).code, 1);
    t.regex(second.stderr, /without a final save/);
    await elect(server, 'e', two).line(/^has first -stopped -stopped$/);
  },
);

test.serial('a save that waits for the cluster does not keep the command alive', async (t) => {
  const server = await startServer(t);
  const folder = await firstFolder(t, server, 'f');
  const holder = elect(
    server,
    'f',
    folder,
    // If the watcher is late by the whole grace period, as on a busy machine, the wrapper ends the command instead.
    ['--ttl', '10s', '--grace', '5s'],
    'echo ready; while sleep 0.05; do date >>note; done',
  );
  await holder.line(/^ready$/);
  process.kill(server.pid, 'SIGSTOP');
  t.is((await holder.ended).code, 75);
  t.regex(holder.stderr, /sh was stopped/);
});

test.serial(
  'a backup has the folder, and after a restore a node keeps its newer files for good',
  async (t) => {
    const server = await startServer(t);
    const folder = await firstFolder(t, server, 'g');
    const [file, dataDir] = ['backup', 'data'].map((name) => join(temporaryFolder(t), name)) as [
      string,
      string,
    ];
    await elect(server, 'g', folder, [], 'true').ended;
    await server.run(['backup', file]);
    await elect(server, 'g', folder, [], 'echo later >note').ended;
    const listen = `127.0.0.1:${await freePort()}`;
    await bramble(t, ['restore', file, '--data', dataDir, '--listen', listen]);
    const restored = await startServer(t, { dataDir, listen });
    t.is(
      (await elect(restored, 'g', folder, [], 'cat note; echo next >note').ended).stdout.toString(),
      'first\n',
    );
    t.deepEqual(readCopies(folder), { 'original-1': { note: 'later\n' } });
    t.deepEqual(readFiles(await exported(t, restored, 'g')), { note: 'next\n' });
    t.like(await restored.run(['folder', 'export', 'g', folder]), { code: 1 });
    t.deepEqual(readFiles(folder), { note: 'next\n' });
  },
);

test.serial(
  'a holder that a new leader has not heard from is not said to run without --folder',
  async (t) => {
    const before = await startServer(t);
    await elect(before, 'silent', await firstFolder(t, before, 'silent'), [], 'true').ended;
    const holder = before.start(['lock', 'silent', '--ttl', '1h', '--', 'sleep', '600']);
    await shows(before, 'silent', /runs without --folder/);
    await before.kill();
    holder.kill('SIGKILL');
    const server = await startServer(t, { dataDir: before.dataDir });
    const client = await connect({ servers: [server.address], insecure: true });
    t.teardown(() => client.close());
    t.like(await readFolders(client), [{ name: 'silent', problem: null }]);
    t.is((await client.locks.find('silent'))?.grants.length, 1);
  },
);
