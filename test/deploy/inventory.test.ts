import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { parse } from 'yaml';
import { ROOT } from '../../deploy/build/places.ts';
import { readAuthorizedKeys } from '../../deploy/flash/authorized-keys.ts';
import { readNode } from '../../deploy/flash/inventory.ts';
import { checkAddress, type StaticAddress } from '../../deploy/flash/network.ts';
import { cloudInitFiles, firstRunFiles } from '../../deploy/flash/seed.ts';
import { temporaryFolder } from '../support/processes.ts';

const KEY = `ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI${'A'.repeat(43)} admin@laptop`;

const INVENTORY = `
all:
  vars:
    ansible_user: pi
    bramble_authorized_keys: ['${KEY}']
    bramble_router: 192.168.1.1
  children:
    bramble:
      vars:
        bramble_time_servers: [192.168.1.1]
        bramble_name_servers: [192.168.1.1]
      hosts:
        pi1:
          ansible_host: 192.168.1.11
        pi2:
          ansible_host: pi2.local
          ansible_user: admin
    monitoring:
      hosts:
        pi1:
`;

test('readNode: a host has its own variables and those of its groups', (t) => {
  t.deepEqual(readNode(INVENTORY, 'pi1'), {
    name: 'pi1',
    address: { ip: '192.168.1.11', prefix: 24, gateway: '192.168.1.1', nameServers: ['192.168.1.1'] },
    user: 'pi',
    authorizedKeys: [KEY],
    timeServers: ['192.168.1.1'],
  });
});

test('readNode: a name in place of an address means DHCP; the host wins over its groups', (t) => {
  t.like(readNode(INVENTORY, 'pi2'), { address: null, user: 'admin' });
});

test('readNode: an invalid address is not mistaken for a host name', (t) => {
  for (const address of ['192.168.1.300', '192.168.1', '192.168.1.11/24', 'pi@192.168.1.11', '"fd00::11"']) {
    const inventory = INVENTORY.replace('192.168.1.11', address);
    t.throws(
      () => readNode(inventory, 'pi1'),
      { message: /ansible_host is .* must be an IPv4 address/ },
      address,
    );
  }
});

test('readNode: the card gets the address at which the other nodes reach it, not that of a VPN or a forwarded port', (t) => {
  const addressIn = (host: string): string | undefined =>
    readNode(INVENTORY.replace('ansible_host: 192.168.1.11', host), 'pi1').address?.ip;
  t.is(addressIn('{ ansible_host: 203.0.113.7, bramble_address: 192.168.1.11 }'), '192.168.1.11');
  t.is(addressIn('{ ansible_host: pi1.example, bramble_address: 192.168.1.11 }'), '192.168.1.11');
  t.is(addressIn('{ ansible_host: 127.0.0.1, bramble_address: 10.0.0.11 }'), '10.0.0.11');
  // The node has a second network, for the cluster alone. The card sets up the one with the gateway.
  t.is(addressIn('{ ansible_host: 192.168.1.11, bramble_address: 10.0.0.11 }'), '192.168.1.11');
  t.is(addressIn('{ ansible_host: pi1.example, bramble_address: 10.0.0.11 }'), undefined);
  t.throws(() => addressIn('ansible_host: 127.0.0.1'), {
    message: /a loopback address: set bramble_address/,
  });
});

test('readNode: a key may be a file in the user’s home folder', (t) => {
  const home = temporaryFolder(t);
  writeFileSync(join(home, 'mine.pub'), `${KEY}\n`);
  const inventory = INVENTORY.replace(`'${KEY}'`, '~/mine.pub');
  t.deepEqual(readNode(inventory, 'pi1', home).authorizedKeys, [KEY]);
});

test('readNode: groups have Ansible’s precedence, wherever they are defined', (t) => {
  const keys = `bramble_authorized_keys: ['${KEY}']`;
  const named = `
all:
  vars: { ansible_user: pi, bramble_router: 10.0.0.1, ${keys} }
  children:
    bramble: { hosts: { pi1: { ansible_host: 10.0.0.11 } } }
    raspberrypi: { children: { bramble: }, vars: { ansible_user: admin } }
bramble: { vars: { bramble_network_prefix: 16 } }
`;
  t.like(readNode(named, 'pi1'), {
    user: 'admin',
    address: { ip: '10.0.0.11', prefix: 16, gateway: '10.0.0.1' },
  });
  const merged = `
x-common: &common { hosts: {}, vars: { ansible_user: pi, ${keys} } }
pis: { <<: *common, hosts: { pi1: { ansible_host: 10.0.0.11 } } }
`;
  t.is(readNode(merged, 'pi1').user, 'pi');
});

test('readNode: refuses an inventory that only Ansible can read, and names the cause', (t) => {
  const refuses = (inventory: string, message: RegExp): void => {
    t.throws(() => readNode(inventory, 'pi1'), { message });
  };
  refuses('all: { hosts: { "pi[1:3]": } }', /range of hosts, pi\[1:3\]: install Ansible/);
  refuses(
    '[bramble]\npi1 ansible_host=10.0.0.11\n\n[all:vars]\nansible_user=pi\n',
    /plain YAML.*install Ansible/,
  );
  refuses('plugin: constructed\n', /plugin: install Ansible/);
  refuses(INVENTORY.replace('    ansible_user: pi\n', ''), /Ansible logs in as: add ansible_user/);
});

test('readNode: reads the Wi-Fi settings, and no message shows the password', (t) => {
  const withWifi = (more: string): string => INVENTORY.replace('  vars:\n', `  vars:\n    ${more}\n`);
  const wifi = withWifi('bramble_wifi_name: Home\n    bramble_wifi_country: GB');
  t.deepEqual(readNode(wifi, 'pi1').wifi, { name: 'Home', country: 'GB', password: null });
  // YAML reads this country code as a boolean.
  t.throws(() => readNode(withWifi('bramble_wifi_name: Home\n    bramble_wifi_country: NO'), 'pi1'), {
    message: /bramble_wifi_country is false; .*quotes/,
  });
  const number = wifi.replace('GB', 'GB\n    bramble_wifi_password: 12345678');
  const error = t.throws(() => readNode(number, 'pi1'), {
    message: /bramble_wifi_password must be a string/,
  });
  t.notRegex(String(error), /12345678/);
  for (const start of ['!', '!!', '*', '>', '|', '@', '"', '"\\', 'a: ', '[']) {
    const unquoted = wifi.replace('GB', `GB\n    bramble_wifi_password: ${start}qsecret`);
    const { message } = t.throws(() => readNode(unquoted, 'pi1'), { message: /line \d+, column \d+: / });
    t.notRegex(message, /secret/);
  }
});

test('cloudInitFiles, firstRunFiles: the card holds the password itself, which WPA3 needs', (t) => {
  const node = readNode(INVENTORY, 'pi1');
  const wifi = { name: 'IEEE', country: 'GB', password: ` a\\n'$HOME"#` };
  const { network } = parse(cloudInitFiles({ ...node, wifi })['network-config'] as string);
  t.deepEqual(network.wifis.wlan0['access-points'], { IEEE: { password: wifi.password } });
  t.deepEqual(network.wifis.wlan0.addresses, ['192.168.1.11/24']);
  const script = firstRunFiles({ ...node, wifi }, 'quiet')['firstrun.sh'] as string;
  t.regex(script, /ssid=73;69;69;69;\n/);
  t.true(script.split('\n').includes(String.raw`psk=\sa\\n'$HOME"#`));
});

test('cloudInitFiles: the first boot removes the Wi-Fi password from the boot partition', (t) => {
  const wifi = { name: 'Home', country: 'GB', password: 'correct horse' };
  const files = cloudInitFiles({ ...readNode(INVENTORY, 'pi1'), wifi });
  const { 'network-config': network = '', ...others } = files;
  t.notRegex(Object.values(others).join(), /correct horse/);
  const boot = temporaryFolder(t);
  writeFileSync(join(boot, 'network-config'), network);
  const [shell, flag, script] = parse(files['user-data'] as string).runcmd.at(-1);
  execFileSync(shell, [flag, `sync() { :; }; ${script.replace('/boot/firmware', boot)}`]);
  t.deepEqual(parse(readFileSync(join(boot, 'network-config'), 'utf8')), { network: { config: 'disabled' } });
});

test('readNode: accepts the example inventory', (t) => {
  const home = temporaryFolder(t);
  mkdirSync(join(home, '.ssh'));
  writeFileSync(join(home, '.ssh', 'id_ed25519.pub'), `${KEY}\n`);
  const example = readFileSync(join(ROOT, 'ansible', 'inventory.example'), 'utf8');
  t.like(readNode(example, 'pi2', home), {
    user: 'pi',
    authorizedKeys: [KEY],
    address: { ip: '192.168.1.12' },
  });
});

test('readNode: an error names the variable and its expected form', (t) => {
  const fails = (inventory: string, message: RegExp, name = 'pi1'): void => {
    t.throws(() => readNode(inventory, name), { message });
  };
  fails(INVENTORY, /no host pi3; it has pi1, pi2$/, 'pi3');
  fails(INVENTORY.replace(`'${KEY}'`, ''), /No key could log in/);
  fails(
    INVENTORY.replace(`'${KEY}'`, '/no/such.pub'),
    /neither a public key nor a file .*; ssh-keygen makes one/,
  );
  fails(INVENTORY.replace('user: pi', 'user: "pi; reboot"'), /ansible_user has "pi; reboot"/);
  for (const user of ['video', 'operator', 'backup'])
    fails(INVENTORY.replace('user: pi', `user: ${user}`), /the name of a system user or group/);
  fails(INVENTORY.replace('user: pi', 'user: "{{ me }}"'), /only Ansible evaluates/);
  fails(INVENTORY.replace('router: 192.168.1.1', 'router: router'), /an IPv4 address/);
});

/** Reads the only host of an inventory, which has these lines as its variables. */
function readHost(name: string, ...lines: readonly string[]): ReturnType<typeof readNode> {
  const vars = `all:\n  vars: { ansible_user: pi, bramble_authorized_keys: ['${KEY}'] }\n`;
  return readNode(`${vars}  hosts:\n    ${name}:\n${lines.map((line) => `      ${line}\n`).join('')}`, name);
}

test('readNode: the host name is the member ID, or the name that mDNS must resolve', (t) => {
  t.like(readHost('node1.local'), { name: 'node1', address: null });
  t.like(readHost('Pi_1.example.org'), { name: 'pi-1', address: null });
  t.like(readHost('10.0.0.7'), { name: '10-0-0-7', address: { ip: '10.0.0.7' } });
  t.is(readHost('pi1', 'bramble_name: first').name, 'first');
  t.is(readHost('pi1', 'ansible_host: Kitchen.local', 'bramble_name: first').name, 'kitchen');
  t.throws(() => readHost('pi_1.local'), { message: /cannot announce itself as pi_1\.local/ });
});

test('readNode: accepts each spelling of a list, a prefix and an unset variable', (t) => {
  for (const list of ['[a, b]', 'a, b', 'a b', '"[a, b]"', `"['a','b']"`, '[" a ", "b", ""]', '["a,b"]']) {
    t.deepEqual(readHost('pi1', `bramble_time_servers: ${list}`).timeServers, ['a', 'b'], list);
  }
  for (const prefix of ['22', '"22"', '/22', '255.255.252.0']) {
    t.is(readHost('10.0.0.7', `bramble_network_prefix: ${prefix}`).address?.prefix, 22, prefix);
  }
  for (const unset of ['', '""', '" "', '~']) {
    const names = ['router', 'address', 'name', 'name_servers', 'time_servers', 'network_prefix'];
    t.deepEqual(
      readHost('10.0.0.7', ...names.map((name) => `bramble_${name}: ${unset}`)),
      readHost('10.0.0.7'),
    );
  }
  t.is(readHost('pi1', 'ansible_host: 10.0.0.7', 'ansible_ssh_host: " 10.0.0.8 "').address?.ip, '10.0.0.8');
});

test('readAuthorizedKeys: accepts keys and key files in each spelling, and refuses other files', (t) => {
  const home = temporaryFolder(t);
  const other = `from="10.0.0.1,10.0.0.2" ${KEY}, second`;
  writeFileSync(join(home, 'a.pub'), `${KEY}\r\n`);
  writeFileSync(join(home, 'b.pub'), `\ufeff# comment\r\n${other}\r\n`);
  writeFileSync(join(home, 'private'), '-----BEGIN OPENSSH PRIVATE KEY-----\n');
  writeFileSync(join(home, 'putty.pub'), '---- BEGIN SSH2 PUBLIC KEY ----\n');
  const warnings: string[] = [];
  const read = (value: unknown): string[] =>
    readAuthorizedKeys({ bramble_authorized_keys: value }, { home, bases: [home] }, (line) =>
      warnings.push(line),
    );
  for (const value of [['~/a.pub', 'b.pub'], '[~/a.pub, ~/b.pub]', 'a.pub b.pub', `${KEY}\n${other}\n`]) {
    t.deepEqual(read(value), [KEY, other], String(value));
  }
  t.is(warnings.length, 0);
  read(KEY.slice(0, 60));
  t.regex(warnings.join(), /truncated/);
  t.throws(() => read('~/private'), { message: /private key/ });
  t.throws(() => read('~/putty.pub'), { message: /ssh-keygen -i/ });
});

test('checkAddress: refuses an unusable address or router, and warns about servers of another network', (t) => {
  const check = (changes: Partial<StaticAddress>): string => {
    const warnings: string[] = [];
    const address = { ip: '10.0.0.7', prefix: 24, gateway: '10.0.0.1', nameServers: ['9.9.9.9'], ...changes };
    checkAddress(address, [], (line) => warnings.push(line));
    return warnings.join('\n');
  };
  t.is(check({}), '');
  t.is(check({ ip: '10.0.1.0', prefix: 16 }), '');
  for (const gateway of ['192.168.1.1', '10.0.0.7', '10.0.0.0', '10.0.0.255']) {
    t.throws(() => check({ gateway }), { message: /^bramble_router is/ }, gateway);
  }
  for (const ip of ['10.0.0.0', '10.0.0.255', '224.0.0.7']) {
    t.throws(() => check({ ip }), { message: /cannot have the address/ }, ip);
  }
  t.regex(check({ nameServers: ['192.168.1.1'] }), /bramble_name_servers has 192\.168\.1\.1/);
  t.regex(
    check({ gateway: null, nameServers: [] }),
    /bramble_router is not set.*\nbramble_name_servers is not/,
  );
});

test('readNode: refuses a large file before it parses that', (t) => {
  t.throws(() => readNode('- a\n'.repeat(70_000), 'pi1'), {
    message: /larger than 256 KiB: install Ansible/,
  });
});
