// A Raspberry Pi 3 emulated by QEMU, with an image file as its SD card. QEMU does not run the firmware, so this class
// loads the kernel, device tree and command line from the boot partition. The board has no outbound network, and
// accepts SSH on a forwarded port of 127.0.0.1.

import { execFileSync, spawn } from 'node:child_process';
import { closeSync, mkdirSync, openSync, readFileSync, readSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Answer, answerOf, asRoot, sshOptions } from '../nodes/answer.ts';
import {
  cleanEnvironment,
  eventually,
  Running,
  type Teardown,
  temporaryFolder,
  WAIT_TIMEOUT_MS,
} from '../processes.ts';

/** An emulated processor takes minutes for what a real one does in seconds. */
const BOOT_TIMEOUT_MS = 45 * WAIT_TIMEOUT_MS;
const COMMAND_TIMEOUT_MS = 15 * WAIT_TIMEOUT_MS;

/** Kernel modules for hardware that QEMU lacks. Most of them would block on the firmware. */
const MISSING_HARDWARE = [
  // QEMU restarts the board when the system arms the watchdog.
  'bcm2835_wdt',
  // This module would claim the network device before the right driver does.
  'cdc_subset',
  ...['vc4', 'vchiq', 'leds_gpio', 'raspberrypi_cpufreq', 'raspberrypi_hwmon', 'snd_bcm2835', 'cfg80211'],
];

/** Units that run in the first minutes after boot and that a node does not need. */
const MASKED_UNITS = [
  ...['apt-daily.timer', 'apt-daily-upgrade.timer', 'dpkg-db-backup.timer', 'e2scrub_all.timer'],
  ...['e2scrub_reap.service', 'fstrim.timer', 'systemd-hwdb-update.service', 'ldconfig.service'],
  ...['systemd-journal-catalog-update.service', 'systemd-binfmt.service'],
];

const KERNEL_ARGUMENTS = [
  // Emulated processors wait for each other if the machine has fewer real ones.
  'maxcpus=1',
  ...['quiet', 'systemd.show_status=1', 'apparmor=0', 'audit=0', 'init_on_alloc=0', 'mitigations=off'],
  `modprobe.blacklist=${MISSING_HARDWARE.join(',')}`,
  ...MASKED_UNITS.map((unit) => `systemd.mask=${unit}`),
  ...['systemd.default_device_timeout_sec=1800', 'systemd.default_timeout_start_sec=1800'],
];

export class Board {
  /** The board's address. Its network has only the board and the gateway. */
  static readonly ADDRESS = '10.87.255.11';
  static readonly GATEWAY = '10.87.255.1';

  /** Lets this machine log in as pi, once the key is on the card. */
  readonly sshKey: string;
  readonly knownHosts: string;
  readonly #t: Teardown;
  readonly #folder: string;
  readonly #sshPort: number;
  #running: Running | undefined;

  private constructor(t: Teardown, sshPort: number) {
    this.#t = t;
    this.#folder = temporaryFolder(t);
    this.#sshPort = sshPort;
    this.sshKey = join(this.#folder, 'ssh-key');
    this.knownHosts = join(this.#folder, 'known-hosts');
    execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', this.sshKey]);
  }

  static async create(t: Teardown): Promise<Board> {
    return new Board(t, await freeTcpPort());
  }

  /** SSH options that redirect connections for the board's address to the forwarded port. */
  get sshForward(): string[] {
    return ['-o', 'HostName=127.0.0.1', '-o', `Port=${this.#sshPort}`];
  }

  /** The serial console's output since the last start. */
  get console(): string {
    return readFileSync(this.#consoleFile, 'utf8');
  }

  get #consoleFile(): string {
    return join(this.#folder, 'console');
  }

  /** Powers the board on, and waits until it accepts an SSH login. */
  async start(card: string): Promise<void> {
    const boot = join(this.#folder, 'boot');
    mkdirSync(boot, { recursive: true });
    const files = ['kernel8.img', 'initramfs8', 'bcm2710-rpi-3-b.dtb', 'cmdline.txt'];
    const sources = files.map((file) => `::${file}`);
    execFileSync('mcopy', ['-n', '-o', '-i', `${card}@@${bootPartitionOffset(card)}`, ...sources, boot]);
    // As `dtoverlay=disable-bt` does: Bluetooth would occupy the console's serial port.
    const bluetooth = [join(boot, 'bcm2710-rpi-3-b.dtb'), '/soc/serial@7e201000/bluetooth'];
    execFileSync('fdtput', ['-t', 's', ...bluetooth, 'status', 'disabled']);

    const output = openSync(this.#consoleFile, 'w');
    const options = { env: cleanEnvironment(), stdio: ['ignore', output, 'pipe'] as const };
    const running = new Running(
      spawn('qemu-system-aarch64', this.#qemuArguments(boot, card), {
        ...options,
        stdio: [...options.stdio],
      }),
    );
    closeSync(output);
    this.#running = running;
    this.#t.teardown(() => this.cutPower());
    await eventually(
      async () => {
        if (running.hasEnded) throw new Error(`the board powered off: ${running.stderr}`);
        if ((await this.ssh('true')).code === 0) return true;
        // sshd blocks a client for minutes after repeated failures.
        await sleep(10_000);
        return false;
      },
      'the board accepts SSH',
      BOOT_TIMEOUT_MS,
    );
  }

  #qemuArguments(boot: string, card: string): string[] {
    // The firmware makes the same substitution.
    const cmdline = readFileSync(join(boot, 'cmdline.txt'), 'utf8')
      .trim()
      .replace(/\b(serial0|ttyS\d)\b/, 'ttyAMA0');
    const forward = `hostfwd=tcp:127.0.0.1:${this.#sshPort}-${Board.ADDRESS}:22`;
    const network = `user,id=cable,net=10.87.255.0/24,host=${Board.GATEWAY},restrict=on`;
    return [
      ...['-machine', 'raspi3b', '-global', 'bcm2837.enabled-cpus=1', '-accel', 'tcg,tb-size=1024'],
      // The board's clock counts instructions, 2 ns each. So a busy machine does not trip the board's timeouts.
      ...['-icount', 'shift=1'],
      ...['-display', 'none', '-monitor', 'none', '-no-reboot', '-serial', 'stdio'],
      ...['-kernel', join(boot, 'kernel8.img'), '-initrd', join(boot, 'initramfs8')],
      ...['-dtb', join(boot, 'bcm2710-rpi-3-b.dtb'), '-append', [...KERNEL_ARGUMENTS, cmdline].join(' ')],
      ...['-drive', `file=${card},if=sd,format=raw`],
      ...['-netdev', `${network},${forward}`],
      // A real Pi 3's Ethernet is also on USB. A MAC address from Raspberry Pi's range names the interface eth0.
      ...['-device', 'usb-net,netdev=cable,port=1,mac=b8:27:eb:00:00:11'],
    ];
  }

  /** Stops the board as if its plug were pulled. */
  async cutPower(): Promise<void> {
    this.#running?.kill('SIGKILL');
    await this.#running?.ended;
  }

  /** Runs a shell command on the board, as root. */
  async ssh(line: string): Promise<Answer> {
    const options = [...sshOptions(this.sshKey, this.knownHosts), ...this.sshForward];
    return answerOf('ssh', [...options, `pi@${Board.ADDRESS}`, asRoot(line)], COMMAND_TIMEOUT_MS);
  }
}

/** The first byte of a card's first partition, by its partition table (MBR). */
function bootPartitionOffset(card: string): number {
  const table = Buffer.alloc(512);
  const file = openSync(card, 'r');
  readSync(file, table);
  closeSync(file);
  return table.readUInt32LE(0x1be + 8) * 512;
}

async function freeTcpPort(): Promise<number> {
  const server = createServer().listen(0, '127.0.0.1');
  await new Promise((resolve) => server.once('listening', resolve));
  const { port } = server.address() as { port: number };
  await new Promise((resolve) => server.close(resolve));
  return port;
}
