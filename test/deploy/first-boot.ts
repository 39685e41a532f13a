// `npm run test:first-boot`: the whole path from an SD card image to a cluster that survives a power cut. One of the
// three nodes is an emulated arm64 board, and the others are containers. Prints each step with its duration.
// It needs root. Allow up to an hour for the first run, which also builds the image in /var/cache/bramble-test.

import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { createReadStream, readFileSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import process from 'node:process';
import { pipeline } from 'node:stream/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from '#core/index.ts';
import type { DashboardJson } from '../../dashboards/json.ts';
import { ROOT } from '../../deploy/build/places.ts';
import { annotationRegions, Prometheus } from '../dashboards/prometheus.ts';
import { missingRequirement } from '../support/board/requirements.ts';
import { packageFor } from '../support/build.ts';
import { Bed } from '../support/nodes/bed.ts';
import { Deployment, PLAYBOOKS } from '../support/nodes/deployment.ts';
import { cachedImage } from '../support/nodes/image.ts';
import { eventually, startProgram, WAIT_TIMEOUT_MS } from '../support/processes.ts';

const CARD_BYTES = 4 * 2 ** 30;
/** An emulated processor takes minutes for what a real one does in seconds. */
const TIMEOUT_MS = 10 * WAIT_TIMEOUT_MS;
const DELAY_SECONDS = 0.15;
const RECORDS = Array.from({ length: 100 }, (_, index) => `record ${index}\n`);
const CHECKSUMS = `find /etc/bramble /etc/systemd /etc/default /var/cache/bramble /var/lib/bramble-site \\
  /boot/firmware/cmdline.txt -type f -exec cksum {} + | sort`;

const missing = missingRequirement();
if (missing !== null) {
  process.stderr.write(`Cannot run the first-boot test: ${missing}\n`);
  process.exit(2);
}

const undos: (() => Promise<void> | void)[] = [];
const scope = { teardown: (undo: () => Promise<void> | void) => void undos.push(undo) };

async function cleanUp(): Promise<void> {
  while (undos.length > 0) await undos.pop()?.();
}

for (const signal of ['SIGINT', 'SIGTERM'])
  process.once(signal, () => cleanUp().finally(() => process.exit(1)));

async function step<T>(name: string, run: () => Promise<T>): Promise<T> {
  const since = performance.now();
  process.stdout.write(name.padEnd(60));
  const result = await run();
  process.stdout.write(`${String(Math.round((performance.now() - since) / 1_000)).padStart(5)} s\n`);
  return result;
}

const image = await step('Build or reuse the card image', () =>
  cachedImage('board', join(ROOT, 'test/support/board/image.sh')),
);
const bed = await step("Build or reuse the other nodes' image", () => Bed.open(scope));
const [monitor, peer, board] = [bed.node(1), bed.node(2), bed.node(3)];
const deployment = new Deployment(scope, bed);
const card = join(deployment.folder, 'card.img');

const onBoard = (line: string): Promise<string> => bed.on(board, line, TIMEOUT_MS);

/** Polls slowly, to leave the processor to the board. */
function until(condition: () => Promise<boolean>, what: string): Promise<void> {
  return eventually(async () => (await condition()) || sleep(2_000, false), what, TIMEOUT_MS);
}

/** Runs `bramble ARGS` on the controller, and returns its output. */
async function bramble(...args: readonly string[]): Promise<string> {
  const environment = { BRAMBLE_AGENTS: board.address, BRAMBLE_AGENT_TOKEN_FILE: deployment.tokenFile };
  const { code, stdout, stderr } = await deployment.start(args, { environment }).ended;
  assert.equal(code, 0, `bramble ${args.join(' ')}: ${stderr}`);
  return stdout.toString();
}

async function buildPackages(): Promise<void> {
  await packageFor(deployment.packages, { architecture: 'arm64' });
  if (process.arch !== 'arm64') await packageFor(deployment.packages);
}

async function flash(): Promise<void> {
  const variables = {
    bramble_authorized_keys: [`${bed.sshKey}.pub`],
    bramble_router: monitor.address,
    bramble_name_servers: [monitor.address],
    bramble_time_servers: [monitor.address],
    raspberrypi_model_file: '/boot/model',
  };
  deployment.describe([monitor, peer, board], { variables });
  const hash = createHash('sha256');
  await pipeline(createReadStream(image), hash);
  const from = ['--inventory', deployment.inventory, '--image', image, '--sha256', hash.digest('hex')];
  const args = ['run', '--silent', 'flash', '--', '--node', board.name, '--device', card, ...from];
  const { code, stderr } = await startProgram(scope, 'npm', args, { folder: ROOT }).ended;
  assert.equal(code, 0, stderr);
  truncateSync(card, CARD_BYTES);
}

async function boot(): Promise<void> {
  await Promise.all([bed.start(monitor), bed.start(peer), bed.startBoard(board, card)]);
  const settings = await onBoard(`set -e; cloud-init status --wait --long; uname -nm; ip route
    cat /etc/systemd/timesyncd.conf.d/bramble.conf; echo ssh $(systemctl is-enabled ssh)
    echo root $(df --output=size --block-size=1G / | tail -n 1) GiB`);
  const network = [`default via ${monitor.address} `, `NTP=${monitor.address}`];
  for (const expected of [`${board.name} aarch64`, ...network, 'ssh enabled', 'root 4 GiB'])
    assert.ok(settings.includes(expected), `the board lacks "${expected}":\n${settings}`);
}

async function deploy(): Promise<void> {
  const speedUp = readFileSync(join(ROOT, 'test/support/nodes/python/sitecustomize.py'), 'base64');
  // QEMU's device tree names no Raspberry Pi.
  await onBoard(`echo 'Raspberry Pi 4 Model B' >/boot/model
    echo ${speedUp} | base64 --decode | tee /etc/python3.*/sitecustomize.py`);
  // With all its collectors, node_exporter needs longer for a scrape than Prometheus leaves between two.
  await onBoard(`printf '[Service]\\nExecStart=\\nExecStart=prometheus-node-exporter --collector.disable-defaults\\n' |
    install -D -m 644 /dev/stdin /etc/systemd/system/prometheus-node-exporter.service.d/light.conf`);
  await deployment.succeed('site.yml');
}

/** Writes a key under a lock with the board's own binary, and returns the lock's fencing token. */
async function writeUnderLock(key: string): Promise<number> {
  const token = await onBoard(`export BRAMBLE_SERVERS=${deployment.servers}
    export BRAMBLE_KEY_FILE=/etc/bramble/client.key BRAMBLE_TIMEOUT=5m
    bramble lock first-boot --ttl 1m -- sh -c 'bramble kv put ${key} $BRAMBLE_TOKEN >/dev/null && echo $BRAMBLE_TOKEN'`);
  assert.match(token, /^\d+\n$/);
  return Number(token);
}

async function injectDelay(): Promise<void> {
  const link = ['--node', board.name, '--direction', 'out'];
  await bramble('fault', 'add', 'delay', ...link, '--delay', `${DELAY_SECONDS * 1_000}ms`, '--ttl', '30m');
  assert.match(
    await onBoard('tc qdisc show dev eth0'),
    new RegExp(`netem .* delay ${DELAY_SECONDS * 1_000}ms`),
  );
}

async function findDelay(): Promise<void> {
  const file = join(PLAYBOOKS, 'roles/monitoring/files/grafana/dashboards/bramble/chaos.json');
  const dashboard: DashboardJson = JSON.parse(readFileSync(file, 'utf8'));
  const prometheus = new Prometheus(`http://${monitor.address}:9090`);
  const variables = { cluster: 'bramble' };
  const from = Date.now() / 1_000;
  const window = () => ({ from, to: Date.now() / 1_000 });
  const shows = (title: string, legend: string, least: number): Promise<void> =>
    until(async () => {
      const panel = dashboard.panels.find((candidate) => candidate.title === title);
      assert.ok(panel, `the dashboard has no panel "${title}"`);
      const { series, errors } = await prometheus.panelData(panel, variables, window());
      assert.deepEqual(errors, []);
      return series.some(({ name, points }) => name.startsWith(legend) && (points.at(-1)?.[1] ?? 0) >= least);
    }, `the panel "${title}" shows "${legend}"`);
  await shows('Faults', `delay ${board.name}`, 1);
  await shows('Delay: injected and measured', `injected ${board.name}`, DELAY_SECONDS);
  // The round-trip time is a moving average, which approaches the delay from below.
  await shows('Delay: injected and measured', `measured ${board.name}`, 0.8 * DELAY_SECONDS);
  const regions = await annotationRegions(prometheus, dashboard, variables, window());
  assert.ok(
    regions.some(({ labels }) => labels.node === board.name && labels.kind === 'delay'),
    'no annotation marks the fault',
  );
  await bramble('fault', 'clear');
  assert.doesNotMatch(await onBoard('tc qdisc show dev eth0'), /netem/);
}

const newClient = () =>
  connect({ servers: deployment.servers, keyFile: deployment.clientKey, timeoutMs: TIMEOUT_MS });

/** One server misses the records and the other stays off afterwards, so they can come only from the board's card. */
async function appendAndCutPower(): Promise<void> {
  await bed.on(peer, 'systemctl stop bramble');
  const client = await newClient();
  scope.teardown(() => void client.close().catch(() => {}));
  await client.logs.create('first-boot');
  for (const record of RECORDS) await client.append('first-boot', record);
  await Promise.all([bed.cutPower(board), bed.cutPower(monitor)]);
  await bed.on(peer, 'systemctl start bramble');
}

async function checkNothingLost(token: number, files: string): Promise<void> {
  const state = await onBoard('systemctl is-system-running --wait || systemctl --failed');
  assert.equal(state, 'running\n');
  assert.equal(
    await onBoard('systemctl is-active bramble bramble-agent bramble-gateway'),
    'active\n'.repeat(3),
  );
  assert.equal(await onBoard(CHECKSUMS), files);
  assert.match(await onBoard('cat /proc/cmdline'), / psi=1 /);
  await using client = await newClient();
  const { records } = await client.read('first-boot', { limit: 2 * RECORDS.length });
  assert.deepEqual(
    records.map(({ text }) => text),
    RECORDS,
  );
  assert.equal(Number(await bramble('kv', 'get', 'before', '--timeout', '5m')), token);
  assert.ok((await writeUnderLock('after')) > token, 'the fencing token has not increased');
}

try {
  await step('Build the packages', buildPackages);
  await step('Flash the card', flash);
  await step('Boot, and compare the board with the inventory', boot);
  await step('Run site.yml', deploy);
  const files = await onBoard(CHECKSUMS);
  const token = await step('Write under a lock on the board', () => writeUnderLock('before'));
  await step('Inject a tc delay on the board', injectDelay);
  await step("Find the delay with the dashboard's queries", findDelay);
  await step('Append records, and cut the power', appendAndCutPower);
  await step('Boot the board again', () => bed.startBoard(board, card));
  await step('Check that nothing was lost', () => checkNothingLost(token, files));
  process.stdout.write(`Passed in ${Math.round(performance.now() / 1_000)} s.\n`);
} catch (error) {
  process.stdout.write(`failed\n${(error as Error).stack}\n`);
  const { stdout } = await bed.ssh(board, 'journalctl --unit "bramble*" --lines 40 --no-pager');
  process.stdout.write(`The board's journal:\n${stdout}`);
  process.exitCode = 1;
}
await cleanUp();
process.exit();
