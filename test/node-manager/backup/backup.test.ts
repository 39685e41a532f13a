// How `bramble backup` handles logs that change during the copy, and how `bramble restore` handles a forged file.

import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { BACKUP, RESTORE } from '#cli/commands/backup.ts';
import { utf8 } from '#core/base/bytes.ts';
import { crc32c } from '#core/base/crc32c.ts';
import { RefusedError } from '#core/base/errors.ts';
import { Machine } from '#core/state-machine/machine.ts';
import { encodeSnapshotPayload } from '#core/wire/peer-codec.ts';
import { encodeMachine } from '#core/wire/snapshot-codec.ts';
import { retryUntilComplete } from '#node-manager/backup/backup.ts';
import { writeBackup } from '#node-manager/backup/backup-file.ts';
import { runCli } from '../../cli/support.ts';

const trimmed = () => new RefusedError('Cannot read "queue"', 8, 'trimmed-away');

test('retryUntilComplete: restarts when a trim overtakes the backup, and fails with advice after ten attempts', async (t) => {
  let copies = 0;
  const problems: string[] = [];
  const overtaken = async (problem: string) => void problems.push(problem);
  const failing = (times: number) => async () => {
    if (++copies <= times) throw trimmed();
  };
  await retryUntilComplete(failing(3), overtaken);
  t.deepEqual([copies, problems.length], [4, 3]);
  copies = 0;
  await t.throwsAsync(retryUntilComplete(failing(100), overtaken), {
    name: 'CommandError',
    message: /The backup failed 10 times; retry/,
  });
  copies = 0;
  const other = new RefusedError('Cannot read "queue"', 4, 'damaged');
  await t.throwsAsync(
    retryUntilComplete(() => Promise.reject(other), overtaken),
    { is: other },
  );
});

test('restore: a log whose name is a path writes nothing outside of the data directory', async (t) => {
  const folder = await mkdtemp(join(tmpdir(), 'bramble-restore-'));
  t.teardown(() => rm(folder, { recursive: true }));
  const data = utf8('* * * * * somebody else’s command');
  for (const name of ['../../planted', '.hidden', 'a/b', '']) {
    const log = { id: 1, name, guard: null, start: 0, count: 1, bytes: data.length, chain: crc32c(data) };
    const machine = encodeMachine({ ...new Machine().image(), nextLog: 2, logs: [log] });
    const payload = { index: 1, term: 1, configuration: new Uint8Array(), machine, logs: [log] };
    await writeBackup(join(folder, 'crafted'), async (block) => {
      await block(encodeSnapshotPayload(payload));
      await block(data);
    });
    const words = ['restore', 'crafted', '--data', 'data', '--listen', '127.0.0.1:7700'];
    const { exit, stderr } = await runCli(words, { commands: [RESTORE], folder });
    t.is(exit, 4);
    t.regex(stderr, /Cannot restore .*: .* is not a valid log name/);
    t.deepEqual(await readdir(folder), ['crafted', 'data']);
  }
});

test('restore: shows progress on a terminal, but not in a pipe', async (t) => {
  const folder = await mkdtemp(join(tmpdir(), 'bramble-restore-'));
  t.teardown(() => rm(folder, { recursive: true }));
  const data = new Uint8Array(1_048_576).fill(7);
  const [bytes, chain] = [2 * data.length, crc32c(data, crc32c(data))];
  const log = { id: 1, name: 'large', guard: null, start: 0, count: 2, bytes, chain };
  const machine = encodeMachine({ ...new Machine().image(), nextLog: 2, logs: [log] });
  const payload = { index: 1, term: 1, configuration: new Uint8Array(), machine, logs: [log] };
  await writeBackup(join(folder, 'copy'), async (block) => {
    for (const part of [encodeSnapshotPayload(payload), data, data]) await block(part);
  });
  for (const isTerminal of [true, false]) {
    const words = ['restore', 'copy', '--data', `${isTerminal}`, '--listen', '127.0.0.1:7700'];
    const { exit, stderr } = await runCli(words, { commands: [RESTORE], folder, isTerminal });
    t.is(exit, 0, stderr);
    if (isTerminal) t.regex(stderr, /^Restored 1 MiB\r.*Restored 2 MiB\r/);
    else t.is(stderr, '');
  }
});

test('backup: refuses - as the target, because a pipe would silently receive nothing', async (t) => {
  const { exit, stderr } = await runCli(['backup', '-', '--insecure'], { commands: [BACKUP] });
  t.is(exit, 2);
  t.regex(stderr, /pass a file name/);
});

test('writeBackup: replaces a backup or an empty file, and leaves any other file alone', async (t) => {
  const folder = await mkdtemp(join(tmpdir(), 'bramble-backup-'));
  t.teardown(() => rm(folder, { recursive: true }));
  const path = join(folder, 'copy');
  const write = (text: string) => writeBackup(path, (block) => block(utf8(text)));
  await writeFile(path, '');
  await write('first');
  for (const leftover of ['', 'bramble backup 1\npartial', '\0'.repeat(100)]) {
    await writeFile(`${path}.new`, leftover);
    await write('second');
  }
  t.regex(await readFile(path, 'utf8'), /second/);
  t.deepEqual(await readdir(folder), ['copy']);
  for (const file of [`${path}.new`, path]) {
    await writeFile(file, 'bramble-key');
    await t.throwsAsync(write('third'), { message: /exists and is not a bramble backup/ });
    t.is(await readFile(file, 'utf8'), 'bramble-key');
    await rm(file);
  }
});

test('restore: its help names no flag that it lacks', async (t) => {
  const { stdout } = await runCli(['restore', '--help'], { commands: [RESTORE] });
  t.regex(stdout, /--node/);
  t.notRegex(stdout, /--peers/);
});
