// Compares the flasher's own inventory reader with Ansible, and its first-boot files with cloud-init's YAML parser.

import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { readHostWithAnsible } from '../../deploy/flash/ansible.ts';
import { readNodeAt } from '../../deploy/flash/inventory.ts';
import { cloudInitFiles } from '../../deploy/flash/seed.ts';
import type { Variables } from '../../deploy/flash/variables.ts';
import { readHostFromYaml } from '../../deploy/flash/yaml-inventory.ts';
import { useAnsible } from '../support/ansible.ts';
import { temporaryFolder } from '../support/processes.ts';

await useAnsible();

const KEY = `ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI${'A'.repeat(43)}`;
const COMMON = `ansible_user: pi, bramble_authorized_keys: ${KEY}`;

/** Writes the files, and returns the path of the first. */
function writeInventory(t: ExecutionContext, files: Readonly<Record<string, string | Buffer>>): string {
  const folder = temporaryFolder(t);
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), content);
  }
  return join(folder, Object.keys(files)[0] as string);
}

const INVENTORIES: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  scalars: {
    'hosts.yml': String.raw`
all:
  hosts: pi1
  vars:
    bramble_name: first
    bramble_name: y
    bramble_network_prefix: 030
    bramble_time_servers: [n, 1e3, on, 12:30, 2026-01-01, 0x10, 1_0, 1.50, ~, "ø"]
    bramble_wifi_name: !unsafe '{{ a\b" }}'
    bramble_wifi_country: NO
    bramble_wifi_password: ""
    bramble_name_servers: >
      10.0.0.1
      10.0.0.2
`,
  },
  precedence: {
    'hosts.yml': `
all:
  vars: { bramble_router: all, bramble_name: all }
  children:
    bramble: { hosts: { pi1: { bramble_address: host, bramble_wifi_name: host } }, vars: { bramble_router: group } }
    a: { hosts: { pi1: }, vars: { ansible_group_priority: 5, bramble_name: priority } }
    z: { hosts: { pi1: }, vars: { bramble_name: z } }
`,
    'group_vars/all.yml': 'bramble_router: all-file\nbramble_time_servers: all-file\n',
    'group_vars/bramble/10.yml': 'bramble_time_servers: first\nbramble_address: group-file\n',
    'group_vars/bramble/20': 'bramble_time_servers: second\n',
    'group_vars/bramble/30.yml.bak': 'bramble_time_servers: backup\n',
    'host_vars/pi1.json': '{"bramble_wifi_name": "host-file"}',
    'group_vars/z.yml': 'other: !vault |\n  $ANSIBLE_VAULT;1.1;AES256\n  00\n',
  },
};

for (const [title, files] of Object.entries(INVENTORIES)) {
  test(`readHostFromYaml: agrees with Ansible on ${title}`, (t) => {
    const path = writeInventory(t, files);
    // Ansible adds the connection variables by itself.
    const comparable = (variables: Variables = {}) =>
      Object.entries(variables).filter(
        ([name, value]) => name.startsWith('bramble_') && (value ?? null) !== null,
      );
    const host = readHostWithAnsible(path, 'pi1', () => {});
    const expected = comparable(host?.variables);
    const { variables, names } = readHostFromYaml(
      files['hosts.yml'] as string,
      'pi1',
      [dirname(path)],
      () => {},
    );
    t.true(expected.length >= 5);
    t.deepEqual(comparable(variables), expected);
    t.deepEqual(names.toSorted(), host?.names.toSorted());
  });
}

test('readNodeAt: names the cause of each mistake in an inventory', (t) => {
  const failure = (source: string | Buffer, name = 'pi1', file = 'hosts.yml'): string =>
    t.throws(() => readNodeAt(writeInventory(t, { [file]: source }), name)).message;
  const cluster = (hosts: string): string => `bramble: { vars: { ${COMMON} }, hosts: { ${hosts} } }`;
  const syntax = failure('all:\n  vars:\n    bramble_wifi_password: "top" secret\n');
  t.regex(syntax, /Ansible cannot read .*(line 3|:3:)/);
  t.notRegex(syntax, /secret/);
  for (const password of [
    '!secret',
    '"secret{{1"',
    '"a{{secret}}b"',
    '"a{% secret %}b"',
    '"{{ 1 | secret }}"',
  ]) {
    const message = failure(`all:\n  hosts:\n    pi1:\n      bramble_wifi_password: ${password}\n`);
    t.regex(message, /Ansible cannot read .*(tag|template)/);
    t.notRegex(message, /secret/);
  }
  const utf16 = Buffer.from(`\ufeff${cluster('pi1: ')}`, 'utf16le');
  t.regex(failure(utf16), /hosts\.yml: not valid UTF-8; save it as UTF-8/);
  t.regex(failure('[bramble]\npi1 10.0.0.7\n', 'pi1', 'hosts.ini'), /Expected key=value/);
  t.regex(failure(cluster('pi1: { ansible_host: "{{ typo }}" }')), /'typo' is undefined/);
  t.regex(failure(cluster('pi1: , pi2: '), 'bramble'), /no host bramble; it has pi1, pi2$/);
  const warnings: string[] = [];
  const duplicates = cluster(
    'pi1: { ansible_host: 10.0.0.7, bramble_wifi_ssid: Home, bramble_port: 7701 }, 10.0.0.7: , pi1.local: ',
  );
  readNodeAt(writeInventory(t, { 'hosts.yml': duplicates }), 'pi1', '', (line) => warnings.push(line));
  t.regex(warnings.join('\n'), /10\.0\.0\.7 also has the address .*\npi1\.local also has the name pi1/);
  t.deepEqual(warnings.join('\n').match(/(?<=unknown variable )\w+/g), ['bramble_wifi_ssid']);
});

test('cloudInitFiles: PyYAML reads every name back as the same string', (t) => {
  const names = [
    'NO',
    'on',
    'y',
    '12:30',
    '010',
    '0o7',
    '1e3',
    '1_0',
    '2026-01-01',
    '~',
    '=',
    '<<',
    ' a: #b',
    'Ø"\\😀',
  ];
  const documents = names.flatMap((name) => {
    const wifi = { name, country: 'NO', password: name };
    const host = /^[a-z0-9-]+$/.test(name) ? name : 'null';
    const files = cloudInitFiles({
      name: host,
      address: null,
      user: 'off',
      authorizedKeys: [KEY],
      timeServers: [],
      wifi,
    });
    return [files['user-data'], files['network-config']];
  });
  const script =
    'import json, sys, yaml; print(json.dumps([yaml.safe_load(d) for d in json.load(sys.stdin)]))';
  const output = execFileSync('/usr/bin/python3', ['-c', script], { input: JSON.stringify(documents) });
  const parsed = JSON.parse(output.toString());
  for (const [index, name] of names.entries()) {
    t.is(typeof parsed[2 * index].hostname, 'string', name);
    t.is(parsed[2 * index].users[0].name, 'off');
    const { wlan0 } = parsed[2 * index + 1].network.wifis;
    t.is(wlan0['regulatory-domain'], 'NO');
    t.deepEqual(wlan0['access-points'], { [name]: { password: name } });
  }
});
