// The life cycle of `bramble elect` with real processes and folders. sim/services covers the combinations.

import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { lockFile } from '#core/storage/fs/flock.ts';
import { childrenOf } from '../../support/process-table.ts';
import {
  eventually,
  sharedServer,
  startServer,
  type Teardown,
  temporaryFolder,
} from '../../support/processes.ts';
import { elect, firstFolder, NOTES, queued, rowOf, shows } from '../folder/commands.ts';
import { readCopies, readFiles } from '../folder/support.ts';

const shared = sharedServer(test);
const as = (node: string): string[] => ['--client-name', node, '--ttl', '6s', '--grace', '2s'];

/** pi1 stops its service during an outage of the cluster. */
async function afterOutage(t: Teardown, flags: string[]) {
  const before = await startServer(t);
  const [one, two] = [await firstFolder(t, before, 'a'), temporaryFolder(t)];
  const holder = elect(before, 'a', one, as('pi1'));
  await holder.line(/^has first$/);
  const standby = elect(before, 'a', two, [...as('pi2'), ...flags]);
  await queued(before, 'a');
  await before.kill();
  await holder.ended;
  const server = await startServer(t, { dataDir: before.dataDir, listen: before.address });
  return { server, one, two, standby };
}

test('after a shared outage, the standby waits for the holder that could not save', async (t) => {
  const { server, one, standby } = await afterOutage(t, []);
  await shows(server, 'a', /"waiting".*pi2 waits for the last holder: pi1 may have newer files/);
  await elect(server, 'a', one, as('pi1')).line(/^has first -stopped$/);
  await shows(server, 'a', /"level":"ok".*"standbys":\["/);
  t.is(standby.stdout, '');
});

test('newer files that lose are reported, also while their node is off, until the owner removes them', async (t) => {
  const { server, one, two, standby } = await afterOutage(t, ['--holder-wait', '1s']);
  await standby.line(/^has first$/);
  await shows(server, 'a', /"newer files".*on pi1, which is away/);
  const late = elect(server, 'a', one, as('pi1'));
  await shows(server, 'a', new RegExp(`"newer files".*newer files in ${one} on pi1`));
  // The first attempt to move them fails, as when the holder drops the save that is being read.
  const obstacle = await lockFile(join(one, '.bramble/lock'));
  writeFileSync(join(two, 'other'), '');
  await late.errorLine(/Cannot move the newer files .* another bramble process/);
  if (obstacle.type === 'held') await obstacle.release();
  await shows(server, 'a', /\.bramble\/newer-1 on pi1/);
  late.kill('SIGTERM');
  await late.ended;
  await shows(server, 'a', /newer-1 on pi1.*bramble kv delete/);
  t.deepEqual(readCopies(one), { 'newer-1': { note: 'first\n-stopped\n' } });
  t.deepEqual(readFiles(one), { note: 'first\n', other: '' }, 'a health check may need the folder');
  rmSync(join(one, '.bramble'), { recursive: true });
  const resolved = elect(server, 'a', one, as('pi1'));
  await shows(server, 'a', /"level":"ok"/);
  standby.kill('SIGTERM');
  await resolved.line(/^has first -stopped$/);
});

test('what a service writes after its watcher has died is reported', async (t) => {
  const server = shared();
  const one = await firstFolder(t, server, 'b');
  const holder = elect(server, 'b', one, as('pi1'));
  await holder.line(/^has first$/);
  const standby = elect(server, 'b', temporaryFolder(t), as('pi2'));
  await queued(server, 'b');
  process.kill(childrenOf(holder.pid).find(({ command }) => command.includes('__watch'))!.pid, 'SIGKILL');
  await standby.line(/^has first$/);
  t.notRegex(standby.stderr, /last holder/);
  elect(server, 'b', one, as('pi1'));
  await shows(server, 'b', /"newer files"/);
});

test.serial('a service that outlasts its stop timeout is killed, reported and saved', async (t) => {
  const server = shared();
  const script = `trap 'echo -late >>note' TERM; echo ready; while :; do sleep 600 & wait; done`;
  const flags = ['--stop-timeout', '2s', '--save-interval', '1h'];
  const folder = await firstFolder(t, server, 'c');
  const holder = server.start(['elect', 'c', '--folder', folder, ...flags, '--', 'sh', '-c', script], {
    folder,
  });
  await holder.line(/^ready$/);
  holder.kill('SIGTERM');
  t.is((await holder.ended).code, 137);
  t.regex(holder.stderr, /^Warning: sh did not stop in time, so it was killed/m);
  await elect(server, 'c', temporaryFolder(t)).line(/^has first -late$/);
});

test.serial(
  'the service’s own signal and timeout apply when bramble moves it, and when it is stopped',
  async (t) => {
    const server = shared();
    const script = NOTES.replace('echo -stopped', 'date >busy; sleep 1; echo -stopped').replace(
      'TERM',
      'USR2',
    );
    const flags = (node: string) =>
      `--stop-signal usr2 --stop-timeout 1m --grace 50ms --prefer pi2 --prefer-after 0s --client-name ${node}`.split(
        ' ',
      );
    const first = elect(server, 'd', await firstFolder(t, server, 'd'), flags('pi1'), script);
    await first.line(/^has first$/);
    const second = elect(server, 'd', temporaryFolder(t), flags('pi2'), script);
    await second.line(/^has first -stopped$/);
    second.kill('SIGTERM');
    await first.line(/^has first -stopped -stopped$/);
    t.is((await second.ended).code, 0);
    t.notRegex(first.stderr, /Warning/);
  },
);

test('a standby that loses its program or its folder says so, returns by itself, and tries if it is the last', async (t) => {
  const server = shared();
  const [program, folder] = [join(temporaryFolder(t), 'service'), temporaryFolder(t)];
  const install = (shell: string) => writeFileSync(program, `#!${shell}\n`, { mode: 0o755 });
  install('/bin/sh');
  const holder = elect(server, 'e', await firstFolder(t, server, 'e'));
  await holder.line(/^has first$/);
  const standby = server.start(['elect', 'e', ...as('pi2'), '--folder', folder, '--', program]);
  await queued(server, 'e');
  rmSync(folder, { recursive: true });
  await shows(server, 'e', /"degraded".*"standbys":\[\].*pi2 is not ready: .* does not exist/);
  mkdirSync(folder);
  await shows(server, 'e', /"level":"ok".*"standbys":\["/);
  install('/no/such/shell');
  await shows(server, 'e', /pi2 is not ready: the interpreter/);
  holder.kill('SIGTERM');
  t.is((await standby.ended).code, 127);
});

test.serial(
  'a service that fails at each start is reported, and its unit backs off until it has recovered',
  async (t) => {
    const server = shared();
    const runtime = temporaryFolder(t);
    const environment = { BRAMBLE_UNIT: 'bramble-failover@f.service', RUNTIME_DIRECTORY: runtime };
    const args = (script: string) => ['elect', 'f', ...as('pi1'), '--', 'sh', '-c', script];
    for (let count = 0; count < 4; count++) t.like(await server.run(args('exit 3')), { code: 3, stderr: '' });
    t.like(await rowOf(server, 'f'), {
      level: 'failure',
      state: 'failing',
      problems: ['it has failed at 4 starts, last on pi1 with exit code 3'],
    });
    const unit = server.start(args('exit 3'), { environment });
    await unit.errorLine(/^State: backing-off, because .* exit code 3$/);
    unit.kill('SIGTERM');
    await unit.ended;
    const corrected = server.start(args('sleep 600'), { environment });
    await shows(server, 'f', /"level":"ok"/);
    t.deepEqual(corrected.stderr.match(/^State: .*/gm), ['State: starting', 'State: holding']);
    t.is(readFileSync(join(runtime, 'state'), 'utf8'), 'holding\n');
  },
);

test('in a unit with a folder, a daemon that goes into the background counts as failing', async (t) => {
  const server = shared();
  const args = ['elect', 'g', '--folder', await firstFolder(t, server, 'g'), '--', 'true'];
  await eventually(async () => {
    t.is((await server.run(args, { environment: { BRAMBLE_UNIT: 'bramble-failover@g.service' } })).code, 0);
    return /fails at its start.*exit code 0|"failing"/.test(JSON.stringify(await rowOf(server, 'g')));
  }, 'status reports it');
});
