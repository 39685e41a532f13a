// The image of a release, under its chart and its Compose file. Prometheus and Grafana are left out, because their
// images would have to come from a registry.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { programPath } from '#core/node/programs.ts';
import { ROOT } from '../../../deploy/build/places.ts';
import { condaProgram } from '../../support/conda.ts';
import { startControlPlane } from '../../support/containers/control-plane.ts';
import { DockerMachine } from '../../support/containers/docker.ts';
import { Kubelet } from '../../support/containers/kubelet.ts';
import { ContainerNetwork } from '../../support/containers/network.ts';
import { bind, Container, unpackImage } from '../../support/containers/runtime.ts';
import { eventually, temporaryFolder, WAIT_TIMEOUT_MS } from '../../support/processes.ts';
import { CHART, COMPOSE, file, IMAGE, run, version } from './files.ts';

const PAGE = readFileSync(join(ROOT, 'docs/operations/docker.md'), 'utf8');

/** The manual's block that contains `text`. */
const block = (text: string): string =>
  [...PAGE.matchAll(/```sh\n([^`]+)```/g)].find(([, commands]) => commands!.includes(text))![1]!;

export function testContainers(): void {
  test.serial(
    'image: one archive has both architectures, and the arm64 one runs a server under QEMU',
    async (t) => {
      const archive = file(IMAGE);
      for (const architecture of ['amd64', 'arm64']) {
        const asDockerLoads = `docker-archive:${archive}:localhost/bramble:${version}-${architecture}`;
        t.like(JSON.parse(await run(t, ['skopeo', 'inspect', '--config', asDockerLoads])), { architecture });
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
      await container.output(
        '/qemu',
        '/usr/bin/bramble',
        'kv',
        'put',
        'greeting',
        'hello',
        '--timeout',
        '60s',
      );
      t.notRegex(container.process.stderr, /cannot lock/);
      t.is((await container.stop()).code, 0);
    },
  );

  test.serial('chart: runs the image, and its pod takes a lock', async (t) => {
    const image = await unpackImage(t, file(IMAGE));
    const [network, plane] = [await ContainerNetwork.create(t), await startControlPlane(t)];
    await plane.helm('install', 'bramble', file(CHART), '--set', 'replicas=1');
    const manifest = await plane.helm('get', 'manifest', 'bramble');
    if (process.env.BRAMBLE_TEST_RELEASE === undefined)
      t.true(manifest.includes(`images.example/owner/bramble:${version}`));
    const kubelet = new Kubelet({ t, image, network, claims: temporaryFolder(t) }, plane, 'default');
    try {
      await kubelet.until(() => kubelet.ready.size === 1, 'the pod is ready');
      const server = kubelet.ready.get('bramble-0')!.containers.get('server')!;
      t.like(JSON.parse(await server.output('bramble', 'version', '--json')), { version });
      t.is(await server.output('bramble', 'lock', 'door', '--', 'echo', 'held'), 'held\n');
    } finally {
      await kubelet.stop();
    }
  });

  test.serial(
    'Compose: on Docker, the manual’s commands start a cluster, back it up and restore it',
    async (t) => {
      const machine = await DockerMachine.start(t, { hasNetworks: true });
      const folder = temporaryFolder(t);
      await run(t, ['tar', '-xf', file(COMPOSE), '--strip-components=1'], { folder });
      const override = 'services:\n  prometheus: { profiles: [never] }\n  grafana: { profiles: [never] }\n';
      writeFileSync(join(folder, 'compose.override.yaml'), override);
      const environment = { BRAMBLE_IMAGE: `localhost/bramble:${version}-amd64`, no_proxy: '*' };
      const shell = (script: string): Promise<string> =>
        machine.shell(`cd ${folder}\n${script}`, { environment });
      const whenAllHealthy = (): Promise<unknown> =>
        eventually(
          async () => (await shell('sleep 1; docker ps --quiet --filter health=healthy | wc -l')) === '7',
          'the servers, the agents and the gateway are healthy',
          2 * WAIT_TIMEOUT_MS,
        );
      const plugin = await condaProgram('docker-compose', 'docker-compose');
      await shell(`mkdir -p $DOCKER_CONFIG/cli-plugins; ln -s ${plugin} $DOCKER_CONFIG/cli-plugins`);
      await shell(`docker load --input ${file(IMAGE)}`);
      t.notRegex(await shell('docker compose config --services'), /grafana|prometheus/);

      t.regex(await shell(block('gateway token').replace(/^cd .*/, '')), /hello$/);
      await whenAllHealthy();
      const { nodes } = JSON.parse(await shell('curl --fail --silent http://127.0.0.1:7710/api/status'));
      t.is(nodes.length, 3);

      await shell(block('> bramble.backup'));
      await shell('docker compose exec n1 bramble kv put greeting later');
      await shell(block('bramble-restore'));
      await whenAllHealthy();
      await eventually(async () => {
        const { members } = JSON.parse(await shell('docker compose exec n1 bramble status --json'));
        return members.filter(({ voter }: { voter: boolean }) => voter).length === 3;
      }, 'all servers are voters');
      await shell('docker compose kill n1');
      t.is(await shell('docker compose exec n3 bramble kv get greeting --timeout 30s'), 'hello');
    },
  );
}
