// Host names as on a home network: each machine's own name is 127.0.1.1, and that of a stopped machine gets no response.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { ContainerNetwork, output } from '../support/containers/network.ts';
import { ENTRY, eventually, startProgram, temporaryFolder } from '../support/processes.ts';

/** More names than Node resolves at a time. */
const HANGING = 'off1,off2,off3';

/** The machine piN. A lookup of a name that is not in its hosts file takes minutes, longer than any wait here. */
async function machine(t: ExecutionContext, network: ContainerNetwork, number: number) {
  const { namespace } = await network.attach(10 + number);
  const folder = temporaryFolder(t);
  const hosts = [1, 2].map((each) => `${each === number ? '127.0.1.1' : `10.89.0.1${each}`} pi${each}\n`);
  writeFileSync(join(folder, 'hosts'), hosts.join(''));
  writeFileSync(
    join(folder, 'resolv.conf'),
    `${'nameserver 10.89.0.99\n'.repeat(3)}options timeout:30 attempts:5\n`,
  );
  writeFileSync(join(folder, 'nsswitch.conf'), 'hosts: files dns\n');
  // The machine's first address is on another network, and no interface has the name server's MAC address.
  const setUp = `ip address flush eth0; ip address add 10.9.${number}.1/24 dev eth0; ip address add 10.89.0.1${number}/24 dev eth0
    ip neighbour add 10.89.0.99 lladdr 02:00:00:00:01:00 dev eth0`;
  await output(t, 'nsenter', [`--net=${namespace}`, 'sh', '-ec', setUp]);
  const mount =
    'for file in hosts resolv.conf nsswitch.conf; do mount --bind $file /etc/$file; done; exec "$@"';
  const enter = [
    `--net=${namespace}`,
    'unshare',
    '--mount-proc',
    '--pid',
    '--kill-child',
    'sh',
    '-ec',
    mount,
    'sh',
  ];
  const node = (...args: string[]) =>
    startProgram(t, 'nsenter', [...enter, process.execPath, ...args], {
      folder,
      environment: { BRAMBLE_INSECURE: '1' },
    });
  const run = async (...args: string[]) => {
    const running = node(...args);
    await eventually(() => running.hasEnded, `${args.join(' ')} has exited`);
    return running.ended;
  };
  return {
    run,
    start: (line: string) => node(ENTRY, ...line.split(' ')),
    bramble: (line: string) => run(ENTRY, ...line.split(' ')),
  };
}

test('each leader publishes the address at which its peers reach it', async (t) => {
  const network = await ContainerNetwork.create(t);
  const machines = [await machine(t, network, 1), await machine(t, network, 2)] as const;
  for (const [index, { start }] of machines.entries())
    await start(`server --node n${index + 1} --listen 0.0.0.0:7700 --peers n1=pi1:7700,n2=pi2:7700`).line(
      /listening/,
    );
  const bramble = (line: string) => machines[0].bramble(`${line} --servers pi1,pi2 --timeout 50s`);
  for (const leader of ['n1', 'n2']) {
    await eventually(async () => (await bramble(`transfer-leader ${leader}`)).code === 0, `${leader} leads`);
    t.is((await bramble('kv put k v')).code, 0);
    const { members } = JSON.parse((await bramble('status --json')).stdout.toString());
    t.like(members, [{ address: '10.89.0.11:7700' }, { address: '10.89.0.12:7700' }]);
  }
  await machines[0].start('server --listen pi1:7701 --data other').errorLine(/other machines cannot reach/);
});

test('no program waits for names that hang, neither to start nor to exit', async (t) => {
  const network = await ContainerNetwork.create(t);
  const [pi1, pi2] = [await machine(t, network, 1), await machine(t, network, 2)];
  await pi1.start('server --listen 10.89.0.11:7700').line(/listening/);
  const put = await pi2.bramble(`kv put k v --servers ${HANGING},pi1`);
  t.is(put.code, 0, put.stderr);
  t.regex(put.stderr, /Cannot resolve "off1" yet/);
  t.regex((await pi2.bramble('ping --servers off1 --timeout 1s')).stderr, /Cannot resolve off1:7700 in time/);

  const program = `const { connect } = await import('${import.meta.resolve('#core/index.ts')}');
    const client = await connect({ servers: '${HANGING},pi1'.split(','), insecure: true });
    await client.kv.put('k', 'w');
    await client.close();`;
  t.like(await pi2.run('--input-type=module', '-e', program), { code: 0, stderr: '' });

  await pi2.start(`gateway --servers ${HANGING},pi1`).line(/listening/);
  await pi1.start('agent --node n1 --server 10.89.0.11:7700 --listen 0.0.0.0:7710').line(/listening/);
  await eventually(
    async () => (await pi2.bramble(`fault list --agents ${HANGING},pi1`)).code === 0,
    'the agent is found',
  );

  await pi2
    .start(`server --node n2 --listen 0.0.0.0:7700 --join ${HANGING},pi1`)
    .errorLine(/waiting to be added/);
  t.is((await pi2.bramble('members add n2 --servers pi1')).code, 0);
  t.regex((await pi2.bramble('members list --servers pi1')).stdout.toString(), /n2 +10.89.0.12:7700/);
});
