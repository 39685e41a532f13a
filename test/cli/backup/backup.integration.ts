// `bramble backup` and `bramble restore`, run as real processes.

import { execFileSync } from 'node:child_process';
import { existsSync, lstatSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import test from 'ava';
import { Cluster, type Member } from '../../support/cluster.ts';
import {
  bramble,
  connectTo,
  eventually,
  startBramble,
  startServer,
  temporaryFolder,
  WAIT_TIMEOUT_MS,
} from '../../support/processes.ts';

test('bramble backup, restore: restores all data into a new cluster, where no former lock holder can write', async (t) => {
  const server = await startServer(t);
  const client = await connectTo(t, server);
  await client.kv.put('colour', 'red');
  await client.logs.create('trimmed');
  for (let count = 0; count < 5; count++) await client.append('trimmed', `record ${count}\n`);
  await client.logs.trim('trimmed', 3);
  await client.logs.create('emptied');
  for (let count = 0; count < 2; count++) await client.append('emptied', 'x');
  await client.logs.trim('emptied', 2);
  const lock = await client.lock('files', { ttlMs: 60_000 });
  await client.append('file_7', Buffer.from([0, 255, 10]), { lock });
  await client.append('file_7', 'x'.repeat(300_000), { lock });

  const folder = temporaryFolder(t);
  const file = join(folder, 'copy');
  const backup = await server.run(['backup', file]);
  t.is(backup.code, 0, backup.stderr);
  t.regex(backup.stdout.toString(), /102 logs with 4 records/);
  t.is(statSync(file).mode & 0o777, 0o600);
  await server.kill();

  const data = join(folder, 'data');
  const listen = server.address;
  const restored = await bramble(t, ['restore', file, '--data', data, '--listen', listen]);
  t.is(restored.code, 0, restored.stderr);
  t.regex(
    restored.stdout.toString(),
    new RegExp(`^  bramble server --node n1 --listen ${listen} --data .* --key-file cluster.key$`, 'm'),
  );
  const again = await startServer(t, { dataDir: data, listen });
  t.deepEqual(readFileSync(join(data, 'files', 'file_7')).subarray(0, 4), Buffer.from([0, 255, 10, 120]));
  const reader = await connectTo(t, again);
  t.is((await reader.kv.get('colour'))?.value, 'red');
  const kept = await reader.read('trimmed', { from: 3 });
  t.deepEqual(
    kept.records.map((record) => [record.offset, record.text]),
    [
      [3, 'record 3\n'],
      [4, 'record 4\n'],
    ],
  );
  t.is((await reader.append('trimmed', 'record 5\n')).offset, 5);
  t.is((await reader.append('emptied', 'x')).offset, 2);
  const next = await reader.lock('files');
  t.true(next.token >= 2 ** 32, 'the lock is free, and tokens continue far higher');
  t.is((await reader.append('file_7', 'new\n', { lock: next })).offset, 2);
  await t.throwsAsync(() => client.append('file_7', 'from before\n', { lock }));

  const twice = await bramble(t, ['restore', file, '--data', data]);
  t.is(twice.code, 78);
  t.regex(twice.stderr, /^A server is running on/);
  const nowhere = await bramble(t, ['restore', file, '--data', `${data}2`, '--listen', '127.0.0.1:0']);
  t.is(nowhere.code, 78);
  t.regex(nowhere.stderr, /--listen is "127.0.0.1:0"/);
});

test('bramble backup --data: when two of three servers are lost, the third one’s data makes a new cluster', async (t) => {
  const cluster = await Cluster.start(t, 3);
  const [last, ...others] = cluster.members as [Member, ...Member[]];
  const client = await cluster.connect(WAIT_TIMEOUT_MS);
  await client.kv.put('colour', 'red');
  await client.logs.create('kept');
  for (const text of ['a', 'b', 'c']) await client.append('kept', text);
  await client.logs.trim('kept', 1);
  const lock = await client.lock('files');
  await client.append('file_7', 'x', { lock });
  // Two servers are enough to acknowledge a write, so the third may still lack it.
  const plain = join(last.dataDir, 'files', 'file_7');
  await eventually(
    () => existsSync(plain) && statSync(plain).size > 0,
    'the surviving server has all records',
  );
  for (const server of others) await cluster.kill(server);

  const folder = temporaryFolder(t);
  const copy = join(folder, 'copy');
  const backUp = ['backup', copy, '--data', last.dataDir];
  const running = await bramble(t, backUp);
  t.is(running.code, 1);
  t.regex(running.stderr, /a server is running on it; stop it first/);
  await cluster.kill(last);
  const look = () =>
    readdirSync(last.dataDir, { recursive: true })
      .map(String)
      .sort()
      .map((name) => [name, lstatSync(join(last.dataDir, name)).ctimeMs] as const)
      // The backup removes the lock file that a killed server leaves.
      .filter(([name]) => !name.startsWith('lock'));
  const before = look();
  const copied = await bramble(t, backUp);
  t.is(copied.code, 0, copied.stderr);
  t.regex(copied.stdout.toString(), /: 101 logs with 3 records, as of entry \d+ of term \d+\n/);
  t.deepEqual(look(), before);

  const data = join(folder, 'data');
  const environment = { BRAMBLE_INSECURE: '1' };
  const restored = await bramble(t, ['restore', copy, '--data', data], { environment });
  t.is(restored.code, 0, restored.stderr);
  t.regex(restored.stdout.toString(), / --insecure$/m);
  const again = await startServer(t, { dataDir: data });
  const reader = await connectTo(t, again);
  t.is((await reader.kv.get('colour'))?.value, 'red');
  t.deepEqual(
    (await reader.read('kept', { from: 1 })).records.map(({ text }) => text),
    ['b', 'c'],
  );
  t.is((await reader.append('kept', 'd')).offset, 3);
  const next = await reader.lock('files');
  t.true(next.token > lock.token);
  t.is((await reader.append('file_7', 'y', { lock: next })).offset, 1);

  const nothing = await bramble(t, ['backup', copy, '--data', folder]);
  t.is(nothing.code, 78);
  t.regex(nothing.stderr, /contains no cluster data/);
});

test('bramble restore: refuses a damaged, truncated or missing file, and says why', async (t) => {
  const server = await startServer(t);
  const folder = temporaryFolder(t);
  const file = join(folder, 'copy');
  t.is((await server.run(['backup', file])).code, 0);
  const whole = readFileSync(file);
  const flipped = Buffer.from(whole);
  flipped[400] = (flipped[400] as number) ^ 1;
  const cases = [
    ['flipped', flipped, /does not match its checksum/],
    ['cut', whole.subarray(0, -8), /is truncated/],
    ['other', Buffer.from('something else altogether'), /not a bramble backup/],
  ] as const;
  for (const [name, bytes, problem] of cases) {
    const path = join(folder, name);
    writeFileSync(path, bytes);
    const data = join(folder, `${name}-data`);
    const { code, stderr } = await bramble(t, ['restore', path, '--data', data]);
    t.is(code, 4, name);
    t.regex(stderr, problem);
    t.deepEqual(existsSync(data) ? readdirSync(data) : [], [], 'no partial restore is left');
  }
  const absent = join(folder, 'absent', 'copy');
  const unread = await bramble(t, ['restore', absent, '--data', join(folder, 'absent-data')]);
  t.deepEqual([unread.code, unread.stderr.startsWith('Cannot read ')], [2, true], unread.stderr);
  const unusable = await bramble(t, ['restore', file, '--data', join(file, 'data')]);
  t.deepEqual(
    [unusable.code, unusable.stderr.startsWith('Cannot restore into ')],
    [78, true],
    unusable.stderr,
  );
  const noFile = await bramble(t, ['restore', folder, '--data', join(folder, 'folder-data')]);
  t.deepEqual([noFile.code, noFile.stderr.startsWith('Cannot read ')], [2, true], noFile.stderr);
  const unwritten = await server.run(['backup', absent]);
  t.deepEqual([unwritten.code, unwritten.stderr.startsWith('Cannot write ')], [2, true], unwritten.stderr);
});

test('bramble server: refuses to start on the partial data of a killed restore', async (t) => {
  const server = await startServer(t);
  const folder = temporaryFolder(t);
  const file = join(folder, 'copy');
  t.is((await server.run(['backup', file])).code, 0);
  const whole = readFileSync(file);
  const pipe = join(folder, 'pipe');
  execFileSync('mkfifo', [pipe]);
  const data = join(folder, 'data');
  const restore = startBramble(t, ['restore', pipe, '--data', data]);
  // The test never writes the end of the backup.
  const writer = await open(pipe, 'w');
  t.teardown(() => writer.close());
  await writer.write(whole.subarray(0, whole.length - 8));
  await eventually(() => existsSync(join(data, 'files', 'file_0')), 'the restore has begun');
  restore.child.kill('SIGKILL');
  await restore.ended;
  const started = await bramble(t, ['server', '--insecure', '--data', data, '--listen', '127.0.0.1:0']);
  t.is(started.code, 78);
  t.regex(started.stderr, /contains a partial restore/);
});

test('bramble backup: leaves no partial file when a signal stops it', async (t) => {
  const folder = temporaryFolder(t);
  const unresponsive = ['--servers', '127.0.0.1:1', '--insecure', '--timeout', '1h'];
  const backup = startBramble(t, ['backup', join(folder, 'copy'), ...unresponsive]);
  await eventually(() => readdirSync(folder).length > 0, 'the backup has started');
  backup.child.kill('SIGTERM');
  t.is((await backup.ended).signal, 'SIGTERM');
  t.deepEqual(readdirSync(folder), []);
});
