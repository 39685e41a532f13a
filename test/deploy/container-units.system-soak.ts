// A container under each of the two templates, on a node with the package and Debian's Docker engine.

import { execFileSync } from 'node:child_process';
import { globSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import test from 'ava';
import { ROOT } from '../../deploy/build/places.ts';
import { packageFor } from '../support/build.ts';
import { Bed } from '../support/nodes/bed.ts';
import { installDocker } from '../support/nodes/docker.ts';
import { cachedImage, nodeImage } from '../support/nodes/image.ts';
import { eventually, shared, temporaryFolder } from '../support/processes.ts';

const CREATE_IMAGE = `set -e; mkdir -p /srv/notes image/bin; chown 1883:1883 /srv/notes; cd image
cp /usr/bin/busybox bin; ln -s busybox bin/sh; ln -s busybox bin/sleep
cat >notes <<'END'
trap 'echo stopped >/data/state; exit' TERM
while :; do echo running >/data/state; sleep 0.2; done
END
tar -c . | docker import --change 'USER 1883' --change 'CMD ["sh", "/notes"]' - notes-image`;

const setUp = shared(test, async (scope) => {
  const bed = await Bed.open(scope);
  const node = bed.node(1);
  const image = await nodeImage();
  const script = join(ROOT, 'test/support/nodes/packages.sh');
  const tools = await cachedImage(`${basename(image)}+iputils-arping`, script, image, 'iputils-arping');
  const packages = [await packageFor(temporaryFolder(scope)), ...globSync(`${tools}/*.deb`)];
  await bed.start(node);
  execFileSync('scp', ['-q', ...bed.sshOptions, ...packages, `pi@${node.address}:`]);
  await bed.on(node, 'dpkg --install ~pi/*.deb && bramble init');
  await installDocker(bed, node);
  await bed.on(node, CREATE_IMAGE);
  return { bed, node };
});

const run = async (line: string): Promise<string> => (await setUp().bed.on(setUp().node, line)).trim();
/** The pid of the container's first process, without asking the engine. */
const containerPid = (): Promise<string> => run('pgrep --oldest --full "^sh /notes" || true');

async function whenStarted(unit: string): Promise<string> {
  await eventually(async () => (await containerPid()) !== '', 'the container runs').catch(
    async (error: Error) => {
      throw new Error(`${error.message}: ${await run(`journalctl -n 20 -u ${unit}`)}`);
    },
  );
  return containerPid();
}

/** The unit is kept from restarting, since a new bramble would also stop the container. */
async function killAndStop(unit: string): Promise<string> {
  await run(`mkdir -p /run/systemd/system/${unit}.service.d; cd /run/systemd/system/${unit}.service.d
    printf '[Service]\\nRestart=no\\n' >99-test.conf; systemctl daemon-reload`);
  for (const kill of [
    `systemctl kill --signal=KILL ${unit}`,
    `pkill -STOP dockerd; systemctl kill --kill-whom=main --signal=KILL ${unit}`,
  ]) {
    await whenStarted(unit);
    await run(kill);
    await eventually(async () => (await containerPid()) === '', `the container ends after ${kill}`);
    await run(`pkill -CONT dockerd; systemctl restart ${unit}`);
  }
  await whenStarted(unit);
  await run(`sleep 1; systemctl disable --now ${unit}`);
  return run(`systemctl show --property=Result --value ${unit}; cat /srv/notes/state`);
}

test.serial('failover: the recipe’s commands run the container, and it ends with the unit', async (t) => {
  t.timeout(10 * 60_000);
  const page = readFileSync(join(ROOT, 'docs/recipes/container-service.md'), 'utf8');
  await run(/```sh\n(sudo docker [^`]+)```/.exec(page)![1]!);
  await run(
    'echo FAILOVER_TTL=10s >>/etc/bramble/failover/notes.env; systemctl restart bramble-failover@notes',
  );
  t.is(await killAndStop('bramble-failover@notes'), 'success\nstopped');
});

test.serial(
  'vip: a restart policy is refused, and another user’s files are saved from the sandbox',
  async (t) => {
    t.timeout(10 * 60_000);
    const { bed, node } = setUp();
    const { address } = bed.node(43);
    const enable = `bramble vip enable ${address} --ttl 10s --grace 2s --container notes --folder /srv/notes --first`;
    const refused = await bed.ssh(node, `docker update --restart unless-stopped notes; ${enable}`);
    t.is(refused.code, 78);
    t.regex(refused.stderr, /docker update --restart no notes/);
    await run(`docker update --restart no notes; chmod -R go= /srv/notes; ${enable}`);
    t.notRegex((await bed.ssh(node, 'bramble doctor')).stdout, /has no effect/);
    t.is(await killAndStop(`bramble-vip@${address}`), 'success\nstopped');
    t.is(
      await run(
        `bramble folder export vip-${address} copy >/dev/null; stat -c %u copy/state; cat copy/state`,
      ),
      '1883\nstopped',
    );
  },
);
