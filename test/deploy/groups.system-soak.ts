// Mosquitto, and a SQLite service that needs it on its own node, as the manual's recipe joins them on three nodes with
// systemd.

import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import type { ServiceRow } from '#service-manager/status/row.ts';
import { readText } from '../../docs/tools/files.ts';
import type { TestNode } from '../support/nodes/bed.ts';
import { WAIT_TIMEOUT_MS } from '../support/processes.ts';
import { bed, copyTo, deployment, nodes, onAll, step, until, useCluster } from './folders/cluster.ts';
import { enableMosquitto, installMosquitto } from './folders/mosquitto.ts';

const ENABLE = /^```sh\n(.*?)\n```/ms.exec(readText('docs/recipes/service-groups.md'))![1]!;
/** Each start and each end leaves a line on its node's disk, which outlasts a pulled plug. */
const UNIT = `[Service]
ExecStartPre=/bin/sh -c "echo start >>/var/log/recorder; sync /var/log/recorder"
ExecStart=/usr/bin/python3 /srv/recorder.py
ExecStopPost=/bin/sh -c "echo $SERVICE_RESULT >>/var/log/recorder"`;
const READINGS = `python3 -c 'import sqlite3
print(*{value for value, in sqlite3.connect("/var/lib/recorder/readings.db").execute("SELECT value FROM readings")})'`;
const STATE_TIMES = (unit: string): string =>
  `journalctl --boot --unit=${unit} --output=short-unix --grep='^(State: |The probe has passed)' --quiet`;

const readings: string[] = [];
const address = (): string => bed.node(73).address;

/** Waits until both services are well on one of `among`, with the others of those as standbys. Resolves to that node. */
function together(among: readonly TestNode[] = nodes): Promise<TestNode> {
  const find = async (): Promise<TestNode> => {
    const rows: ServiceRow[] = JSON.parse(await bed.on(among[0]!, 'sleep 1; bramble status --json')).services;
    const state = among.length === nodes.length ? 'ok' : 'degraded';
    const holder = among.find(({ name }) => rows.every(({ on }) => on.join() === name));
    const areWell = rows.every((row) => row.state === state && row.standbys.length === among.length - 1);
    const isGroup =
      rows.map((row) => `${row.name} ${row.with}`).join() === `${address()} undefined,recorder ${address()}`;
    if (holder === undefined || !areWell || !isGroup) throw new Error(JSON.stringify(rows));
    return holder;
  };
  return until('the group is well', find, 3 * WAIT_TIMEOUT_MS);
}

/** Stores a further reading, and requires that the database has all earlier ones. */
async function record(t: ExecutionContext, holder: TestNode): Promise<void> {
  const value = `reading-${readings.length}`;
  readings.push(value);
  await until(`${value} is stored`, () =>
    bed.on(holder, `mosquitto_pub -h ${address()} -t readings -m ${value}; ${READINGS} | grep -qw ${value}`),
  );
  t.deepEqual((await bed.on(holder, READINGS)).trim().split(' ').sort(), readings);
}

/** Requires that no start has failed. Resolves to their number. */
async function countStarts(t: ExecutionContext): Promise<number> {
  const lines = (await onAll('cat /var/log/recorder')).join('').split('\n').filter(Boolean);
  t.deepEqual(
    lines.filter((line) => line !== 'start' && line !== 'success'),
    [],
  );
  return lines.filter((line) => line === 'start').length;
}

/** The times at which bramble's unit on this node has last logged each of these. */
async function timesOf(node: TestNode, unit: string, ...texts: string[]): Promise<number[]> {
  const lines = (await bed.on(node, STATE_TIMES(unit))).split('\n');
  return texts.map((text) => Number.parseFloat(lines.findLast((line) => line.includes(text)) ?? ''));
}

async function checkStartOrder(t: ExecutionContext, node: TestNode): Promise<void> {
  const [upAt = 0] = await timesOf(node, `bramble-vip@${address()}`, 'The probe has passed');
  const [grantedAt = 0, startedAt = 0] = await timesOf(
    node,
    'bramble-failover@recorder',
    'starting',
    'holding',
  );
  t.true(grantedAt > upAt, 'the dependent takes its lock after the probe has passed');
  t.log(
    `after the probe, its lock took ${(grantedAt - upAt).toFixed(2)} s, and its start ${(startedAt - grantedAt).toFixed(2)} s more`,
  );
}

useCluster(['mosquitto', 'mosquitto-clients', 'iputils-arping'], async (node) => {
  await installMosquitto(node);
  copyTo(node, [join(import.meta.dirname, 'groups/recorder.py')]);
  await bed.on(
    node,
    `set -e; echo '${UNIT}' >/etc/systemd/system/recorder.service; mv ~pi/recorder.py /srv; mkdir /var/lib/recorder; touch /var/log/recorder /var/lib/recorder/readings.db`,
  );
});

step('a dependent starts beside its primary, with its first files from another node', async (t) => {
  for (const [at, node] of nodes.entries())
    await bed.on(node, enableMosquitto(address(), { isFirst: at === 0 }));
  for (const [at, node] of nodes.toReversed().entries())
    await bed.on(node, at === 0 ? `${ENABLE} --first` : ENABLE);
  const holder = await together();
  await record(t, holder);
  t.true((await countStarts(t)) > 0);
  t.log(await bed.on(holder, 'bramble status'));
  const preferring = await bed.ssh(holder, 'bramble failover set recorder --prefer pi2');
  t.regex(preferring.stderr, /--with and --prefer are mutually exclusive/);
});

step('bramble move of the dependent moves both, and stops it first', async (t) => {
  const [former, starts] = [await together(), await countStarts(t)];
  const target = nodes.findLast((node) => node !== former)!;
  const moved = JSON.parse(await bed.on(former, `bramble move recorder ${target.name} --json`));
  t.like(moved, { from: former.name, to: target.name });
  t.is(await together(), target);
  await record(t, target);
  t.is(await countStarts(t), starts + 1);
  await checkStartOrder(t, target);
  const [savedAt = 0] = await timesOf(former, 'bramble-failover@recorder', 'released');
  const stoppedUs = await bed.on(
    former,
    'systemctl show --timestamp=us+utc --property=ActiveExitTimestamp --value mosquitto',
  );
  t.true(savedAt * 1_000 <= Date.parse(stoppedUs.trim()) + 1_000, 'the broker outlasts the final save');
});

step('the group survives a pulled plug', async (t) => {
  const [former, starts] = [await together(), await countStarts(t)];
  await record(t, former);
  const savedAt = 'bramble kv get _bramble/folders/recorder';
  const before = await bed.on(former, savedAt);
  // A save that began before the reading may commit after it, so this waits for two.
  await bed.on(former, 'touch /var/lib/recorder/one');
  const first = await until('a save', () => bed.on(former, `${savedAt} | grep -vxF '${before.trim()}'`));
  await bed.on(former, 'touch /var/lib/recorder/two');
  await until('a further save', () => bed.on(former, `${savedAt} | grep -vxF '${first.trim()}'`));
  deployment.disconnect();
  await bed.cutPower(former);
  const holder = await together(nodes.filter((node) => node !== former));
  await record(t, holder);
  await checkStartOrder(t, holder);
  await bed.start(former);
  t.is(await together(), holder);
  t.is(await countStarts(t), starts + 1);
});

step('reboot.yml moves the group once', async (t) => {
  const [former, starts] = [await together(), await countStarts(t)];
  await deployment.succeed('reboot.yml');
  const holder = await together();
  t.not(holder, former);
  await record(t, holder);
  t.is(await countStarts(t), starts + 1);
});
