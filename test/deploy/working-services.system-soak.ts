// Services that have a process but do not work, on three nodes with systemd. Each must show in `bramble status`, and in
// the dashboard's queries on a real Prometheus, whose alerts wait for 10 s at most.

import { writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import test from 'ava';
import type { ServiceRow } from '#service-manager/status/row.ts';
import { queryPanels } from '../../dashboards/json.ts';
import { committedDashboard } from '../dashboards/pictures.ts';
import { type Prometheus, startPrometheus } from '../dashboards/prometheus.ts';
import { Scope, temporaryFolder, WAIT_TIMEOUT_MS } from '../support/processes.ts';
import { bed, nodes, onAll, step, until, useCluster } from './folders/cluster.ts';
import { enableMosquitto, installMosquitto } from './folders/mosquitto.ts';

const PASSWORD = 'correct-horse';
const SET_UPS = 'bramble kv list _bramble/set-ups/ --json';
/** It hangs in its start hook while /run/stuck exists. */
const APP = `[Service]\nTimeoutStartSec=infinity\nExecStartPre=/bin/sh -c "while test -e /run/stuck; do sleep 1; done"\nExecStart=/usr/bin/sleep 1d`;
const PANELS = queryPanels(committedDashboard('cluster'));

const suite = new Scope();
let prometheus: Prometheus;
let cluster: string;

const nodeNamed = (name: string) => nodes.find((node) => node.name === name)!;
const run = (name: string, line: string): Promise<string> => bed.on(nodeNamed(name), line);
const address = (): string => bed.node(73).address;
const readStatus = async (on = 'pi3') => JSON.parse(await run(on, 'bramble status --json'));
const readRow = async (name: string, on?: string): Promise<ServiceRow | undefined> =>
  (await readStatus(on)).services?.find((row: ServiceRow) => row.name === name);

async function shows(what: string, read: () => Promise<string>, pattern: RegExp): Promise<void> {
  const attempt = async (): Promise<void> => {
    const text = await read();
    if (!pattern.test(text)) throw new Error(await sleep(2_000, text));
  };
  await until(`${what} shows ${pattern}`, attempt, 3 * WAIT_TIMEOUT_MS);
}

function rowShows(name: string, pattern: RegExp, on?: string): Promise<void> {
  const read = async (): Promise<string> => {
    const row = await readRow(name, on);
    return row ? `${row.state} on ${row.on}, ${row.standbys.length} standing by; ${row.problems}` : 'no row';
  };
  return shows(`the row of ${name}`, read, pattern);
}

/** One line for each series that the panel has at present, with its value. */
function panelShows(title: string, pattern: RegExp): Promise<void> {
  const read = async (): Promise<string> => {
    const to = Date.now() / 1_000;
    const panel = PANELS.find((each) => each.title === title)!;
    const { series, errors } = await prometheus.panelData(panel, { cluster }, { from: to - 1, to });
    if (errors.length > 0) throw new Error(errors.join());
    return series
      .map(
        ({ name, labels, points }) =>
          `${name || `${labels.problem} at ${labels.where}`} = ${points.at(-1)?.[1]}`,
      )
      .join('\n');
  };
  return shows(title, read, pattern);
}

const without = (text: string): RegExp => new RegExp(`^(?!.*${text}).`, 's');
const doctorShows = (pattern: RegExp) => shows('doctor', () => run('pi1', 'bramble doctor || true'), pattern);

useCluster(['mosquitto', 'mosquitto-clients', 'iputils-arping'], async (node) => {
  await bed.on(node, 'apt-get install mosquitto-clients');
  await installMosquitto(node);
  await bed.on(
    node,
    `set -e; echo '${APP}' >/etc/systemd/system/app.service; mkdir -p /srv/app; mount -t tmpfs card /srv/app; echo 1 >/srv/app/note`,
  );
});
test.after.always(suite.close);

step('nodes that are alike are ok, and doctor finds no difference', async (t) => {
  cluster = (await readStatus()).cluster;
  const folder = temporaryFolder(suite);
  const targets = nodes.map((node) => ({
    targets: [`${node.address}:7710`],
    labels: { cluster, node: node.name },
  }));
  writeFileSync(`${folder}/agents-test.yml`, JSON.stringify(targets));
  prometheus = await startPrometheus(suite, folder);
  for (const name of ['pi1', 'pi2', 'pi3'])
    await run(name, enableMosquitto(address(), { isFirst: name === 'pi1' }));
  // These two take minutes to show their faults, so they begin now.
  for (const name of ['pi1', 'pi2']) await run(name, `bramble failover enable leaky -- timeout 35 sleep 1d`);
  await run('pi1', 'touch /run/stuck');
  for (const name of ['pi2', 'pi1'])
    await run(
      name,
      `bramble failover enable app --unit app --folder /srv/app ${name === 'pi2' ? '--first' : ''}`,
    );
  await rowShows('app', /^ok on pi2, 1 /);
  await run('pi3', 'systemd-run --unit=move bramble move app pi1');
  await rowShows(address(), /^ok on pi1, 2 /);
  await panelShows('Service holder', /^mosquitto .* on pi1 = 0/m);
  await shows('the cluster', () => run('pi1', SET_UPS), /(package mosquitto \d.*){3}/s);
  t.notRegex(await run('pi1', 'bramble doctor || true'), /set-up/);
});

step('a frozen Mosquitto shows, and serves again without help', async (t) => {
  await run('pi3', `mosquitto_pub -h ${address()} -q 1 -r -t kept -m yes`);
  await run('pi1', 'systemctl kill --signal=USR1 mosquitto');
  await until('its file has the message', () => run('pi1', 'grep -q kept /var/lib/mosquitto/mosquitto.db'));
  await run('pi1', 'systemctl kill --signal=STOP mosquitto');
  await Promise.all([
    rowShows(address(), /^(?!ok).*probe/),
    panelShows('Problems', /^address: .* at mosquitto/m),
  ]);
  await rowShows(address(), /^ok on pi[23], 2 /);
  t.is(await run('pi1', `mosquitto_sub -h ${address()} -t kept -C 1 -W 30`), 'yes\n');
});

step('a service that never starts is not ok', async (t) => {
  await rowShows('app', /^starting on pi1/);
  await panelShows('Service holder', /^app on pi1 = -1/m);
  await panelShows('Problems', /^Service is still starting at app on pi1 = 1/m);
  await panelShows('Alerts', /BrambleServiceNotStarting/);
  t.notRegex(await run('pi3', 'journalctl -u move'), /runs on pi1/);
  await run('pi1', 'rm /run/stuck');
  await rowShows('app', /^ok on pi1, 1 /);
});

step('a service that crashes every 35 s fires an alert, which ends when it is disabled', async () => {
  await rowShows('leaky', /^crashing/);
  await panelShows('Problems', /^election: crashing at leaky/m);
  await panelShows('Alerts', /BrambleServiceCrashing/);
  for (const name of ['pi1', 'pi2']) await run(name, 'bramble failover disable leaky');
  await rowShows('leaky', /no row/);
  await panelShows('Alerts', without('BrambleServiceCrashing'));
});

step('a holder with a read-only disk hands over, and its disk shows', async () => {
  await run('pi1', 'mount -o remount,ro /srv/app');
  await rowShows('app', /^(?!ok).* on pi2, 0 .*pi1.*read-only/);
  await panelShows('Problems', /^Disk of folder fails at app on pi1/m);
  await panelShows('Alerts', /BrambleFolderDiskFailing pi1/);
  await run('pi1', 'mount -o remount,rw /srv/app');
  for (const name of ['pi1', 'pi2']) await run(name, 'bramble failover disable app');
});

step('doctor and move name a differing file and setting, without an alert or their content', async (t) => {
  await run('pi1', `echo '# ${PASSWORD}' >>/etc/mosquitto/conf.d/lan.conf`);
  await doctorShows(/set-up: .*\/etc\/mosquitto\/conf.d\/lan.conf differs on pi1 from pi2 and pi3/);
  await run('pi1', `bramble vip set mosquitto --ttl 40s --check 'true ${PASSWORD}'`);
  await doctorShows(/--ttl is 40 ?s on pi1, but 30 ?s on pi2 and pi3; --check is not set on pi2 and pi3/);
  await rowShows(address(), /^ok on pi[23], 2 /);
  const records = await run('pi1', SET_UPS);
  t.false(records.includes(PASSWORD));
  t.regex(await run('pi3', 'bramble move mosquitto pi1 2>&1'), /the nodes differ: .*lan.conf differs/);
  await panelShows('Problems', without('mosquitto'));
  t.is(await run('pi1', SET_UPS), records);
});

step('a standby without its unit is a problem, and a disabled address is none', async (t) => {
  await run('pi2', `bramble vip set ${address()} --unset unit,folder,probe --ttl 30s`);
  await rowShows(address(), /^incomplete on pi1, 1 .*pi2 lacks the --unit and the --folder/);
  await panelShows('Problems', /^address: incomplete at mosquitto/m);
  for (const name of ['pi2', 'pi3', 'pi1']) await run(name, `bramble vip disable ${address()}`);
  await panelShows('Problems', without(address()));
  await onAll('systemctl stop bramble-agent');
  t.like(await readRow(address()), { state: 'stopped' });
  await onAll('systemctl start bramble-agent');
});

step('a worker without its log and a failing service show until they are disabled', async (t) => {
  const units = 'bramble-work@sum bramble-failover@broken';
  await run(
    'pi1',
    `printf 'WORK_LOG=missing\\nWORK_COMMAND=/bin/true\\n' | install -D -m 600 /dev/stdin /etc/bramble/work/sum.env
    echo FAILOVER_COMMAND=/bin/false | install -D -m 600 /dev/stdin /etc/bramble/failover/broken.env
    systemctl enable --now ${units}`,
  );
  await rowShows('sum', /^worker fails .*pi1 has a failed unit/);
  await panelShows('Problems', /^queue: worker fails at sum/m);
  await panelShows('Problems', /^election: failing at broken/m);
  await panelShows('Alerts', /BrambleServiceDown/);
  await run('pi1', `systemctl disable --now ${units}`);
  await panelShows('Problems', without('(sum|broken)'));
  await panelShows('Alerts', without('BrambleServiceDown'));
  t.regex(await run('pi1', 'bramble kv get _bramble/life-cycles/broken@failures'), /pi1/);
});

step('a holder that dies with the leader is a failure, under its own name', async () => {
  const { leader } = await readStatus();
  const standby = nodes.find(({ name }) => name !== leader)!.name;
  for (const name of [leader, standby]) await run(name, 'bramble failover enable clock --ttl 5m -- sleep 1d');
  await panelShows('Service holder', new RegExp(`^clock on ${leader} = 0`, 'm'));
  await bed.cutPower(nodeNamed(leader));
  await rowShows('clock', new RegExp(`^no leader .*its holder ${leader} is down`), standby);
  await panelShows('Service holder', new RegExp(`^clock on ${leader} = 2`, 'm'));
  await panelShows('Problems', /^election: no leader at clock = 2/m);
});
