import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { parse } from 'yaml';
import { ROOT } from '../../deploy/build/places.ts';
import { readNode } from '../../deploy/flash/inventory.ts';
import { cloudInitFiles, firstRunFiles } from '../../deploy/flash/seed.ts';
import { temporaryFolder } from '../support/processes.ts';

const KEY = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5 someone@laptop';

const INVENTORY = `
all:
  vars:
    ansible_user: pi
    bramble_authorized_keys: ['${KEY}']
    bramble_gateway: 192.168.1.1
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

test('readNode: an address that the card cannot have is not taken for a name', (t) => {
  for (const address of ['192.168.1.300', '192.168.1', '"fd00::11"']) {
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
    message: /each machine itself: set bramble_address/,
  });
});

test('readNode: a key may be a file in the home of the person who flashes', (t) => {
  const home = temporaryFolder(t);
  writeFileSync(join(home, 'mine.pub'), `${KEY}\n`);
  const inventory = INVENTORY.replace(`'${KEY}'`, '~/mine.pub');
  t.deepEqual(readNode(inventory, 'pi1', home).authorizedKeys, [KEY]);
});

test('readNode: groups count as in Ansible, wherever they are described', (t) => {
  const keys = `bramble_authorized_keys: ['${KEY}']`;
  const named = `
all:
  vars: { ansible_user: pi, bramble_gateway: 10.0.0.1, ${keys} }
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

test('readNode: refuses an inventory that only Ansible can read, and says why', (t) => {
  const refuses = (inventory: string, message: RegExp): void => {
    t.throws(() => readNode(inventory, 'pi1'), { message });
  };
  refuses('all: { hosts: { "pi[1:3]": } }', /range of hosts, pi\[1:3\]: install Ansible/);
  refuses(
    '[bramble]\npi1 ansible_host=10.0.0.11\n\n[all:vars]\nansible_user=pi\n',
    /plain YAML.*install Ansible/,
  );
  refuses('plugin: constructed\n', /plugin: install Ansible/);
  refuses(INVENTORY.replace('    ansible_user: pi\n', ''), /whom Ansible logs in as: add ansible_user/);
});

test('readNode: a node without a cable has its Wi-Fi, and no message shows the password', (t) => {
  const withWifi = (more: string): string => INVENTORY.replace('  vars:\n', `  vars:\n    ${more}\n`);
  const wifi = withWifi('bramble_wifi_name: Home\n    bramble_wifi_country: GB');
  t.deepEqual(readNode(wifi, 'pi1').wifi, { name: 'Home', country: 'GB', password: null });
  // YAML reads this country code as a boolean.
  t.throws(() => readNode(withWifi('bramble_wifi_name: Home\n    bramble_wifi_country: NO'), 'pi1'), {
    message: /bramble_wifi_country is false; .*quotes/,
  });
  const number = wifi.replace('GB', 'GB\n    bramble_wifi_password: 12345678');
  const error = t.throws(() => readNode(number, 'pi1'), {
    message: /bramble_wifi_password must be plain text/,
  });
  t.notRegex(String(error), /12345678/);
});

test('cloudInitFiles, firstRunFiles: the card holds the network’s key and not its password', (t) => {
  const node = readNode(INVENTORY, 'pi1');
  // The example of IEEE 802.11i, H.4.3.
  const wifi = { name: 'IEEE', country: 'GB', password: 'password' };
  const key = 'f42c6fc52df0ebef9ebb4b90b38a5f902e83fe1b135a70e23aed762e9710a12e';
  const { network } = parse(cloudInitFiles({ ...node, wifi })['network-config'] as string);
  t.deepEqual(network.wifis.wlan0['access-points'], { IEEE: { password: key } });
  t.deepEqual(network.wifis.wlan0.addresses, ['192.168.1.11/24']);
  const script = firstRunFiles({ ...node, wifi }, 'quiet')['firstrun.sh'] as string;
  t.regex(script, new RegExp(`ssid=73;69;69;69;\\n[^]*psk=${key}\\n`));
  t.notRegex(script, /password/);
});

test('readNode: takes the example as it is', (t) => {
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

test('readNode: says what is wrong and what would be right', (t) => {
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
  fails(INVENTORY.replace('user: pi', 'user: "{{ me }}"'), /only Ansible fills that in/);
  fails(INVENTORY.replace('gateway: 192.168.1.1', 'gateway: router'), /an IPv4 address/);
});
