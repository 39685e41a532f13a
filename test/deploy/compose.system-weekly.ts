// The whole Compose file under runc, and the image for both architectures.

import { chownSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { programPath } from '#core/node/programs.ts';
import { identityOfCheckout } from '../../deploy/build/identity.ts';
import { EXTRACT_FLAGS } from '../../deploy/container/base.ts';
import { condaProgram } from '../support/conda.ts';
import { COMPOSE_FILE, ComposeProject, composeServices } from '../support/containers/compose.ts';
import { ContainerNetwork, output } from '../support/containers/network.ts';
import { bind, Container, imageArchive, unpackImage } from '../support/containers/runtime.ts';
import { eventually, temporaryFolder } from '../support/processes.ts';

const SERVERS = ['n1', 'n2', 'n3'];
const OTHERS = ['agent1', 'agent2', 'agent3', 'gateway'];

test.serial(
  'compose.yaml: docker compose config accepts it, and reads the same commands as the tests',
  async (t) => {
    const compose = await condaProgram('docker-compose', 'docker-compose');
    const { services } = JSON.parse(
      await output(t, compose, ['-f', COMPOSE_FILE, 'config', '--format', 'json']),
    );
    t.deepEqual(Object.keys(services).sort(), Object.keys(composeServices()).sort());
    for (const [name, { image, command = null, environment }] of Object.entries(composeServices()))
      t.like(services[name], { image, command, environment });
  },
);

test.serial(
  'compose.yaml: the gateway, agents and Prometheus follow servers that swap their addresses',
  async (t) => {
    const image = await unpackImage(t, await imageArchive(t));
    const network = await ContainerNetwork.create(t);
    const project = new ComposeProject(t, image, network);
    const get = async (name: string, portAndPath: string, ...flags: string[]) =>
      network.curl(`http://${project.address(name)}:${portAndPath}`, ...flags);
    t.is((await project.run('keys').process.ended).code, 0);
    for (const [index, name] of [...SERVERS, ...OTHERS].entries()) await project.start(name, 11 + index);
    // Debian's Prometheus stands in for that of the Prometheus image, whose /prometheus also belongs to its user.
    mkdirSync(join(image.rootfs, 'prometheus'));
    chownSync(join(image.rootfs, 'prometheus'), 65532, 65532);
    const prometheus = bind(programPath('prometheus'), '/bin/prometheus', true);
    await project.start('prometheus', 20, { entrypoint: ['prometheus'], mounts: [prometheus] });
    for (const name of [...SERVERS, ...OTHERS]) await project.whenHealthy(name);

    const token = (await project.container('gateway').output('bramble', 'gateway', 'token', 'app')).trim();
    const withToken = ['--header', `Authorization: Bearer ${token}`];
    const put = () => get('gateway', '7780/v1/kv/greeting', ...withToken, '-X', 'PUT', '-d', 'hello');
    await eventually(async () => (await put()) !== null, 'the gateway accepts the new token');
    t.is(await get('gateway', '7780/v1/kv/greeting'), null, 'a request needs a token');
    const query = 'count(bramble_server_up{job="bramble"} == 1) + sum(bramble_gateway_up)';
    const isScraped = async () =>
      (await get('prometheus', '9090/api/v1/query', '--data-urlencode', `query=${query}`))?.includes(
        '"4"]',
      ) === true;
    await eventually(isScraped, 'Prometheus sees three servers and the gateway');

    // Docker gives each starting container the lowest free address.
    for (const [order, signal] of [
      [['n2', 'n3', 'n1'], 'SIGTERM'],
      [['n3', 'n2'], 'SIGKILL'],
    ] as const) {
      await Promise.all(order.map((name) => project.stop(name, signal)));
      t.is((await project.run('keys').process.ended).code, 0);
      for (const [index, name] of order.entries()) await project.start(name, 11 + index);
      const expected = SERVERS.map((name) => `${name}=${project.address(name)}:7700`).join();
      const agentSees = async (agent: string): Promise<boolean> => {
        const { nodes = [] } = JSON.parse((await get(agent, '7710/api/status')) ?? '{}');
        const seen = nodes.map(({ id, address }: Record<string, string>) => `${id}=${address}`);
        return seen.sort().join() === expected && (await get(agent, '7710/readyz')) !== null;
      };
      for (const agent of OTHERS.slice(0, 3))
        await eventually(() => agentSees(agent), `${agent} sees ${expected}`);
      await eventually(
        async () => (await get('gateway', '7780/v1/kv/greeting', ...withToken)) === 'hello',
        'a read',
      );
      const isRecorded = async (): Promise<boolean> => {
        const { members } = JSON.parse(await project.container('n1').output('bramble', 'status', '--json'));
        return (
          members.map(({ id, address }: Record<string, string>) => `${id}=${address}`).join() === expected
        );
      };
      await eventually(isRecorded, 'the membership has the new addresses');
    }
    for (const name of [...OTHERS, ...SERVERS]) t.is(await project.stop(name), 0, name);
  },
);

test.serial(
  'image: one archive has both architectures, and the arm64 one runs a server under QEMU',
  async (t) => {
    const { version } = identityOfCheckout();
    const archive = await imageArchive(t, ['arm64', 'x64']);
    for (const architecture of ['amd64', 'arm64']) {
      const asDockerLoads = `docker-archive:${archive}:localhost/bramble:${version}-${architecture}`;
      t.like(JSON.parse(await output(t, 'skopeo', ['inspect', '--config', asDockerLoads])), { architecture });
    }
    // The kernel may have no handler for arm64 programs, so each is started through the emulator.
    const flock = join(temporaryFolder(t), 'flock');
    writeFileSync(flock, '#!/qemu /bin/sh\nexec /qemu /usr/bin/flock "$@"\n', { mode: 0o755 });
    const container = new Container(t, await unpackImage(t, archive, 'arm64'), {
      entrypoint: ['/qemu', '/usr/bin/tini', '--', '/qemu', '/usr/bin/bramble'],
      command: ['server', '--listen', '0.0.0.0:7700'],
      environment: { BRAMBLE_INSECURE: '1', PATH: '/emulated' },
      mounts: [
        bind(programPath('qemu-aarch64-static'), '/qemu', true),
        bind(flock, '/emulated/flock', true),
        { destination: '/var/lib/bramble', type: 'tmpfs', source: 'tmpfs', options: ['uid=65532'] },
      ],
      isReadOnly: true,
    });
    await container.process.line(/"listening"/);
    await container.output('/qemu', '/usr/bin/bramble', 'kv', 'put', 'greeting', 'hello', '--timeout', '60s');
    t.notRegex(container.process.stderr, /cannot lock/);
    t.is((await container.stop()).code, 0);
  },
);

test.serial(
  'compose.yaml: a backup is restored into empty volumes, and the other servers join',
  async (t) => {
    const image = await unpackImage(t, await imageArchive(t));
    const project = new ComposeProject(t, image, await ContainerNetwork.create(t));
    const bramble = (name: string, ...args: string[]) =>
      project.container(name).output('bramble', ...args, '--timeout', '60s');
    const up = async (firstHost: number): Promise<void> => {
      for (const [index, name] of SERVERS.entries()) await project.start(name, firstHost + index);
      for (const name of SERVERS) await project.whenHealthy(name);
    };
    await project.run('keys').process.ended;
    await up(11);
    await bramble('n1', 'kv', 'put', 'greeting', 'hello');
    await bramble('n1', 'backup', '/tmp/backup');
    const { stdout: backup } = await project.container('n1').exec('cat', '/tmp/backup');
    await Promise.all(SERVERS.map((name) => project.stop(name)));

    const restore = (input: Uint8Array) =>
      project.run('n1', { entrypoint: ['bramble-restore'], command: [], input }).process.ended;
    t.regex((await restore(backup)).stderr, /already contains data/);
    for (const name of SERVERS) project.removeVolume(name);
    t.regex((await restore(backup.subarray(0, -9))).stderr, /truncated/);
    t.like(await restore(backup), { code: 0, stderr: '' });
    await up(21);
    for (const name of ['n2', 'n3']) await bramble('n1', 'members', 'add', name);
    const expected = SERVERS.map((name) => `${project.address(name)}:7700 true`).join();
    await eventually(async () => {
      const { members } = JSON.parse(await bramble('n1', 'status', '--json'));
      return (
        members.map(({ address, voter }: Record<string, string>) => `${address} ${voter}`).join() === expected
      );
    }, 'all servers are voters at their addresses');
    await project.stop('n1');
    t.regex(await bramble('n3', 'kv', 'get', 'greeting'), /^hello/);
  },
);

test.serial('image: Debian 13’s mmdebstrap extracts packages as root', async (t) => {
  const [tools, base] = [temporaryFolder(t), temporaryFolder(t)];
  await output(t, 'mmdebstrap', [...EXTRACT_FLAGS, '--include=mmdebstrap', 'trixie', tools]);
  await output(t, join(tools, 'usr/bin/mmdebstrap'), [...EXTRACT_FLAGS, '--include=tini', 'bookworm', base]);
  t.regex(await output(t, join(base, 'usr/bin/tini'), ['--version']), /^tini version/);
});
