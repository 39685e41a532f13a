// Tests the first boot of an SD card: `node_modules/.bin/node test/deploy/first-boot.ts IMAGE`. Flashes the image, boots
// it on an emulated Raspberry Pi 3, compares the node with the inventory, and deploys to it with site.yml. Then a client
// writes under a lock, and the power is cut. Prints each step with the elapsed seconds, and cleans up afterwards.
// test/support/board/image.sh builds the image.

import { createHash } from 'node:crypto';
import { createReadStream, existsSync, truncateSync } from 'node:fs';
import { join, resolve } from 'node:path';
import process from 'node:process';
import { pipeline } from 'node:stream/promises';
import { ROOT } from '../../deploy/build/places.ts';
import { Board } from '../support/board/board.ts';
import { missingRequirements } from '../support/board/requirements.ts';
import { packageFor } from '../support/build.ts';
import { Deployment } from '../support/nodes/deployment.ts';
import { startProgram } from '../support/processes.ts';

const NODE = { name: 'pi1', address: Board.ADDRESS };
/** QEMU accepts only SD cards whose size is a power of two. */
const CARD_BYTES = 4 * 2 ** 30;
/** The environment of a client on the board. Its timeout is long, because the server starts after sshd. */
const CLIENT = `export BRAMBLE_SERVERS=${NODE.address}:7700 BRAMBLE_KEY_FILE=/etc/bramble/client.key BRAMBLE_TIMEOUT=5m;`;

const teardowns: (() => Promise<void> | void)[] = [];
const scope = { teardown: (teardown: () => Promise<void> | void) => void teardowns.push(teardown) };

function log(line: string): void {
  process.stdout.write(`${String(Math.round(performance.now() / 1_000)).padStart(5)} s  ${line}\n`);
}

function expect(condition: boolean, expectation: string, actual: string): void {
  if (!condition) throw new Error(`Expected: ${expectation}. Actual: ${actual.trim()}`);
  log(expectation);
}

async function sha256(path: string): Promise<string> {
  const hash = createHash('sha256');
  await pipeline(createReadStream(path), hash);
  return hash.digest('hex');
}

/** Flashes an SD card with the documented command. */
async function flash(image: string, inventory: string, card: string): Promise<void> {
  const from = ['--inventory', inventory, '--image', image, '--sha256', await sha256(image)];
  const args = ['run', '--silent', 'flash', '--', '--node', NODE.name, '--device', card, ...from];
  const { code, stderr } = await startProgram(scope, 'npm', args, { folder: ROOT }).ended;
  expect(code === 0, 'npm run flash has written the card', stderr);
  truncateSync(card, CARD_BYTES);
}

/** Compares the node with the inventory. */
async function checkSettings(board: Board): Promise<void> {
  const cloudInit = await board.ssh('cloud-init status --wait --long');
  expect(
    cloudInit.code === 0,
    'cloud-init has finished without errors',
    `${cloudInit.stdout}${cloudInit.stderr}`,
  );
  const expectOutput = async (line: string, pattern: RegExp, expectation: string): Promise<void> => {
    const { stdout, stderr } = await board.ssh(line);
    expect(pattern.test(stdout), expectation, `${stdout}${stderr}`);
  };
  await expectOutput('cat /proc/device-tree/model', /^Raspberry Pi 3/, 'the board is a Raspberry Pi 3');
  await expectOutput(
    'hostname; cat /etc/hostname',
    new RegExp(`^${NODE.name}\n${NODE.name}\n$`),
    'it has its name',
  );
  await expectOutput(
    'ip -4 -oneline address show dev eth0; ip route',
    new RegExp(`${NODE.address}/24 .*\n(.*\n)*default via ${Board.GATEWAY} `),
    'it has its address and its gateway',
  );
  await expectOutput(
    'cat /etc/systemd/timesyncd.conf.d/bramble.conf',
    new RegExp(`^NTP=${Board.GATEWAY}$`, 'm'),
    'it has its time server',
  );
  await expectOutput('systemctl is-enabled ssh', /^enabled$/m, 'SSH is enabled for later boots');
  await expectOutput(
    'df --output=size --block-size=1M / | tail -n 1',
    /^ *3\d\d\d$/m,
    'its root partition fills the card',
  );
}

async function deploy(deployment: Deployment): Promise<void> {
  const { code, output, changed } = await deployment.play('site.yml');
  expect(
    code === 0,
    `site.yml has deployed; ${changed[NODE.name]} tasks changed something`,
    output.slice(-6_000),
  );
  expect(/on an SD card/.test(output), 'it has detected a Raspberry Pi', output);
}

/** Writes a key under a lock, and returns the lock's fencing token. */
async function writeUnderLock(board: Board, key: string): Promise<number> {
  const write = `bramble kv put ${key} "written with $BRAMBLE_TOKEN" >/dev/null && echo "$BRAMBLE_TOKEN"`;
  const { code, stdout, stderr } = await board.ssh(
    `${CLIENT} bramble lock first-boot --ttl 1m -- sh -c '${write}'`,
  );
  expect(code === 0, `a client has acquired a lock and written the key "${key}"`, `${stdout}${stderr}`);
  return Number(stdout);
}

async function writeAndCutPower(board: Board, card: string): Promise<void> {
  // Ansible does not sync what it writes. The power cut must test the client's write, not the deployment.
  await board.ssh('sync');
  const before = await writeUnderLock(board, 'before');
  await board.cutPower();
  await board.start(card);
  log('the board has rebooted after a power cut');
  const { stdout, stderr } = await board.ssh(`${CLIENT} bramble kv get before`);
  expect(stdout.trim() === `written with ${before}`, 'the key has its value', `${stdout}${stderr}`);
  const after = await writeUnderLock(board, 'after');
  expect(after > before, 'the fencing token has increased', `${before}, then ${after}`);
  const units = await board.ssh(
    'systemctl is-system-running --wait; systemctl is-active bramble bramble-agent bramble-gateway',
  );
  const failed = await board.ssh('systemctl --failed');
  expect(
    units.stdout === 'running\nactive\nactive\nactive\n',
    'server, agent and gateway run, and no unit has failed',
    `${units.stdout}${failed.stdout}`,
  );
}

async function runScenario(image: string, board: Board): Promise<void> {
  const deployment = new Deployment(scope, board);
  await packageFor(deployment.packages, { architecture: 'arm64' });
  log('the package for arm64 is built');
  const variables = {
    ansible_ssh_common_args: ['-o', `UserKnownHostsFile=${board.knownHosts}`, ...board.sshForward].join(' '),
    bramble_authorized_keys: [`${board.sshKey}.pub`],
    bramble_gateway: Board.GATEWAY,
    bramble_name_servers: [Board.GATEWAY],
    bramble_time_servers: [Board.GATEWAY],
  };
  deployment.describe([NODE], { prometheus: false, variables });
  const card = join(deployment.folder, 'card.img');
  await flash(image, deployment.inventory, card);
  await board.start(card);
  log('the board has booted, and its user can log in by SSH');
  await checkSettings(board);
  await deploy(deployment);
  await writeAndCutPower(board, card);
}

const [image = ''] = process.argv.slice(2);
const missing = missingRequirements();
if (!existsSync(image))
  missing.push(
    'It needs an image for the card: first-boot.ts IMAGE. test/support/board/image.sh builds one.',
  );
if (missing.length > 0) {
  process.stderr.write(`Cannot run the first-boot test.\n${missing.join('\n')}\n`);
  process.exit(2);
}
const board = await Board.create(scope);
try {
  await runScenario(resolve(image), board);
  log('Passed: a flashed card boots, site.yml deploys to it, and a write survives a power cut.');
} catch (error) {
  log(`Failed: ${(error as Error).message}`);
  process.exitCode = 1;
} finally {
  for (const teardown of teardowns.reverse()) await teardown();
}
