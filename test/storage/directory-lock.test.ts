import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { lstat, readdir, readlink, symlink, writeFile } from 'node:fs/promises';
import test, { type ExecutionContext } from 'ava';
import { DirectoryInUseError } from '#core/storage/directory/directory-lock.ts';
import { processStart } from '#core/storage/directory/process-start.ts';
import type { FileSystem } from '#core/storage/fs/file-system.ts';
import { lockFile } from '#core/storage/fs/flock.ts';
import { realFileSystem } from '#core/storage/fs/real-file-system.ts';
import { DamageError } from '#core/storage/interface.ts';
import { FaultyFileSystem } from '../support/faulty-file-system.ts';
import { temporaryFolder } from '../support/processes.ts';
import { abandonedClock, openTest, TestLogger } from '../support/storage-kit.ts';

test('openStorage: a directory that is open is refused, naming the process, and is free after close', async (t) => {
  const directory = temporaryFolder(t);
  const first = await openTest(directory);
  const error = await t.throwsAsync(openTest(directory), { instanceOf: DirectoryInUseError });
  t.is(error?.processId, process.pid);
  t.regex(error?.message ?? '', new RegExp(`process ${process.pid} has it open`));
  await first.close();
  await (await openTest(directory)).close();
  t.false((await readdir(directory)).includes('lock'));
});

test('openStorage: when many callers open one directory at once, exactly one succeeds', async (t) => {
  const directory = temporaryFolder(t);
  const outcomes = await Promise.allSettled(Array.from({ length: 8 }, () => openTest(directory)));
  const opened = outcomes.filter((outcome) => outcome.status === 'fulfilled');
  t.is(opened.length, 1);
  for (const outcome of outcomes) {
    if (outcome.status === 'rejected') t.true(outcome.reason instanceof DirectoryInUseError);
  }
  await opened[0]?.value.close();
});

test('openStorage: takes over a lock left by a dead process, by an earlier process with the same id, or before a reboot', async (t) => {
  const directory = temporaryFolder(t);
  for (const owner of [
    '4194305 1@x',
    `${process.pid} 1@x`,
    `${process.pid} `,
    '1',
    'nonsense',
    '99999999999 x',
  ]) {
    await symlink(owner, `${directory}/lock`);
    const storage = await openTest(directory);
    t.regex(await readlink(`${directory}/lock`), new RegExp(`^${process.pid} `), owner);
    await storage.close();
  }
});

test('openStorage: after a kill the next start takes over at once', async (t) => {
  const fileSystem = new FaultyFileSystem();
  await openTest('/data', { fileSystem, clock: abandonedClock });
  await t.throwsAsync(openTest('/data', { fileSystem }), { instanceOf: DirectoryInUseError });
  await (await openTest('/data', { fileSystem: fileSystem.reboot() })).close();
});

test('openStorage: after damage was found the directory is not left locked', async (t) => {
  const fileSystem = new FaultyFileSystem();
  await (await openTest('/data', { fileSystem })).close();
  const identity = fileSystem.get('/data/identity');
  fileSystem.put('/data/identity', Buffer.from('bramble storage 1 00 00\n'));
  for (let round = 0; round < 2; round++) {
    const error = await t.throwsAsync(openTest('/data', { fileSystem }), { instanceOf: DamageError });
    t.is(error?.file, 'identity');
  }
  fileSystem.put('/data/identity', identity);
  await (await openTest('/data', { fileSystem })).close();
});

/** Starts another process that locks a file until it is killed. */
async function lockElsewhere(t: ExecutionContext, path: string): Promise<() => Promise<void>> {
  await writeFile(path, '');
  const withFlock = 'exec 3<>"$0" && flock -x 3 && echo locked && exec sleep 1000';
  // macOS has no flock command. 0x20 is its O_EXLOCK.
  const atOpen = `fs.openSync(process.argv[1], 0x20); console.log('locked'); setTimeout(() => {}, 1e6)`;
  const [program, flag, script] =
    process.platform === 'darwin' ? [process.execPath, '-e', atOpen] : ['sh', '-c', withFlock];
  const holder = spawn(program, [flag, script, path], { stdio: ['ignore', 'pipe', 'ignore'] });
  const kill = async (): Promise<void> => {
    if (holder.exitCode !== null || holder.signalCode !== null) return;
    const ended = once(holder, 'exit');
    holder.kill('SIGKILL');
    await ended;
  };
  t.teardown(kill);
  await once(holder.stdout, 'data');
  return kill;
}

test('openStorage: leaves a directory untouched while a process in another container has it open, and opens it after a kill', async (t) => {
  const directory = temporaryFolder(t);
  await (await openTest(directory)).close();
  const kill = await lockElsewhere(t, `${directory}/locked`);
  // This is how the other container's process id looks to this process.
  await symlink('4194305 1@x', `${directory}/lock`);
  const look = async () => {
    const names = await readdir(directory, { recursive: true });
    return Promise.all(names.map(async (name) => [name, (await lstat(`${directory}/${name}`)).ctimeMs]));
  };
  const before = await look();
  const error = await t.throwsAsync(openTest(directory), { instanceOf: DirectoryInUseError });
  t.is(error?.processId, null);
  t.regex(error?.message ?? '', /^Cannot open .*: another process has it open/);
  t.deepEqual(await look(), before);
  await kill();
  await (await openTest(directory)).close();
  t.false((await readdir(directory)).some((name) => name.startsWith('lock')));
});

test('lockFile: when the holder releases the lock, at most one of the competing callers gets it', async (t) => {
  const path = `${temporaryFolder(t)}/locked`;
  const first = await lockFile(path);
  t.is(first.type, 'held');
  t.is((await lockFile(path)).type, 'taken');
  const waiting = Promise.all(Array.from({ length: 8 }, () => lockFile(path)));
  if (first.type === 'held') await first.release();
  const held = (await waiting).filter(({ type }) => type === 'held');
  t.true(held.length <= 1, 'at most one competitor gets the released lock');
  for (const lock of held) if (lock.type === 'held') await lock.release();
  t.is((await lockFile(path)).type, 'held');
});

test('lockFile: reports why it cannot create the file', async (t) => {
  const lock = await lockFile(`${temporaryFolder(t)}/absent/locked`);
  t.is(lock.type, 'impossible');
  t.regex(lock.type === 'impossible' ? lock.problem : '', /ENOENT/);
});

test('openStorage: if the kernel cannot lock files, it relies on the lock link alone and warns', async (t) => {
  const directory = temporaryFolder(t);
  const lock: FileSystem['lock'] = async () => ({ type: 'impossible', problem: 'No locks available' });
  const logger = new TestLogger();
  const storage = await openTest(directory, { fileSystem: { ...realFileSystem, lock }, logger });
  t.true(logger.has('the kernel cannot lock'));
  t.regex(await readlink(`${directory}/lock`), new RegExp(`^${process.pid} `));
  await t.throwsAsync(openTest(directory), { instanceOf: DirectoryInUseError });
  await storage.close();
});

test('openStorage: respects a lock link to a process that /proc hides, unless the machine has rebooted since', async (t) => {
  const directory = temporaryFolder(t);
  const processStart = async (id: number) => (id === 77 ? '?@now' : realFileSystem.processStart(id));
  const fileSystem = { ...realFileSystem, processStart };
  await symlink('77 123@now', `${directory}/lock`);
  const error = await t.throwsAsync(openTest(directory, { fileSystem }), { instanceOf: DirectoryInUseError });
  t.regex(error?.message ?? '', /process 77 has it open.* remove .*\/lock\.$/);
  t.deepEqual(await readdir(directory), ['lock']);
  await symlink('77 123@before', `${directory}/other`);
  await realFileSystem.rename(`${directory}/other`, `${directory}/lock`);
  await (await openTest(directory, { fileSystem })).close();
});

test('openStorage: on a Mac, a process that reuses the id of a dead owner does not block the directory', async (t) => {
  const directory = temporaryFolder(t);
  const starts = new Map([
    [77, 'alive Thu Dec 24 17:12:01 2026'],
    [realFileSystem.processId, 'alive Thu Dec 24 18:00:00 2026'],
  ]);
  const processStart = async (id: number) => starts.get(id) ?? null;
  const fileSystem = { ...realFileSystem, processStart };
  await symlink('77 alive', `${directory}/lock`);
  await symlink('77 alive Thu Dec 24 17:12:01 2026', `${directory}/lock-0`);
  const taken = await t.throwsAsync(openTest(directory, { fileSystem }), { instanceOf: DirectoryInUseError });
  t.is(taken?.processId, 77);
  starts.set(77, 'alive Thu Dec 24 17:55:00 2026');
  const storage = await openTest(directory, { fileSystem });
  // Any other word would mean a dead process.
  t.is(await readlink(`${directory}/lock`), `${process.pid} alive`);
  await t.throwsAsync(openTest(directory, { fileSystem }), {
    message: new RegExp(`process ${process.pid} has`),
  });
  await storage.close();
  t.false((await readdir(directory)).some((name) => name.startsWith('lock')));
  // Without `lock-0`, the link gives only the process id.
  await symlink('77 alive', `${directory}/lock`);
  const unknown = await t.throwsAsync(openTest(directory, { fileSystem }), {
    instanceOf: DirectoryInUseError,
  });
  t.regex(unknown?.message ?? '', /If process 77 is neither a server nor an agent, remove .*\/lock\.$/);
  starts.delete(77);
  await (await openTest(directory, { fileSystem })).close();
});

test('processStart: `ps` reports the start time of a process as the same string each time', async (t) => {
  const platform = Object.getOwnPropertyDescriptor(process, 'platform') as PropertyDescriptor;
  t.teardown(() => Object.defineProperty(process, 'platform', platform));
  Object.defineProperty(process, 'platform', { ...platform, value: 'darwin' });
  const start = await processStart(process.pid);
  t.regex(start ?? '', /^alive [A-Z][a-z]{2} [A-Z][a-z]{2} \d+ \d\d:\d\d:\d\d \d{4}$/);
  t.is(await processStart(4_194_305), null);
});
