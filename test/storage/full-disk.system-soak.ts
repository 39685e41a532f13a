// A real server on a small file system that another program fills up. Needs root, for the mount.

import { execFileSync } from 'node:child_process';
import { closeSync, mkdirSync, openSync, readdirSync, rmSync, statSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { connect } from '#core/index.ts';
import {
  bramble,
  connectTo,
  eventually,
  startServer,
  type TestServer,
  temporaryFolder,
} from '../support/processes.ts';

/** The reserve file takes a sixteenth of the disk. The disk counts as low when less than that is free. */
const SIZE = '24m';

/** A dedicated tmpfs, unmounted after the test. */
function mountSmall(t: ExecutionContext): string {
  const folder = join(temporaryFolder(t), 'disk');
  mkdirSync(folder);
  execFileSync('mount', ['-t', 'tmpfs', '-o', `size=${SIZE}`, 'bramble-test', folder]);
  // Teardowns run in reverse, so the server is gone by then. The unmount is lazy, in case the folder is in use.
  t.teardown(() => void execFileSync('umount', ['-l', folder]));
  return folder;
}

/** Writes another file that takes every byte that is left. */
function fill(folder: string): void {
  const descriptor = openSync(join(folder, 'filler'), 'a');
  try {
    for (const size of [1_048_576, 4_096, 1]) {
      try {
        for (;;) writeSync(descriptor, Buffer.alloc(size, 1));
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== 'ENOSPC') throw error;
      }
    }
  } finally {
    closeSync(descriptor);
  }
}

function makeRoom(folder: string): void {
  rmSync(join(folder, 'filler'));
}

async function untilRefused(server: TestServer): Promise<void> {
  await eventually(async () => {
    const { code } = await server.run(['append', 'open', 'x']);
    return code === 4;
  }, 'an append is refused');
}

async function metric(server: TestServer, name: string): Promise<number> {
  await using client = await connect({ servers: [server.address], insecure: true });
  const { servers } = await client.status();
  return servers[0]?.status?.metrics.find((one) => one.name === name)?.value ?? 0;
}

test('server: on a full disk it refuses new data with code 5, still renews and releases, and recovers when there is room', async (t) => {
  t.timeout(300_000);
  const folder = mountSmall(t);
  const dataDir = join(folder, 'data');
  const server = await startServer(t, { dataDir });
  const client = await connectTo(t, server, { timeoutMs: 60_000 });
  await client.logs.create('open');
  await client.append('open', 'before\n');
  await client.kv.put('colour', 'red');
  const keys = Array.from({ length: 1_500 }, (_, key) => `key-${key}`.padEnd(64, '-'));
  await Promise.all(keys.map((key) => client.kv.put(key, 'x')));
  // Long enough for a busy machine to renew it in time.
  const held = await client.lock('held', { ttlMs: 6_000 });
  const queued = Promise.withResolvers<void>();
  const waiting = client.lock('held', { onQueued: queued.resolve });
  await queued.promise;
  const reserveBytes = () => statSync(join(dataDir, 'reserve')).size;
  const wholeReserveBytes = reserveBytes();

  fill(folder);
  await untilRefused(server);
  const since = client.clock.now();
  for (const args of [
    ['append', 'open', 'during'],
    ['kv', 'put', 'colour', 'blue'],
  ]) {
    const { code, stderr } = await server.run(args);
    t.is(code, 4, `${args.join(' ')}: ${stderr}`);
    t.regex(stderr, /code 5/, args.join(' '));
    t.regex(stderr, /disk-full/, args.join(' '));
  }
  for (const refused of [() => client.append('open', 'during\n'), () => client.kv.put('colour', 'blue')]) {
    const error = (await t.throwsAsync(refused)) as Error & { code: number; reason: string };
    t.is(error.code, 5);
    t.is(error.reason, 'disk-full');
  }
  t.is((await client.kv.get('colour'))?.value, 'red', 'reads continue');
  t.is((await server.run(['elect', 'another', '--value', 'here', '--', 'true'])).code, 0, 'so do takeovers');
  const status = await server.run(['status']);
  t.regex(status.stdout.toString() + status.stderr, /disk (nearly )?full/);

  await eventually(() => client.clock.now() > since + 3 * held.ttlMs, 'three leases pass');
  t.true(held.held, 'renewals continue');
  await held.release();
  const next = await waiting;
  t.true(next.token > held.token, 'a release succeeds and the waiter gets the lock');
  await next.release();
  // Far more than the WAL has preallocated, so the reserve file must shrink.
  const bytesBeforeDeletes = reserveBytes();
  await Promise.all(keys.map((key) => client.kv.delete(key)));
  t.true((await metric(server, 'no_space')) > 0, 'writes hit the full disk');
  t.true(reserveBytes() < bytesBeforeDeletes, 'the reserve file has shrunk');

  makeRoom(folder);
  await eventually(async () => {
    const { code } = await server.run(['append', 'open', 'after']);
    return code === 0;
  }, 'appends resume');
  const { records } = await client.read('open');
  const texts = records.map((record) => record.text);
  t.is(texts[0], 'before\n');
  t.is(texts.at(-1), 'after');
  t.false(texts.includes('during') || texts.includes('during\n'), 'nothing that was refused is there');
  await eventually(() => reserveBytes() === wholeReserveBytes, 'the reserve file is refilled');
  t.false(server.running.hasEnded);
});

test('server: after a kill on a full disk it starts again with its records and locks', async (t) => {
  t.timeout(300_000);
  const folder = mountSmall(t);
  const dataDir = join(folder, 'data');
  const first = await startServer(t, { dataDir });
  const client = await connectTo(t, first);
  await client.logs.create('open');
  await client.append('open', 'before\n');
  const held = await client.lock('held', { ttlMs: 60_000 });
  fill(folder);
  await untilRefused(first);
  await first.kill();
  // Also fill any space that the dead server gave back.
  fill(folder);
  const last = await startServer(t, { dataDir, listen: first.address });
  t.is((await client.read('open')).records[0]?.text, 'before\n');
  t.true(held.held, 'its locks are as they were');
  await held.release();
  const refused = await last.run(['append', 'open', 'during']);
  t.is(refused.code, 4, refused.stderr);
  last.running.kill('SIGTERM');
  t.is((await last.running.ended).code, 0, 'a clean stop while it is full');
  fill(folder);
  const full = await startServer(t, { dataDir, listen: first.address });
  makeRoom(folder);
  await eventually(async () => (await full.run(['append', 'open', 'after'])).code === 0, 'appends resume');
  t.deepEqual(
    (await client.read('open')).records.map((record) => record.text),
    ['before\n', 'after'],
  );
});

test('server: does not start on a disk that is full from the beginning, and reports why', async (t) => {
  const folder = mountSmall(t);
  fill(folder);
  const args = ['server', '--insecure', '--listen', '127.0.0.1:0', '--data', join(folder, 'data')];
  const { code, stderr } = await bramble(t, args);
  t.not(code, 0);
  t.regex(stderr, /ENOSPC|no space/i);
});

test('bramble backup, restore: if the disk is too small, they report it, exit, and leave no files behind', async (t) => {
  t.timeout(300_000);
  const folder = mountSmall(t);
  const server = await startServer(t);
  const client = await connectTo(t, server, { timeoutMs: 60_000 });
  await client.logs.create('large');
  for (let count = 0; count < 30; count++) await client.append('large', Buffer.alloc(1_000_000, count + 1));
  const backup = await server.run(['backup', join(folder, 'copy')]);
  t.deepEqual([backup.code, /^Cannot write .*copy: ENOSPC/.test(backup.stderr)], [4, true], backup.stderr);
  t.deepEqual(readdirSync(folder), []);

  const copy = join(temporaryFolder(t), 'copy');
  t.is((await server.run(['backup', copy])).code, 0);
  const data = join(folder, 'data');
  const restored = await bramble(t, ['restore', copy, '--data', data]);
  t.deepEqual([restored.code, /Cannot restore into .*: the disk is full/.test(restored.stderr)], [4, true]);
  t.deepEqual(readdirSync(data), []);
});
