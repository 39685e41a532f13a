// An owner takes Debian's Mosquitto and a sandboxed command over by hand, on three nodes with systemd.

import { setTimeout as sleep } from 'node:timers/promises';
import type { ServiceRow } from '#service-manager/status/row.ts';
import { WAIT_TIMEOUT_MS } from '../support/processes.ts';
import { bed, nodes, step, until, useCluster, watch } from './folders/cluster.ts';
import { installMosquitto } from './folders/mosquitto.ts';
import { mosquitto } from './folders/services.ts';

const FOLDER = '/var/lib/mosquitto';
const NOTES = `--folder /srv/notes --ttl 12s --grace 1s`;
const NOTES_COMMAND = `#!/bin/sh\necho "token \${BRAMBLE_TOKEN:-none}" >>/srv/notes/runs; exec sleep 1d`;

const nodeNamed = (name: string) => nodes.find((node) => node.name === name)!;
const run = (name: string, line: string): Promise<string> =>
  bed.on(nodeNamed(name), line, 3 * WAIT_TIMEOUT_MS);
const refusal = (name: string, line: string): Promise<string> => run(name, `! ${line} 2>&1 </dev/null`);
const address = (): string => bed.node(73).address;
const publish = (name: string, topic: string): Promise<string> =>
  until('the broker responds', () =>
    run(name, `mosquitto_pub -h ${address()} -q 1 -r -t items/${topic} -m ${topic}`),
  );

async function readItems(name: string): Promise<string[]> {
  const subscribe = `mosquitto_sub -h ${address()} -t 'items/#' -W 2 | sort | grep .`;
  return (await until('the broker has messages', () => run(name, subscribe))).trim().split('\n');
}

async function rowShows(name: string, pattern: RegExp, on = 'pi3'): Promise<void> {
  const attempt = async (): Promise<void> => {
    const { services } = JSON.parse(await run(on, 'bramble status --json || true'));
    const row: ServiceRow | undefined = services?.find((each: ServiceRow) => each.name === name);
    const text = `${row?.state} on ${row?.on}, ${row?.standbys.length} standing by; ${row?.problems}`;
    if (!pattern.test(text)) throw new Error(await sleep(2_000, text));
  };
  await until(`the row of ${name} shows ${pattern}`, attempt, 3 * WAIT_TIMEOUT_MS);
}

async function cutAndBoot(name: string): Promise<void> {
  await bed.cutPower(nodeNamed(name));
  await bed.start(nodeNamed(name));
}

/** Follows the advice of `status` on pi3. */
async function loseOthersAndRescue(): Promise<string> {
  await Promise.all(['pi1', 'pi2'].map((name) => bed.cutPower(nodeNamed(name))));
  const advice = `bramble status 2>&1 | grep -Eo -m1 'sudo bramble failover rescue (mosquitto|${address()})'`;
  return run('pi3', `echo yes | ${(await until('status has advice', () => run('pi3', advice))).trim()}`);
}

async function returnInOrder(first: string, second: string): Promise<void> {
  await bed.start(nodeNamed(first));
  await until(
    'the rescues have ended',
    () => run('pi3', 'sleep 1; ! ls /var/lib/bramble-rescue/*/*'),
    3 * WAIT_TIMEOUT_MS,
  );
  await bed.start(nodeNamed(second));
  await rowShows(address(), / on pi3, 2 /);
  await run('pi3', 'bramble move mosquitto pi1');
}

useCluster(['mosquitto', 'mosquitto-clients', 'iputils-arping'], async (node) => {
  await bed.on(node, 'apt-get install mosquitto-clients');
  await installMosquitto(node);
  await bed.on(
    node,
    `set -e; echo '${NOTES_COMMAND}' | install /dev/stdin /usr/local/bin/notes
    mkdir /srv/notes; echo first >/srv/notes/note; chown -R pi: /srv/notes`,
  );
});

step(
  'a stopped service keeps its address and its edits through a reboot, and resumes with them',
  async (t) => {
    await run('pi1', 'mosquitto_pub -q 1 -r -t items/before -m before');
    for (const { name } of nodes) {
      const first = name === 'pi1' ? '--first' : '';
      await run(
        name,
        `bramble vip enable ${address()} --unit mosquitto --folder ${FOLDER} --ttl 12s ${first}`,
      );
      await run(name, `bramble failover enable notes ${NOTES} ${first} -- /usr/local/bin/notes`);
    }
    await rowShows(address(), /^ok on pi1, 2 /);
    watch([mosquitto(bed, address())]);
    t.regex(
      await run('pi3', 'bramble failover stop mosquitto'),
      /is stopped on pi1, which has its files in \/var\/lib\/mosquitto.* run: sudo bramble failover start/,
    );
    await run('pi1', '! pgrep -x mosquitto && systemctl start mosquitto');
    await publish('pi3', 'edit');
    await run(
      'pi1',
      `systemctl stop mosquitto; cp -a ${FOLDER} /var/lib/new; rm -r ${FOLDER} /var/lib/new/.bramble; mv /var/lib/new ${FOLDER}; sync`,
    );
    t.regex(await refusal('pi2', 'bramble move mosquitto'), /it is stopped on pi1/);
    await run('pi2', 'bramble failover stop notes');
    await cutAndBoot('pi1');
    await until(
      'pi1 is back',
      () => run('pi1', `grep stopped /run/bramble-vip/${address()}/state`),
      3 * WAIT_TIMEOUT_MS,
    );
    await rowShows(address(), /^stopped on pi1/);
    for (const { name } of nodes) await run(name, '! pgrep -x mosquitto');
    t.regex(await run('pi2', 'bramble failover start mosquitto'), /runs on pi1/);
    t.deepEqual(await readItems('pi3'), ['before', 'edit']);
  },
);

step('a command resumes in a folder that was replaced outside its sandbox', async (t) => {
  await run(
    'pi1',
    'mv /srv/notes /srv/old; mkdir /srv/notes; echo second >/srv/notes/note; chown -R pi: /srv/notes',
  );
  t.regex(await run('pi3', 'bramble failover start notes pi2'), /runs on pi2/);
  t.regex(await run('pi2', 'cat /srv/notes/note'), /second/);
});

step(
  'a node that never was the holder rescues the services, and the last holder returns first',
  async (t) => {
    t.regex(
      await refusal('pi3', 'bramble failover rescue mosquitto --yes'),
      /a majority of the servers responds/,
    );
    t.regex(await loseOthersAndRescue(), /runs on this node, with the last save on the disk/);
    t.deepEqual(await readItems('pi3'), ['before', 'edit']);
    await publish('pi3', 'rescued');
    t.regex(await refusal('pi3', 'bramble failover rescue notes'), /have not confirmed/);
    await run('pi3', 'bramble failover rescue notes --yes');
    await returnInOrder('pi1', 'pi2');
    t.deepEqual(await readItems('pi2'), ['before', 'edit', 'rescued']);
    t.regex(await run('pi3', 'cat /srv/notes/runs'), /token none\ntoken \d+/);
  },
);

step('a rescue can be ended, continues after a reboot, and the last holder returns last', async (t) => {
  await loseOthersAndRescue();
  await publish('pi3', 'second');
  for (const command of ['failover stop mosquitto', 'move mosquitto', 'folder restore mosquitto last-save'])
    t.regex(await refusal('pi3', `bramble ${command} --timeout 3s`), /failover rescue \S+ --end/);
  await run('pi3', 'bramble failover rescue mosquitto --end && ! pgrep -x mosquitto');
  t.regex(await run('pi3', 'bramble failover rescue mosquitto --yes && sync'), /own files/);
  await cutAndBoot('pi3');
  await publish('pi3', 'third');
  await returnInOrder('pi2', 'pi1');
  t.deepEqual(await readItems('pi2'), ['before', 'edit', 'rescued', 'second', 'third']);
});

step('systemctl stop causes a failover, and the journal names the command that does not', async (t) => {
  await run('pi1', 'systemctl stop mosquitto');
  await rowShows(address(), / on pi[23], /);
  t.regex(await run('pi1', `journalctl -u bramble-vip@${address()}`), /run: bramble failover stop/);
});

step('purging the package on the holder does not empty the service', async (t) => {
  await rowShows(address(), / on pi[23], 2 /);
  await run('pi3', 'bramble move mosquitto pi1');
  await run('pi1', 'DEBIAN_FRONTEND=noninteractive apt-get purge mosquitto');
  await rowShows(address(), / on pi[23], /);
  t.deepEqual(await readItems('pi2'), ['before', 'edit', 'rescued', 'second', 'third']);
});
