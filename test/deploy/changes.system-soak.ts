// Mistakes in an inventory, on three nodes with an installed web server. The steps run only the role's tasks for
// services, because a whole site.yml takes a minute longer.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { stringify } from 'yaml';
import { deployedCluster } from '../support/nodes/deployed-cluster.ts';
import { type Played, problems } from '../support/nodes/deployment.ts';
import { shared } from '../support/processes.ts';

const INSTALL = `set -e; mkdir /srv/notes; echo precious >/srv/notes/index.html
printf '%s\\n' [Service] 'ExecStart=python3 -m http.server --directory /srv/notes 8002' [Install] WantedBy=multi-user.target \\
  >/etc/systemd/system/notes.service; systemctl enable --now notes`;
const NOTES = { name: 'notes', unit: 'notes', folder: '/srv/notes', first: 'pi2' };
const APP = { name: 'app', command: 'sleep 1d', environment: { ID: 1234567890123456789n } };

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

function declare(...entries: object[]): Promise<Played> {
  const { deployment, nodes, shortPlay } = setUp();
  deployment.describe(nodes, { prometheus: false, variables: { bramble_services: entries } });
  return deployment.play(shortPlay);
}

const onAll = (line: string): Promise<string[]> =>
  Promise.all(setUp().nodes.map((node) => setUp().bed.on(node, line)));
const settings = () => onAll('cat /etc/bramble/failover/*.env');
const processes = () => onAll('systemctl show --property=MainPID --value notes');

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
