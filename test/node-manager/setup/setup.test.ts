// The decisions of `init`, `invite` and `join`, and the settings that they save.

import { join } from 'node:path';
import { inflateSync } from 'node:zlib';
import test from 'ava';
import { parse } from 'yaml';
import { JOIN } from '#cli/commands/setup.ts';
import type { ClusterStatus } from '#core/index.ts';
import { formatKeyFile } from '#core/wire/keys.ts';
import { ClientSettings } from '#host/installation/client-settings.ts';
import { readJson, readText, updateJson, writeFile } from '#host/installation/files.ts';
import { INSTANCE_UNITS, NodeConfig } from '#host/installation/node-config.ts';
import { CLIENT_FLAGS } from '#host/parsing/flags.ts';
import { Settings } from '#host/parsing/settings.ts';
import { lostAddress } from '#node-manager/server/lost-address.ts';
import { joinProblem } from '#node-manager/setup/cluster.ts';
import { restartUnits } from '#node-manager/setup/follow-members.ts';
import { chooseIdentity } from '#node-manager/setup/identity.ts';
import { describeCluster, formatYaml } from '#node-manager/setup/inventory.ts';
import { decodeInvitation, encodeInvitation, type Invitation } from '#node-manager/setup/invitation.ts';
import { subnetHosts } from '#node-manager/setup/search.ts';
import { holdsService } from '#service-manager/health/health-file.ts';
import { probe, runCli } from '../../cli/support.ts';
import { temporaryFolder } from '../../support/processes.ts';

const key = formatKeyFile({ role: 'cluster', bytes: new Uint8Array(32).map((_, index) => index) });
const INVITATION: Invitation = {
  type: 'node',
  servers: ['127.0.0.1:7700'],
  key,
  agentToken: 'a',
  apiTokens: '{}',
};
const LINE = encodeInvitation(INVITATION);

test('an invitation survives line breaks, spaces and surrounding text', (t) => {
  t.deepEqual(
    decodeInvitation(`\ufeffWelcome.\r\n${LINE.replace(/.{7}/g, '$& \r\n')}\nConnection closed.`),
    INVITATION,
  );
});

test('an invitation carries the tokens’ limits in a second stream', (t) => {
  const limited = { ...INVITATION, tokenLimits: '{"sensor":{"keys":271}}' };
  const line = encodeInvitation(limited);
  t.deepEqual(decodeInvitation(line), limited);
  t.deepEqual(JSON.parse(inflateSync(Buffer.from(line.split('.')[1]!, 'base64url')).toString()), INVITATION);
  t.throws(() => decodeInvitation(`${line.slice(0, -5)}.`), { message: /damaged/ });
});

test('a truncated, damaged, later or unexpected invitation is refused', (t) => {
  for (let length = 0; length < LINE.length; length++)
    t.throws(() => decodeInvitation(LINE.slice(0, length)), { message: /empty|not an invitation|truncated/ });
  t.throws(() => decodeInvitation(LINE.slice(0, 80) + LINE.slice(84)), { message: /damaged/ });
  t.throws(() => decodeInvitation(LINE.replace('-1.', '-2.')), { message: /later version/ });
  for (const change of [{ type: 'client' }, { servers: [] }, { more: '' }])
    t.throws(() => decodeInvitation(encodeInvitation({ ...INVITATION, ...change } as Invitation)), {
      message: /damaged/,
    });
});

test('an invitation as an argument is refused, and not echoed', async (t) => {
  const { stderr } = await runCli(['join', LINE], { commands: [JOIN] });
  t.regex(stderr, /must not be an argument/);
  t.false(stderr.includes(LINE.slice(30, 50)));
});

test('a node takes its only address or the one near its peers, and otherwise lists the candidates', (t) => {
  const addresses = ['docker0', 'eth0', 'wlan0'].map((device, index) => ({
    device,
    address: `10.0.${index}.2`,
    prefix: 24,
  }));
  const machine = { hostName: 'Pi_2.local', addresses };
  const none = new Settings(new Map());
  const listen = (value: string) => new Settings(new Map([['listen', { value, source: 'flag' }]]));
  const identity = { node: 'pi-2', listen: '10.0.1.2:7700' };
  t.deepEqual(chooseIdentity(none, null, [], { ...machine, addresses: addresses.slice(0, 2) }), identity);
  t.deepEqual(chooseIdentity(none, null, ['10.0.1.1:7700'], machine), identity);
  t.deepEqual(chooseIdentity(listen('10.0.1.2'), null, [], machine), identity);
  t.deepEqual(chooseIdentity(none, identity, [], { ...machine, hostName: 'renamed' }), identity);
  t.throws(() => chooseIdentity(none, null, [], machine), {
    message: /--listen 10.0.1.2.*\n.*--listen 10.0.2.2/,
  });
  t.throws(() => chooseIdentity(listen('0.0.0.0'), null, [], machine), {
    message: /address of this machine/,
  });
  t.throws(() => chooseIdentity(none, { ...identity, listen: '10.0.1.1:7700' }, [], machine), {
    message:
      /keeps its data:\n {2}sudo bramble init --listen 10.0.1.2\n.*clone.*purge deletes.*bramble backup/s,
  });
  const moved = chooseIdentity(listen('10.0.2.2'), { node: 'a', listen: '10.0.9.9:7701' }, [], machine);
  t.deepEqual(moved, { node: 'a', listen: '10.0.2.2:7701' });
});

test('a move rewrites the node’s own address everywhere, and adds no setting', (t) => {
  const folder = temporaryFolder(t);
  const read = (name: string) => readJson(join(folder, name));
  const [own, other, next] = ['10.0.0.1:7700', '10.0.0.2:7700', '10.0.0.11:7700'];
  const server = { node: 'a', cluster: 'c', listen: own, advertise: own, peers: [`a=${own}`, `b=${other}`] };
  updateJson(join(folder, 'server.json'), server);
  updateJson(join(folder, 'agent.json'), { listen: '10.0.0.1:9000', server: own });
  updateJson(join(folder, 'gateway.json'), { listen: '10.0.0.1:80' });
  updateJson(join(folder, 'client.json'), { servers: `${own}, ${other}` });
  updateJson(join(folder, 'backup.json'), { servers: own });
  writeFile(join(folder, 'agent.env'), 'BRAMBLE_GATEWAY=http://10.0.0.1:80\n');
  for (let run = 0; run < 2; run++)
    new NodeConfig(folder).setAddress(server, next, new NodeConfig(folder).otherServers());
  t.deepEqual(read('server.json'), { node: 'a', cluster: 'c', listen: next, join: [other] });
  t.deepEqual(read('agent.json'), {
    listen: '10.0.0.11:9000',
    server: next,
    agents: ['10.0.0.11:9000', '10.0.0.2:9000'],
  });
  t.deepEqual(read('gateway.json'), { listen: '10.0.0.11:80', servers: [next, other] });
  t.deepEqual(read('client.json'), { servers: [next, other] });
  t.deepEqual(read('backup.json'), { servers: `${next},${other}` });
  t.is(readText(join(folder, 'agent.env')), 'BRAMBLE_GATEWAY=http://10.0.0.11:80\n');
});

test('only a cluster of one lists no other server after a move', (t) => {
  const folder = temporaryFolder(t);
  const server = { node: 'a', cluster: 'c', listen: '10.0.0.1:7700' };
  const moved = (others: string[]) => {
    updateJson(join(folder, 'server.json'), server);
    new NodeConfig(folder).setAddress(server, '10.0.0.2:7700', others);
    return readJson(join(folder, 'server.json'));
  };
  t.like(moved([]), { peers: ['a=10.0.0.2:7700'], join: undefined });
  t.like(moved(['10.0.0.2:7700']), { peers: undefined, join: ['10.0.0.1:7700'] });
});

test('addresses, services and workers restart when a member moves, but not when a large cluster grows or shrinks', (t) => {
  const folder = temporaryFolder(t);
  const apply = (...hosts: number[]) =>
    new NodeConfig(folder).setMembers(hosts.map((host) => `10.0.0.${host}:7700`));
  updateJson(join(folder, 'client.json'), { servers: ['10.0.0.1:7700'] });
  t.deepEqual(
    [apply(1, 2, 3), apply(1, 2, 3, 4), apply(1, 2, 3), apply(1, 2, 9)],
    [INSTANCE_UNITS, [], [], INSTANCE_UNITS],
  );
});

test('a search covers the subnet, or the 1,024 nearest addresses of a larger one', (t) => {
  const range = (prefix: number) => {
    const hosts = subnetHosts('192.168.5.77', prefix);
    return `${hosts.length} ${hosts[0]} ${hosts.at(-1)}`;
  };
  t.deepEqual([24, 28, 31, 32, 16].map(range), [
    '254 192.168.5.1 192.168.5.254',
    '14 192.168.5.65 192.168.5.78',
    '2 192.168.5.76 192.168.5.77',
    '1 192.168.5.77 192.168.5.77',
    '1024 192.168.4.0 192.168.7.255',
  ]);
});

test('a lost address is reported with the step that keeps the data', (t) => {
  const lost = (listen: string, hosts: string[], dataDir = '/var/lib/bramble') =>
    lostAddress({ listen, dataDir }, () => hosts);
  for (const listen of ['10.0.0.1:7700', '0.0.0.0:7700', '127.0.0.2:7700', 'pi1:7700', '[fd00::1]:7700'])
    t.is(lost(listen, ['10.0.0.1']), null);
  t.regex(lost('10.0.0.1:7700', ['10.0.1.1'])!.remedy, /with its data: sudo bramble init --listen 10.0.1.1/);
  t.regex(lost('10.0.0.1:7700', ['10.0.0.53/32', '10.0.0.2/24'])!.remedy, /--listen 10.0.0.2 /);
  t.is(lost('10.0.0.1:7700', ['10.0.0.1/32', '10.0.0.2/24']), null);
  t.regex(lost('10.0.0.1:7700', [])!.remedy, /^connect it to the network/);
  t.regex(lost('10.0.0.1:7700', ['10.0.1.1'], '/srv')!.remedy, /change --listen.*members add/);
});

test('the saved client name is read as systemd reads it', (t) => {
  const folder = temporaryFolder(t);
  const [path, settings] = [join(folder, 'client.env'), new ClientSettings(folder)];
  t.is(settings.name(), null);
  for (const [text, name] of [
    ['A=b\nBRAMBLE_CLIENT_NAME=pi1\n', 'pi1'],
    ['BRAMBLE_CLIENT_NAME=pi1\r\nBRAMBLE_CLIENT_NAME="living room" \r\n', 'living room'],
    ['BRAMBLE_CLIENT_NAME="Ann\'s \\"Pi\\""\n', 'Ann\'s "Pi"'],
    ['#BRAMBLE_CLIENT_NAME=pi1\nBRAMBLE_CLIENT_NAME=\n', null],
  ] as const) {
    writeFile(path, text);
    t.is(settings.name(), name);
  }
});

test('the inventory keeps names that YAML would read as other types, and each node’s port', (t) => {
  const nodes = ['no', '010', 'pi-1'].map((id, at) => ({ id, address: `10.0.0.${at}:${7_700 + at}` }));
  const variables = { ansible_user: 'yes', bramble_backup_schedule: '03:00' };
  const { all } = parse(formatYaml(describeCluster(nodes, 'no', variables)), { version: '1.1' });
  t.deepEqual(all.vars, variables);
  t.deepEqual(all.children, {
    bramble: {
      hosts: {
        no: { ansible_host: '10.0.0.0' },
        '010': { ansible_host: '10.0.0.1', bramble_port: 7_701 },
        'pi-1': { ansible_host: '10.0.0.2', bramble_port: 7_702 },
      },
    },
    monitoring: { hosts: { no: null, '010': null } },
  });
});

test('the inventory monitors from this node and one other, if there is one', (t) => {
  const monitors = (...ids: string[]) => {
    const nodes = ids.map((id) => ({ id, address: '10.0.0.1:7700' }));
    const { all } = parse(formatYaml(describeCluster(nodes, 'pi3', {})));
    return Object.keys(all.children.monitoring.hosts);
  };
  t.deepEqual(monitors('pi1', 'pi2', 'pi3'), ['pi3', 'pi1']);
  t.deepEqual(monitors('pi3'), ['pi3']);
});

test('a taken name or address, a later version, a blocked member or no leader prevents a join', (t) => {
  const problem = (
    node: string,
    listen: string,
    { version = 5, reachable = false, leader = 'a' as string | null } = {},
  ) => {
    const members = [
      { id: 'a', address: 'A:1' },
      { id: 'b', address: 'B:1', reachable },
    ];
    const status = {
      node: 'a',
      version: '2.0.0',
      members,
      metrics: [{ name: 'cluster_version', value: version }],
    };
    return String(
      joinProblem(
        { leader, members, servers: [{ status }] } as unknown as ClusterStatus,
        { node, listen },
        5,
      ),
    );
  };
  t.is(problem('c', 'C:1'), 'null');
  t.is(problem('b', 'B:1', { leader: null }), 'null');
  t.regex(problem('b', 'C:1'), /already has a node named b/);
  t.regex(problem('c', 'B:1'), /address of the member b/);
  t.regex(problem('c', 'C:1', { version: 6 }), /version 6.*only 5. Install bramble 2.0.0/);
  t.regex(problem('c', 'C:1', { reachable: true }), /b is up.*firewall/);
  t.regex(problem('c', 'C:1', { leader: null }), /no leader/);
});

test('new members reach the configuration once, and the owner’s settings stay', (t) => {
  const folder = temporaryFolder(t);
  const servers = ['10.0.0.1:7700', '10.0.0.2:7700'];
  updateJson(join(folder, 'server.json'), { listen: servers[0], peers: [`a=${servers[0]}`] });
  updateJson(join(folder, 'gateway.json'), { listen: '0.0.0.0:80', servers: [servers[0]] });
  t.deepEqual(new NodeConfig(folder).setMembers(servers), ['bramble-gateway']);
  t.deepEqual(new NodeConfig(folder).setMembers(servers), []);
  t.deepEqual(readJson(join(folder, 'gateway.json')), { listen: '0.0.0.0:80', servers });
  t.deepEqual(readJson(join(folder, 'server.json')), { listen: servers[0], join: [servers[1]] });
  t.throws(() => new NodeConfig(folder).setMembers(['']));
});

test('saved settings apply only to a command without a key, --insecure or --config', async (t) => {
  const folder = temporaryFolder(t);
  updateJson(join(folder, '.config/bramble/client.json'), { servers: ['saved'], keyFile: 'saved.key' });
  updateJson(join(folder, 'other.json'), { timeout: '1s' });
  const command = probe({ flags: CLIENT_FLAGS });
  for (const [args, variables, expected] of [
    [[], {}, 'saved saved.key'],
    [['--servers', 'flag'], {}, 'flag saved.key'],
    [[], { BRAMBLE_SERVERS: 'variable' }, 'variable saved.key'],
    [['--insecure'], {}, '127.0.0.1:7700 null'],
    [[], { BRAMBLE_KEY_FILE: 'own.key' }, '127.0.0.1:7700 own.key'],
    [['--config', 'other.json'], {}, '127.0.0.1:7700 null'],
  ] as const) {
    await runCli(['probe', ...args], {
      commands: [command],
      folder,
      environment: { HOME: folder, ...variables },
    });
    const { settings } = command.seen.context!;
    t.is(`${settings.list('servers')} ${settings.text('key-file')}`, expected);
  }
});

test('after a membership change, the holder of a virtual address restarts it later than a standby', async (t) => {
  const folder = temporaryFolder(t);
  const steps = async (state: string, ...units: string[]): Promise<string[]> => {
    writeFile(join(folder, '10.0.0.53/state'), `${state}\n`);
    const done: string[] = [];
    await restartUnits(units, {
      holdsService: () => holdsService([folder]),
      pause: async () => done.push('pause'),
      restart: async (some) => done.push(some.join(' ')),
    });
    return done;
  };
  t.deepEqual(await steps('standby', 'bramble-vip@*', 'bramble-agent'), ['bramble-vip@* bramble-agent']);
  for (const state of ['holding', 'last-resort'])
    t.deepEqual(await steps(state, 'bramble-vip@*', 'bramble-agent'), [
      'bramble-agent',
      'pause',
      'bramble-vip@*',
    ]);
  t.deepEqual(await steps('holding', 'bramble-agent'), ['bramble-agent']);
  t.deepEqual(await steps('holding'), []);
});
