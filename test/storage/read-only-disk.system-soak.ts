// An idle server on an ext4 file system that turns read-only after an error. Needs root, for the mount.

import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import test from 'ava';
import { startAgent } from '../support/agents.ts';
import { bramble, eventually, startServer, temporaryFolder } from '../support/processes.ts';

const run = (program: string, ...args: string[]): string =>
  execFileSync(program, args, { encoding: 'utf8' }).trim();

test('server: reports a disk that has turned read-only, without writing to find out', async (t) => {
  const image = join(temporaryFolder(t), 'card.img');
  const card = `${image}.mount`;
  mkdirSync(card);
  run('truncate', '--size=200M', image);
  run('/usr/sbin/mkfs.ext4', '-q', '-e', 'remount-ro', '-E', 'lazy_itable_init=0', image);
  run('mount', '-o', 'loop', image, card);
  t.teardown(() => void run('umount', '-l', card));
  const device = basename(run('findmnt', '-no', 'SOURCE', card));
  const dataDir = join(card, 'data');
  const server = await startServer(t, { dataDir });
  const agent = await startAgent(t, server);
  const metrics = async (): Promise<string> => (await agent.get('/metrics')).text();
  const status = async (): Promise<string> => (await server.run(['status'])).stdout.toString();
  const sectorsWritten = (): string | undefined => {
    run('sync', '--file-system', card);
    return readFileSync(`/sys/block/${device}/stat`, 'utf8').trim().split(/\s+/)[6];
  };
  const uptimeMs = async (): Promise<number> =>
    JSON.parse((await server.run(['status', '--json'])).stdout.toString()).servers[0].status.uptimeMs;
  t.notRegex(await status(), /read-only/);
  const [before, startMs] = [sectorsWritten(), await uptimeMs()];
  await eventually(async () => (await uptimeMs()) > startMs + 6_000, 'the server has checked its disk');
  t.is(sectorsWritten(), before);
  t.regex(await metrics(), /^bramble_disk_read_only.* 0$/m);

  writeFileSync(`/sys/fs/ext4/${device}/trigger_fs_error`, 'test');
  await eventually(async () => /: disk read-only/.test(await status()), 'status reports the disk');
  const environment = { BRAMBLE_DATA: dataDir, BRAMBLE_LISTEN: server.address, BRAMBLE_INSECURE: '1' };
  const doctor = (await bramble(t, ['doctor'], { environment })).stdout.toString();
  t.regex(doctor, /^wrong +writes: the disk is read-only.*\n.*reboot this node/m);
  t.notRegex(doctor, /as root|cannot lock/);

  await eventually(async () => /^bramble_disk_read_only.* 1$/m.test(await metrics()), 'the agent knows');
  await server.run(['kv', 'put', 'a', 'b', '--timeout', '1s']);
  t.is((await server.running.ended).code, 1, 'the server exits at its next write');
  await eventually(
    async () => /^bramble_server_up.* 0$/m.test(await metrics()),
    'the agent misses the server',
  );
  t.true((await agent.view()).nodes[0]?.isDiskReadOnly);

  // This agent has never seen the server run.
  agent.running.kill('SIGTERM');
  await agent.running.ended;
  const later = await startAgent(t, server);
  const isListed = async () =>
    (await later.view()).problems?.some(({ code }) => code === 'disk-read-only') === true;
  t.false(await isListed());
  const restart = await bramble(t, ['server'], { environment });
  t.regex(restart.stderr, /The disk is read-only or has failed/);
  await eventually(isListed, 'the server has told its agent why it cannot start');
});
