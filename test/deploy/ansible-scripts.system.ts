// Tests the Python scripts of the roles, and the contents of the built collection.

import { execFileSync, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { dirname, join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import test from 'ava';
import { parse } from 'yaml';
import { nodeCrypto } from '#core/node/crypto.ts';
import { deriveKey, type Key, parseKeyFile } from '#core/wire/keys.ts';
import { convertNodeFiles } from '#node-manager/upgrade/convert-files.ts';
import { readRetiringToken } from '../../agent/token.ts';
import { identityOfCheckout } from '../../deploy/build/identity.ts';
import { parseTokens, Tokens } from '../../gateway/access/tokens.ts';
import { PLAYBOOKS } from '../support/nodes/deployment.ts';
import { temporaryFolder } from '../support/processes.ts';

/** The system's Python has PyYAML, because Ansible needs it. */
function python(script: string, args: readonly string[], input = ''): string {
  const { status, stdout, stderr } = spawnSync('/usr/bin/python3', [script, ...args], {
    input,
    encoding: 'utf8',
  });
  if (status !== 0) throw new Error(stderr);
  return stdout;
}

const scriptOf = (role: string, name: string): string => join(PLAYBOOKS, 'roles', role, 'files', name);

function put(root: string, path: string, content: string): void {
  mkdirSync(dirname(join(root, path)), { recursive: true });
  writeFileSync(join(root, path), content, { mode: 0o755 });
}

/** A copy of a script that finds /etc and /var under `root`. */
function rootedScript(root: string, role: string, name: string): string {
  put(root, name, readFileSync(scriptOf(role, name), 'utf8').replace(/\/(?=etc\/|var\/)/g, `${root}/`));
  return join(root, name);
}

test('keys.py derives the same keys as bramble, keeps existing files, and rotates in three steps', (t) => {
  const folder = join(temporaryFolder(t), 'keys');
  const run = (action: string): string => python(scriptOf('bramble', 'keys.py'), [action, folder]);
  const text = (name: string): string => readFileSync(join(folder, name), 'utf8');
  const checkDerived = (): void => {
    const key = parseKeyFile(text('cluster.key')) as Key;
    for (const role of ['client', 'observer', 'gateway'] as const) {
      t.deepEqual(parseKeyFile(text(`${role}.key`)), deriveKey({ crypto: nodeCrypto, key, role }));
    }
  };
  run('create');
  checkDerived();
  t.is(parseTokens(Buffer.from(text('tokens.json')), 'tokens.json').size, 1);
  for (const name of ['', ...readdirSync(folder)]) t.is(statSync(join(folder, name)).mode & 0o077, 0);
  t.is(run('create'), '');

  const first = text('cluster.key');
  run('rotate');
  const second = text('next.key');
  run('rotate');
  t.is(run('create'), 'client.key\nobserver.key\ngateway.key\n');
  t.deepEqual([text('cluster.key'), text('previous.key')], [second, first]);
  checkDerived();
  t.regex(run('rotate'), /revoked/);
  t.false(readdirSync(folder).includes('previous.key'));
});

test('keys.py replaces every secret of a lost card, and the old ones work until the last round', (t) => {
  const keys = join(temporaryFolder(t), 'keys');
  const act = (action: string): string => python(scriptOf('bramble', 'keys.py'), [action, keys]);
  const read = (name: string): string => readFileSync(join(keys, name), 'utf8').trim();
  act('create');
  execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', join(keys, 'backup-ssh.key')]);
  const sensor = { token: 'the-token-of-the-sensor', may: ['write'], prefixes: ['küche/'] };
  writeFileSync(join(keys, 'tokens.json'), `\ufeff${JSON.stringify({ sensor })}`);
  const onCard = new Map(readdirSync(keys).map((name) => [name, read(name)]));
  const tokens = new Tokens(join(keys, 'tokens.json'), { log() {} });
  const accepted = () => {
    tokens.reload();
    return [tokens.find(sensor.token)?.name ?? null, readRetiringToken(join(keys, 'agent.token'))];
  };

  t.regex(
    act('rotate-lost-card'),
    /Wi-Fi password.*monitoring_alerts.*restrict,command="internal-sftp" ssh-ed25519/s,
  );
  const { token, ...rights } = JSON.parse(read('tokens.json')).sensor;
  t.deepEqual({ ...rights, token: sensor.token }, sensor);
  t.deepEqual(accepted(), ['sensor', onCard.get('agent.token')!]);
  t.is(tokens.find(token), tokens.find(sensor.token));
  act('rotate-lost-card');
  act('create');
  t.deepEqual(accepted(), ['sensor', onCard.get('agent.token')!]);
  t.regex(act('rotate'), /old tokens are revoked/);
  t.deepEqual(accepted(), [null, null]);
  t.is(tokens.find(token)?.name, 'sensor');
  t.is(read('backup-ssh.key'), onCard.get('backup-ssh.key')!, 'the new key has not copied a backup');
  t.true(act('adopt-ssh-key').includes(onCard.get('backup-ssh.key.pub')!));
  t.deepEqual(readdirSync(keys), [...onCard.keys()]);
  for (const [name, content] of onCard) t.not(read(name), content, name);

  act('rotate');
  t.throws(() => act('rotate-lost-card'), { message: /another rotation is in progress/ });
});

test('keys.py converts the controller’s files to the same bytes as the package does on a node', (t) => {
  const [controller, node] = [temporaryFolder(t), temporaryFolder(t)];
  const files = {
    'cluster.key': Buffer.from(
      `\xef\xbb\xbf# K\xfcche \xe2\x82\r\nbramble-key 1 cluster ${'07'.repeat(32)}\r\n`,
      'latin1',
    ),
    'client.key': Buffer.from('\ufeffstays'),
    'tokens.json': Buffer.from('{"küche": {"token": "0123456789abcdef"}}', 'latin1'),
    'tokens.limits.json': Buffer.from('\ufeff{"küche": {}}\r\n', 'utf16le'),
    'agent.token': Buffer.from('\ufeff0123456789abcdef', 'utf16le').swap16(),
    'gateway.crt': Buffer.from('\ufeff-----BEGIN CERTIFICATE-----\r\n', 'utf16le'),
  };
  for (const folder of [controller, node])
    for (const [name, bytes] of Object.entries(files)) writeFileSync(join(folder, name), bytes);
  const convert = (): string =>
    python(scriptOf('bramble', 'keys.py'), ['convert', controller, join(controller, 'gateway.crt')]);
  const contents = (folder: string) =>
    readdirSync(folder, { recursive: true, encoding: 'utf8' })
      .filter((name) => name !== 'bramble-originals')
      .sort()
      .map((name) => [name, readFileSync(join(folder, name))]);
  t.is(convert().trim().split('\n').length, convertNodeFiles(node, []).length);
  t.deepEqual(contents(controller), contents(node));
  t.is(convert(), '');
});

const DEBIAN = `# my global config
alerting:
  alertmanagers:
  - static_configs:
    - targets: ['elsewhere:9093']

rule_files:
  # - "first_rules.yml"

scrape_configs:
  # The job name is added as a label ✓
  - job_name: 'prometheus'
    static_configs:
      - targets: ['localhost:9090']
`;

const CONFIGS = {
  "Debian's default": DEBIAN,
  'unindented items':
    'scrape_configs:\n- job_name: weather\n  static_configs: [{targets: ["localhost:9999"]}]\n',
  'rules in flow style': DEBIAN.replace(/rule_files:\n.*\n/, "rule_files: ['rules/*.yml']\n"),
  'a comment after the key': DEBIAN.replace('scrape_configs:', 'scrape_configs: # all of them'),
  'CRLF and a BOM': `\ufeff${DEBIAN.replaceAll('\n', '\r\n')}`,
  'an empty alerting section': 'alerting:\nglobal: {scrape_interval: 1m}\n',
  'no final newline': '---\nglobal: {scrape_interval: 1m}',
  'an empty file': '',
};

function edit(text: string, ...args: string[]): string {
  return python(scriptOf('monitoring', 'prometheus_config.py'), ['--folder', '/b', ...args], text);
}

for (const [name, text] of Object.entries(CONFIGS)) {
  test(`prometheus_config.py adds its lines and removes them without a trace: ${name}`, (t) => {
    const before = parse(text) ?? {};
    const changed = edit(text, '--alertmanager', 'here:9093');
    const after = parse(changed);
    t.deepEqual(after.rule_files, ['/b/rules.yml', ...(before.rule_files ?? [])]);
    t.like(after.scrape_configs, [
      { job_name: 'bramble' },
      { job_name: 'bramble-nodes' },
      { job_name: 'bramble-alertmanager', static_configs: [{ targets: ['here:9093'] }] },
    ]);
    t.deepEqual(after.scrape_configs.slice(3), before.scrape_configs ?? []);
    t.deepEqual(after.alerting.alertmanagers, [
      { static_configs: [{ targets: ['here:9093'] }] },
      ...(before.alerting?.alertmanagers ?? []),
    ]);
    t.is(edit(changed, '--alertmanager', 'here:9093'), changed);
    t.is(edit(changed, '--remove'), text);
    const heartbeat = ['--alertmanager', 'elsewhere:9093', '--heartbeat'];
    const beating = edit(changed, ...heartbeat);
    t.deepEqual(parse(beating).rule_files, [
      '/b/rules.yml',
      '/b/heartbeat.yml',
      ...(before.rule_files ?? []),
    ]);
    t.is(edit(beating, '--alertmanager', 'here:9093'), changed);
  });
}

test('prometheus_config.py adds the heartbeat only if no other Alertmanager would receive it', (t) => {
  const add = (text: string) => edit(text, '--alertmanager', '127.0.0.1:9093', '--heartbeat');
  t.regex(add(DEBIAN.replace('elsewhere', 'localhost')), /heartbeat\.yml/);
  for (const text of [DEBIAN, 'alerting:\n  alertmanagers:\n  - dns_sd_configs: [{names: [a]}]\n'])
    t.throws(() => add(text), { message: /another Alertmanager/ });
});

test('prometheus_config.py keeps external labels out of the alerts that two hosts must deduplicate', (t) => {
  const labels = "global:\n  external_labels:\n    monitor: 'pi.1'\n    cluster: bramble\n";
  const alone = ['--alertmanager', 'here:9093'];
  const rule = {
    source_labels: ['alertname', 'monitor'],
    regex: String.raw`(Bramble.*|MonitoringHeartbeat);pi\.1`,
    target_label: 'monitor',
    replacement: '',
  };
  for (const text of [labels, `alerting:\n${labels}`, labels + DEBIAN]) {
    const changed = edit(text, ...alone, '--peers');
    t.like(parse(changed).alerting.alertmanagers, [{ static_configs: [{ targets: ['here:9093'] }] }]);
    t.deepEqual(parse(changed).alerting.alert_relabel_configs, [rule]);
    t.is(edit(changed, '--remove'), text);
  }
  t.notRegex(edit(labels, ...alone), /alert_relabel/);
  t.notRegex(edit(DEBIAN, ...alone, '--peers'), /alert_relabel/);
});

test('prometheus_config.py names what it cannot extend', (t) => {
  t.throws(() => edit('scrape_configs: []\n'), {
    message: /scrape_configs must have one item per line.*\[\]/,
  });
  t.throws(() => edit('- a\n- b\n'), { message: /top level is not a mapping/ });
  t.throws(() => edit('a: [\n'), { message: /not valid YAML/ });
});

test('the heartbeat fires while scrapes are fresh, whatever their result, and has no label of a cluster', (t) => {
  const cases = { '1x60': true, '0x60': true, '1x30': false, _x60: false };
  const tests = Object.entries(cases).map(([values, fires]) => ({
    interval: '5s',
    input_series: [{ series: 'up{job="bramble",cluster="c",node="n1"}', values }],
    alert_rule_test: [
      {
        eval_time: '5m',
        alertname: 'MonitoringHeartbeat',
        exp_alerts: fires
          ? [{ exp_annotations: { summary: "Prometheus is scraping bramble's agents" } }]
          : [],
      },
    ],
  }));
  const root = temporaryFolder(t);
  put(
    root,
    'test.yml',
    JSON.stringify({ rule_files: [scriptOf('monitoring', 'heartbeat-rule.yml')], tests }),
  );
  const { status, stdout, stderr } = spawnSync('promtool', ['test', 'rules', join(root, 'test.yml')]);
  t.is(status, 0, `${stdout}${stderr}`);
});

test('as many alerts as a message for ntfy may have fit into its 32 KiB, whichever rule they come from', (t) => {
  const template = readFileSync(join(PLAYBOOKS, 'roles/monitoring/templates/alertmanager.yml.j2'), 'utf8');
  const count = Number(/max_alerts: (\d+)/.exec(template)![1]);
  // The labels, annotations and times of an alert, and likewise the common fields of the message.
  const otherBytes = 1_024;
  const { groups } = parse(readFileSync(scriptOf('monitoring', 'prometheus/rules/bramble.yml'), 'utf8'));
  for (const { alert, expr } of groups.flatMap(({ rules }: { rules: object[] }) => rules)) {
    // Each alert links to its rule's query.
    const linkBytes = String(new URLSearchParams({ 'g0.expr': expr })).length;
    if (alert !== undefined) t.true(count * (linkBytes + otherBytes) + otherBytes <= 32 * 1_024, alert);
  }
});

test('datasource.py migrates only a datasource that bramble created', (t) => {
  const root = temporaryFolder(t);
  const script = rootedScript(root, 'monitoring', 'datasource.py');
  const decide = (origin: string): string => python(script, [origin]).trim();
  const provisioned = 'datasources:\n  - name: Prometheus\n';
  t.is(decide('installed'), 'none');
  put(root, 'etc/grafana/provisioning/datasources/bramble.yaml', provisioned);
  t.deepEqual([decide('installed'), decide('owner')], ['rename', 'keep'], 'without a database');
  put(root, 'var/lib/grafana/grafana.db', '');
  using database = new DatabaseSync(join(root, 'var/lib/grafana/grafana.db'));
  database.exec("CREATE TABLE data_source AS SELECT 1 AS org_id, 'Prometheus' AS name, 'mine' AS uid");
  t.deepEqual([decide('installed'), decide('owner')], ['none', 'none']);
  database.exec("UPDATE data_source SET uid = 'bramble-prometheus'");
  t.is(decide('owner'), 'rename');
  put(root, 'etc/grafana/provisioning/datasources/mine.yml', provisioned);
  t.is(decide('owner'), 'none');
});

test('probe.py reports the port of another program, also while the unit is active', async (t) => {
  const server = createServer().listen(0, '127.0.0.1');
  t.teardown(() => server.close());
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const listen = [{ unit: 'bramble-gateway', protocol: 'TCP', address: '127.0.0.1', port }];
  const request = JSON.stringify({ listen, active: ['bramble-gateway'], reach: [] });
  t.deepEqual(JSON.parse(python(scriptOf('bramble', 'probe.py'), [request])).taken, listen);
});

test('every default of a role has a description in its argument specs', (t) => {
  for (const role of readdirSync(join(PLAYBOOKS, 'roles'))) {
    const read = (path: string) => parse(readFileSync(join(PLAYBOOKS, 'roles', role, path), 'utf8'));
    const entries: { options: object }[] = Object.values(read('meta/argument_specs.yml').argument_specs);
    const options = Object.assign({}, ...entries.map((entry) => entry.options));
    for (const name of Object.keys(read('defaults/main.yml'))) t.truthy(options[name]?.description, name);
  }
});

test("the collection installs from a git URL, has bramble's version, and leaves out the operator's secrets", (t) => {
  const root = temporaryFolder(t);
  const source = join(root, 'repository', 'ansible');
  cpSync(PLAYBOOKS, source, { recursive: true });
  rmSync(join(source, 'keys'), { recursive: true, force: true });
  for (const path of ['keys/cluster.key', 'inventory.yml', 'group_vars/all.yml'])
    put(source, path, 'secret: 1\n');
  const run = (line: string): string =>
    execFileSync('sh', ['-ec', line], { cwd: root, encoding: 'utf8', stdio: 'pipe' });
  run(
    `cd repository; git init -q; git add -A; git -c user.name=test -c user.email=test@example.org commit -qm test`,
  );
  run(`ansible-galaxy collection install git+file://${root}/repository -p collections`);
  const installed = join(root, 'collections/ansible_collections/bramble/cluster');
  const { collection_info } = JSON.parse(readFileSync(join(installed, 'MANIFEST.json'), 'utf8'));
  t.is(
    collection_info.version,
    identityOfCheckout().version,
    'ansible/galaxy.yml must have the same version',
  );
  t.is(run("grep -rl 'secret: 1' collections || find collections -type l"), '');
  const playbooks = readdirSync(join(installed, 'playbooks')).map((name) => name.replaceAll('_', '-'));
  const all = readdirSync(installed).filter((name) => name.endsWith('.yml'));
  t.deepEqual(playbooks.sort(), all.sort());
  const check =
    'ANSIBLE_COLLECTIONS_PATH=collections ansible-playbook -i node, --list-tasks bramble.cluster.site';
  t.regex(run(check), /monitoring : Set up Grafana/);
});

test('migrate.sh removes what earlier playbooks wrote, once, and keeps the owner’s files of those names', (t) => {
  const source = readFileSync(scriptOf('base', 'migrate.sh'), 'utf8');
  const managed = "# Managed by bramble's Ansible roles.\n";
  const aptSource = 'deb [signed-by=/etc/apt/keyrings/grafana.asc] URL stable main\n';
  const files = {
    journal: ['systemd/journald.conf.d/size.conf', '# Ansible managed\n'],
    swap: ['rpi/swap.conf.d/zram.conf', '[Main]\nMechanism=zram\n'],
    gateway: ['systemd/system/bramble-gateway.service.d/requests.conf', managed],
    backup: ['systemd/system/bramble-backup.timer', managed],
    'grafana_source URL': ['apt/sources.list.d/grafana.list', aptSource],
    grafana_variables: ['default/grafana-server', 'BRAMBLE_DASHBOARDS=/a\n'],
  } as const;
  for (const [part, [path, old]] of Object.entries(files))
    for (const text of [old, '# mine\n']) {
      const root = temporaryFolder(t);
      put(root, `etc/${path}`, text);
      put(root, 'etc/bramble/backup.py', '');
      const input = `systemctl() { :; }; alias dpkg-query=true\n${source.replace(/(?<= |\w=)(?<!by=)\/etc\//g, `${root}/etc/`)}`;
      const run = (): string => execFileSync('sh', ['-s', ...part.split(' ')], { input, encoding: 'utf8' });
      t.is(run().includes(path), text === old, part);
      t.is(run(), '', part);
      const file = join(root, 'etc', path);
      t.is(existsSync(file) ? readFileSync(file, 'utf8') : '', text === old ? '' : text, part);
    }
});
