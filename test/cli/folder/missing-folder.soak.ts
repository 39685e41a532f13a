// A node without --folder beside a service's save, and the exit code of a restore. sim/services has the outages.

import test from 'ava';
import { parseDescription, withValues } from '#service-manager/units/description.ts';
import { findUnstartableService } from '#service-manager/units/obstacles.ts';
import { connectTo, eventually, sharedServer, temporaryFolder } from '../../support/processes.ts';
import { elect, firstFolder, queued, shows } from './commands.ts';
import { writeFiles } from './support.ts';

const shared = sharedServer(test);
const remedies = (name: string): string => `--folder, or, .* bramble folder delete ${name}`;
const withoutFolder = (name: string, ...flags: string[]) =>
  shared().start([
    'elect',
    name,
    '--client-name',
    'bare',
    ...flags,
    '--',
    'sh',
    '-c',
    'echo started; exec sleep 600',
  ]);

test('a node without --folder is not ready, even as the only one, until the saves are deleted', async (t) => {
  const server = shared();
  const client = await connectTo(t, server);
  const unit = withValues(parseDescription({ template: 'failover', name: 'a' }, ''), { command: 'app' });
  t.is(await findUnstartableService(client, unit), null);
  const holder = elect(server, 'a', await firstFolder(t, server, 'a'), ['--client-name', 'pi1']);
  await holder.line(/^has first$/);
  await shows(server, 'a', /folder saved/);
  const bare = withoutFolder('a');
  await bare.errorLine(new RegExp(`^This node is not ready to take over: .*${remedies('a')}$`));
  t.is(await findUnstartableService(client, unit), null);

  holder.kill('SIGTERM');
  await holder.ended;
  await shows(server, 'a', new RegExp(`"failure".*bare is not ready: .*${remedies('a')}`));
  t.regex((await findUnstartableService(client, unit)) ?? '', new RegExp(remedies('a')));
  for (const job of [
    ['--wait', '0s', '--', 'echo', 'started'],
    ['--wait', '1s', '--value', 'v'],
  ]) {
    const { code, stdout, stderr } = await server.run(['elect', 'a', ...job]);
    t.deepEqual([code, `${stdout}`], [1, '']);
    t.regex(stderr, new RegExp(remedies('a')));
  }
  t.is(bare.stdout, '');

  const lock = await client.lock('a');
  const standby = elect(server, 'a', temporaryFolder(t), ['--client-name', 'pi2']);
  await eventually(async () => (await findUnstartableService(client, unit)) === null, 'a standby counts');
  standby.kill('SIGTERM');
  await standby.ended;
  await lock.release();

  t.like(await server.run(['folder', 'delete', 'a']), { code: 0 });
  await bare.line(/^started$/);
});

test('a standby without --folder leaves the queue once another node has made the first save', async (t) => {
  const server = shared();
  const client = await connectTo(t, server);
  const lock = await client.lock('b');
  const holder = elect(server, 'b', await firstFolder(t, server, 'b'));
  await queued(server, 'b');
  const bare = withoutFolder('b');
  const hasWaiters = async (count: number) => (await client.locks.find('b'))?.waiters.length === count;
  await eventually(() => hasWaiters(2), 'both wait');
  await lock.release();
  await holder.line(/^has first$/);
  await eventually(() => hasWaiters(0), 'it leaves the queue');
  t.is(bare.stdout, '');
  // Once the test has deleted its folder, the holder would retry its final save for a whole TTL.
  holder.kill('SIGTERM');
  await holder.ended;
});

test('a holder without --folder keeps running when a save appears, and status names both remedies', async (t) => {
  const server = shared();
  const client = await connectTo(t, server);
  const bare = withoutFolder('c');
  await bare.line(/^started$/);
  await elect(server, 'other', await firstFolder(t, server, 'other'), [], 'true').ended;
  await client.kv.put('_bramble/folders/c', (await client.kv.get('_bramble/folders/other'))!.value);
  await withoutFolder('c').errorLine(/^This node is not ready/);
  await shows(server, 'c', new RegExp(`"not saved".*"remedy":"[^"]*${remedies('c')}`));
  t.deepEqual([bare.hasEnded, bare.stderr], [false, '']);
});

test('folder restore exits with 6 if the service then fails, and with 0 if it starts or has no node', async (t) => {
  const server = shared();
  const folder = await firstFolder(t, server, 'd');
  const restore = (note: string) => {
    const version = temporaryFolder(t);
    writeFiles(version, { note });
    return server.run(['folder', 'restore', 'd', version, '--folder', folder]);
  };
  // Without a probe, a start succeeds after one second, and a busy machine may report the exit later than that.
  const holder = elect(
    server,
    'd',
    folder,
    ['--client-name', 'pi1', '--probe', `grep first ${folder}/note`],
    'grep first note || exit 3; exec sleep 600',
  );
  await holder.line(/^first$/);
  t.like(await restore('first again\n'), { code: 0 });
  const { code, stderr } = await restore('broken\n');
  t.regex(stderr, /^The files are restored, but "d" has not started .* failed on pi1, with exit code 3/m);
  t.is(code, 6);
  await holder.ended;
  t.like(await restore('first\n'), { code: 0 });

  withoutFolder('d');
  await shows(server, 'd', /bare is not ready/);
  const unready = await restore('first of all\n');
  t.regex(unready.stderr, /no node is ready to start it/);
  t.is(unready.code, 6);
});
