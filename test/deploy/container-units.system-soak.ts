// Containers under the two templates, on three nodes with the package and Debian's Docker engine and Compose.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { ROOT } from '../../deploy/build/places.ts';
import type { TestNode } from '../support/nodes/bed.ts';
import {
  adoptComposeService,
  COMPOSE_PROJECT,
  composeService,
  IMPORT_COMPOSE_IMAGE,
  installComposeService,
} from '../support/nodes/compose-service.ts';
import { eventually } from '../support/processes.ts';
import {
  bed,
  census,
  holderOf,
  nodes,
  onAll,
  otherThan,
  settled,
  step,
  until,
  use,
  useCluster,
  watch,
} from './folders/cluster.ts';

const CREATE_IMAGE = `set -e; mkdir -p /srv/notes image/bin; chown 1883:1883 /srv/notes; cd image
cp /usr/bin/busybox bin; ln -s busybox bin/sh; ln -s busybox bin/sleep
cat >notes <<'END'
trap 'echo stopped >/data/state; exit' TERM
while :; do echo running >/data/state; sleep 0.2; done
END
tar -c . | docker import --change 'USER 1883' --change 'CMD ["sh", "/notes"]' - notes-image`;

useCluster(['iputils-arping'], async (node) => {
  // On pi1, the stop outlasts the grace period. On each node, `printer` has another number, on pi1 that of the image's user.
  await installComposeService(bed, node, node === nodes[0] ? 6 : 0);
  await bed.on(node, `useradd --uid ${1883 + nodes.indexOf(node)} printer`);
  if (node === nodes[0]) await bed.on(node, CREATE_IMAGE);
});

const wikiAddress = (): string => bed.node(44).address;
const inProject = (node: TestNode, lines: string): Promise<string> =>
  bed.on(node, `set -e; exec 2>&1; cd ${COMPOSE_PROJECT}\n${lines}`);
const INSPECT = `docker inspect --format '{{.HostConfig.RestartPolicy.Name}} {{.State.Status}}' wiki`;

/** The recipe's block that has this text. */
function recipe(text: string, path = 'docs/recipes/container-service.md'): string {
  const page = readFileSync(join(ROOT, path), 'utf8');
  const blocks = [...page.matchAll(/^```\w+\n(.*?)\n```/gms)].map(([, code]) => code!);
  return blocks.find((code) => code.includes(text))!.replaceAll('192.168.1.84', wikiAddress());
}

const run = async (line: string): Promise<string> => (await bed.on(nodes[0]!, line)).trim();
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

// A killed unit's lease should end soon. But `killAndStop` lets no unit recover from a lost lease, so a renewal on a
// busy machine needs several seconds before the grace period begins.
const TTL = '15s';
const GRACE = '2s';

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
  await run(recipe('docker create'));
  await run(`printf 'FAILOVER_TTL=${TTL}\\nFAILOVER_GRACE=${GRACE}\\n' >>/etc/bramble/failover/notes.env
    systemctl restart bramble-failover@notes`);
  t.is(await killAndStop('bramble-failover@notes'), 'success\nstopped');
});

test.serial(
  'vip: a restart policy is refused, and another user’s files are saved from the sandbox',
  async (t) => {
    t.timeout(10 * 60_000);
    const node = nodes[0]!;
    const { address } = bed.node(43);
    const enable = `bramble vip enable ${address} --ttl ${TTL} --grace ${GRACE} --container notes --folder /srv/notes --first`;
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

step('one command on each node adopts a running Compose service, with all that it has written', async (t) => {
  const [pi1, pi2, pi3] = nodes as [TestNode, TestNode, TestNode];
  const [wiki, adopt] = [composeService(wikiAddress()), adoptComposeService(wikiAddress())];
  await wiki.store('before', pi1);
  t.is((await bed.ssh(pi1, `${adopt}-missing`)).code, 78);
  t.is(await run(INSPECT), 'unless-stopped running', 'a refused command changes nothing');
  await inProject(pi3, 'docker compose down; rm -r data; mkdir data; docker compose create');
  t.regex(await inProject(pi1, recipe('--adopt')), /Cleared .* in \S+\/wiki\/compose.yaml/);
  for (const node of [pi2, pi3]) t.notRegex(await inProject(node, adopt), /Warning/);
  await until('the other copy has stopped', () => bed.on(pi2, '! pgrep -x wiki'));
  watch([wiki]);
  await settled();
  await run(adopt);
  t.deepEqual(await use(wiki, wiki.list), ['installed', 'before', 'stopped']);
  t.deepEqual(await onAll(INSPECT), ['no running\n', 'no exited\n', 'no created\n']);
  t.regex(await run(`bramble vip show ${wikiAddress()}`), / --adopt$/);
  t.regex(await run('bramble inventory'), /adopt"?: ?true/);
});

step('the recipe updates the image, and the files keep their numeric owner', async (t) => {
  const wiki = composeService(wikiAddress());
  const update = `sed -i 's/.*restart:.*/${recipe('restart:')}/' compose.yaml
    ${recipe('compose pull', 'docs/recipes/maintain-service.md').replace(/.*pull.*/, IMPORT_COMPOSE_IMAGE)}`;
  for (const node of nodes.slice(1)) t.regex(await inProject(node, update), /Recreated/);
  await settled();
  await run(`bramble move ${wikiAddress()}`);
  await inProject(nodes[0]!, update);
  await settled();
  t.true((await use(wiki, wiki.list)).includes('before'));
  const owners = `bramble folder export ${wikiAddress()} copy >/dev/null 2>&1; stat -c %u data/items copy/items`;
  t.is(await inProject(await holderOf(wiki, nodes[0]), owners), '1883\n1883\n');
});

step(
  'a standby stops what docker compose up starts, and status reports its mount and its policy',
  async (t) => {
    const wiki = composeService(wikiAddress());
    const standby = otherThan(await holderOf(wiki));
    census.excused = standby.name;
    await inProject(
      standby,
      `sed 's|"no"|on-failure:3|; s|./data:|./other:|' compose.yaml >wrong.yaml; docker compose -f wrong.yaml up --detach`,
    );
    await until('the copy has stopped', () => bed.on(standby, `${INSPECT} | grep exited`));
    t.log(
      await bed.on(
        standby,
        `docker inspect --format 'It ran from {{.State.StartedAt}} to {{.State.FinishedAt}}' wiki`,
      ),
    );
    for (const problem of ['does not mount .* writes to .*/other at /data', 'not ready: .*on-failure:3'])
      await until(problem, () => run(`bramble status --json | grep '${problem}'`));
    t.regex(await inProject(standby, adoptComposeService(wikiAddress())), /Warning: .* does not mount/);
    await inProject(standby, 'docker compose create');
    await settled();
  },
);

step(
  'disable prints how to restore the restart policy, and an inventory adopts the container again',
  async (t) => {
    const wiki = composeService(wikiAddress());
    const holder = await holderOf(wiki);
    const disable = `bramble vip disable ${wikiAddress()}`;
    for (const node of nodes) if (node !== holder) await bed.on(node, disable);
    const [restore] = /sudo docker update .*/.exec(await bed.on(holder, disable))!;
    t.is(await bed.on(holder, INSPECT), 'no exited\n');
    await bed.on(holder, `${restore}; rm -r /etc/bramble/vip /etc/systemd/system/${wiki.unit}.service.d`);
    const folder = (await inProject(holder, 'realpath data')).trim();
    const apply = (adopt: boolean, isDryRun: boolean) => {
      const vip = [{ address: wikiAddress(), container: 'wiki', adopt, folder }];
      const declaration = { host: holder.name, isDryRun, vip, failover: [], work: [] };
      return bed.ssh(holder, `echo '${JSON.stringify(declaration)}' | bramble apply-units`);
    };
    t.regex((await apply(false, false)).stderr, /restart policy/);
    t.like(JSON.parse((await apply(true, true)).stdout), [{ isChanged: true }]);
    t.is(await bed.on(holder, INSPECT), 'unless-stopped running\n');
    for (const isChanged of [true, false])
      t.like(JSON.parse((await apply(true, false)).stdout), [{ isChanged }]);
    t.is(await bed.on(holder, INSPECT), 'no running\n');
  },
);
