// Tests how the roles read and check the inventory's variables. The tasks connect to no host.

import { execFileSync, spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { parse, stringify } from 'yaml';
import { refuseDeprecations } from '../support/ansible.ts';
import { PLAYBOOKS } from '../support/nodes/deployment.ts';
import { temporaryFolder } from '../support/processes.ts';

const include = (name: string) => ({
  'ansible.builtin.include_role': { name, tasks_from: 'variables', public: true },
});

/** Runs the tasks for hosts whose variables are YAML lines. Returns Ansible's messages about a host. */
function play(
  t: ExecutionContext,
  hosts: Readonly<Record<string, string>>,
  tasks: readonly object[],
  folder = temporaryFolder(t),
): (host: string) => string {
  const entries = Object.entries(hosts).map(
    ([name, lines]) => `    ${name}:\n${lines.replace(/^/gm, '      ')}\n`,
  );
  const inventory = `monitoring: { children: { bramble: } }\nbramble:\n  hosts:\n${entries.join('')}`;
  writeFileSync(join(folder, 'inventory.yml'), inventory);
  writeFileSync(join(folder, 'play.yml'), stringify([{ hosts: 'all', gather_facts: false, tasks }]));
  writeFileSync(join(folder, 'password'), 'vault');
  const env = { ...process.env, ANSIBLE_ROLES_PATH: join(PLAYBOOKS, 'roles'), ANSIBLE_NOCOLOR: '1' };
  const args = ['-i', 'inventory.yml', '--vault-password-file', 'password', '--forks', '2', 'play.yml'];
  const { stdout, stderr } = spawnSync('ansible-playbook', args, { cwd: folder, env, encoding: 'utf8' });
  refuseDeprecations(stderr);
  t.regex(stdout, /PLAY RECAP/, stderr);
  const results = stdout.split(/\n(?=\w+: |\n)/).filter((result) => result.includes('"msg"'));
  return (host) => results.filter((result) => result.includes(`[${host}]`)).join('\n');
}

const email = (more: string): string =>
  `monitoring_alerts: { email: { to: me@example.org, smarthost: smtp.example.org, ${more} } }`;

/** The variables, and the message that they cause. */
const CASES: Readonly<Record<string, readonly [string, RegExp]>> = {
  valid: [
    `${email('require_tls: no')}\nbramble_open_firewall: true\nbramble_gateway_listen: 0.0.0.0\n` +
      'bramble_firewall_sources: 10.0.0.0/8, fd00::/8, any\nmonitoring_grafana_port: "3001"',
    /^$/,
  ],
  misspelled: ['monitoring_alert: {}\nbramble_port: 7701', /unknown variable monitoring_alert\. /],
  source: ['bramble_open_firewall: true\nbramble_firewall_sources: 10.0.0.300', /has \\"10\.0\.0\.300/],
  url: ['monitoring_alerts: https://ntfy.example/secret', /must be a dictionary/],
  key: ['monitoring_alerts: { nfty: "https://ntfy.example/secret" }', /key nfty is unknown/],
  heartbeat: ['monitoring_alerts: { heartbeat: hc.example/secret }', /heartbeat must be a URL/],
  octal: [email('password: 01234567'), /password must be a string/],
  tls: [email('require_tls: '), /require_tls must be true or false/],
  several: [
    'bramble_gateway_listen: 0.0.0.0:3000\nmonitoring_prometheus_port: 90900\n' +
      'monitoring_retention_size: 2G\nmonitoring_grafana_version: 13.2',
    /90900; it must be a port.*bramble_gateway_listen and monitoring_grafana_port both.*such as 2GB.*three numbers/,
  ],
};

test('variables.yml: names the variable that is wrong, and prints no secret', (t) => {
  const hosts = Object.fromEntries(Object.entries(CASES).map(([name, [lines]]) => [name, lines]));
  const report = play(t, hosts, [include('base'), include('monitoring')]);
  for (const [name, [, message]] of Object.entries(CASES)) {
    t.regex(report(name), message, name);
    t.notRegex(report(name), /secret/, name);
  }
});

test('alertmanager.yml: has a password from a vault, and requires STARTTLS except on port 465', (t) => {
  const folder = temporaryFolder(t);
  writeFileSync(join(folder, 'password'), 'vault');
  const encrypt = ['encrypt_string', '--vault-password-file', 'password', '--stdin-name', 'secret'];
  const secret = execFileSync('ansible-vault', encrypt, { cwd: folder, input: '01234567\n', stdio: 'pipe' });
  const alerts = (port: number): string =>
    `monitoring_alerts:\n  email:\n    to: me@example.org\n    smarthost: smtp.example.org:${port}\n` +
    `${secret}`.replace('secret', 'password').replace(/^/gm, '    ');
  const template = join(PLAYBOOKS, 'roles/monitoring/templates/alertmanager.yml.j2');
  const show = { 'ansible.builtin.debug': { msg: `{{ lookup('template', '${template}') | b64encode }}` } };
  const report = play(t, { tls: alerts(465), starttls: alerts(587) }, [include('monitoring'), show], folder);
  for (const host of ['tls', 'starttls']) {
    const { msg } = JSON.parse(report(host).replace(/^[^{]*/, ''));
    const { receivers } = parse(Buffer.from(msg, 'base64').toString());
    t.like(receivers[1].email_configs[0], { auth_password: '01234567', require_tls: host === 'starttls' });
  }
});
