// The playbooks take over a cluster of the previous release at cluster version 4: they grow it, refuse what would break,
// upgrade it and roll it back. Each test continues with the nodes of the one before.

import { join } from 'node:path';
import test from 'ava';
import { CLUSTER_VERSION, CLUSTER_VERSION_MIN } from '#core/base/cluster-version.ts';
import { PREVIOUS_RELEASE } from '#sim/release-list.ts';
import { identityOfCheckout } from '../../deploy/build/identity.ts';
import { Bed, type TestNode } from '../support/nodes/bed.ts';
import { Deployment, PLAYBOOKS, problems } from '../support/nodes/deployment.ts';
import { buildRelease } from '../support/nodes/release-package.ts';
import { eventually, shared } from '../support/processes.ts';

const UNCHANGED = { pi1: 0, pi2: 0, pi3: 0 };
const NOTES = { name: 'notes', command: 'sleep 1d', folder: '/srv/notes', first: 'pi1' };
const UNITS = 'bramble bramble-agent bramble-gateway bramble-failover@notes';
const VERSION_4 = '/etc/systemd/system/bramble.service.d/version.conf';
const LEGACY = '/etc/systemd/system/bramble-gateway.service.d/requests.conf';

const setUp = shared(test, async (scope) => {
  const checkout = await buildRelease(PREVIOUS_RELEASE.commit);
  const bed = await Bed.open(scope);
  const nodes = [bed.node(1), bed.node(2), bed.node(3)] as const;
  const deployment = new Deployment(scope, bed);
  await deployment.package(identityOfCheckout().version);
  await Promise.all(nodes.map((node) => bed.start(node)));
  const previous = [
    ...['-e', `bramble_packages=${join(checkout, 'dist')}`],
    ...['-e', `bramble_version=${PREVIOUS_RELEASE.version}`],
  ];
  return { checkout, bed, nodes, deployment, previous };
});

test.beforeEach((t) => t.timeout(20 * 60_000));

const on = (at: number, line: string): Promise<string> => setUp().bed.on(setUp().nodes[at] as TestNode, line);
const onAll = (line: string): Promise<string[]> => Promise.all([0, 1, 2].map((at) => on(at, line)));
const clusterVersion = async (): Promise<number> =>
  JSON.parse(await on(1, 'bramble cluster-version --json')).version;

function describe(count: number, variables = {}): void {
  const { deployment, nodes } = setUp();
  const all = { bramble_services: [NOTES], ...variables };
  deployment.describe(nodes.slice(0, count), { prometheus: false, variables: all });
}

/** The checksums of the programs that the units run. A version does not tell a release from the builds that follow it. */
async function running(): Promise<string[]> {
  const line = `for unit in ${UNITS}; do cksum </proc/$(systemctl show -p MainPID --value $unit)/exe; done`;
  return [...new Set((await onAll(line)).join('').trim().split('\n'))];
}

async function hasItsData(): Promise<boolean> {
  const line = `bramble lock door -- bramble kv get greeting
    cd $(mktemp -d) && bramble folder export notes copy >/dev/null && cat copy/list
    systemctl is-active bramble-backup.timer; find /etc -name 'bramble-backup.*' -type f -o -name backup.py`;
  return (await onAll(line)).every((output) => output === 'hello\nmilk\nactive\n');
}

let released: string[];

test.serial('site.yml: the first node of a cluster that grows joins the others from then on', async (t) => {
  const { checkout, deployment, previous } = setUp();
  await on(
    0,
    `install -d -o pi /srv/notes && echo milk >/srv/notes/list
    printf '[Service]\\nEnvironment=BRAMBLE_CLUSTER_VERSION_MAX=4\\n' | install -D -m 644 /dev/stdin ${VERSION_4}`,
  );
  describe(1, { bramble_gateway_legacy_requests: true });
  deployment.usePlaybooks(join(checkout, 'ansible'));
  await deployment.succeed('site.yml', ...previous);
  await on(0, `bramble kv put greeting hello; cp ${LEGACY} /srv/; echo MINE=1 | tee -a /etc/bramble/*.env`);

  deployment.usePlaybooks(PLAYBOOKS);
  describe(3, { bramble_services: [{ ...NOTES, owner: 'pi' }] });
  await deployment.succeed('site.yml', ...previous);
  const { peers, join: seeds } = JSON.parse(await on(0, 'cat /etc/bramble/server.json'));
  t.deepEqual([peers, seeds], [undefined, deployment.servers.slice(1)]);
  t.is(await on(0, `test -e ${LEGACY} || grep -h MINE /etc/bramble/*.env`), 'MINE=1\nMINE=1\n');
  t.is(await clusterVersion(), 4);
  released = await running();
  t.is(released.length, 1);
});

test.serial('upgrade.yml: names every obstacle at once, and changes nothing', async (t) => {
  const { deployment } = setUp();
  await on(
    1,
    `cp /etc/bramble/gateway.json /srv/; sed -i '1a "legacyRequests": true,' /etc/bramble/gateway.json`,
  );
  await on(
    2,
    `cd /etc/bramble; mkdir -p work
    printf 'WORK_LOG=jobs\\nWORK_COMMAND=bramble kv ttl a --certain\\n' >work/sum.env
    echo 'FAILOVER_COMMAND=docker run wiki' >failover/wiki.env
    systemctl enable bramble-work@sum bramble-failover@wiki`,
  );
  // The save outlasts the unit's folder.
  await on(
    0,
    'install -d -o pi /srv/diary; echo a >/srv/diary/a; bramble failover enable diary --folder /srv/diary --first -- sleep 2d',
  );
  await eventually(
    async () => (await on(0, 'bramble kv get _bramble/folders/diary; true')) !== '',
    'the diary is saved',
  );
  await on(
    0,
    'rm -r /etc/systemd/system/bramble-failover@diary.service.d; systemctl daemon-reload; systemctl restart bramble-failover@diary',
  );
  describe(3, { bramble_gateway_legacy_requests: true });
  const refused = await deployment.play('upgrade.yml');
  const output = refused.output.replace(/\s+/g, ' ');
  t.not(refused.code, 0, problems(refused));
  t.regex(output, /The variable bramble_gateway_legacy_requests was removed/);
  t.regex(output, /bramble\.service has BRAMBLE_CLUSTER_VERSION_MAX=4.* Delete it from \S+version\.conf/);
  t.regex(output, /would not start bramble-gateway\.service.*unknown key "legacyRequests"/);
  t.regex(output, /would not start bramble-work@sum\.service.*--certain/);
  t.regex(output, /bramble-failover@wiki.*--container/);
  t.regex(output, /No node could start diary.*--folder.*folder delete/);
  t.deepEqual(refused.changed, UNCHANGED);
  t.deepEqual(await running(), released);
  t.is(await clusterVersion(), 4);
  t.is((await onAll('ls /var/cache/bramble*')).join(''), 'current.deb\n'.repeat(3));

  await on(
    0,
    `cp /srv/requests.conf ${LEGACY}; rm ${VERSION_4}; systemctl daemon-reload; systemctl restart bramble`,
  );
  await on(0, 'bramble failover disable diary');
  // The previous release did not need this library, so a minimal node lacks it.
  await on(1, 'cp /srv/gateway.json /etc/bramble/; dpkg --purge libatomic1');
  await on(
    2,
    'systemctl disable bramble-work@sum bramble-failover@wiki; rm /etc/bramble/*/sum.env /etc/bramble/*/wiki.env',
  );
});

test.serial('upgrade.yml: raises version 4, restarts every unit, and names the next raise', async (t) => {
  describe(3, { bramble_gateway_legacy_requests: false });
  await on(
    2,
    `iconv -t UTF-16 /etc/bramble/client.json >/srv/client.json
    systemd-run --unit mine bramble kv watch greeting --config /srv/client.json`,
  );
  const { output } = await setUp().deployment.succeed('upgrade.yml');
  t.regex(output, /Converted \/srv\/client\.json to UTF-8/);
  t.regex(await on(2, 'bramble doctor; systemctl stop mine'), /upgrade: .* still runs in mine$/m);
  t.regex(output, /Raise the cluster version\].*\nchanged[\s\S]*Copy the package\]/);
  t.regex(output, new RegExp(`support version ${CLUSTER_VERSION}\\.[\\s\\S]*bramble cluster-version raise`));
  t.is(await clusterVersion(), CLUSTER_VERSION_MIN);
  t.deepEqual(await running(), [(await on(0, 'cksum </usr/bin/bramble')).trim()]);
  t.notDeepEqual(await running(), released);
  t.is(await on(0, `test -e ${LEGACY}; echo $?`), '1\n');
  t.true(await hasItsData());
});

test.serial(
  'rollback.yml: returns every unit to the previous release, and its entry still applies',
  async (t) => {
    const { deployment, previous } = setUp();
    await deployment.succeed('rollback.yml');
    t.deepEqual(await running(), released);
    t.true(await hasItsData());
    t.deepEqual((await deployment.succeed('site.yml', ...previous)).changed, UNCHANGED);
  },
);

test.serial('the emptied first node founds no cluster, and gets its data back', async (t) => {
  const clusterId = (at: number): Promise<string> =>
    on(at, `bramble status --json --servers ${setUp().deployment.servers[at]}`).then(
      (status) => JSON.parse(status).clusterId,
    );
  const before = await clusterId(1);
  await on(
    0,
    'systemctl stop bramble; find /var/lib/bramble -mindepth 1 -delete; systemctl start --no-block bramble',
  );
  await eventually(
    async () =>
      (await on(0, 'cat /var/lib/bramble/wal/* /var/lib/bramble/snapshots/* | grep -ac greeting; true')) !==
      '0\n',
    'the first node has the data again',
  );
  t.truthy(before);
  t.is(await clusterId(0), before);
});
