// Tests single tasks of the playbooks: what they detect, refuse and decide. The nodes' state is synthetic, so the
// tasks change nothing on this machine.

import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { chmodSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import test, { type ExecutionContext } from 'ava';
import { parse, stringify } from 'yaml';
import { assessClock, assessPower } from '#node-manager/doctor/machine.ts';
import { ANSIBLE_ENVIRONMENT, refuseDeprecations, useAnsible } from '../support/ansible.ts';
import { startProgram, temporaryFolder } from '../support/processes.ts';

await useAnsible();

const ROLES = fileURLToPath(new URL('../../ansible/roles', import.meta.url));
const KEY = 'a cluster key\n';
const ADDRESS = '192.168.1.11';

interface Task {
  readonly name: string;
  readonly vars?: Readonly<Record<string, string>>;
  readonly 'ansible.builtin.shell'?: { readonly cmd: string };
}

function tasksOf(file: string, role = 'bramble'): readonly Task[] {
  return parse(readFileSync(join(ROLES, role, 'tasks', file), 'utf8'));
}

const FOUND = {
  architecture: 'arm64',
  version: '1.0.0',
  build: 'b',
  previous: '',
  since: '',
  running: true,
  key: createHash('sha256').update(KEY).digest('hex'),
  begun: true,
  missing: '',
  config: {},
  outdated: { server: false, agent: false },
};

/** Runs tasks for nodes in the given states. Returns Ansible's messages about each node, on one line. */
async function play(
  t: ExecutionContext,
  options: {
    readonly nodes: Readonly<Record<string, object>>;
    readonly tasks: readonly object[];
    /** A folder that contains `keys`. By default a new one, with a cluster's key. */
    readonly folder?: string;
    readonly limit?: string;
  },
): Promise<(node: string) => string> {
  const { nodes, tasks, folder = temporaryFolder(t), limit = 'all' } = options;
  if (options.folder === undefined) {
    mkdirSync(join(folder, 'keys'));
    writeFileSync(join(folder, 'keys/cluster.key'), KEY);
  }
  const hosts = Object.fromEntries(
    Object.entries(nodes).map(([name, node], index) => [
      name,
      { ansible_host: 'address' in node ? node.address : `192.168.1.${11 + index}` },
    ]),
  );
  writeFileSync(join(folder, 'inventory.yml'), stringify({ all: { children: { bramble: { hosts } } } }));
  // Extra variables win over what the tasks find out.
  const vars = {
    nodes,
    ansible_python_interpreter: '/usr/bin/python3',
    bramble_found: '{{ nodes[inventory_hostname] }}',
  };
  writeFileSync(join(folder, 'vars.yml'), stringify(vars));
  const one = { hosts: 'bramble', connection: 'local', gather_facts: false, tasks };
  writeFileSync(join(folder, 'play.yml'), stringify([one]));
  const environment = { ...ANSIBLE_ENVIRONMENT, ANSIBLE_ROLES_PATH: ROLES, ANSIBLE_FORKS: '2' };
  const { stdout, stderr } = await startProgram(
    t,
    'ansible-playbook',
    ['-i', 'inventory.yml', '-e', '@vars.yml', '--limit', limit, 'play.yml'],
    { folder, environment },
  ).ended;
  const output = `${stdout}${stderr}`;
  refuseDeprecations(output);
  return (node) => {
    const results = output.split(/\n(?=\w+: |\n)/);
    return results
      .filter((result) => result.includes(`[${node}]`) && result.includes('"msg"'))
      .join(' ')
      .replace(/\s+/g, ' ');
  };
}

// The preflight is expensive, so its tests do not compete with each other.
test.serial(
  'preflight.yml: refuses an inventory that would break a member, and names the remedy',
  async (t) => {
    t.timeout(5 * 60_000);
    const nodes = {
      well: { ...FOUND, config: { node: 'well', cluster: 'bramble' } },
      fresh: { ...FOUND, key: '', begun: false },
      renamed: { ...FOUND, config: { node: 'pi3', cluster: 'bramble' } },
      // Its cluster has never formed: any name will do.
      waiting: { ...FOUND, begun: false, config: { node: 'pi4', cluster: 'other' } },
      elsewhere: { ...FOUND, config: { node: 'elsewhere', cluster: 'other' } },
      stranger: { ...FOUND, key: 'f'.repeat(64) },
      copying: { ...FOUND, adoptable: true, backup: { copy_to: 'me@nas:a' } },
      twin: { ...FOUND, address: ADDRESS },
      narrow: { ...FOUND, architecture: 'armhf', version: '', build: '' },
      itself: { ...FOUND, address: '127.0.0.1' },
      // Reached through a port that a router forwards.
      forwarded: { ...FOUND, address: '203.0.113.7', addresses: '192.168.1.12 fd00::12' },
    };
    const tasks = [{ 'ansible.builtin.include_role': { name: 'bramble', tasks_from: 'preflight' } }];
    const report = await play(t, { nodes, tasks });
    for (const node of ['fresh', 'waiting']) t.notRegex(report(node), /FAILED/, node);
    t.regex(report('copying'), /copies its backups to me@nas:a.*bramble_backup_copy_to.*--no-copy/);
    t.regex(report('twin'), /192\.168\.1\.11 is also the address of well/);
    t.regex(report('itself'), /cannot reach itself at 127\.0\.0\.1.*Set bramble_address/);
    t.regex(report('forwarded'), /does not have that address.*It has 192\.168\.1\.12\./);
    t.regex(report('renamed'), /is pi3 in its cluster.*reset\.yml --limit renamed/);
    t.regex(report('elsewhere'), /belongs to the cluster \\?"other/);
    t.regex(report('stranger'), /another cluster key.*ansible stranger --become -m fetch/);
    t.regex(report('narrow'), /no package for the architecture armhf/);
    const space = [{ 'ansible.builtin.set_fact': { bramble_cluster: 'my cluster' } }, ...tasks];
    t.regex(
      (await play(t, { nodes: { pi1: FOUND }, tasks: space }))('pi1'),
      /bramble_cluster is .*my cluster.*must be/,
    );
    t.notRegex(report('narrow'), /npm run build/, 'there is no package that a build could make');
    const alone = await play(t, { nodes: { pi1: FOUND, pi2: FOUND }, tasks, limit: 'pi1' });
    t.regex(alone('pi1'), /without --limit/);
  },
);

test('configure.yml: a server that still waits for its cluster gets the current peer list', async (t) => {
  t.timeout(5 * 60_000);
  const configure = tasksOf('configure.yml').find((task) => task.vars?.bramble_server_config);
  const peers = ['pi1=192.168.1.11:7700', 'pi2=10.0.0.12:7700', 'gone=192.168.1.19:7700'];
  const begun = { ...FOUND, config: { peers } };
  const nodes = { pi1: { ...begun, begun: false }, pi2: begun };
  const vars = {
    ...configure?.vars,
    bramble_at: '{{ ansible_host }}:7700',
    bramble_id: '{{ inventory_hostname }}',
    bramble_ids: ['pi1', 'pi2'],
    bramble_members: [],
    bramble_servers: '192.168.1.11:7700,192.168.1.12:7700',
  };
  // Outside of the role its other variables are not known.
  const more = { bramble_cluster: 'bramble', bramble_fault_injection: false, bramble_second: '' };
  const debug = {
    'ansible.builtin.debug': { msg: '{{ bramble_server_config }}' },
    vars: { ...vars, ...more },
  };
  const report = await play(t, { nodes, tasks: [debug] });
  t.regex(report('pi1'), /"pi1=192.168.1.11:7700", "pi2=192.168.1.12:7700"/);
  t.notRegex(report('pi1'), /advertise/);
  t.regex(report('pi2'), /gone=/, 'a member keeps its initial peer list');
  t.regex(report('pi2'), /"advertise": "192.168.1.12:7700"/, 'it has moved since');
  const grown = { pi1: { ...FOUND, config: { peers: peers.slice(0, 1) } }, pi2: { ...FOUND, begun: false } };
  const founder = (await play(t, { nodes: grown, tasks: [debug] }))('pi1');
  t.regex(founder, /"join": \[ "192.168.1.12:7700" \]/, 'the founder of a cluster that grows joins it');
  t.notRegex(founder, /peers/);
});

test.serial('preflight.yml: refuses to change the addresses of a majority at once', async (t) => {
  t.timeout(5 * 60_000);
  const tasks = [{ 'ansible.builtin.include_role': { name: 'bramble', tasks_from: 'preflight' } }];
  const at = (node: string, listen: string) => ({ ...FOUND, config: { node, listen } });
  const [one, two, three] = [
    at('pi1', '192.168.1.11:7700'),
    at('pi2', '10.0.0.12:7700'),
    at('pi3', '10.0.0.13:7700'),
  ];
  const many = await play(t, { nodes: { pi1: one, pi2: two, pi3: three }, tasks });
  t.regex(many('pi2'), /addresses or ports of pi2, pi3 have changed.*bramble init --listen NEW-ADDRESS/);
  const few = await play(t, { nodes: { pi1: one, pi2: two, pi3: at('pi3', '192.168.1.13:7700') }, tasks });
  for (const node of ['pi1', 'pi2', 'pi3']) t.notRegex(few(node), /FAILED/);
});

test('preflight.yml: a member keeps its address when its default route changes', async (t) => {
  t.timeout(5 * 60_000);
  const tell = { 'ansible.builtin.debug': { msg: 'is at {{ bramble_at }}.' } };
  const tasks = [{ 'ansible.builtin.include_role': { name: 'bramble', tasks_from: 'preflight' } }, tell];
  const listen = (address: string) => ({ node: '{{ inventory_hostname }}', listen: `${address}:7700` });
  const nodes = {
    pi1: {
      ...FOUND,
      address: 'pi1.local',
      addresses: '100.70.1.2 192.168.1.11',
      config: listen('192.168.1.11'),
    },
    pi2: { ...FOUND, address: 'pi2.local', addresses: '192.168.1.12', config: listen('192.168.1.12') },
  };
  const report = await play(t, { nodes, tasks });
  t.regex(report('pi1'), /is at 192\.168\.1\.11:7700\./);
  t.regex(report('pi2'), /is at 192\.168\.1\.12:7700\./);
});

test('rollback.yml: after an interrupted upgrade, no node goes back more than one version', async (t) => {
  t.timeout(5 * 60_000);
  const playbook = readFileSync(join(ROLES, '../rollback.yml'), 'utf8');
  const [{ tasks: first }] = parse(playbook) as [{ tasks: readonly Task[] }];
  const find = first.find(({ name }) => name === 'Find the latest build');
  const [decide] = tasksOf('rollback.yml');
  const one = { ...FOUND, next: '', current: '2', previous: '1', version: '2', build: 'two', since: 'a' };
  const tell = { 'ansible.builtin.debug': { msg: 'back to {{ bramble_back | default("", true) }}.' } };
  const tasks = [find, decide, tell] as object[];
  // Stopped while pi2 was getting version 3: pi1 has it, pi3 has not.
  const nodes = {
    pi1: { ...one, version: '3', current: '3', previous: '2', build: 'three', since: 'b' },
    pi2: { ...one, version: '3', build: '', next: 'three' },
    pi3: one,
  };
  const report = await play(t, { nodes, tasks });
  t.regex(report('pi1'), /back to previous\./);
  t.regex(report('pi2'), /back to current\./);
  t.regex(report('pi3'), /back to \./);
  // The rollback was interrupted on pi1 after its package was installed.
  const later = { pi1: { ...nodes.pi1, version: '2', build: '' }, pi2: one, pi3: nodes.pi1 };
  const again = await play(t, { nodes: later, tasks });
  t.regex(again('pi1'), /back to previous\./);
  t.regex(again('pi2'), /back to \./);
});

test('upgrade.yml: an upgrade sorts last even if the controller’s clock was set back', async (t) => {
  t.timeout(5 * 60_000);
  const [{ block }] = tasksOf('upgrade.yml') as unknown as [{ block: readonly Task[] }];
  const task = block.find(({ name }) => name === 'Record the time of the upgrade') as Task & {
    readonly 'ansible.builtin.copy': { readonly content: string };
  };
  const { name, vars, 'ansible.builtin.copy': file } = task;
  const tasks = [{ name, vars, 'ansible.builtin.debug': { msg: `it was ${file.content.trim()}.` } }];
  // Later than any date.
  const report = await play(t, { nodes: { pi1: FOUND, pi2: { ...FOUND, since: 'a' } }, tasks });
  t.regex(report('pi1'), /it was a\+\./);
  t.regex(report('pi2'), /it was a\+\./);
  const usual = await play(t, { nodes: { pi1: FOUND, pi2: { ...FOUND, since: '1999-y' } }, tasks });
  t.regex(usual('pi2'), /it was 2\d{3}-\d\d-\d\dT[\d:]{8}Z\./);
});

test('base: advances a clock that is far behind, unless it is synchronized', async (t) => {
  t.timeout(5 * 60_000);
  const { 'ansible.builtin.command': _, ...task } = tasksOf('main.yml', 'base')[2] as Task &
    Record<string, object>;
  const vars = { base_survey: { stdout_lines: '{{ nodes[inventory_hostname].lines }}' } };
  const behind = (seconds: number): string => `epoch ${Math.round(Date.now() / 1_000) - seconds}`;
  const nodes = {
    past: { lines: [behind(40_000_000)] },
    close: { lines: [behind(60)] },
    synchronized: { lines: ['clock synchronized', behind(40_000_000)] },
  };
  const report = await play(t, {
    nodes,
    tasks: [{ ...task, 'ansible.builtin.debug': { msg: 'is set' }, vars }],
  });
  t.regex(report('past'), /is set/);
  t.deepEqual([report('close'), report('synchronized')], ['', '']);
});

test('preflight.yml: refuses an operating system that is too old or not based on Debian', async (t) => {
  t.timeout(5 * 60_000);
  const system = (distribution: string, version: string, os_family = 'Debian') => ({
    os_family,
    distribution,
    distribution_version: version,
    distribution_major_version: version.split('.')[0],
  });
  const refused = {
    jammy: system('Ubuntu', '22.04'),
    bullseye: system('Debian', '11'),
    fedora: system('Fedora', '42', 'RedHat'),
  };
  const accepted = {
    noble: system('Ubuntu', '24.04'),
    trixie: system('Debian', '13'),
    testing: system('Debian', 'n/a'),
  };
  const check = { ...tasksOf('preflight.yml', 'base')[1], vars: { ansible_facts: '{{ bramble_found }}' } };
  const report = await play(t, { nodes: { ...refused, ...accepted }, tasks: [check] });
  for (const node of Object.keys(refused)) t.regex(report(node), /not supported.*Ubuntu 24\.04/);
  for (const node of Object.keys(accepted)) t.is(report(node), '');
});

test('monitoring: refuses the port of another program, and does not record it as the owner’s Grafana', async (t) => {
  t.timeout(5 * 60_000);
  const server = createServer((_, response) => response.end('a git server')).listen(0, '127.0.0.1');
  t.teardown(() => server.close());
  await once(server, 'listening');
  // The host's record already has that mistake.
  const marks = temporaryFolder(t);
  writeFileSync(join(marks, 'grafana'), 'owner');
  // The survey queries every part's port, and must not reach this machine's own services.
  const { port } = server.address() as AddressInfo;
  const parts = ['exporter', 'prometheus', 'alertmanager', 'alertmanager_cluster', 'grafana'];
  const vars = {
    monitoring_marks: marks,
    monitoring_parts: ['grafana'],
    ...Object.fromEntries(parts.map((part) => [`monitoring_${part}_port`, port])),
  };
  const include = (name: string) => ({
    'ansible.builtin.include_role': { name: 'monitoring', tasks_from: name },
    vars,
  });
  const show = { 'ansible.builtin.debug': { msg: 'found {{ monitoring_found.grafana }}' } };
  const report = await play(t, { nodes: { pi1: FOUND }, tasks: [include('look'), show, include('check')] });
  t.regex(report('pi1'), /found none.*other than Grafana listens on port.*monitoring_grafana_port/);
});

test('faults.yml: runs only if the cluster can lose a node', async (t) => {
  t.timeout(5 * 60_000);
  const [{ tasks }] = parse(readFileSync(join(ROLES, '../faults.yml'), 'utf8')) as [
    { tasks: readonly Task[] },
  ];
  const first = tasks.slice(0, 1) as object[];
  t.regex((await play(t, { nodes: { pi1: FOUND, pi2: FOUND }, tasks: first }))('pi1'), /three nodes or more/);
  t.is((await play(t, { nodes: { pi1: FOUND, pi2: FOUND, pi3: FOUND }, tasks: first }))('pi1'), '');
});

test('survey.py: distinguishes the monitoring of site.yml, an inherited one and the owner’s', (t) => {
  const folder = temporaryFolder(t);
  const source = readFileSync(join(ROLES, 'monitoring/files/survey.py'), 'utf8');
  const input = source.replace(/\/(?=etc|var)/g, `${folder}/`);
  const put = (path: string, content: string): void => {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), content, { mode: 0o755 });
  };
  // Hides this machine's packages and services. Nothing listens on port 0.
  for (const name of ['systemctl', 'dpkg-query']) put(`bin/${name}`, '#!/bin/sh\nexit 1\n');
  const ports = { exporter: 0, prometheus: 0, alertmanager: 0, grafana: 0 };
  const found = (): string => {
    const env = { PATH: `${join(folder, 'bin')}:${process.env.PATH}` };
    const request = JSON.stringify({ marks: join(folder, 'marks'), ports: { ...ports, gossip: 0 } });
    const output = execFileSync('python3', ['-', request], { env, input, encoding: 'utf8' });
    return Object.values(JSON.parse(output).found).join(' ');
  };
  t.is(found(), 'none none none none');
  put('var/lib/grafana/grafana.db', 'dashboards');
  put('etc/prometheus/prometheus.yml', 'scrape_configs:\n');
  t.is(found(), 'none owner none owner');
  put('etc/default/prometheus', '# Written by Ansible, role monitoring.\n');
  put('etc/default/grafana-server', 'BRAMBLE_DASHBOARDS=/var/lib/grafana/dashboards\n');
  put('etc/bramble/agent.json', '{}');
  put('bin/dpkg-query', '#!/bin/sh\ncase "$*" in *exporter) echo installed ;; esac\n');
  t.is(found(), 'inherited inherited none inherited');
  for (const name of Object.keys(ports)) put(`marks/${name}`, 'installed');
  t.is(found(), 'installed installed installed installed');
});

test('rotate-keys.yml: takes three steps, each only after all nodes have completed the previous one', async (t) => {
  t.timeout(10 * 60_000);
  const folder = temporaryFolder(t);
  const keys = join(folder, 'keys');
  mkdirSync(keys);
  for (const name of ['cluster.key', 'client.key', 'observer.key']) writeFileSync(join(keys, name), KEY);
  const read = (name: string): string => readFileSync(join(keys, name), 'utf8');
  const sum = (text: string): string => createHash('sha256').update(text).digest('hex');
  const configure = tasksOf('configure.yml').find(({ vars }) => vars?.bramble_server_config);
  const show = {
    'ansible.builtin.debug': { msg: '{{ bramble_server_config }}' },
    vars: {
      ...configure?.vars,
      bramble_id: 'pi1',
      bramble_at: ADDRESS,
      bramble_bootstrap: {},
      bramble_checkout: '',
    },
  };
  /** With a node that has these keys; how its server is configured then, and what is in the folder. */
  const step = async (key: string, second: string) => {
    const node = { ...FOUND, key: sum(key), second: second === '' ? '' : sum(second) };
    const role = { 'ansible.builtin.include_role': { name: 'bramble', tasks_from: 'rotate', public: true } };
    const report = await play(t, { folder, nodes: { pi1: node }, tasks: [role, show] });
    return `${/FAILED.*site\.yml first|FAILED|previousKeyFile/.exec(report('pi1'))?.[0]}: ${readdirSync(keys).sort().join(' ')}`;
  };
  t.is(await step(KEY, ''), 'previousKeyFile: client.key cluster.key next.key observer.key');
  const next = read('next.key');
  t.regex(next, /bramble-key 1 cluster/);
  t.regex(await step(KEY, ''), /^FAILED.* next\.key/, 'the node does not accept the new key yet');
  t.is(await step(KEY, next), 'previousKeyFile: cluster.key previous.key');
  t.deepEqual([read('cluster.key'), read('previous.key')], [next, KEY]);
  t.is(await step(next, KEY), 'undefined: cluster.key');
});

test('ready.yml: names the missing node, not the one that it queried', async (t) => {
  t.timeout(5 * 60_000);
  const [block] = tasksOf('ready.yml') as unknown as readonly { rescue: readonly Task[] }[];
  const fail = block?.rescue.find(({ name }) => name === 'Report the cause');
  const member = (id: string, more: object) => ({ id, voter: true, reachable: true, ...more });
  const members = [member('pi1', {}), member('pi2', { reachable: false }), member('old', { voter: false })];
  const asked = {
    bramble_ready: { status: 200 },
    bramble_quorum: { rc: 0, stdout: JSON.stringify({ leader: 'pi1', members }) },
  };
  const unready = {
    bramble_ready: { status: -1, msg: 'refused' },
    bramble_journal: { stdout: 'its last line' },
  };
  const nodes = {
    pi1: asked,
    pi2: unready,
    pi3: { ...asked, bramble_quorum: { rc: 5, stderr: 'no leader' } },
  };
  const names = ['bramble_ready', 'bramble_quorum', 'bramble_journal'];
  const state = Object.fromEntries(names.map((name) => [name, `{{ nodes[inventory_hostname].${name} }}`]));
  const vars = {
    bramble_waits_for: '{{ inventory_hostname }}',
    bramble_ids: Object.keys(nodes),
    bramble_port: 7700,
    ...state,
    ...fail?.vars,
  };
  const report = await play(t, { nodes, tasks: [{ ...fail, vars }] });
  t.regex(
    report('pi1'),
    /not healthy.*Unreachable: pi2.*firewall.*UDP port 7700.*learners: old.*has run: pi3.*inventory: old/,
  );
  t.regex(report('pi2'), /pi2 is not ready.*refused.*its last line.*run the same playbook/);
  t.regex(report('pi3'), /cannot query the cluster: no leader/);
});

test('power.yml: reports doctor’s under-voltage finding and nothing else', async (t) => {
  t.timeout(5 * 60_000);
  const printing = (findings: readonly object[]): string =>
    findings.map((finding) => `echo '${JSON.stringify(finding)}'`).join('\n');
  const programs = {
    weak: `${printing([assessClock('no'), ...assessPower(0x5_0000)])}\nexit 1`,
    strong: printing([assessClock('no'), ...assessPower(0)]),
    broken: 'echo "this version is broken"\nexit 1',
  };
  const bin = temporaryFolder(t);
  for (const [node, script] of Object.entries(programs)) {
    mkdirSync(join(bin, node));
    writeFileSync(join(bin, node, 'bramble'), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
  }
  const apply = { environment: { PATH: `${bin}/{{ inventory_hostname }}:${process.env.PATH}` } };
  const tasks = [{ 'ansible.builtin.include_role': { name: 'raspberrypi', tasks_from: 'power', apply } }];
  const report = await play(t, { nodes: { weak: FOUND, strong: FOUND, broken: FOUND }, tasks });
  t.regex(report('weak'), /The power supply has had undervoltage since boot: use the board.*power supply/);
  t.notRegex(report('weak'), /FAILED|not synchronized/);
  t.deepEqual([report('strong'), report('broken')], ['', '']);
});

/** What the first task of survey.yml finds on a node whose files are in `root`. */
async function look(t: ExecutionContext, root: string, startedSecondsAgo: number) {
  const [first] = tasksOf('survey.yml');
  const script = (first?.['ansible.builtin.shell']?.cmd ?? '')
    .replace(/\{\{.*?\}\}/g, '')
    .replace(/\/(?=etc\/|var\/|usr\/)/g, `${root}/`);
  const bin = join(root, 'bin');
  mkdirSync(bin, { recursive: true });
  const uptime = Number(readFileSync('/proc/uptime', 'utf8').split(' ')[0]);
  const began = Math.round((uptime - startedSecondsAgo) * 1e6);
  // The clock was wrong when the server started.
  const systemctl = `case "$*" in *Monotonic*) echo ${began} ;; *Timestamp*) echo @86400 ;; esac`;
  for (const [name, body] of Object.entries({ systemctl, dpkg: 'echo arm64', 'dpkg-query': ':' })) {
    writeFileSync(join(bin, name), `#!/bin/sh\n${body}\n`);
    chmodSync(join(bin, name), 0o755);
  }
  const environment = { PATH: `${bin}:${process.env.PATH}` };
  const { stdout, stderr } = await startProgram(t, 'sh', ['-c', script], { environment }).ended;
  t.is(stderr, '');
  return JSON.parse(stdout.toString()) as typeof FOUND;
}

test('survey.yml: detects a server that started before its files changed, even with a wrong clock', async (t) => {
  const root = temporaryFolder(t);
  for (const folder of ['etc/bramble', 'var/lib/bramble/wal', 'var/lib/bramble/store']) {
    mkdirSync(join(root, folder), { recursive: true });
  }
  writeFileSync(join(root, 'etc/bramble/server.json'), '{"node":"pi1"}');
  writeFileSync(join(root, 'var/lib/bramble/wal/1.wal'), Buffer.alloc(128));
  const before = await look(t, root, 600);
  t.true(before.outdated.server);
  t.false(before.begun, 'a log without an entry');
  t.deepEqual(before.config, { node: 'pi1' });
  writeFileSync(join(root, 'var/lib/bramble/store/1-1.data'), '');
  const after = await look(t, root, -1);
  t.false(after.outdated.server);
  t.true(after.begun);
});

test('survey.yml: a file that a power cut has left empty, cut short or full of zeros counts as missing', async (t) => {
  const root = temporaryFolder(t);
  mkdirSync(join(root, 'etc/bramble'), { recursive: true });
  const whole = {
    'server.json': '{"node":"pi1","cluster":"bramble"}',
    'cluster.key': `${'ab'.repeat(32)}\n`,
  };
  const found = async (damage: (text: string) => string) => {
    for (const [name, text] of Object.entries(whole))
      writeFileSync(join(root, 'etc/bramble', name), damage(text));
    const { config, key } = await look(t, root, 0);
    return [Object.keys(config).length > 0, key !== ''];
  };
  t.deepEqual(await found((text) => text), [true, true]);
  for (const damage of [
    () => '',
    (text: string) => text.slice(0, 20),
    (text: string) => '\0'.repeat(text.length),
  ])
    t.deepEqual(await found(damage), [false, false]);
});
