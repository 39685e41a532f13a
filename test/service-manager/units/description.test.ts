// The description of a unit: its files, its `enable` command and its entry in an inventory.

import test from 'ava';
import { parse } from 'yaml';
import { formatCommandLine, splitCommandLine } from '#host/installation/environment-file.ts';
import { parseServicePorts } from '#node-manager/doctor/service-ports.ts';
import { formatYaml } from '#node-manager/setup/inventory.ts';
import { formatEnableCommand, parseDescription, SETTINGS } from '#service-manager/units/description.ts';
import { formatDropIn, instanceGrants, withContainer } from '#service-manager/units/drop-in.ts';
import { formatDeclared, fromEntry, isDeclaredFile, toEntry } from '#service-manager/units/entry.ts';
import { withFittingGrace } from '#service-manager/units/times.ts';
import { VIP_FLAGS } from '#service-manager/vip/vip-flags.ts';

const WEB = { template: 'failover', name: 'web' } as const;
const ADDRESS = { template: 'vip', name: '10.0.0.53' } as const;
const folder = { path: '/srv/my "$HOME" 100%%i \\ é', patterns: ['cache', 'a b/*.tmp'], intervalMs: 9_000 };
const DROP_IN = formatDropIn(
  WEB,
  withContainer(
    WEB,
    instanceGrants(WEB, folder, () => ({ uid: 0, gid: 0 })),
    'box',
  ),
);
const FILE = `# Ours\r\nFAILOVER_TTL = 10s\r\nBRAMBLE_CHECK='test -e "a b"'\r\nSECRET=x\r\nexport LOST=1\r\n`;
const HAND_MADE = parseDescription(WEB, FILE, [DROP_IN]);

test('a typed file and a drop-in give the whole description', (t) => {
  t.deepEqual(HAND_MADE, {
    ...WEB,
    settings: { ttl: '10s', check: 'test -e "a b"' },
    environment: { SECRET: 'x' },
    unit: null,
    container: 'box',
    folder,
  });
  t.like(
    parseDescription(WEB, 'FAILOVER_COMMAND=app --folder x', [formatDropIn(WEB, instanceGrants(WEB, null))]),
    { folder: null, settings: { command: 'app --folder x' } },
  );
});

test('the description has every flag that vip enable saves', (t) => {
  t.deepEqual(
    [...VIP_FLAGS.map(({ name }) => name), 'command', 'history-size'].sort(),
    SETTINGS.vip.toSorted(),
  );
});

test('an owner’s own command line takes precedence', (t) => {
  const own =
    '[Service]\nExecStart=\nExecStart=/usr/bin/bramble elect %i --ttl 1m \\\n --folder=/srv/%i -- app "a b"\n#ExecStart=x';
  t.is(
    formatEnableCommand(parseDescription(WEB, FILE, [DROP_IN, own])),
    `sudo bramble failover enable web --check 'test -e "a b"' --ttl 1m --folder /srv/web -- app 'a b'`,
  );
});

test('the enable command has the container and the folder, and no flag that enable would refuse', (t) => {
  t.regex(
    formatEnableCommand(HAND_MADE),
    / --container box --folder '.*' --exclude=cache '--exclude=a b\/\*\.tmp' --save-interval 9s$/,
  );
  t.is(
    formatEnableCommand(parseDescription(ADDRESS, 'BRAMBLE_GRACE=1s\nBRAMBLE_LAST_RESORT=True')),
    'sudo bramble vip enable 10.0.0.53',
  );
});

test('a command line splits into the words from which it was made', (t) => {
  const words = ['sh', '', `it's "a" \\ $1`, 'a\nb'];
  t.deepEqual(splitCommandLine(formatCommandLine(words)), words);
});

test('a printed entry gives an empty node the same description', (t) => {
  const [entry] = parse(formatYaml({ list: [toEntry(HAND_MADE)] }), { version: '1.1' }).list;
  const wanted = fromEntry(entry, parseDescription(WEB, ''), '');
  t.deepEqual(wanted, HAND_MADE);
  t.deepEqual(parseDescription(WEB, formatDeclared(wanted, entry), [DROP_IN]), HAND_MADE);
});

test('an omitted folder stays if the owner has set it, and goes if the entry had it', (t) => {
  const entry = { name: 'web' };
  for (const file of [FILE, formatDeclared(HAND_MADE, entry)])
    t.deepEqual(fromEntry(entry, HAND_MADE, file), { ...HAND_MADE, settings: {} });
  t.like(fromEntry(entry, HAND_MADE, formatDeclared(HAND_MADE, { folder: folder.path })), {
    folder: null,
    container: 'box',
  });
});

test('the file that a released playbook wrote for an entry has the same description as today’s', (t) => {
  const file = `# Written by Ansible from bramble_vips.\nBRAMBLE_CHECK='it'"'"'s'\nBRAMBLE_CHECK_FAILURES=2\nBRAMBLE_LAST_RESORT=True\n`;
  const present = parseDescription(ADDRESS, file);
  t.deepEqual(
    fromEntry({ check: "it's\n", check_failures: 2, last_resort: true, ttl: null }, present, file),
    present,
  );
});

test('a service’s file from the owner’s own playbook is not the inventory’s', (t) => {
  t.false(isDeclaredFile('failover', '# Written by Ansible\n'));
  t.true(isDeclaredFile('failover', formatDeclared(HAND_MADE, {})));
});

test('an invalid field of an entry is named', (t) => {
  for (const entry of [{ folder: '~/notes' }, { save_interval: 'often' }, { environment: { 'A B': 1 } }])
    t.throws(() => fromEntry(entry, HAND_MADE, ''), { message: new RegExp(`^${Object.keys(entry)[0]} `) });
});

test('a short TTL gets a grace period that fits', (t) => {
  t.deepEqual(
    ['6s', '1m'].map((ttl) => withFittingGrace({ ttl }).grace),
    ['1s', undefined],
  );
});

test('a service’s ports are those that clients can reach', (t) => {
  const sockets = [
    'tcp 0.0.0.0:1883 1',
    'tcp [::]:1883 1',
    'tcp 127.0.0.1:81 1',
    'tcp [::1]:81 1',
    'udp *:67 1',
    'udp *:40000 1',
    'tcp *:22 2',
  ].map((line) => line.replace(/ (\S+) (\d)/, ' LISTEN 0  100  $1  *:* users:(("a",pid=$2,fd=3))'));
  const ports = parseServicePorts(sockets.join('\n'), (_, pid) => (pid === '1' ? 'web' : undefined));
  t.deepEqual(
    ports.map(({ number, protocol }) => `${number}/${protocol}`),
    ['1883/tcp', '67/udp'],
  );
});
