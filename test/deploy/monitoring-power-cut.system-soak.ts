// The example inventory's monitoring survives the loss of a monitoring host. Prometheus, Alertmanager, ntfy and the rules
// with their waits are real; a stand-in responds for Grafana.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import { parse, stringify } from 'yaml';
import { queryPanels } from '../../dashboards/json.ts';

import { NOT_WATCHED } from '../../dashboards/watching.ts';

import { identityOfCheckout } from '../../deploy/build/identity.ts';
import { Prometheus, type Series, type TimeWindow } from '../dashboards/prometheus.ts';
import { Bed, type TestNode } from '../support/nodes/bed.ts';
import { Deployment, PLAYBOOKS } from '../support/nodes/deployment.ts';
import { GRAFANA_UNIT } from '../support/nodes/grafana-unit.ts';
import { type Receiver, startNtfy, startWebhook } from '../support/nodes/receivers.ts';
import { eventually, Scope } from '../support/processes.ts';

/** What the manual promises. */
const NAMED_WITHIN_MS = 30_000;
const NOTIFIED_WITHIN_MS = 120_000;
const RECOVERY_MS_MAX = 5 * 60_000;

const ROLE_FILES = join(PLAYBOOKS, 'roles/monitoring/files');
const PANELS = queryPanels(
  JSON.parse(readFileSync(join(ROLE_FILES, 'grafana/dashboards/bramble/cluster.json'), 'utf8')),
);
const EXAMPLE = parse(readFileSync(join(PLAYBOOKS, 'inventory.example'), 'utf8')).all.children;

/** The nodes cannot reach Grafana's repository, so they look as if site.yml had already installed it. */
const INSTALL_GRAFANA = `set -e; cd /tmp
mkdir -p root/DEBIAN root/usr/lib/systemd/system /var/lib/bramble-site
printf 'Package: grafana\\nVersion: 99\\nArchitecture: all\\nMaintainer: none\\nDescription: stand-in\\n' >root/DEBIAN/control
echo ${btoa(GRAFANA_UNIT)} | base64 -d >root/usr/lib/systemd/system/grafana-server.service
dpkg-deb --build root grafana.deb; dpkg --install grafana.deb
echo installed >/var/lib/bramble-site/grafana`;

/** Until the next boot. */
const reportMemory = (kibibytes: number): string =>
  `sed 's/^MemTotal:.*/MemTotal: ${kibibytes} kB/' /proc/meminfo >/run/meminfo; mount --bind /run/meminfo /proc/meminfo`;

const scope = new Scope();
let bed: Bed;
let deployment: Deployment;
let nodes: TestNode[];
let monitors: TestNode[];
let receivers: Record<'webhook' | 'heartbeat' | 'ntfy', Receiver>;

const now = (): number => Date.now() / 1_000;
const prometheusOf = ({ address }: TestNode): Prometheus => new Prometheus(`http://${address}:9090`);

async function shown(
  host: TestNode,
  title: string,
  window: TimeWindow = { from: now(), to: now() },
): Promise<readonly Series[]> {
  const panel = PANELS.find((each) => each.title === title)!;
  const { series, errors } = await prometheusOf(host).panelData(panel, { cluster: 'bramble' }, window);
  if (errors.length > 0) throw new Error(errors.join());
  return series;
}

/** The nodes share this machine's clock, which need not be synchronised. */
const withoutClock = (texts: readonly string[]): string[] =>
  texts.filter((text) => !/Clock.*synchronised/.test(text)).sort();

const problemsOn = async (host: TestNode): Promise<string[]> =>
  withoutClock((await shown(host, 'Problems')).map(({ labels }) => `${labels.problem}: ${labels.where}`));

const nameOf = ({ alertname, node }: Record<string, string>): string => `${alertname} ${node ?? ''}`.trim();

/** The alerts that are pending or firing. */
async function alertsOn(host: TestNode): Promise<string[]> {
  const found = await prometheusOf(host).query('ALERTS{cluster="bramble"}', { from: 0, to: now() }, null);
  return withoutClock(found.map(({ labels }) => nameOf(labels)));
}

/** The alerts with this status in the webhook's messages, after the first `skipped` messages. */
async function notified(status: string, skipped: number): Promise<string[]> {
  const alerts: { status: string; labels: Record<string, string> }[] = (await receivers.webhook.messages())
    .slice(skipped)
    .flatMap((body) => JSON.parse(body).alerts);
  return withoutClock(alerts.flatMap((alert) => (alert.status === status ? nameOf(alert.labels) : [])));
}

/** Polls once a second until `observe` returns `expected`. */
async function until(observe: () => Promise<unknown>, expected: unknown, timeoutMs: number): Promise<void> {
  let seen = '';
  const holds = async (): Promise<boolean> => {
    seen = String(await observe().catch(String));
    return (
      (expected instanceof RegExp ? expected.test(seen) : seen === String(expected)) || sleep(1_000, false)
    );
  };
  await eventually(holds, String(expected), timeoutMs).catch(({ message }: Error) => {
    throw new Error(`${message}; last seen: ${seen}`);
  });
}

async function untilHealthy(): Promise<void> {
  for (const host of monitors) {
    await until(() => problemsOn(host), /^(No problem: bramble)?$/, RECOVERY_MS_MAX);
    await until(() => alertsOn(host), '', RECOVERY_MS_MAX);
    const peers = 'amtool --alertmanager.url=http://127.0.0.1:9093 cluster show -o json';
    await until(
      async () => JSON.parse(await bed.on(host, peers)).peers.length,
      monitors.length,
      RECOVERY_MS_MAX,
    );
  }
}

function describe(alerts: object): void {
  deployment.describe(nodes, { variables: { monitoring_grafana: true, monitoring_alerts: alerts } });
  const inventory = parse(readFileSync(deployment.inventory, 'utf8'));
  inventory.all.children.monitoring = EXAMPLE.monitoring;
  writeFileSync(deployment.inventory, stringify(inventory));
}

test.before(async (t) => {
  t.timeout(20 * 60_000);
  bed = await Bed.open(scope);
  nodes = Object.keys(EXAMPLE.bramble.hosts).map((_, at) => bed.node(at + 1));
  monitors = nodes.filter(({ name }) => name in EXAMPLE.monitoring.hosts);
  deployment = new Deployment(scope, bed);
  await deployment.package(identityOfCheckout().version);
  await Promise.all(nodes.map((node) => bed.start(node)));
  for (const host of monitors) await bed.on(host, INSTALL_GRAFANA);
  receivers = {
    webhook: await startWebhook(scope, bed.controller),
    heartbeat: await startWebhook(scope, bed.controller),
    ntfy: await startNtfy(scope, bed.controller),
  };
});
test.beforeEach((t) => t.timeout(30 * 60_000));
test.after.always(() => scope.close());

test.serial(
  'site.yml ends with both addresses, and warns only of a monitoring host under 2 GB',
  async (t) => {
    // Boards of 2 GB, 1 GB and 1 GB.
    for (const [at, node] of nodes.entries())
      await bed.on(node, reportMemory(at === 0 ? 1_890_000 : 930_000));
    describe(Object.fromEntries(Object.entries(receivers).map(([name, { address }]) => [name, address])));
    const { output } = await deployment.succeed('site.yml');
    const ending = output.slice(output.lastIndexOf('TASK ['));
    t.log(ending);
    t.true(
      ending.includes(`Grafana: ${monitors.map(({ address }) => `http://${address}:3000`).join(' and ')}`),
    );
    t.deepEqual(ending.match(/WARNING: \w+ \w+ \w+|Only pi/g), ['WARNING: pi2 has 908']);
    t.false(output.includes(receivers.heartbeat.address));
    t.like(await prometheusOf(monitors[0]!).get('status/flags'), {
      'storage.tsdb.max-block-duration': '3d',
      'storage.tsdb.retention.time': '0s',
    });
    await untilHealthy();
    await deployment.succeed('test-alert.yml');
    for (const host of monitors) {
      const accepted = 'count(integration:bramble_notifications:accepted_total)';
      const kinds = async () =>
        (await prometheusOf(host).query(accepted, { from: 0, to: now() }, null))[0]?.points[0]?.[1];
      await until(kinds, 2, RECOVERY_MS_MAX);
    }
    deployment.disconnect();
  },
);

test.serial(
  'a power cut of a monitoring host is named, notified once, and marked in its own history',
  async (t) => {
    const [node, survivor] = monitors as [TestNode, TestNode];
    const { name } = node;
    const skipped = (await receivers.webhook.messages()).length;
    const beats = (await receivers.heartbeat.messages()).length;
    await bed.cutPower(node);
    const cutAt = now();
    const left = (limitMs: number): number => limitMs - (now() - cutAt) * 1_000;
    await until(() => problemsOn(survivor), new RegExp(`Node is down: ${name}`), left(NAMED_WITHIN_MS));
    t.log(`named after ${(now() - cutAt).toFixed(0)} s`);
    const expected = [`BrambleNoToleranceLeft`, `BrambleNodeDown ${name}`];
    await until(() => notified('firing', skipped), expected, left(NOTIFIED_WITHIN_MS));
    t.log(`notified after ${(now() - cutAt).toFixed(0)} s`);
    await until(
      async () => (await receivers.heartbeat.messages()).length >= beats + 2,
      true,
      RECOVERY_MS_MAX,
    );
    t.deepEqual(await alertsOn(survivor), expected);
    const outage = { from: cutAt + 30, to: now() };
    await bed.start(node);
    await untilHealthy();
    const unresolved = async (): Promise<string[]> => {
      const resolved = await notified('resolved', skipped);
      return expected.filter((alert) => !resolved.includes(alert));
    };
    await until(unresolved, [], RECOVERY_MS_MAX);
    t.deepEqual(await notified('firing', skipped), expected);
    const values = (row: Series) => [...new Set(row.points.map(([, value]) => value))];
    t.deepEqual((await shown(node, 'Problem history', outage)).map(values), [[NOT_WATCHED]]);
    const rows = await shown(survivor, 'Problem history', outage);
    t.false(values(rows.find((row) => row.name === name)!).includes(0));
  },
);

test.serial('the heartbeat reaches only its own URL, and no other alert does', async (t) => {
  const names = (await receivers.heartbeat.messages()).map((body) => JSON.parse(body).embeds[0].title);
  t.deepEqual([...new Set(names)].sort(), ['BrambleTestAlert', 'MonitoringHeartbeat']);
  for (const receiver of [receivers.webhook, receivers.ntfy])
    t.notRegex((await receiver.messages()).join(), /Heartbeat/);
});

test.serial('ntfy accepts a group of thirty alerts with the longest query', async (t) => {
  const { groups } = parse(readFileSync(join(ROLE_FILES, 'prometheus/rules/bramble.yml'), 'utf8'));
  const rules: { alert?: string; expr: string }[] = groups.flatMap(
    (group: { rules: object[] }) => group.rules,
  );
  const [query] = rules
    .flatMap(({ alert, expr }) => (alert ? encodeURIComponent(expr) : []))
    .sort((a, b) => b.length - a.length);
  const add = `amtool --alertmanager.url=http://127.0.0.1:9093 alert add BrambleMany cluster=bramble name=n$n \\
    --annotation=summary=down --generator-url="http://pi1:9090/graph?g0.expr=${query}"`;
  await bed.on(monitors[0]!, `for n in $(seq 30); do ${add}; done`);
  await t.notThrowsAsync(
    until(() => receivers.ntfy.messages(), /BrambleMany: (down\n)+and 2\d more/, RECOVERY_MS_MAX),
  );
});

test.serial(
  'site.yml removes an unwanted heartbeat, enables its own node_exporter, and warns of the owner’s',
  async (t) => {
    describe({ webhook: receivers.webhook.address });
    const [installed, , owned] = nodes as [TestNode, TestNode, TestNode];
    for (const node of [installed, owned])
      await bed.on(node, 'systemctl disable --now prometheus-node-exporter');
    await bed.on(owned, 'printf owner >/var/lib/bramble-site/exporter');
    const { output } = await deployment.succeed('site.yml');
    t.deepEqual(output.slice(output.lastIndexOf('TASK [')).match(/own node_exporter on \w+/g), [
      'own node_exporter on pi3',
    ]);
    const state = 'systemctl show --value -p ActiveState,UnitFileState prometheus-node-exporter';
    t.is(await bed.on(installed, state), 'active\nenabled\n');
    t.is(await bed.on(owned, state), 'inactive\ndisabled\n');
    for (const host of monitors) {
      const groups = async () =>
        (await prometheusOf(host).get<{ groups: { name: string }[] }>('rules')).groups;
      await until(
        async () => (await groups()).some(({ name }) => name.includes('heartbeat')),
        false,
        RECOVERY_MS_MAX,
      );
    }
    t.notRegex((await receivers.webhook.messages()).join(), /Heartbeat/);
  },
);
