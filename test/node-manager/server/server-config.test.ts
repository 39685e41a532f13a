// The flags of `bramble server`. Anything that it does not accept exits with 78 and names the problem.

import test from 'ava';
import type { Context } from '#host/parsing/command.ts';
import { readServerConfig, SERVER_FLAGS, type ServerConfig } from '#node-manager/server/server-config.ts';
import { probe, runCli } from '../../cli/support.ts';

async function read(
  flags: readonly string[],
  environment: Record<string, string> = {},
): Promise<{ exit: number; stderr: string; config: ServerConfig | null }> {
  let config: ServerConfig | null = null;
  const command = probe({
    words: ['server'],
    family: 'server',
    positionals: [],
    flags: SERVER_FLAGS,
    async run(context: Context) {
      config = readServerConfig(context.settings, '/here');
      return 0;
    },
  });
  const result = await runCli(['server', ...flags], { commands: [command], environment });
  return { ...result, config };
}

test('readServerConfig: uses the defaults for flags that are left out', async (t) => {
  const { config } = await read(['--insecure']);
  t.deepEqual(config, {
    node: 'n1',
    listen: '127.0.0.1:7700',
    advertise: null,
    peers: null,
    join: null,
    isNewCluster: false,
    dataDir: '/here/bramble-data',
    cluster: 'bramble',
    files: 100,
    keyFile: null,
    previousKeyFile: null,
    insecure: true,
    allowFaultInjection: false,
    usesIpFragments: true,
  });
});

test('readServerConfig: reads every flag that is given', async (t) => {
  const { config } = await read([
    ...['--node', 'pi-2', '--listen', '[::]:7701', '--advertise', '10.1.0.2', '--data', '/var/x'],
    ...['--peers', 'pi-1=10.0.0.1:7700,pi-2=10.0.0.2', '--cluster', 'home', '--files', '0', '--new-cluster'],
    ...['--key-file', 'k', '--previous-key-file', 'old/k', '--allow-fault-injection', '--no-ip-fragments'],
  ]);
  t.deepEqual(config, {
    node: 'pi-2',
    listen: '[::]:7701',
    advertise: '10.1.0.2:7700',
    peers: [
      { id: 'pi-1', address: '10.0.0.1:7700' },
      { id: 'pi-2', address: '10.0.0.2:7700' },
    ],
    join: null,
    isNewCluster: true,
    dataDir: '/var/x',
    cluster: 'home',
    files: 0,
    keyFile: '/here/k',
    previousKeyFile: '/here/old/k',
    insecure: false,
    allowFaultInjection: true,
    usesIpFragments: false,
  });
});

test('readServerConfig: only --listen accepts port 0', async (t) => {
  t.is((await read(['--insecure', '--listen', '127.0.0.1:0'])).config?.listen, '127.0.0.1:0');
  t.is((await read(['--insecure', '--advertise', '127.0.0.1:0'])).exit, 78);
});

const wrong: readonly (readonly [readonly string[], RegExp])[] = [
  [['--node', 'N1'], /--node is "N1"; it must be 1 to 32 characters of/],
  [['--node', 'a'.repeat(33)], /--node is "a{33}"/],
  [['--cluster', 'a b'], /--cluster is "a b"/],
  [['--listen', 'nowhere:99999'], /--listen is "nowhere:99999"; it must be HOST:PORT/],
  [['--listen', ':7700'], /--listen is ":7700"/],
  [['--listen', '7700'], /--listen is "7700"/],
  [['--listen', '::1'], /--listen is "::1"/],
  [['--files', '10001'], /--files is 10001; it must be at most 10000/],
  [['--files', 'many'], /--files must be a non-negative integer/],
  [['--peers', '10.0.0.1:7700'], /--peers has "10\.0\.0\.1:7700"; each must be ID=HOST:PORT/],
  [['--peers', 'n2=10.0.0.2:7700'], /--peers names n2, but not this server, n1/],
  [['--peers', 'n1=10.0.0.1:1,n1=10.0.0.2:1'], /--peers names n1 twice/],
  [['--peers', 'n1=10.0.0.1:1,n2=10.0.0.1:1'], /--peers has the address 10\.0\.0\.1:1 twice/],
  [['--peers', 'n1=10.0.0.1:0'], /--peers has "n1=10\.0\.0\.1:0"/],
  [['--join', '10.0.0.1', '--advertise', 'pi2.lan'], /--advertise is "pi2\.lan:7700"; it must be IP-ADDRESS/],
  [['--join', ':1'], /--join has ":1"; each must be HOST:PORT/],
  [['--join', '10.0.0.1', '--peers', 'n1=a'], /--peers .* and --join .* mutually exclusive/],
  [['--previous-key-file', 'k'], /an insecure server has no keys/],
  [['--key-file', 'k'], /Both --key-file \(k\) and --insecure/],
];
for (const [flags, message] of wrong) {
  test(`readServerConfig: ${flags.join(' ')} exits with 78`, async (t) => {
    const result = await read(['--insecure', ...flags]);
    t.is(result.exit, 78);
    t.regex(result.stderr, message);
  });
}

test('readServerConfig: exits with 78 if it gets neither a key nor --insecure', async (t) => {
  const result = await read([]);
  t.is(result.exit, 78);
  t.regex(result.stderr, /No encryption key: pass --key-file FILE .*bramble key new/);
});

test('readServerConfig: --insecure as a flag overrides BRAMBLE_KEY_FILE, and the other way round', async (t) => {
  t.true((await read(['--insecure'], { BRAMBLE_KEY_FILE: 'k' })).config?.insecure);
  t.is((await read(['--key-file', 'k'], { BRAMBLE_INSECURE: '1' })).config?.keyFile, '/here/k');
  t.is((await read([], { BRAMBLE_KEY_FILE: 'k', BRAMBLE_INSECURE: '1' })).exit, 78);
});

test('readServerConfig: an unknown flag is a usage error, not a configuration error', async (t) => {
  t.is((await read(['--insecure', '--lisen', 'x'])).exit, 2);
});

test('readServerConfig: without --node, a server takes the name of the entry in --peers that has its address', async (t) => {
  const peers = ['--insecure', '--peers', 'n1=10.0.0.1:7700,n2=127.0.0.1:7702,n3=127.0.0.1:7703'];
  const nameOf = async (...flags: string[]) => (await read([...peers, ...flags])).config?.node;
  t.is(await nameOf('--listen', '127.0.0.1:7702'), 'n2');
  t.is(await nameOf('--listen', 'localhost:7703'), 'n3');
  t.is(await nameOf('--listen', '0.0.0.0:7703'), 'n3', 'at every address of this machine');
  t.is(await nameOf('--listen', '10.9.9.9:7700', '--advertise', '127.0.0.1:7702'), 'n2');
  t.is(await nameOf('--listen', '127.0.0.1:7702', '--node', 'n1'), 'n1', 'an explicit --node wins');
  t.is(await nameOf('--listen', '0.0.0.0:7700'), 'n1', 'no peer has one of its addresses');
});

test('readServerConfig: --peers and --join keep host names, and add the default port', async (t) => {
  const { config } = await read(['--insecure', '--peers', 'n1=pi1.local,n2=pi2.local:7701']);
  t.deepEqual(
    config?.peers?.map(({ address }) => address),
    ['pi1.local:7700', 'pi2.local:7701'],
  );
  t.deepEqual((await read(['--insecure', '--join', 'pi1.local'])).config?.join, ['pi1.local:7700']);
});

test('readServerConfig: localhost becomes 127.0.0.1, and a single server may advertise a host name', async (t) => {
  const { config } = await read(['--insecure', '--peers', 'n1=localhost:7701,n2=localhost:7702']);
  t.deepEqual(
    config?.peers?.map(({ address }) => address),
    ['127.0.0.1:7701', '127.0.0.1:7702'],
  );
  t.deepEqual((await read(['--insecure', '--join', 'localhost'])).config?.join, ['127.0.0.1:7700']);
  const alone = await read(['--insecure', '--peers', 'n1=pi1.local', '--advertise', 'pi1.local']);
  t.is(alone.config?.advertise, 'pi1.local:7700');
});

test('readServerConfig: a conflict of --peers and --join names the variable that set one of them', async (t) => {
  const { stderr } = await read(['--insecure', '--join', '10.0.0.1'], { BRAMBLE_PEERS: 'n1=10.0.0.2' });
  t.regex(stderr, /mutually exclusive; --peers comes from BRAMBLE_PEERS in the environment$/m);
});
