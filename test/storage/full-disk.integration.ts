// A whole server whose disk fills up, by injected ENOSPC. On a real file system: test/storage/full-disk.system.ts.

import test, { type ExecutionContext } from 'ava';
import { PREALLOCATE_BYTES } from '#core/base/limits.ts';
import type { Client } from '#core/client/client.ts';
import { FaultyFileSystem } from '../support/faulty-file-system.ts';
import { MemoryNetwork } from '../support/memory-network.ts';
import { eventually } from '../support/processes.ts';
import { testClock } from '../support/storage-kit.ts';
import { connectWhole, startWholeServer, visibleState, type WholeServer } from '../support/whole-server.ts';

/** A restart frees the WAL's preallocated zeros. That alone must not count as enough free space. */
const RESERVE_BYTES = 2 * PREALLOCATE_BYTES;
const ROOM_BYTES = 8 * 1_048_576;

interface Setting {
  readonly disk: FaultyFileSystem;
  readonly network: MemoryNetwork;
  readonly server: WholeServer;
  readonly client: Client;
}

async function start(t: ExecutionContext, seed: number): Promise<Setting> {
  const disk = new FaultyFileSystem();
  disk.capacityBytes = ROOM_BYTES;
  const network = new MemoryNetwork({ clock: testClock, seed });
  const server = await startWholeServer({ disk, network, seed, reserveBytes: RESERVE_BYTES });
  t.teardown(() => server.die());
  const client = connectWhole(network);
  t.teardown(() => client.close());
  await client.logs.create('open');
  await client.append('open', 'before\n');
  return { disk, network, server, client };
}

/** Fills the disk so that no further block fits. */
async function fill({ disk, server }: Setting): Promise<void> {
  const { freeBytes } = await disk.space();
  disk.capacityBytes -= freeBytes;
  await eventually(() => server.storage.space !== 'ok', 'the server notices');
}

async function assertRefused(t: ExecutionContext, what: string, run: () => Promise<unknown>): Promise<void> {
  const error = (await t.throwsAsync(run, undefined, what)) as Error & { code: number; reason: string };
  t.is(error.code, 5, what);
  t.is(error.reason, 'disk-full', what);
}

test('server: on a full disk it refuses new data until there is room, but serves reads, renewals, releases and deletions', async (t) => {
  const setting = await start(t, 1);
  const { disk, server, client } = setting;
  // Deleting this many keys needs more log space than is already allocated.
  const keys = PREALLOCATE_BYTES / 64;
  await Promise.all(Array.from({ length: keys }, (_, key) => client.kv.put(`key-${key}`, 'x')));
  const held = await client.lock('held');
  // Wait until the request is queued. On a busy machine it could arrive when the disk is full, and be refused.
  const queued = Promise.withResolvers<void>();
  const waiting = client.lock('held', { onQueued: queued.resolve });
  await queued.promise;
  await fill(setting);
  await assertRefused(t, 'append', () => client.append('open', 'during\n'));
  await assertRefused(t, 'put', () => client.kv.put('key-0', 'y'));
  await assertRefused(t, 'cas', () => client.kv.cas('key-0', 'x', 'y'));
  await assertRefused(t, 'acquire', () => client.lock('another'));
  await assertRefused(t, 'create', () => client.logs.create('more'));
  t.regex(server.server.status().health, /^disk (nearly )?full/);
  t.is((await client.kv.get('key-0'))?.value, 'x');

  let renewals = 0;
  held.onRenewed(() => {
    renewals += 1;
  });
  await eventually(() => renewals >= 2, 'renewals continue');
  await held.release();
  const next = await waiting;
  t.true(next.token > held.token);
  await next.release();
  for (let key = 0; key < keys && server.storage.counters.noSpace === 0; key++) {
    // Another program takes what a snapshot has freed.
    const { freeBytes } = await disk.space();
    disk.capacityBytes -= freeBytes;
    await client.kv.delete(`key-${key}`);
  }
  t.true(server.storage.counters.noSpace > 0, 'the reserve was used');

  disk.capacityBytes += ROOM_BYTES;
  await eventually(() => server.storage.space === 'ok', 'the server notices that there is room');
  await client.append('open', 'after\n');
  const { records } = await client.read('open');
  t.deepEqual(
    records.map((record) => record.text),
    ['before\n', 'after\n'],
  );
});

test('server: when its reserve is used up, accepted writes wait for space and none is lost', async (t) => {
  const setting = await start(t, 2);
  const { disk, server, client } = setting;
  for (let key = 0; key < 20; key++) await client.kv.put(`key-${key}`, 'x');
  await fill(setting);
  // Any space that the reserve file releases is consumed immediately.
  disk.capacityBytes = 0;
  // Fewer than a session's window, so that the next request can still be sent.
  const deletions = Array.from({ length: 20 }, (_, key) => client.kv.delete(`key-${key}`));
  await eventually(() => server.storage.space === 'full', 'the reserve is used up');
  t.regex(server.server.status().health, /^disk full/);
  await assertRefused(t, 'put', () => client.kv.put('colour', 'red'));
  disk.capacityBytes = 2 * ROOM_BYTES;
  await Promise.all(deletions);
  await eventually(() => server.storage.space === 'ok', 'the server notices that there is room');
  await client.kv.put('colour', 'red');
  const { keys } = (await visibleState(client)) as { keys: Record<string, string> };
  t.deepEqual(keys, { colour: 'red' });
});

test('server: does not log every retry when the disk has no space for its files', async (t) => {
  const disk = new FaultyFileSystem();
  // Identity and log fit; the files of the logs do not.
  disk.capacityBytes = 3 * 4_096;
  const network = new MemoryNetwork({ clock: testClock, seed: 5 });
  const server = await startWholeServer({ disk, network, seed: 5, reserveBytes: RESERVE_BYTES });
  t.teardown(() => server.die());
  await eventually(() => server.storage.counters.noSpace > 6, 'the write is retried repeatedly');
  const said = server.logger.lines.filter(({ message }) => message.startsWith('disk space'));
  t.deepEqual(said.map(({ message }) => message).slice(-1), ['disk space is full']);
  t.true(said.length <= 3, `said ${said.length} times`);
  disk.capacityBytes = ROOM_BYTES;
  const client = connectWhole(network);
  t.teardown(() => client.close());
  await eventually(() => server.storage.space === 'ok', 'the server notices that there is room');
  await client.kv.put('colour', 'red');
});

test('server: restarts on a full disk with its records and locks', async (t) => {
  const setting = await start(t, 3);
  const { disk, network, server, client } = setting;
  const held = await client.lock('held', { ttlMs: 60_000 });
  await fill(setting);
  await assertRefused(t, 'append', () => client.append('open', 'during\n'));
  server.die();
  const after = disk.reboot();
  after.capacityBytes = disk.capacityBytes;
  const again = await startWholeServer({ disk: after, network, seed: 4, reserveBytes: RESERVE_BYTES });
  t.teardown(() => again.die());
  t.is((await client.read('open')).records[0]?.text, 'before\n');
  await assertRefused(t, 'append', () => client.append('open', 'during\n'));
  t.true(held.held);
  await held.release();
  after.capacityBytes = 2 * ROOM_BYTES;
  await eventually(() => again.storage.space === 'ok', 'the server notices that there is room');
  await client.append('open', 'after\n');
  t.is((await client.read('open')).count, 2);
});

for (const way of ['delete', 'trim'] as const) {
  test(`server: on a disk that its logs have filled, a ${way} frees space, and appends resume`, async (t) => {
    const disk = new FaultyFileSystem();
    disk.capacityBytes = ROOM_BYTES;
    const network = new MemoryNetwork({ clock: testClock, seed: 6 });
    const shape = { disk, network, reserveBytes: RESERVE_BYTES };
    const before = await startWholeServer({ ...shape, seed: 6, snapshotAfterEntries: 1 });
    const writer = connectWhole(network);
    await writer.logs.create('open');
    await writer.logs.create('large');
    for (let count = 0; count < 3; count++) await writer.append('large', Buffer.alloc(1_000_000, 1));
    await writer.close();
    // Get everything into a snapshot, as it would be on a server that has run for a long time.
    const { raft } = before.server.inside;
    await eventually(() => raft.log.snapshotIndex === raft.commitIndex, 'it is all in a snapshot');
    await before.stop();

    const server = await startWholeServer({ ...shape, seed: 7 });
    t.teardown(() => server.die());
    const client = connectWhole(network);
    t.teardown(() => client.close());
    // Open the session now, because a server with a full disk opens none.
    await client.append('open', 'before\n');
    await fill({ disk, network, server, client });
    await assertRefused(t, 'append', () => client.append('open', 'during\n'));
    if (way === 'delete') await client.logs.delete('large');
    else await client.logs.trim('large', 3);
    await eventually(() => server.storage.space === 'ok', 'there is room');
    await client.append('open', 'after\n');
  });
}
