// The image and the Compose file on Debian's Docker engine, with the manual's commands. No registry is reachable, so the
// image is loaded from its archive, and Prometheus and Grafana are left out.

import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import test from 'ava';
import { identityOfCheckout } from '../../deploy/build/identity.ts';
import type { Architecture } from '../../deploy/build/node-binary.ts';
import { ROOT } from '../../deploy/build/places.ts';
import { PLATFORMS } from '../../deploy/container/base.ts';
import { condaProgram } from '../support/conda.ts';
import { COMPOSE_FILE } from '../support/containers/compose.ts';
import { DockerMachine } from '../support/containers/docker.ts';
import { imageArchive } from '../support/containers/runtime.ts';
import { eventually, shared, temporaryFolder, WAIT_TIMEOUT_MS } from '../support/processes.ts';

const IMAGE = `localhost/bramble:${identityOfCheckout().version}-${PLATFORMS[process.arch as Architecture].name}`;
const PAGE = readFileSync(join(ROOT, 'docs/operations/docker.md'), 'utf8');

const machine = shared(test, async (scope) => {
  const archive = await imageArchive(scope);
  const started = await DockerMachine.start(scope, { hasNetworks: true });
  await started.shell(`docker load --input ${archive}`);
  return started;
});

/** The manual's block that contains `text`. */
const block = (text: string): string =>
  [...PAGE.matchAll(/```sh\n([^`]+)```/g)].find(([, commands]) => commands!.includes(text))![1]!;

async function whenHealthy(count: number): Promise<void> {
  const healthy = () => machine().shell('sleep 1; docker ps --quiet --filter health=healthy | wc -l');
  await eventually(
    async () => Number(await healthy()) === count,
    `${count} are healthy`,
    2 * WAIT_TIMEOUT_MS,
  );
}

test.serial(
  'image: a read-only server becomes healthy, stops cleanly, and keeps its data in a volume',
  async (t) => {
    const run = `docker run --detach --name one --read-only --env BRAMBLE_INSECURE=1 --volume one:/var/lib/bramble ${IMAGE}`;
    const client = 'docker exec one bramble kv --servers 127.0.0.1:7700 --timeout 30s';
    await machine().shell(run);
    await whenHealthy(1);
    await machine().shell(`${client} put greeting hello; docker stop one`);
    t.is(await machine().shell('docker wait one'), '0');
    await machine().shell(`docker rm one; ${run}`);
    t.is(await machine().shell(`${client} get greeting`), 'hello');
    await machine().shell('docker rm --force one');
  },
);

test.serial('compose.yaml: the manual’s commands start a cluster, back it up and restore it', async (t) => {
  t.timeout(10 * 60_000);
  const folder = temporaryFolder(t);
  const override = join(folder, 'override.yaml');
  writeFileSync(
    override,
    'services:\n  prometheus: { profiles: [never] }\n  grafana: { profiles: [never] }\n',
  );
  const environment = { BRAMBLE_IMAGE: IMAGE, COMPOSE_FILE: `${COMPOSE_FILE}:${override}`, no_proxy: '*' };
  const shell = (script: string): Promise<string> =>
    machine().shell(`cd ${folder}\n${script}`, { environment });
  const plugin = await condaProgram('docker-compose', 'docker-compose');
  await shell(`mkdir -p $DOCKER_CONFIG/cli-plugins; ln -s ${plugin} $DOCKER_CONFIG/cli-plugins`);
  t.notRegex(await shell('docker compose config --services'), /grafana|prometheus/);

  t.regex(await shell(block('gateway token').replace(/^cd .*/, '')), /hello$/);
  await whenHealthy(7);
  const { nodes } = JSON.parse(await shell('curl --fail --silent http://127.0.0.1:7710/api/status'));
  t.is(nodes.length, 3);

  await shell(block('> bramble.backup'));
  await shell('docker compose exec n1 bramble kv put greeting later');
  await shell(block('bramble-restore'));
  await whenHealthy(7);
  await eventually(async () => {
    const { members } = JSON.parse(await shell('docker compose exec n1 bramble status --json'));
    return members.filter(({ voter }: { voter: boolean }) => voter).length === 3;
  }, 'all servers are voters');
  await shell('docker compose kill n1');
  t.is(await shell('docker compose exec n3 bramble kv get greeting --timeout 30s'), 'hello');
});
