// The playbooks and a node from before the previous release, for which today's program with an older version stands in.
// Each test continues with the node of the one before.

import { execFileSync } from 'node:child_process';
import test from 'ava';
import { CLUSTER_VERSION } from '#core/base/cluster-version.ts';
import { identityOfCheckout } from '../../deploy/build/identity.ts';
import { packageFor } from '../support/build.ts';
import { Bed } from '../support/nodes/bed.ts';
import { Deployment, problems } from '../support/nodes/deployment.ts';
import { eventually, shared } from '../support/processes.ts';

const OLD = '0.15.0';
const { version } = identityOfCheckout();

const setUp = shared(test, async (scope) => {
  const bed = await Bed.open(scope);
  const node = bed.node(1);
  const deployment = new Deployment(scope, bed);
  const old = await packageFor(deployment.packages, { version: OLD });
  await deployment.package(version);
  await deployment.package('99.0.0', { clusterVersionMax: CLUSTER_VERSION + 1 });
  await bed.start(node);
  execFileSync('scp', ['-q', ...bed.sshOptions, old, `pi@${node.address}:old.deb`]);
  await bed.on(
    node,
    `set -e; dpkg --install ~pi/old.deb; install -D ~pi/old.deb /var/cache/bramble/current.deb
    bramble init; bramble kv put greeting hello; bramble failover enable app -- sleep 1d`,
  );
  deployment.describe([node], { prometheus: false });
  return { bed, node, deployment };
});

test.beforeEach((t) => t.timeout(20 * 60_000));

const run = (line: string): Promise<string> => setUp().bed.on(setUp().node, line);
const installed = (): Promise<string> => run(`dpkg-query --show --showformat '\${Version}' bramble`);

/** Resolves to the output on one line. */
async function refusal(playbook: string, ...args: string[]): Promise<string> {
  const played = await setUp().deployment.play(playbook, ...args);
  if (played.code === 0) throw new Error(`${playbook} has passed:\n${problems(played)}`);
  return played.output.replace(/\s+/g, ' ');
}

test.serial('site.yml and upgrade.yml refuse a node that runs, and its steps stop the cluster', async (t) => {
  t.regex(await refusal('site.yml'), /The node has bramble 0\.15\.0/);
  const output = await refusal('upgrade.yml', '-e', 'bramble_force_restart=true');
  t.regex(output, /bramble-failover@app\.service still runs release 0\.15\.0/);
  t.is(await installed(), OLD);
  await run(/sudo systemctl stop .*? bramble-agent bramble/.exec(output)![0]);
});

test.serial('upgrade.yml: refuses a unit that still runs, also if its program was replaced', async (t) => {
  await run(
    `systemctl start bramble-agent; cp /usr/bin/bramble /usr/bin/copy; mv /usr/bin/copy /usr/bin/bramble`,
  );
  const output = await refusal('upgrade.yml');
  t.regex(output, /bramble-agent\.service still runs release 0\.15\.0/);
  t.notRegex(output, /The node has bramble/);
  await run('systemctl stop bramble-agent');
});

test.serial('upgrade.yml: upgrades a stopped cluster and starts its units, for good', async (t) => {
  const { deployment } = setUp();
  await deployment.succeed('upgrade.yml', '--check');
  t.is(await installed(), OLD);
  await run('cd /etc/bramble; iconv -t UTF-16 gateway.json >/srv/utf-16; cat /srv/utf-16 >gateway.json');
  const { output } = await deployment.succeed('upgrade.yml');
  t.regex(output, /Converted \/etc\/bramble\/gateway\.json to UTF-8/);
  t.notRegex(output, /cluster-version raise/);
  t.is(await installed(), version);
  t.is(await run('bramble kv get greeting; systemctl is-active bramble-gateway'), 'hello\nactive\n');
  await eventually(async () => (await run('pgrep -fx "sleep 1d"; true')) !== '', 'the service runs');
  t.regex(await refusal('rollback.yml'), /previous package of pi1 is 0\.15\.0/);
  t.regex(await refusal('upgrade.yml', '-e', `bramble_version=${OLD}`), /bramble_version is 0\.15\.0/);
});

test.serial('rollback.yml: refuses once the cluster version was raised', async (t) => {
  await setUp().deployment.succeed('upgrade.yml', '-e', 'bramble_version=99.0.0');
  await run('bramble cluster-version raise');
  t.regex(await refusal('rollback.yml'), new RegExp(`was raised.* supports only ${CLUSTER_VERSION},`));
  t.is(await installed(), '99.0.0');
});

test.serial(
  'upgrade.yml and site.yml refuse the previous release after the raise, even by force',
  async (t) => {
    const { bed, node, deployment } = setUp();
    const blank = bed.node(2);
    await bed.start(blank);
    // The old package stands for the previous release, whose number a checkout keeps until the next one.
    const variables = [
      '-e',
      `bramble_version=${OLD} bramble_oldest_version=${OLD} bramble_force_restart=true`,
    ];
    const cause = /supports only cluster version \d+\. The cluster version was raised/;
    t.regex(await refusal('upgrade.yml', ...variables), cause);
    t.is(await installed(), '99.0.0');
    deployment.describe([node, blank], { prometheus: false });
    t.regex(await refusal('site.yml', ...variables), cause);
    t.is(await bed.on(blank, 'command -v bramble; true'), '');
  },
);
