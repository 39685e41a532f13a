// A whole server whose disk fills up, by injected ENOSPC. On a real file system: test/storage/full-disk.system-soak.ts.

import test, { type ExecutionContext } from 'ava';
import { PREALLOCATE_BYTES } from '#core/base/limits.ts';
import { visibleState, type WholeServer, withWholeServer } from '../support/whole-server.ts';

/** A restart frees the WAL's preallocated zeros. That alone must not count as enough free space. */
const RESERVE_BYTES = 2 * PREALLOCATE_BYTES;
const ROOM_BYTES = 8 * 1_048_576;

const SMALL_DISK = { reserveBytes: RESERVE_BYTES, capacityBytes: ROOM_BYTES };
const EAGER_SNAPSHOTS = { ...SMALL_DISK, snapshotAfterEntries: 1 };

/** Runs `scenario` once the log `open` has a record. */
function withRecord(scenario: (setting: WholeServer) => Promise<void>): Promise<void> {
  return withWholeServer(async (setting) => {
    await setting.client.logs.create('open');
    await setting.client.append('open', 'before\n');
    await scenario(setting);
  }, SMALL_DISK);
}

/** Fills the disk so that no further block fits. */
async function fill({ disk, server, until }: WholeServer): Promise<void> {
  const { freeBytes } = await disk.space();
  disk.capacityBytes -= freeBytes;
  await until(() => server.storage!.space !== 'ok');
}

async function assertRefused(t: ExecutionContext, what: string, run: () => Promise<unknown>): Promise<void> {
  const error = (await t.throwsAsync(run, undefined, what)) as Error & { code: number; reason: string };
  t.is(error.code, 5, what);
  t.is(error.reason, 'disk-full', what);
}

test('server: on a full disk it refuses new data until there is room, but serves reads, renewals, releases and deletions', (t) =>
  withRecord(async (setting) => {
    const { disk, server, client, until } = setting;
    // Deleting this many keys needs more log space than is already allocated.
    const keys = PREALLOCATE_BYTES / 64;
    await Promise.all(Array.from({ length: keys }, (_, key) => client.kv.put(`key-${key}`, 'x')));
    const held = await client.lock('held');
    const queued = Promise.withResolvers<void>();
    const waiting = client.lock('held', { onQueued: queued.resolve });
    await queued.promise;
    await fill(setting);
    await assertRefused(t, 'append', () => client.append('open', 'during\n'));
    await assertRefused(t, 'put', () => client.kv.put('key-0', 'y'));
    await assertRefused(t, 'cas', () => client.kv.cas('key-0', 'x', 'y'));
    await (await client.lock('another')).release();
    await assertRefused(t, 'create', () => client.logs.create('more'));
    t.regex(server.server!.status().health, /^disk (nearly )?full/);
    t.is((await client.kv.get('key-0'))?.value, 'x');

    let renewals = 0;
    held.onRenewed(() => {
      renewals += 1;
    });
    await until(() => renewals >= 2);
    await held.release();
    const next = await waiting;
    t.true(next.token > held.token);
    await next.release();
    for (let key = 0; key < keys && server.storage!.counters.noSpace === 0; key++) {
      // Another program takes what a snapshot has freed.
      const { freeBytes } = await disk.space();
      disk.capacityBytes -= freeBytes;
      await client.kv.delete(`key-${key}`);
    }
    t.true(server.storage!.counters.noSpace > 0, 'the reserve was used');

    disk.capacityBytes += ROOM_BYTES;
    await until(() => server.storage!.space === 'ok');
    await client.append('open', 'after\n');
    const { records } = await client.read('open');
    t.deepEqual(
      records.map((record) => record.text),
      ['before\n', 'after\n'],
    );
  }));

test('server: when its reserve is used up, accepted writes wait for space and none is lost', (t) =>
  withRecord(async (setting) => {
    const { disk, server, client, until } = setting;
    for (let key = 0; key < 20; key++) await client.kv.put(`key-${key}`, 'x');
    await fill(setting);
    // Any space that the reserve file releases is consumed immediately.
    disk.capacityBytes = 0;
    // Fewer than a session's window, so that the next request can still be sent.
    const deletions = Array.from({ length: 20 }, (_, key) => client.kv.delete(`key-${key}`));
    await until(() => server.storage!.space === 'full');
    t.regex(server.server!.status().health, /^disk full/);
    await assertRefused(t, 'put', () => client.kv.put('colour', 'red'));
    disk.capacityBytes = 2 * ROOM_BYTES;
    await Promise.all(deletions);
    await until(() => server.storage!.space === 'ok');
    await client.kv.put('colour', 'red');
    const { keys } = (await visibleState(client)) as { keys: Record<string, string> };
    t.deepEqual(keys, { colour: 'red' });
  }));

test('server: does not log every retry when the disk has no space for its files', async (t) => {
  // Identity and log fit; the files of the logs do not.
  const settings = { ...SMALL_DISK, capacityBytes: 3 * 4_096 };
  await withWholeServer(async ({ disk, server, client, until, logged }) => {
    await until(() => server.storage && server.storage.counters.noSpace > 6);
    const said = logged.filter((line) => line.startsWith('n1: disk space'));
    t.regex(said.at(-1)!, /disk space is full/);
    t.true(said.length <= 3, `said ${said.length} times`);
    disk.capacityBytes = ROOM_BYTES;
    await until(() => server.storage!.space === 'ok');
    await client.kv.put('colour', 'red');
  }, settings);
});

test('server: restarts on a full disk with its records and locks', (t) =>
  withRecord(async (setting) => {
    const { disk, server, client, until } = setting;
    const held = await client.lock('held', { ttlMs: 60_000 });
    await fill(setting);
    await assertRefused(t, 'append', () => client.append('open', 'during\n'));
    const after = disk.reboot();
    after.capacityBytes = disk.capacityBytes;
    await setting.restart(after);
    t.is((await client.read('open')).records[0]?.text, 'before\n');
    await assertRefused(t, 'append', () => client.append('open', 'during\n'));
    t.true(held.held);
    await held.release();
    after.capacityBytes = 2 * ROOM_BYTES;
    await until(() => server.storage!.space === 'ok');
    await client.append('open', 'after\n');
    t.is((await client.read('open')).count, 2);
  }));

for (const way of ['delete', 'trim'] as const) {
  test(`server: on a disk that its logs have filled, a ${way} frees space, and appends resume`, async (t) => {
    await withWholeServer(async (setting) => {
      const { disk, server, client, b: writer, until } = setting;
      await writer.logs.create('open');
      await writer.logs.create('large');
      for (let count = 0; count < 3; count++) await writer.append('large', Buffer.alloc(1_000_000, 1));
      await writer.close();
      // Get everything into a snapshot, as it would be on a server that has run for a long time.
      const raft = server.raft!;
      await until(() => raft.log.snapshotIndex === raft.commitIndex);
      server.stop();
      await until(() => !server.isUp);
      server.snapshotAfterEntries = 100_000;
      await setting.restart(disk);
      // Open the session now, because a server with a full disk opens none.
      await client.append('open', 'before\n');
      await fill(setting);
      await assertRefused(t, 'append', () => client.append('open', 'during\n'));
      if (way === 'delete') await client.logs.delete('large');
      else await client.logs.trim('large', 3);
      await until(() => server.storage!.space === 'ok');
      await client.append('open', 'after\n');
    }, EAGER_SNAPSHOTS);
  });
}
