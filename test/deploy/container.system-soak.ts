// The container image under runc, with the commands, environment and mounts of the Compose file.

import { chownSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { programPath } from '#core/node/programs.ts';
import { condaProgram } from '../support/conda.ts';
import { COMPOSE_FILE, ComposeProject, composeServices } from '../support/containers/compose.ts';
import { ContainerNetwork, output } from '../support/containers/network.ts';
import { bind, imageArchive, unpackImage } from '../support/containers/runtime.ts';
import { eventually, shared } from '../support/processes.ts';

const SERVERS = ['n1', 'n2', 'n3'];
const OTHERS = ['agent1', 'agent2', 'agent3', 'gateway'];

const unpacked = shared(test, async (scope) => unpackImage(scope, await imageArchive(scope)));

test.serial(
  'image: three servers of the Compose file form a cluster and stop cleanly, and a restore needs an empty volume and a whole backup',
  async (t) => {
    const project = new ComposeProject(t, unpacked(), await ContainerNetwork.create(t));
    t.like(await project.run('keys').process.ended, {
      code: 0,
      stderr: 'Created cluster key /keys/cluster/cluster.key. Use it for servers only.\n',
    });

    const n1 = await project.start('n1', 11);
    await n1.process.errorLine(/Cannot resolve .*n3/);
    await project.start('n2', 12);
    await project.start('n3', 13);
    for (const name of SERVERS) await project.whenHealthy(name);
    await n1.output('bramble', 'lock', 'door', '--', 'bramble', 'kv', 'put', 'greeting', 'hello');
    t.regex(await project.container('n3').output('bramble', 'kv', 'get', 'greeting'), /^hello\n?$/);

    t.is(await n1.output('cat', '/proc/1/comm'), 'tini\n');
    t.true((await n1.output('getent', 'ahosts', 'n2')).startsWith(project.address('n2')));
    t.is(await n1.output('id', '-un'), 'bramble\n');
    t.regex(await n1.output('cat', '/proc/mounts'), /^\S+ \/ \S+ ro,/m);
    // Only the kernel's lock, taken by flock, is visible from another container.
    const { stderr } = await project.run('n1').process.ended;
    t.regex(stderr, /another process has it open/);
    await n1.output('bramble', 'backup', '/tmp/backup', '--timeout', '60s');
    const { stdout: backup } = await n1.exec('cat', '/tmp/backup');

    for (const name of SERVERS) {
      const { process } = project.container(name);
      t.is(await project.stop(name), 0);
      t.regex(process.stderr, /stopping.*SIGTERM/);
    }

    const restore = (input: Uint8Array) =>
      project.run('n1', { entrypoint: ['bramble-restore'], command: [], input }).process.ended;
    t.regex((await restore(backup)).stderr, /already contains data/);
    project.removeVolume('n1');
    t.regex((await restore(backup.subarray(0, -9))).stderr, /truncated/);
    t.like(await restore(backup), { code: 0, stderr: '' });
  },
);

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
    const image = unpacked();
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
