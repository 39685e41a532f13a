// Single tasks of the playbooks: what they find on a node, what they refuse, and what they decide. The nodes' state is
// made up, so the tasks change nothing on this machine.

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
import { assessClock, assessPower } from '#core/cli/doctor/machine.ts';
import { startProgram, temporaryFolder } from '../support/processes.ts';

const ROLES = fileURLToPath(new URL('../../ansible/roles', import.meta.url));
const PYTHON = fileURLToPath(new URL('../support/nodes/python', import.meta.url));
const KEY = 'a cluster key\n';
const ADDRESS = '192.168.1.11';

const compiled = temporaryFolder({ teardown: (undo) => test.after.always(undo) });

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
  version: '0.1.0',
  build: 'b',
  previous: '',
  since: '',
  running: true,
  key: createHash('sha256').update(KEY).digest('hex'),
  begun: true,
  config: {},
  outdated: { server: false, agent: false },
};

/** Runs tasks for nodes in the given states. Returns what Ansible says about each node, on one line. */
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
  const vars = { nodes, bramble_found: '{{ nodes[inventory_hostname] }}' };
  writeFileSync(join(folder, 'vars.yml'), stringify(vars));
  const one = { hosts: 'bramble', connection: 'local', gather_subset: ['!all'], tasks };
  writeFileSync(join(folder, 'play.yml'), stringify([one]));
  const environment = {
    ANSIBLE_ROLES_PATH: ROLES,
    ANSIBLE_NOCOLOR: '1',
    ANSIBLE_FORKS: '2',
    ANSIBLE_INTERNAL_POLL_INTERVAL: '0.01',
    PYTHONPATH: PYTHON,
    COMPILED_PYTHON: compiled,
  };
  const { stdout, stderr } = await startProgram(
    t,
    'ansible-playbook',
    ['-i', 'inventory.yml', '-e', '@vars.yml', '--limit', limit, 'play.yml'],
    { folder, environment },
  ).ended;
  const output = `${stdout}${stderr}`;
  return (node) => {
    const results = output.split(/\n(?=\w+: |\n)/);
    return results
      .filter((result) => result.includes(`[${node}]`) && result.includes('"msg"'))
      .join(' ')
      .replace(/\s+/g, ' ');
  };
}

test('preflight.yml: refuses what would cost a node its place in the cluster, and says what to do', async (t) => {
  t.timeout(5 * 60_000);
  const nodes = {
    well: { ...FOUND, config: { node: 'well', cluster: 'bramble' } },
    fresh: { ...FOUND, key: '', begun: false },
    renamed: { ...FOUND, config: { node: 'pi3', cluster: 'bramble' } },
    // Its cluster has never formed: any name will do.
    waiting: { ...FOUND, begun: false, config: { node: 'pi4', cluster: 'other' } },
    elsewhere: { ...FOUND, config: { node: 'elsewhere', cluster: 'other' } },
    stranger: { ...FOUND, key: 'f'.repeat(64) },
    twin: { ...FOUND, address: ADDRESS },
    narrow: { ...FOUND, architecture: 'armhf', version: '', build: '' },
    itself: { ...FOUND, address: '127.0.0.1' },
    // Reached through a port that a router forwards.
    forwarded: { ...FOUND, address: '203.0.113.7', addresses: '192.168.1.12 fd00::12' },
  };
  const tasks = [{ 'ansible.builtin.include_role': { name: 'bramble', tasks_from: 'preflight' } }];
  const said = await play(t, { nodes, tasks });
  for (const node of ['fresh', 'waiting']) t.notRegex(said(node), /FAILED/, node);
  t.regex(said('twin'), /192\.168\.1\.11 is also the address of well/);
  t.regex(said('itself'), /cannot reach itself at 127\.0\.0\.1.*Set bramble_address/);
  t.regex(said('forwarded'), /does not have that address.*It has 192\.168\.1\.12\./);
  t.regex(said('renamed'), /is pi3 in its cluster.*reset\.yml --limit renamed/);
  t.regex(said('elsewhere'), /belongs to the cluster \\?"other/);
  t.regex(said('stranger'), /another cluster key.*ansible stranger --become -m fetch/);
  t.regex(said('narrow'), /The system is armhf/);
  const space = [{ 'ansible.builtin.set_fact': { bramble_cluster: 'my cluster' } }, ...tasks];
  t.regex(
    (await play(t, { nodes: { pi1: FOUND }, tasks: space }))('pi1'),
    /bramble_cluster is .*my cluster.*must be/,
  );
  t.notRegex(said('narrow'), /npm run build/, 'there is no package that a build could make');
  const alone = await play(t, { nodes: { pi1: FOUND, pi2: FOUND }, tasks, limit: 'pi1' });
  t.regex(alone('pi1'), /without --limit/);
});

test('configure.yml: a server that still waits for its cluster gets the nodes as they are now', async (t) => {
  t.timeout(5 * 60_000);
  const configure = tasksOf('configure.yml').find((task) => task.vars?.bramble_server_config);
  const peers = ['pi1=192.168.1.11:7700', 'pi2=10.0.0.12:7700', 'gone=192.168.1.19:7700'];
  const begun = { ...FOUND, config: { peers } };
  const nodes = { pi1: { ...begun, begun: false }, pi2: begun };
  const vars = {
    ...configure?.vars,
    bramble_at: '{{ ansible_host }}:7700',
    bramble_members: [],
    bramble_servers: '192.168.1.11:7700,192.168.1.12:7700',
  };
  // Outside of the role its other variables are not known.
  const more = { bramble_cluster: 'bramble', bramble_fault_injection: false, bramble_second: '' };
  const debug = {
    'ansible.builtin.debug': { msg: '{{ bramble_server_config }}' },
    vars: { ...vars, ...more },
  };
  const said = await play(t, { nodes, tasks: [debug] });
  t.regex(said('pi1'), /"pi1=192.168.1.11:7700", "pi2=192.168.1.12:7700"/);
  t.notRegex(said('pi1'), /advertise/);
  t.regex(said('pi2'), /gone=/, 'what a server began with stays as it is');
  t.regex(said('pi2'), /"advertise": "192.168.1.12:7700"/, 'it has moved since');
});

test('preflight.yml: refuses to move so many servers that they would not find each other again', async (t) => {
  t.timeout(5 * 60_000);
  const tasks = [{ 'ansible.builtin.include_role': { name: 'bramble', tasks_from: 'preflight' } }];
  const at = (node: string, listen: string) => ({ ...FOUND, config: { node, listen } });
  const [one, two, three] = [
    at('pi1', '192.168.1.11:7700'),
    at('pi2', '10.0.0.12:7700'),
    at('pi3', '10.0.0.13:7700'),
  ];
  const many = await play(t, { nodes: { pi1: one, pi2: two, pi3: three }, tasks });
  t.regex(many('pi2'), /addresses or ports of pi2, pi3 have changed.*one of them in the inventory/);
  const few = await play(t, { nodes: { pi1: one, pi2: two, pi3: at('pi3', '192.168.1.13:7700') }, tasks });
  for (const node of ['pi1', 'pi2', 'pi3']) t.notRegex(few(node), /FAILED/);
});

test('preflight.yml: a member stays where it is when its default route changes', async (t) => {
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
  const said = await play(t, { nodes, tasks });
  t.regex(said('pi1'), /is at 192\.168\.1\.11:7700\./);
  t.regex(said('pi2'), /is at 192\.168\.1\.12:7700\./);
});

test('rollback.yml: after an upgrade that was broken off no node goes back further than to where it was', async (t) => {
  t.timeout(5 * 60_000);
  const playbook = readFileSync(join(ROLES, '../rollback.yml'), 'utf8');
  const [{ tasks: first }] = parse(playbook) as [{ tasks: readonly Task[] }];
  const find = first.find(({ name }) => name === 'Find what came last');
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
  const said = await play(t, { nodes, tasks });
  t.regex(said('pi1'), /back to previous\./);
  t.regex(said('pi2'), /back to current\./);
  t.regex(said('pi3'), /back to \./);
  // The way back was broken off at pi1, when its package was there.
  const later = { pi1: { ...nodes.pi1, version: '2', build: '' }, pi2: one, pi3: nodes.pi1 };
  const again = await play(t, { nodes: later, tasks });
  t.regex(again('pi1'), /back to previous\./);
  t.regex(again('pi2'), /back to \./);
});

test('upgrade.yml: an upgrade counts as the last one also where this machine’s clock was set back', async (t) => {
  t.timeout(5 * 60_000);
  const [{ block }] = tasksOf('upgrade.yml') as unknown as [{ block: readonly Task[] }];
  const task = block.find(({ name }) => name === 'Remember when that was') as Task & {
    readonly 'ansible.builtin.copy': { readonly content: string };
  };
  const { name, vars, 'ansible.builtin.copy': file } = task;
  const tasks = [{ name, vars, 'ansible.builtin.debug': { msg: `it was ${file.content.trim()}.` } }];
  // Later than any date.
  const said = await play(t, { nodes: { pi1: FOUND, pi2: { ...FOUND, since: 'a' } }, tasks });
  t.regex(said('pi1'), /it was a\+\./);
  t.regex(said('pi2'), /it was a\+\./);
  const usual = await play(t, { nodes: { pi1: FOUND, pi2: { ...FOUND, since: '1999-y' } }, tasks });
  t.regex(usual('pi2'), /it was 2\d{3}-\d\d-\d\dT[\d:]{8}Z\./);
});

test('base: sets the clock of a node that lives in the past, and of no other', async (t) => {
  t.timeout(5 * 60_000);
  const { 'ansible.builtin.command': _, ...task } = tasksOf('main.yml', 'base')[0] as Task &
    Record<string, object>;
  const vars = { ansible_facts: { date_time: { epoch: '{{ nodes[inventory_hostname].epoch }}' } } };
  const now = Math.round(Date.now() / 1_000);
  const nodes = { past: { epoch: now - 40_000_000 }, well: { epoch: now - 60 } };
  const said = await play(t, {
    nodes,
    tasks: [{ ...task, 'ansible.builtin.debug': { msg: 'is set' }, vars }],
  });
  t.regex(said('past'), /is set/);
  t.is(said('well'), '');
});

test('faults.yml: begins only where the cluster can lose a node', async (t) => {
  t.timeout(5 * 60_000);
  const [{ tasks }] = parse(readFileSync(join(ROLES, '../faults.yml'), 'utf8')) as [
    { tasks: readonly Task[] },
  ];
  const first = tasks.slice(0, 1) as object[];
  t.regex((await play(t, { nodes: { pi1: FOUND, pi2: FOUND }, tasks: first }))('pi1'), /three nodes or more/);
  t.is((await play(t, { nodes: { pi1: FOUND, pi2: FOUND, pi3: FOUND }, tasks: first }))('pi1'), '');
});

test('look.yml: tells monitoring that site.yml brought from what an earlier release or the owner did', (t) => {
  const folder = temporaryFolder(t);
  const cmd = tasksOf('look.yml', 'monitoring')[0]?.['ansible.builtin.shell']?.cmd as string;
  const script = cmd
    .replaceAll('{{ monitoring_marks }}', join(folder, 'marks'))
    .replace(/\/(?=etc|var)/g, `${folder}/`);
  // No package and no service of this machine counts.
  mkdirSync(join(folder, 'bin'));
  for (const name of ['python3', 'dpkg-query']) {
    writeFileSync(join(folder, 'bin', name), '#!/bin/sh\nexit 1\n', { mode: 0o755 });
  }
  const put = (path: string, content: string): void => {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), content);
  };
  const look = (): unknown => {
    const env = { ...process.env, PATH: `${join(folder, 'bin')}:${process.env.PATH}` };
    return JSON.parse(execFileSync('sh', ['-c', script], { env, encoding: 'utf8' }));
  };
  t.deepEqual(look(), { exporter: 'none', prometheus: 'none', grafana: 'none' });
  put('var/lib/grafana/grafana.db', 'dashboards');
  put('etc/prometheus/prometheus.yml', 'scrape_configs:\n');
  t.deepEqual(look(), { exporter: 'none', prometheus: 'owner', grafana: 'owner' });
  put('etc/default/prometheus', '# Written by Ansible, role monitoring.\n');
  put('etc/default/grafana-server', 'BRAMBLE_DASHBOARDS=/var/lib/grafana/dashboards\n');
  put('etc/bramble/agent.json', '{}');
  t.deepEqual(look(), { exporter: 'inherited', prometheus: 'inherited', grafana: 'inherited' });
  for (const name of ['exporter', 'prometheus', 'grafana']) put(`marks/${name}`, 'installed');
  t.deepEqual(look(), { exporter: 'installed', prometheus: 'installed', grafana: 'installed' });
});

test('grafana.yml: the key of its packages is fetched by this machine, not by the node', async (t) => {
  t.timeout(5 * 60_000);
  const server = createServer(({ url }, response) => response.end(`${url}\n`)).listen(0, '127.0.0.1');
  t.teardown(() => server.close());
  await once(server, 'listening');
  const folder = temporaryFolder(t);
  const task = tasksOf('grafana-package.yml', 'monitoring').find(({ name }) => name.includes('key'));
  const moved = JSON.parse(JSON.stringify(task).replace('/etc/apt/keyrings', folder));
  // The node would have to go through a proxy that is not there.
  const environment = { http_proxy: 'http://127.0.0.1:1' };
  const bring = async (packages: string, exists: boolean): Promise<string> => {
    const more = { monitoring_grafana_packages: packages, monitoring_grafana_files: { stat: { exists } } };
    const vars = { ...moved.vars, ...more };
    return (await play(t, { nodes: { pi1: FOUND }, tasks: [{ ...moved, vars, environment }] }))('pi1');
  };
  const key = (): string => readFileSync(join(folder, 'grafana.asc'), 'utf8');
  await bring(`http://127.0.0.1:${(server.address() as AddressInfo).port}`, false);
  t.is(key(), '/gpg-full.key\n');
  t.regex(await bring('http://127.0.0.1:1', false), /Failed lookup url/, 'a first run needs a connection');
  t.notRegex(await bring('http://127.0.0.1:1', true), /FAILED/, 'a later one does not');
  t.is(key(), '/gpg-full.key\n');
});

test('rotate-keys.yml: three steps from one key to another, none before all nodes have taken the last', async (t) => {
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
    vars: { ...configure?.vars, bramble_at: ADDRESS, bramble_beginning: {} },
  };
  /** With a node that has these keys; how its server is configured then, and what is in the folder. */
  const step = async (key: string, second: string) => {
    const node = { ...FOUND, key: sum(key), second: second === '' ? '' : sum(second) };
    const role = { 'ansible.builtin.include_role': { name: 'bramble', tasks_from: 'rotate', public: true } };
    const said = await play(t, { folder, nodes: { pi1: node }, tasks: [role, show] });
    return `${/FAILED.*site\.yml first|previousKeyFile/.exec(said('pi1'))?.[0]}: ${readdirSync(keys).sort().join(' ')}`;
  };
  t.is(await step(KEY, ''), 'previousKeyFile: client.key cluster.key next.key observer.key');
  const next = read('next.key');
  t.regex(next, /bramble-key 1 cluster/);
  t.regex(await step(KEY, ''), /^FAILED.* next\.key/, 'the node does not accept the new key yet');
  t.is(await step(KEY, next), 'previousKeyFile: cluster.key previous.key');
  t.deepEqual([read('cluster.key'), read('previous.key')], [next, KEY]);
  t.is(await step(next, KEY), 'undefined: cluster.key');
});

test('ready.yml: names the node that is missing, not the one that was asked', async (t) => {
  t.timeout(5 * 60_000);
  const [block] = tasksOf('ready.yml') as unknown as readonly { rescue: readonly Task[] }[];
  const fail = block?.rescue.find(({ name }) => name === 'Stop and say why');
  const member = (id: string, more: object) => ({ id, voter: true, reachable: true, ...more });
  const members = [member('pi1', {}), member('pi2', { reachable: false }), member('old', { voter: false })];
  const asked = {
    bramble_ready: { status: 200 },
    bramble_quorum: { rc: 0, stdout: JSON.stringify({ leader: 'pi1', members }) },
  };
  const silent = {
    bramble_ready: { status: -1, msg: 'refused' },
    bramble_last_words: { stdout: 'its words' },
  };
  const nodes = {
    pi1: asked,
    pi2: silent,
    pi3: { ...asked, bramble_quorum: { rc: 5, stderr: 'no leader' } },
  };
  const names = ['bramble_ready', 'bramble_quorum', 'bramble_last_words'];
  const state = Object.fromEntries(names.map((name) => [name, `{{ nodes[inventory_hostname].${name} }}`]));
  const vars = { bramble_waits_for: '{{ inventory_hostname }}', ...state, ...fail?.vars };
  const said = await play(t, { nodes, tasks: [{ ...fail, vars }] });
  t.regex(
    said('pi1'),
    /cluster is not whole.*reached: pi2.*vote yet: old.*site.yml has run: pi3.*lacks: old/,
  );
  t.regex(said('pi2'), /pi2 did not come back.*refused.*its words.*run the same playbook/);
  t.regex(said('pi3'), /cannot ask the cluster: no leader/);
});

test('power.yml: passes on what doctor says of a weak supply, and nothing else', async (t) => {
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
  const said = await play(t, { nodes: { weak: FOUND, strong: FOUND, broken: FOUND }, tasks });
  t.regex(said('weak'), /The power supply has had undervoltage since boot: use the board.*power supply/);
  t.notRegex(said('weak'), /FAILED|not synchronized/);
  t.deepEqual([said('strong'), said('broken')], ['', '']);
});

/** What the first task of preflight.yml finds on a node whose files lie in `root`. */
async function look(t: ExecutionContext, root: string, startedSecondsAgo: number) {
  const [first] = tasksOf('preflight.yml');
  const script = (first?.['ansible.builtin.shell']?.cmd ?? '').replace(
    /\/(?=etc\/|var\/|usr\/)/g,
    `${root}/`,
  );
  const bin = join(root, 'bin');
  mkdirSync(bin, { recursive: true });
  const uptime = Number(readFileSync('/proc/uptime', 'utf8').split(' ')[0]);
  const began = Math.round((uptime - startedSecondsAgo) * 1e6);
  // The clock was wrong when the server began.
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

test('preflight.yml: tells a server that began before its files changed, whatever its clock said then', async (t) => {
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
