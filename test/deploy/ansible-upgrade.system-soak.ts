// The playbooks take over a cluster of the previous release at cluster version 5, with every kind of unit: they grow it,
// refuse what would break, upgrade it and roll it back. Each test continues with the nodes of the one before.

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import test, { type ExecutionContext } from 'ava';
import { CLUSTER_VERSION, CLUSTER_VERSION_MIN } from '#core/base/cluster-version.ts';
import { connect } from '#core/index.ts';
import { PREVIOUS_RELEASE } from '#sim/release-list.ts';
import { identityOfCheckout } from '../../deploy/build/identity.ts';
import { collect } from '../support/collect.ts';
import { Bed, type TestNode } from '../support/nodes/bed.ts';
import { Deployment, PLAYBOOKS, type Played, problems } from '../support/nodes/deployment.ts';
import { buildRelease } from '../support/nodes/release-package.ts';
import { eventually, shared } from '../support/processes.ts';
import { DeclaredCluster } from './services/cluster.ts';
import { UNCHANGED } from './services/journey.ts';

const LOW_VERSION = CLUSTER_VERSION_MIN - 1;
const VERSION_LIMIT = '/etc/systemd/system/bramble.service.d/version.conf';
const BACKUPS = '/mnt/my backups';
const VARIABLES = { bramble_backup: true, bramble_backup_folder: BACKUPS, bramble_backup_schedule: '05:17' };
const BROKEN = '99.0.0';
const WORKING_COPY = '/usr/lib/working/bramble';
/** Only its server is broken, because a command that fails would stop the playbook before the restart. */
const BROKEN_PROGRAM = `#!/bin/sh
[ "$1" = server ] || exec ${WORKING_COPY} "$@"
echo 'this version is broken' >&2
exit 1
`;

const setUp = shared(test, async (scope) => {
  const checkout = await buildRelease(PREVIOUS_RELEASE.commit);
  const bed = await Bed.open(scope);
  const deployment = new Deployment(scope, bed);
  const cluster = new DeclaredCluster(bed, deployment);
  const program = join(deployment.folder, 'broken');
  writeFileSync(program, BROKEN_PROGRAM, { mode: 0o755 });
  await deployment.package(BROKEN, { program });
  await deployment.package(identityOfCheckout().version);
  mkdirSync(deployment.keys, { mode: 0o700 });
  writeFileSync(join(deployment.keys, 'tokens.limits.json'), JSON.stringify({ first: { ttl: '1m' } }));
  await Promise.all(cluster.nodes.map((node) => bed.start(node).then(() => cluster.prepare(node))));
  const previous = [
    ...['-e', `bramble_packages=${join(checkout, 'dist')}`],
    ...['-e', `bramble_version=${PREVIOUS_RELEASE.version}`],
  ];
  return { checkout, bed, cluster, deployment, previous };
});

test.beforeEach((t) => t.timeout(20 * 60_000));

const on = (at: number, line: string): Promise<string> =>
  setUp().bed.on(setUp().cluster.nodes[at] as TestNode, line);
const clusterVersion = async (): Promise<number> =>
  JSON.parse(await on(1, 'bramble cluster-version --json')).version;

/** The checksums of the programs that the units run. A version does not tell a release from the builds that follow it. */
async function running(): Promise<string[]> {
  const pids = "systemctl show -p MainPID --value bramble bramble-agent bramble-gateway 'bramble-*@*'";
  const outputs = await setUp().cluster.onAll(`for pid in $(${pids}); do cksum </proc/$pid/exe; done`);
  return [...new Set(outputs.join('').trim().split('\n'))];
}

/** Resolves to the output on one line. */
async function refusal(t: ExecutionContext, ...args: [string, ...string[]]): Promise<string> {
  const played = await setUp().deployment.play(...args);
  t.not(played.code, 0, problems(played));
  t.deepEqual(played.changed, UNCHANGED);
  return played.output.replace(/\s+/g, ' ');
}

/** A client holds a lock and appends under it while a playbook runs. No append may fail, be lost or be doubled. */
async function playUnderLoad(t: ExecutionContext, playbook: string): Promise<Played> {
  const { deployment } = setUp();
  const client = await connect({
    servers: deployment.servers,
    keyFile: deployment.clientKey,
    timeoutMs: 60_000,
  });
  t.teardown(() => client.close());
  const lock = await client.lock(playbook, { ttlMs: 60_000 });
  await client.logs.create(playbook, { guard: playbook });
  const appended: string[] = [];
  let isPlaying = true;
  const append = async (): Promise<void> => {
    for (let number = 0; isPlaying; number++) {
      await client.append(playbook, `${number}`, { lock });
      appended.push(`${number}`);
      await sleep(200);
    }
  };
  const playing = deployment.succeed(playbook).finally(() => (isPlaying = false));
  const [played] = await Promise.all([playing, append()]);
  t.deepEqual(
    (await collect(client.tail(playbook))).map(({ text }) => text),
    appended,
  );
  t.true(lock.held);
  return played;
}

async function expectBackups(t: ExecutionContext): Promise<void> {
  for (const timer of await setUp().cluster.onAll('systemctl show bramble-backup.timer')) {
    for (const line of ['ActiveState=active', 'UnitFileState=enabled', 'FragmentPath=/usr/lib/'])
      t.true(timer.includes(`\n${line}`), line);
    t.deepEqual(timer.match(/OnCalendar=\S+ \S+/g), ['OnCalendar=*-*-* 05:17:00']);
  }
  const files = await on(0, `rm -f "${BACKUPS}"/*; systemctl start bramble-backup; ls "${BACKUPS}"`);
  t.regex(files, /^bramble-pi1-\d{8}T\d{6}Z\.backup\n$/);
}

let released: string[];

test.serial('site.yml: the first node of a cluster that grows joins the others from then on', async (t) => {
  const { checkout, cluster, deployment, previous } = setUp();
  const limit = `[Service]\\nEnvironment=BRAMBLE_CLUSTER_VERSION_MAX=${LOW_VERSION}\\n`;
  await on(0, `printf '${limit}' | install -D -m 644 /dev/stdin ${VERSION_LIMIT}`);
  cluster.describe(VARIABLES, cluster.nodes.slice(0, 1));
  deployment.usePlaybooks(join(checkout, 'ansible'));
  await deployment.succeed('site.yml', ...previous);
  await on(0, 'bramble kv put old hello; bramble log create jobs; echo MINE=1 | tee -a /etc/bramble/*.env');

  deployment.usePlaybooks(PLAYBOOKS);
  cluster.describe(VARIABLES);
  await deployment.succeed('site.yml', ...previous);
  const { peers, join: seeds } = JSON.parse(await on(0, 'cat /etc/bramble/server.json'));
  t.deepEqual([peers, seeds], [undefined, deployment.servers.slice(1)]);
  t.is(await on(0, 'grep -h MINE /etc/bramble/*.env'), 'MINE=1\nMINE=1\n');
  t.is(await clusterVersion(), LOW_VERSION);
  await cluster.settle();
  released = await running();
  t.is(released.length, 1);
});

test.serial('upgrade.yml: names every obstacle at once, and changes nothing', async (t) => {
  await on(1, `cp /etc/bramble/gateway.json /srv/; sed -i '1a "gone": true,' /etc/bramble/gateway.json`);
  await on(
    2,
    `cd /etc/bramble; printf 'WORK_LOG=jobs\\nWORK_COMMAND=bramble kv ttl a --gone\\n' >work/sum.env
    echo 'FAILOVER_COMMAND=docker run wiki' >failover/wiki.env
    systemctl enable bramble-work@sum bramble-failover@wiki`,
  );
  const output = await refusal(t, 'upgrade.yml');
  t.regex(output, /bramble\.service has BRAMBLE_CLUSTER_VERSION_MAX=.* Delete it from \S+version\.conf/);
  t.regex(output, /would not start bramble-gateway\.service.*unknown key "gone"/);
  t.regex(output, /would not start bramble-work@sum\.service.*--gone/);
  t.regex(output, /bramble-failover@wiki.*--container/);
  t.deepEqual(await running(), released);
  t.is(await clusterVersion(), LOW_VERSION);
  t.is((await setUp().cluster.onAll('ls /var/cache/bramble*')).join(''), 'current.deb\n'.repeat(3));

  await on(0, `rm ${VERSION_LIMIT}; systemctl daemon-reload; systemctl restart bramble`);
  await on(1, 'cp /srv/gateway.json /etc/bramble/');
  await on(
    2,
    'systemctl disable bramble-work@sum bramble-failover@wiki; rm /etc/bramble/*/sum.env /etc/bramble/*/wiki.env',
  );
});

test.serial('upgrade.yml: refuses while the saves of a folder fail', async (t) => {
  const { bed, cluster } = setUp();
  const holder = (await cluster.settle())(cluster.notes);
  await bed.on(holder, 'truncate --size=200M /srv/notes/large');
  const marker = `/run/bramble-vip/${cluster.notes}/unsaved`;
  await eventually(
    async () => (await bed.ssh(holder, `sleep 1; test -e ${marker}`)).code === 0,
    'the saves fail',
  );
  const output = await refusal(t, 'upgrade.yml');
  await bed.on(holder, 'rm /srv/notes/large');
  t.regex(output, /cannot save.*bramble_force_restart=true/);
});

test.serial(
  'upgrade.yml: raises the low version, restarts every unit, and names the next raise',
  async (t) => {
    const { cluster } = setUp();
    await cluster.settle();
    await on(2, 'systemd-run --unit mine bramble kv watch old --config /etc/bramble/client.json');
    const { output } = await playUnderLoad(t, 'upgrade.yml');
    t.regex(await on(2, 'bramble doctor; systemctl stop mine'), /upgrade: .* still runs in mine$/m);
    t.regex(output, /Raise the cluster version\].*\nchanged[\s\S]*Copy the package\]/);
    t.regex(
      output,
      new RegExp(`support version ${CLUSTER_VERSION}\\.[\\s\\S]*bramble cluster-version raise`),
    );
    t.is(await clusterVersion(), CLUSTER_VERSION_MIN);
    t.deepEqual(await running(), [(await on(0, 'cksum </usr/bin/bramble')).trim()]);
    t.notDeepEqual(await running(), released);
    await expectBackups(t);
    t.deepEqual(await cluster.onAll('ls -d /var/cache/bramble*'), Array(3).fill('/var/cache/bramble\n'));
    await cluster.onAll(`install -D /usr/bin/bramble ${WORKING_COPY}`);
  },
);

test.serial('every unit works, has its data, and fails over', async (t) => {
  await setUp().cluster.verify();
  t.is(await on(2, 'bramble kv get old'), 'hello\n');
});

test.serial(
  'rollback.yml: returns every unit to the previous release, and its entry still applies',
  async (t) => {
    const { cluster, deployment, previous } = setUp();
    await playUnderLoad(t, 'rollback.yml');
    const holder = (await cluster.settle())(cluster.notes);
    t.deepEqual(await running(), released);
    t.is(await setUp().bed.on(holder, 'cat /srv/notes/marks'), 'mark-0\n');
    await expectBackups(t);
    t.deepEqual((await deployment.succeed('site.yml', ...previous)).changed, UNCHANGED);
  },
);

test.serial(
  'upgrade.yml: stops at the first node that is not ready, and rollback.yml repairs it',
  async (t) => {
    const { cluster, deployment } = setUp();
    const stopped = await deployment.play(
      'upgrade.yml',
      '-e',
      `bramble_version=${BROKEN} bramble_patience=5`,
    );
    t.not(stopped.code, 0);
    t.regex(stopped.output, /pi\d is not ready[\s\S]*this version is broken[\s\S]*rollback\.yml/);
    const installed = await cluster.onAll(`dpkg-query --show --showformat '\${Version}' bramble`);
    t.deepEqual(installed.sort(), [PREVIOUS_RELEASE.version, PREVIOUS_RELEASE.version, BROKEN]);
    await deployment.succeed('rollback.yml');
    await cluster.settle();
    t.deepEqual(await running(), released);
    t.deepEqual(await cluster.onAll('ls -d /var/cache/bramble*'), Array(3).fill('/var/cache/bramble\n'));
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
      (await on(0, 'cat /var/lib/bramble/wal/* /var/lib/bramble/snapshots/* | grep -ac hello; true')) !==
      '0\n',
    'the first node has the data again',
  );
  t.truthy(before);
  t.is(await clusterId(0), before);
});
