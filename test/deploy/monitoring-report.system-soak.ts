// What the role monitoring reports at its end: the health of Grafana's datasource, and the summary of site.yml. The
// tasks run on this machine, against stand-ins that respond as Grafana's HTTP API is documented to.

import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { stringify } from 'yaml';
import { refuseDeprecations } from '../support/ansible.ts';
import { install } from '../support/grafana.ts';
import { PLAYBOOKS } from '../support/nodes/deployment.ts';
import { startProgram, temporaryFolder } from '../support/processes.ts';

const PASSWORD = 'secret-password';
const HEALTH = '/api/datasources/uid/bramble-prometheus/health';

/** Runs a file of the role on these hosts, and returns the messages about each. */
async function play(t: ExecutionContext, hosts: Record<string, object>, file: string, ...tasks: object[]) {
  t.timeout(5 * 60_000);
  const folder = temporaryFolder(t);
  mkdirSync(join(folder, 'keys'));
  writeFileSync(join(folder, 'keys', 'grafana.password'), `${PASSWORD}\n`);
  install(join(folder, 'bin', 'systemctl'), '#!/bin/sh\necho "$STATE"; test "$STATE" = active\n');
  const vars = { ansible_connection: 'local', ansible_python_interpreter: '/usr/bin/python3' };
  writeFileSync(join(folder, 'inventory.yml'), stringify({ monitoring: { hosts, vars } }));
  const include = { 'ansible.builtin.include_role': { name: 'monitoring', tasks_from: file } };
  const environment = { PATH: `${folder}/bin:${process.env.PATH}`, STATE: '{{ state | default("active") }}' };
  const playbook = [{ hosts: 'all', gather_facts: false, environment, tasks: [include, ...tasks] }];
  writeFileSync(join(folder, 'play.yml'), stringify(playbook));
  const { stdout, stderr } = await startProgram(t, 'ansible-playbook', ['-i', 'inventory.yml', 'play.yml'], {
    folder,
    environment: { ANSIBLE_ROLES_PATH: join(PLAYBOOKS, 'roles'), ANSIBLE_PIPELINING: '1' },
  }).ended;
  refuseDeprecations(`${stderr}`);
  t.false(`${stdout}${stderr}`.includes(PASSWORD));
  const results = `${stdout}`.split(/\n(?=\w+: |\n)/);
  return (host: string): string =>
    results.filter((result) => result.includes(`[${host}]`) && result.includes('"msg"')).join('\n');
}

type Reply = readonly [status: number, message: string];

/** Responds to a request for the datasource's health with each of `replies` in turn, and then with the last. */
async function startGrafana(t: ExecutionContext, replies: readonly Reply[], startedStatus = 200) {
  const logins: string[] = [];
  const server = createServer(({ url, headers }, response) => {
    if (url === HEALTH) logins.push(atob(headers.authorization?.split(' ')[1] ?? ''));
    const [status, message] =
      url === HEALTH ? (replies[logins.length - 1] ?? replies.at(-1)!) : [startedStatus];
    response.writeHead(status, { 'content-type': 'application/json', connection: 'close' });
    response.end(JSON.stringify({ message }));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.teardown(() => void server.close());
  return { logins, port: (server.address() as AddressInfo).port };
}

test.serial(
  'a datasource that does not work fails the play, and one that cannot be checked warns',
  async (t) => {
    const grafanas = {
      working: await startGrafana(t, [[200, 'Successfully queried the Prometheus API.']]),
      late: await startGrafana(t, [
        [404, 'Data source not found'],
        [200, ''],
      ]),
      plugin: await startGrafana(t, [[404, 'Plugin not registered']]),
      refused: await startGrafana(t, [[400, 'connection refused']]),
      password: await startGrafana(t, [[401, 'Invalid username or password']]),
      https: await startGrafana(t, [], 400),
      crashed: await startGrafana(t, [], 502),
      owner: await startGrafana(t, [[200, '']]),
    };
    const hosts = Object.entries(grafanas).map(([name, { port }]) => [
      name,
      {
        monitoring_grafana_port: port,
        monitoring_found: { grafana: name === 'owner' ? name : 'installed', prometheus: 'owner' },
        state: name === 'crashed' ? 'failed' : 'active',
      },
    ]);
    const passed = { 'ansible.builtin.debug': { msg: 'passed' } };
    const report = await play(t, Object.fromEntries(hosts), 'grafana-health', passed);
    for (const host of ['working', 'late']) {
      t.regex(report(host), /passed/);
      t.notRegex(report(host), /WARNING/);
    }
    t.regex(
      report('plugin'),
      /cannot query Prometheus.*404: Plugin not registered.*monitoring_grafana_version/,
    );
    t.regex(report('refused'), /cannot query Prometheus.*400: connection refused/);
    for (const host of ['plugin', 'refused', 'crashed']) t.notRegex(report(host), /passed/);
    t.regex(report('password'), /WARNING.*grafana\.password lacks the password.*passed/s);
    t.regex(report('https'), /WARNING.*does not serve HTTP.*passed/s);
    t.regex(report('owner'), /WARNING.*your own.*passed/s);
    t.deepEqual(grafanas.password.logins, [`admin:${PASSWORD}`]);
    t.deepEqual(grafanas.owner.logins, []);
  },
);

test.serial('the summary says what a single monitoring host cannot report', async (t) => {
  const monitoring_serves = { prometheus: 'http://a:9090', grafana: '' };
  const show = { 'ansible.builtin.debug': { msg: '{{ monitoring_summary | join(" ") }}' } };
  const report = await play(t, { pi1: { monitoring_serves } }, 'summary', show);
  t.regex(
    report('pi1'),
    /Grafana: none.*Prometheus: http:..a:9090 +Only pi1 .* its own failure.*a second host/,
  );
});
