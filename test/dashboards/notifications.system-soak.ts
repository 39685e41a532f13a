// What reaches the owner when a receiver refuses alerts. Prometheus and Alertmanager are real, on loopback, with the
// role's configuration and the rules' own waits.

import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import test, { type ExecutionContext } from 'ava';
import { fetchMonitoring } from '../../agent/console/monitoring.ts';
import { eventually, freePort, startProgram, temporaryFolder } from '../support/processes.ts';

const ROLE = join(import.meta.dirname, '../../ansible/roles/monitoring');
const FAILING = 'BrambleNotificationsFailing';
const WAIT_MS_MAX = 10 * 60_000;
const run = promisify(execFile);

const until = (holds: () => Promise<boolean> | boolean, what: string) =>
  eventually(async () => (await holds()) || sleep(1_000, false), what, WAIT_MS_MAX);

/** One server is the agent of a node with under-voltage, and all receivers. Those in `refusing` respond with 429. */
async function startHome(t: ExecutionContext, refusing: Set<string>) {
  const accepted: { receiver: string; alert: string | undefined }[] = [];
  const problem =
    'bramble_problem{code="under-voltage",alert="BrambleUnderVoltage",member="n1",own="1",has_leader="1"} 1';
  const server = createServer(async (request, response) => {
    const receiver = /\w+/.exec(request.url!)![0];
    if (receiver === 'metrics')
      return response.end(`bramble_server_up 1\nbramble_has_leader 1\n${problem}\n`);
    const { commonLabels } = (await json(request)) as { commonLabels?: { alertname: string } };
    if (!refusing.has(receiver)) accepted.push({ receiver, alert: commonLabels?.alertname });
    return response.writeHead(refusing.has(receiver) ? 429 : 200).end();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => void server.close().closeAllConnections());
  return {
    address: `127.0.0.1:${(server.address() as AddressInfo).port}`,
    alertsAt: (name: string) => accepted.flatMap(({ receiver, alert }) => (receiver === name ? [alert] : [])),
  };
}

async function startAlertmanager(t: ExecutionContext, folder: string, receivers: object): Promise<string> {
  const variables = { monitoring_receivers: receivers, ansible_remote_tmp: folder };
  const template = `src=${ROLE}/templates/alertmanager.yml.j2 dest=${folder}/alertmanager.yml`;
  const render = ['localhost', '-m', 'template', '-a', template, '-e', JSON.stringify(variables)];
  const rendered = await startProgram(t, 'ansible', render, { environment: { ANSIBLE_HOME: folder } }).ended;
  t.is(rendered.code, 0, `${rendered.stdout}${rendered.stderr}`);
  const address = `127.0.0.1:${await freePort()}`;
  const flags = [
    '--config.file=alertmanager.yml',
    '--storage.path=alertmanager',
    '--cluster.listen-address=',
  ];
  const listen = `--web.listen-address=${address}`;
  await startProgram(t, 'prometheus-alertmanager', [...flags, listen], { folder }).errorLine(/Listening/);
  return address;
}

async function startSite(t: ExecutionContext, receivers: readonly string[], refusing: Set<string>) {
  t.timeout(3 * WAIT_MS_MAX);
  const folder = temporaryFolder(t);
  const { address, alertsAt } = await startHome(t, refusing);
  const urls = [...receivers, 'heartbeat'].map((name) => [name, `http://${address}/${name}`]);
  const alertmanager = await startAlertmanager(t, folder, Object.fromEntries(urls));
  const editor = [join(ROLE, 'files/prometheus_config.py'), '--folder', folder, '--heartbeat'];
  const editing = run('/usr/bin/python3', [...editor, '--alertmanager', alertmanager]);
  editing.child.stdin!.end();
  writeFileSync(join(folder, 'prometheus.yml'), (await editing).stdout);
  copyFileSync(join(ROLE, 'files/prometheus/rules/bramble.yml'), join(folder, 'rules.yml'));
  copyFileSync(join(ROLE, 'files/heartbeat-rule.yml'), join(folder, 'heartbeat.yml'));
  const targets = [{ targets: [address], labels: { cluster: 'home', node: 'n1' } }];
  writeFileSync(join(folder, 'agents-home.yml'), JSON.stringify(targets));
  const listen = `127.0.0.1:${await freePort()}`;
  const flags = [
    '--config.file=prometheus.yml',
    '--storage.tsdb.path=data',
    `--web.listen-address=${listen}`,
  ];
  await startProgram(t, 'prometheus', flags, { folder }).errorLine(/ready to receive/);
  const found = async () =>
    (await fetchMonitoring({ url: `http://${listen}`, headers: {} }, 'home'))?.found ?? [];
  const firing = async (): Promise<string> => (await fetch(`http://${alertmanager}/api/v2/alerts`)).text();
  await until(() => alertsAt('heartbeat').length > 0, 'the heartbeat starts');
  await until(async () => (await found()).length > 0, 'the agent learns of the problem');
  t.like(await found(), [{ code: 'notifications-failing', kind: 'ntfy or webhook' }]);
  return { alertsAt, firing };
}

test('while the only receiver refuses alerts, that is a problem, and the heartbeat stops', async (t) => {
  const refusing = new Set(['ntfy']);
  const { alertsAt, firing } = await startSite(t, ['ntfy'], refusing);
  await until(async () => !(await firing()).includes('MonitoringHeartbeat'), 'the heartbeat stops');
  const beats = alertsAt('heartbeat').length;
  refusing.clear();
  await until(() => alertsAt('heartbeat').length > beats, 'the heartbeat resumes');
  t.deepEqual(alertsAt('ntfy').slice(0, 2).sort(), [FAILING, 'BrambleUnderVoltage']);
});

test('while one of two receivers refuses alerts, the other reports it, and the heartbeat continues', async (t) => {
  const { alertsAt } = await startSite(t, ['ntfy', 'webhook'], new Set(['webhook']));
  await until(() => alertsAt('ntfy').includes(FAILING), 'ntfy reports the webhook');
  // Without a working receiver, the heartbeat would stop before the second of these.
  const beats = alertsAt('heartbeat').length;
  await until(() => alertsAt('heartbeat').length >= beats + 3, 'three more heartbeats');
  t.deepEqual(alertsAt('ntfy'), ['BrambleUnderVoltage', FAILING]);
});
