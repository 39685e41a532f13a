// Mistakes in an inventory, on three nodes with an installed web server. Most steps run only the role's tasks for
// services, because a whole site.yml takes a minute longer.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { stringify } from 'yaml';
import { deployedCluster } from '../support/nodes/deployed-cluster.ts';
import { type Played, problems } from '../support/nodes/deployment.ts';
import { eventually, shared } from '../support/processes.ts';

const INSTALL = `set -e; mkdir /srv/notes /etc/notes; echo precious >/srv/notes/index.html; echo blue >/etc/notes/colour
printf '%s\\n' [Service] 'ExecStart=python3 -m http.server --directory /srv/notes 8002' [Install] WantedBy=multi-user.target \\
  >/etc/systemd/system/notes.service; systemctl enable --now notes`;
/** It names the folder with the settings instead of the data. */
const NOTES = { name: 'notes', unit: 'notes', folder: '/etc/notes', first: 'pi2' };
const APP = { name: 'app', command: 'sleep 1d', environment: { ID: 1234567890123456789n } };
const UNCHANGED = { pi1: 0, pi2: 0, pi3: 0 };

const setUp = shared(test, async (scope) => {
  const cluster = await deployedCluster(scope);
  await Promise.all(cluster.nodes.map((node) => cluster.bed.on(node, INSTALL)));
  const shortPlay = join(cluster.deployment.folder, 'services.yml');
  const tasks = ['survey', 'services'].map((name) => ({
    import_role: { name: 'bramble', tasks_from: name },
  }));
  writeFileSync(
    shortPlay,
    stringify([{ hosts: 'bramble', become: true, any_errors_fatal: true, gather_facts: false, tasks }]),
  );
  return { ...cluster, shortPlay };
});

function play(variables: object, playbook = setUp().shortPlay, ...flags: string[]): Promise<Played> {
  const { deployment, nodes } = setUp();
  deployment.describe(nodes, { prometheus: false, variables });
  return deployment.play(playbook, ...flags);
}

const declare = (...entries: object[]): Promise<Played> => play({ bramble_services: entries });
const onAll = (line: string): Promise<string[]> =>
  Promise.all(setUp().nodes.map((node) => setUp().bed.on(node, line)));
const settings = () => onAll('cat /etc/bramble/failover/*.env');
const processes = () => onAll('systemctl show --property=MainPID --value notes');

function isServed(): Promise<unknown> {
  const pageOn = ({ address }: { address: string }): Promise<string> =>
    fetch(`http://${address}:8002/`)
      .then((response) => response.text())
      .catch(() => '');
  return eventually(
    async () => (await Promise.all(setUp().nodes.map(pageOn))).includes('precious\n'),
    'a node serves the page',
  );
}

function ends(t: ExecutionContext, played: Played, outcome: 'passed' | 'failed', message: RegExp): Played {
  t.is(played.code === 0 ? 'passed' : 'failed', outcome, problems(played));
  t.regex(played.output, message);
  return played;
}

const step = (title: string, run: (t: ExecutionContext) => Promise<void>): void =>
  test.serial(title, (t) => {
    t.timeout(15 * 60_000);
    return run(t);
  });

step('an entry without first is refused before it stops the installed service', async (t) => {
  const before = await processes();
  const { changed } = ends(
    t,
    await declare({ ...NOTES, first: null }),
    'failed',
    /would stop notes.*no "first"/,
  );
  t.deepEqual(changed, UNCHANGED);
  t.deepEqual(await processes(), before);
});

step('an adoption that fails returns the installed service to its owner', async (t) => {
  ends(t, await declare({ ...NOTES, check: 'systemctl is-active notes' }), 'failed', /Stopped at pi2/);
  const states = await onAll(
    'systemctl is-active notes; systemctl is-enabled notes; find /etc/systemd -path "*notes.service.d*"',
  );
  t.deepEqual(states, Array(3).fill('active\nenabled\n'));
});

step('correct entries start, and the play ends with their rows', async (t) => {
  const { output } = ends(
    t,
    await declare(NOTES, APP),
    'passed',
    /election {2}app {2}ok.*\n.*election {2}notes {2}ok {2}pi2/,
  );
  t.notRegex(output, /\bWarning|1234567890/);
  for (const text of await settings()) t.regex(text, /^ID=1234567890123456789$/m);
});

step('a bad check stops the play at the first standby, and never reaches the holder', async (t) => {
  const before = [await settings(), await processes()];
  ends(
    t,
    await declare({ ...NOTES, check: 'test -d /srv/ntoes' }, APP),
    'failed',
    /Stopped at pi1:\n.*no longer take over/,
  );
  t.deepEqual([await settings(), await processes()], before);
});

step('after a command that fails at its start, all nodes have their old settings', async (t) => {
  const before = await settings();
  ends(t, await declare(NOTES, { ...APP, command: 'sleep 1day' }), 'failed', /does not keep running/);
  t.deepEqual(await settings(), before);
  await eventually(
    async () => (await onAll('pgrep -fx "[/a-z]*sleep 1d" || true')).join('') !== '',
    'the old command runs',
  );
});

step('check mode names the services that an empty list would stop, and stops none', async (t) => {
  const before = [await settings(), await processes()];
  const empty = {
    bramble_vips: null,
    bramble_services: null,
    bramble_workers: null,
    bramble_vip: '10.0.0.9',
  };
  ends(
    t,
    await play(empty, 'site.yml', '--check', '--diff'),
    'passed',
    /Stop and disable bramble-failover@notes/,
  );
  t.deepEqual([await settings(), await processes()], before);
});

step('a misspelt list removes nothing', async (t) => {
  const { changed } = ends(
    t,
    await play({ bramble_service: [NOTES, APP] }),
    'passed',
    /Warning.*misspelling of bramble_services/,
  );
  t.deepEqual(changed, UNCHANGED);
});

step('the command in the plan brings back the files of a corrected folder', async (t) => {
  const { bed, nodes } = setUp();
  const command = /sudo bramble folder restore .*/;
  const { output } = ends(t, await declare({ ...NOTES, folder: '/srv/notes' }), 'passed', command);
  t.regex(output, /notes changes on pi1, then pi3, then pi2/);
  await bed.on(nodes[1], command.exec(output)![0]);
  await isServed();
});

step('an undone change of the folder says how to put its files back', async (t) => {
  await onAll('mkdir /srv/photos; echo cat >/srv/photos/cat');
  const mistake = { ...NOTES, folder: '/srv/photos', probe: 'false', probe_start_timeout: '1s' };
  const { output } = ends(t, await declare(mistake), 'failed', /does not pass its probe/);
  const command = /sudo cp -a \S+ \/srv\/photos/.exec(output)![0];
  t.deepEqual(await onAll(`${command}; cat /srv/photos/cat`), Array(3).fill('cat\n'));
  await isServed();
});

step('a forced play warns of the service that now runs nowhere', async (t) => {
  const variables = {
    bramble_services: [{ ...NOTES, folder: '/srv/notes', check: 'false' }],
    bramble_force_restart: true,
    bramble_patience: 5,
  };
  ends(t, await play(variables), 'passed', /Warning: notes runs nowhere/);
});

step('the next play repairs a service that runs nowhere', async (t) => {
  ends(t, await declare({ ...NOTES, folder: '/srv/notes' }), 'passed', /election {2}notes {2}ok/);
  await isServed();
});
