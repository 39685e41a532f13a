// The first boot of a card, rehearsed: `node_modules/.bin/node test/deploy/first-boot.ts IMAGE`. Lets `npm run flash`
// write a card from the image and an inventory, boots that on an emulated Raspberry Pi 3, compares the node with the
// inventory, and lets site.yml deploy to it. Then a client writes under a lock, and the plug is pulled. Prints each
// step with the seconds since the start, and a verdict; leaves nothing behind. test/support/board/image.sh makes the
// image.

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
/** QEMU takes only cards whose size is a power of two. */
const CARD_BYTES = 4 * 2 ** 30;
/** A client on the board. It waits long, since the server starts only after ssh does. */
const CLIENT = `export BRAMBLE_SERVERS=${NODE.address}:7700 BRAMBLE_KEY_FILE=/etc/bramble/client.key BRAMBLE_TIMEOUT=5m;`;

const undos: (() => Promise<void> | void)[] = [];
const forAll = { teardown: (undo: () => Promise<void> | void) => void undos.push(undo) };

function say(line: string): void {
  process.stdout.write(`${String(Math.round(performance.now() / 1_000)).padStart(5)} s  ${line}\n`);
}

function expect(fine: boolean, promise: string, found: string): void {
  if (!fine) throw new Error(`Not so: ${promise}. Found: ${found.trim()}`);
  say(promise);
}

async function sha256(path: string): Promise<string> {
  const hash = createHash('sha256');
  await pipeline(createReadStream(path), hash);
  return hash.digest('hex');
}

/** Writes a card as a person does. */
async function flash(image: string, inventory: string, card: string): Promise<void> {
  const from = ['--inventory', inventory, '--image', image, '--sha256', await sha256(image)];
  const args = ['run', '--silent', 'flash', '--', '--node', NODE.name, '--device', card, ...from];
  const { code, stderr } = await startProgram(forAll, 'npm', args, { folder: ROOT }).ended;
  expect(code === 0, 'npm run flash has written the card', stderr);
  truncateSync(card, CARD_BYTES);
}

/** Compares the node with what the inventory says. */
async function examine(board: Board): Promise<void> {
  const told = await board.ssh('cloud-init status --wait --long');
  expect(told.code === 0, 'cloud-init has ended without errors', `${told.stdout}${told.stderr}`);
  const look = async (line: string, pattern: RegExp, promise: string): Promise<void> => {
    const { stdout, stderr } = await board.ssh(line);
    expect(pattern.test(stdout), promise, `${stdout}${stderr}`);
  };
  await look('cat /proc/device-tree/model', /^Raspberry Pi 3/, 'the board is a Raspberry Pi 3');
  await look('hostname; cat /etc/hostname', new RegExp(`^${NODE.name}\n${NODE.name}\n$`), 'it has its name');
  await look(
    'ip -4 -oneline address show dev eth0; ip route',
    new RegExp(`${NODE.address}/24 .*\n(.*\n)*default via ${Board.GATEWAY} `),
    'it has its address and its gateway',
  );
  await look(
    'cat /etc/systemd/timesyncd.conf.d/bramble.conf',
    new RegExp(`^NTP=${Board.GATEWAY}$`, 'm'),
    'it has its time server',
  );
  await look('systemctl is-enabled ssh', /^enabled$/m, 'ssh is on for the next boot, too');
  await look(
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
  expect(output.includes('The data lies on an SD card'), 'it has taken the board for a Raspberry Pi', output);
}

/** Writes a key under a lock, and gives the lock's fencing token. */
async function writeUnderLock(board: Board, key: string): Promise<number> {
  const write = `bramble kv put ${key} "written with $BRAMBLE_TOKEN" >/dev/null && echo "$BRAMBLE_TOKEN"`;
  const { code, stdout, stderr } = await board.ssh(
    `${CLIENT} bramble lock first-boot --ttl 1m -- sh -c '${write}'`,
  );
  expect(code === 0, `a client has taken a lock and written the key "${key}"`, `${stdout}${stderr}`);
  return Number(stdout);
}

async function useAndPullThePlug(board: Board, card: string): Promise<void> {
  // Ansible does not sync what it writes. This rehearses the loss of a write, not that of a deployment.
  await board.ssh('sync');
  const before = await writeUnderLock(board, 'before');
  await board.cutPower();
  await board.start(card);
  say('the plug was pulled, and the board has booted again');
  const { stdout, stderr } = await board.ssh(`${CLIENT} bramble kv get before`);
  expect(stdout.trim() === `written with ${before}`, 'the key has its value', `${stdout}${stderr}`);
  const after = await writeUnderLock(board, 'after');
  expect(after > before, 'the fencing token has grown', `${before}, then ${after}`);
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

async function rehearse(image: string, board: Board): Promise<void> {
  const deployment = new Deployment(forAll, board);
  await packageFor(deployment.packages, { architecture: 'arm64' });
  say('the package for arm64 is built');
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
  say('the board has booted, and ssh lets its user in');
  await examine(board);
  await deploy(deployment);
  await useAndPullThePlug(board, card);
}

const [image = ''] = process.argv.slice(2);
const missing = missingRequirements();
if (!existsSync(image))
  missing.push('It needs an image for the card: first-boot.ts IMAGE. test/support/board/image.sh makes one.');
if (missing.length > 0) {
  process.stderr.write(`The rehearsal cannot begin.\n${missing.join('\n')}\n`);
  process.exit(2);
}
const board = await Board.make(forAll);
try {
  await rehearse(resolve(image), board);
  say('Passed: a flashed card boots, site.yml deploys to it, and a write survives a power cut.');
} catch (error) {
  say(`Failed: ${(error as Error).message}`);
  process.exitCode = 1;
} finally {
  for (const undo of undos.reverse()) await undo();
}
