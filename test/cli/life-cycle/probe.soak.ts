// `bramble elect --probe` with real processes. sim/services covers the combinations.

import { mkdirSync, readFileSync, renameSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { sharedServer, temporaryFolder } from '../../support/processes.ts';
import { previousRelease } from '../../support/releases.ts';
import { elect, firstFolder, queued, rowOf, shows } from '../folder/commands.ts';

const shared = sharedServer(test);
const probing = (node: string, probe: string): string[] => [
  ...['--client-name', node, '--ttl', '30s'],
  ...['--probe', probe, '--probe-interval', '300ms', '--probe-timeout', '1m'],
];

test.serial('only the holder probes, and a service that stops responding moves with its files', async (t) => {
  const server = shared();
  const [answers, asked] = [join(temporaryFolder(t), 'answers'), join(temporaryFolder(t), 'asked')];
  const flags = (node: string) => probing(node, `echo ${node} >>${asked}; grep -q ${node} ${answers}`);
  const first = elect(server, 'a', await firstFolder(t, server, 'a'), flags('pi1'));
  await first.line(/^has first$/);
  const second = elect(server, 'a', temporaryFolder(t), flags('pi2'));
  await shows(server, 'a', /"state":"starting".*"standbys":\[".*the probe has not passed yet/);
  writeFileSync(answers, 'pi1');
  await shows(server, 'a', /"state":"ok"/);
  t.notRegex(readFileSync(asked, 'utf8'), /pi2/);
  writeFileSync(answers, 'pi2');
  await second.line(/^has first -stopped$/);
  await queued(server, 'a');
  const move = server.start(['move', 'a', 'pi1']);
  await move.errorLine(/^Waiting for its start on .*: the probe has not passed yet/);
  writeFileSync(answers, 'pi1');
  t.is((await move.ended).code, 0);
  for (const candidate of [second, first]) {
    candidate.kill('SIGTERM');
    await candidate.ended;
  }
});

test.serial(
  'a wrong probe is tried once on each node that has it, and the previous release shows that and takes over',
  async (t) => {
    const server = shared();
    const { entry } = await previousRelease();
    const command = ['--', 'sh', '-c', 'echo started; exec sleep 600'];
    const start = (node: string) =>
      server.start([
        'elect',
        'b',
        ...probing(node, 'echo secret; exit 9'),
        '--probe-start-timeout',
        '1s',
        ...command,
      ]);
    const first = start('pi1');
    await first.errorLine(/At the last attempt, the probe exited with 9: secret/);
    const second = start('pi2');
    await second.errorLine(/^The service stays running/);
    const old = server.start(['elect', 'b', '--client-name', 'pi3', ...command], { entry });
    await shows(server, 'b', /"failure","state":"probe failing".*"standbys":\["[^"]+","/);
    const status = String((await server.run(['status', '--json'], { entry })).stdout);
    t.regex(status, /"failure","state":"probe failing"/);
    t.deepEqual([first.stdout, second.stdout, old.stdout], ['started\n', 'started\n', '']);
    t.is((await server.run(['move', 'b', 'pi3'])).code, 0);
    await old.line(/^started$/);
  },
);

test.serial(
  'a holder that is killed while the save of its unresponsive service fails releases the lock',
  async (t) => {
    const server = shared();
    const folder = await firstFolder(t, server, 'd');
    const flags = [
      '--ttl',
      '6s',
      '--save-interval',
      '1h',
      '--probe',
      `test -d ${folder}`,
      '--probe-interval',
      '100ms',
    ];
    const holder = server.start(['elect', 'd', '--folder', folder, ...flags, '--', 'sleep', '600']);
    await holder.errorLine(/^The probe has passed/);
    rmSync(folder, { recursive: true });
    await holder.errorLine(/is not being saved/);
    holder.kill('SIGKILL');
    t.is((await server.run(['lock', 'd', '--', 'true'])).code, 0);
  },
);

test.serial('status reports that --prefer waits for a node that it lists under another name', async (t) => {
  const server = shared();
  const start = (node: string, probe: string, ...flags: string[]) =>
    server.start(['elect', 'e', ...probing(node, probe), '--prefer', 'pi2', ...flags, '--', 'sleep', '600']);
  const preferred = start('pi2', 'false', '--probe-start-timeout', '1s');
  await preferred.errorLine(/^The service stays running/);
  start('pi1', 'true');
  await shows(server, 'e', /"degraded".*--prefer does not return it to pi2/);
  preferred.kill('SIGTERM');
  await t.notThrowsAsync(shows(server, 'e', /"state":"ok"/));
});

test.serial('a probe whose command is missing is named at once, and passes once that exists', async (t) => {
  const server = shared();
  const probe = join(temporaryFolder(t), 'probe');
  const holder = server.start(['elect', 'f', ...probing('pi1', probe), '--', 'sleep', '600']);
  await holder.errorLine(/^Warning: the probe exited with 127: .*probe/);
  await shows(server, 'f', /"warning","state":"starting".*missing or not executable \(exited with 127\)/);
  writeFileSync(`${probe}.new`, `#!/bin/sh\ntest -e ${probe}.passes\n`, { mode: 0o755 });
  renameSync(`${probe}.new`, probe);
  await shows(server, 'f', /"ok","state":"starting".*the probe has not passed yet/);
  writeFileSync(`${probe}.passes`, '');
  await shows(server, 'f', /"state":"ok"/);
  t.is(holder.stderr.match(/exited with 127/g)?.length, 1);
});

test.serial(
  'a failed start on the only standby is degraded until the service has started there',
  async (t) => {
    const server = shared();
    const broken = join(temporaryFolder(t), 'broken');
    const start = (node: string) => {
      const isRepaired = `test ! -e ${broken}.${node}`;
      const command = `${isRepaired} && exec sleep 600`;
      return server.start(['elect', 'g', ...probing(node, isRepaired), '--', 'sh', '-c', command]);
    };
    writeFileSync(`${broken}.pi2`, '');
    start('pi1');
    await shows(server, 'g', /"state":"ok"/);
    const failing = start('pi2');
    await queued(server, 'g');
    t.is((await server.run(['move', 'g', 'pi2'])).code, 1);
    await failing.ended;
    rmSync(`${broken}.pi2`);
    start('pi2');
    await shows(server, 'g', /"degraded".*failed on every standby \(on pi2, the service exited with 1\)/);
    for (const node of ['pi2', 'pi1']) {
      await queued(server, 'g');
      t.is((await server.run(['move', 'g', node])).code, 0);
    }
    await shows(server, 'g', /^(?!.*last start).*"state":"ok".*"standbys":\["/);
  },
);

test.serial(
  'a failing probe restarts a service whose saves fail, and each printed remedy works',
  async (t) => {
    const server = shared();
    const [folder, outage] = [await firstFolder(t, server, 'h'), join(temporaryFolder(t), 'outage')];
    const script = 'echo "has" $(cat note); exec sleep 600';
    const holder = elect(server, 'h', folder, probing('pi1', `test ! -e ${outage}`), script);
    await holder.errorLine(/^The probe has passed/);
    // The standby and the second `status` are of the previous release.
    const { entry } = await previousRelease();
    const other = temporaryFolder(t);
    const command = ['--', 'sh', '-c', `cd ${other}; ${script}`];
    const standby = server.start(['elect', 'h', ...probing('pi2', 'true'), '--folder', other, ...command], {
      entry,
    });
    await queued(server, 'h');
    writeFileSync(join(folder, 'log'), '');
    truncateSync(join(folder, 'log'), 129 * 2 ** 20);
    await holder.errorLine(/is not being saved/);
    writeFileSync(join(folder, 'note'), 'latest\n');
    writeFileSync(outage, '');
    await holder.line(/^has latest$/);
    await shows(server, 'h', /"failure","state":"probe failing".*since the service was restarted/);
    t.regex(
      String((await server.run(['status', '--json'], { entry })).stdout),
      /"failure","state":"probe failing"/,
    );
    t.regex((await server.run(['move', 'h'])).stderr, /would be lost.*add --from-last-save/);
    t.is(standby.stdout, '');

    t.regex((await rowOf(server, 'h'))?.remedy ?? '', /\n {2}bramble move h --from-last-save$/);
    t.like(await server.run(['move', 'h', '--from-last-save']), { code: 0 });
    await standby.line(/^has first$/);
    await shows(server, 'h', /^(?!.*folder restore).*"newer files".*exceed the limits of a save/);
    rmSync(join(folder, 'log'));
    rmSync(outage);
    await shows(server, 'h', /"newer files".*folder restore h this-node on/);
    t.like(await server.run(['folder', 'restore', 'h', 'this-node', '--folder', folder]), { code: 0 });
    await shows(server, 'h', /^(?!.*newer files).*"standbys":\["/);
  },
);

test.serial(
  'a failing probe moves a service whose folder is lost, and status waits for that folder',
  async (t) => {
    const server = shared();
    const folder = await firstFolder(t, server, 'i', join(temporaryFolder(t), 'data'));
    const flags = (node: string, probe: string) => [...probing(node, probe), '--ttl', '4s'];
    const script = 'echo "has" $(cat note); cd /; exec sleep 600';
    const outage = join(temporaryFolder(t), 'outage');
    const holder = elect(server, 'i', folder, flags('pi1', `test ! -e ${outage}`), script);
    await holder.errorLine(/^The probe has passed/);
    const standby = elect(server, 'i', temporaryFolder(t), flags('pi2', 'true'), script);
    await queued(server, 'i');
    renameSync(folder, `${folder}.old`);
    mkdirSync(folder);
    // A service goes on writing into the mount point of its missing disk.
    writeFileSync(join(folder, 'log'), '');
    writeFileSync(`${folder}.old/note`, 'latest\n');
    await holder.errorLine(/is not being saved/);
    writeFileSync(outage, '');
    await standby.line(/^has first$/);
    await queued(server, 'i');
    await shows(server, 'i', /^(?!.*(is away|folder restore)).*"newer files".*first mount their disk again/);
    rmSync(outage);
    rmSync(folder, { recursive: true });
    renameSync(`${folder}.old`, folder);
    await shows(server, 'i', /"newer files".*folder restore i this-node on/);
    t.like(await server.run(['folder', 'restore', 'i', 'this-node', '--folder', folder]), { code: 0 });
  },
);

test.serial(
  'without a probe, the printed command or new settings end the report of a failed start',
  async (t) => {
    const server = shared();
    const start = async (node: string, script: string, ...flags: string[]) => {
      const folder = node === 'pi1' ? await firstFolder(t, server, 'j') : other;
      return elect(server, 'j', folder, ['--client-name', node, ...flags], script);
    };
    const other = temporaryFolder(t);
    await (await start('pi1', 'echo started; exec sleep 600')).line(/^started$/);
    let standby = await start('pi2', 'exit 3');
    const failOnStandby = async () => {
      await queued(server, 'j');
      t.is((await server.run(['move', 'j', 'pi2'])).code, 1);
      await standby.ended;
      standby = await start('pi2', 'exit 3');
      await shows(server, 'j', /"degraded".*failed on every standby/);
    };
    await failOnStandby();
    const command = (await rowOf(server, 'j'))?.remedy?.split('\n  bramble ')[1] ?? '';
    t.like(await server.run(command.split(' ')), { code: 0 });
    await shows(server, 'j', /"state":"ok"/);
    await failOnStandby();
    standby.kill('SIGTERM');
    await standby.ended;
    await start('pi2', 'exit 3', '--stop-timeout', '9s');
    // The count of the recent failed starts lasts for another three minutes.
    await shows(server, 'j', /^(?!.*every standby).*"standbys":\["/);
  },
);
