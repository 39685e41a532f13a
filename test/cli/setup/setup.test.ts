// The decisions of `init`, `invite` and `join`, and the settings that they save.

import { join } from 'node:path';
import test from 'ava';
import { JOIN } from '#cli/commands/setup.ts';
import { CLIENT_FLAGS } from '#cli/parsing/flags.ts';
import { Settings } from '#cli/parsing/settings.ts';
import { joinProblem } from '#cli/setup/cluster.ts';
import { readJson, updateJson } from '#cli/setup/files.ts';
import { applyMembers } from '#cli/setup/follow-members.ts';
import { chooseIdentity } from '#cli/setup/identity.ts';
import { decodeInvitation, encodeInvitation, type Invitation } from '#cli/setup/invitation.ts';
import type { ClusterStatus } from '#core/index.ts';
import { formatKeyFile } from '#core/wire/keys.ts';
import { temporaryFolder } from '../../support/processes.ts';
import { probe, runCli } from '../support.ts';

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
    message: /clone/,
  });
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
  t.deepEqual(applyMembers(folder, servers), ['bramble-gateway']);
  t.deepEqual(applyMembers(folder, servers), []);
  t.deepEqual(readJson(join(folder, 'gateway.json')), { listen: '0.0.0.0:80', servers });
  t.deepEqual(readJson(join(folder, 'server.json')), { listen: servers[0], join: [servers[1]] });
  t.throws(() => applyMembers(folder, ['']));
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
