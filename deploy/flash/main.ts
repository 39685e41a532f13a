// `npm run flash`: prepares an SD card that boots as one node of the inventory, ready for Ansible.
//
// Every step that can fail for a reason other than the SD card runs before the first write to it: the boot partition is
// customized in a temporary file, and merged into the image while that is written.

import { spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync, statSync } from 'node:fs';
import { homedir, tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import process from 'node:process';
import { convertProcessSignalToExitCode } from 'node:util';
import { stringify } from 'yaml';
import { formatSize } from '../../host/parsing/sizes.ts';
import { readOptions } from '../options.ts';
import { FatImage, MountedPartition } from './boot-partition.ts';
import { customize } from './customize.ts';
import { extractBootPartition, verifyChecksum } from './image.ts';
import { type NodeSettings, readNodeAt } from './inventory.ts';
import { promptForPassword } from './prompt.ts';
import { openTarget } from './target.ts';
import { checkPassword } from './wifi.ts';
import { type Progress, verifyTarget, writeImage } from './write.ts';

const USAGE = `Usage: npm run flash -- --node NAME --image FILE.img.xz --device /dev/sdX
       npm run flash -- --node NAME --boot-partition DIR
       npm run flash -- --node NAME --show

Prepares an SD card with Raspberry Pi OS for one node of the Ansible inventory: its host name, address, user, SSH
keys and time servers.

  --node NAME           a host of the inventory
  --image FILE          Raspberry Pi OS (64-bit): .img, .img.xz, .img.gz or .zip
  --device PATH         the SD card to erase (Linux only), or a new image file
  --boot-partition DIR  write only the first-boot files, to the mounted boot partition of an SD card that
                        Raspberry Pi Imager has written (Linux, macOS and Windows)
  --show                check and print the node's settings, and write nothing
  --inventory FILE      default ansible/inventory.yml
  --sha256 HEX          the image's checksum, if there is no FILE.sha256
  --yes                 confirm a device larger than 300 GB, or an internal or USB disk that has other data
`;

const { values } = readOptions(USAGE, {
  options: {
    node: { type: 'string' },
    image: { type: 'string' },
    device: { type: 'string' },
    'boot-partition': { type: 'string' },
    inventory: { type: 'string', default: 'ansible/inventory.yml' },
    sha256: { type: 'string' },
    show: { type: 'boolean', default: false },
    yes: { type: 'boolean', default: false },
    help: { type: 'boolean', short: 'h', default: false },
  },
});

/** npm changes the working directory, and stores the user's in INIT_CWD. */
function resolveArgument(path: string): string {
  return resolve(process.env.INIT_CWD ?? '.', path);
}

/** The home folder that contains the SSH keys. Under sudo, that is the invoking user's and not root's. */
function userHome(): string {
  const { SUDO_USER: user } = process.env;
  if (user === undefined) return homedir();
  const { stdout } = spawnSync('getent', ['passwd', user], { encoding: 'utf8' });
  return stdout?.split(':')[5] ?? homedir();
}

function log(line: string): void {
  process.stderr.write(`${line}\n`);
}

function warn(message: string): void {
  log(`Warning: ${message}`);
}

function loadNode(name: string): NodeSettings {
  const inventory = resolveArgument(values.inventory);
  if (!existsSync(inventory)) {
    throw new Error(`there is no ${inventory}: copy ansible/inventory.example there and add your nodes`);
  }
  return readNodeAt(inventory, name, userHome(), warn);
}

/** Prompts for the Wi-Fi password if the inventory does not have it. */
async function withPassword(node: NodeSettings): Promise<NodeSettings> {
  const { wifi } = node;
  if (wifi === undefined || wifi.password !== null) return node;
  const password = await promptForPassword(
    `Password for the Wi-Fi network ${wifi.name} (empty if it is open): `,
  );
  return { ...node, wifi: { ...wifi, password: checkPassword(password) } };
}

/** Prints the settings without the Wi-Fi password. */
function show(node: NodeSettings): void {
  const { wifi } = node;
  const password = wifi?.password === null ? 'to be asked for' : 'known';
  const redacted = wifi === undefined ? node : { ...node, wifi: { ...wifi, password } };
  process.stdout.write(stringify(redacted, { lineWidth: 0, compat: 'yaml-1.1' }));
}

function logDone(node: NodeSettings, files: readonly string[]): void {
  log(
    `Done: ${node.name}, ${node.address?.ip ?? 'an address by DHCP'}, user ${node.user} (${files.join(', ')})`,
  );
}

async function flashBootPartition(name: string, folder: string): Promise<void> {
  const boot = new MountedPartition(folder);
  const node = await withPassword(loadNode(name));
  logDone(node, customize(boot, node, warn));
  log('Eject the SD card before you remove it.');
}

async function flashDevice(name: string, path: string, device: string): Promise<void> {
  const node = await withPassword(loadNode(name));
  if (!existsSync(path)) throw new Error(`there is no ${path}`);
  if (!statSync(path).isFile()) throw new Error(`${path} is not an image file`);
  const target = await openTarget(device, values.yes);
  // Exit handlers clean up after both an error and a signal.
  for (const signal of ['SIGHUP', 'SIGINT', 'SIGTERM'] as const) {
    process.once(signal, () => process.exit(convertProcessSignalToExitCode(signal)));
  }
  process.once('exit', target.discard);
  await using _writer = target.writer;
  const scratch = mkdtempSync(join(tmpdir(), 'bramble-flash-'));
  process.once('exit', () => rmSync(scratch, { recursive: true, force: true }));

  log(`Checking ${path}`);
  await verifyChecksum(path, values.sha256 ?? null);
  const bootFile = join(scratch, 'boot.fat');
  const image = { path, bootFile, ...(await extractBootPartition(path, bootFile)) };
  const files = customize(new FatImage(bootFile), node, warn);
  const { sizeBytes } = image;
  target.checkCapacity(sizeBytes);

  log(`Writing ${formatSize(sizeBytes)} to ${target.label}`);
  try {
    const checksum = await writeImage(image, target, progressReporter(sizeBytes));
    log('Reading it back');
    await verifyTarget(target, sizeBytes, checksum, progressReporter(sizeBytes));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).syscall === undefined) throw error;
    throw new Error(`${target.label} was removed, is full or is faulty (${(error as Error).message})`);
  }
  process.off('exit', target.discard);
  logDone(node, files);
}

/** On a terminal, updates one line. Otherwise, prints a line for every 10 %. */
function progressReporter(totalBytes: number): Progress {
  const { isTTY } = process.stderr;
  let lastStep = -1;
  return (bytes) => {
    const percent = Math.min(100, Math.floor((bytes / totalBytes) * 100));
    const step = isTTY ? percent : Math.floor(percent / 10);
    if (step === lastStep) return;
    lastStep = step;
    process.stderr.write(isTTY ? `\r${percent} %${percent === 100 ? '\n' : ''}` : `${percent} %\n`);
  };
}

function exitWithUsage(problem: string | null): never {
  process.stderr.write(problem === null ? USAGE : `${problem}\n\n${USAGE}`);
  process.exit(problem === null ? 0 : 2);
}

const { node: name, image, device, 'boot-partition': bootPartition } = values;
if (values.help) exitWithUsage(null);
if (!name) exitWithUsage('--node is required');
if (bootPartition !== undefined && (image ?? device ?? values.sha256) !== undefined) {
  exitWithUsage('--boot-partition cannot be combined with --image, --device or --sha256');
}
try {
  if (values.show) show(loadNode(name));
  else if (bootPartition) await flashBootPartition(name, resolveArgument(bootPartition));
  else if (image && device) await flashDevice(name, resolveArgument(image), resolveArgument(device));
  else exitWithUsage('Pass --image with --device, or --boot-partition, or --show');
} catch (error) {
  log(`Cannot flash ${name}: ${(error as Error).message}`);
  process.exitCode = 1;
}
