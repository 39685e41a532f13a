// An SD card whose power cuts lose the writes that were not synced: an ext4 image on a loop device.
// Needs root, e2fsprogs and Python.

import { execFileSync } from 'node:child_process';
import * as fs from 'node:fs';
import { basename, join } from 'node:path';
import process from 'node:process';
import { eventually, type Teardown, temporaryFolder } from './processes.ts';

/** EXT4_IOC_SHUTDOWN with EXT4_GOING_FLAGS_NOLOGFLUSH, on the descriptor 3. Node has no ioctl. */
const SHUT_DOWN = 'import fcntl, struct; fcntl.ioctl(3, 0x8004587D, struct.pack("I", 2))';

const run = (program: string, ...args: string[]): string =>
  execFileSync(program, args, { encoding: 'utf8' }).trim();

export interface CardOptions {
  readonly sizeMiB?: number;
  /** How often ext4 commits its journal by itself. With a long time, a missing sync shows however slow the test is. */
  readonly commitSeconds?: number;
}

export class Card {
  /** The mount point. */
  readonly path: string;
  /** A power cut kills the processes that have this environment. */
  readonly environment: Readonly<Record<string, string>>;
  readonly #mountOptions: string;
  readonly #image: string;

  constructor(t: Teardown, { sizeMiB = 512, commitSeconds = 5 }: CardOptions = {}) {
    const folder = fs.realpathSync(temporaryFolder(t));
    fs.chmodSync(folder, 0o755);
    this.path = join(folder, 'card');
    this.environment = { POWERED_WITH: this.path };
    this.#mountOptions = `loop,noinit_itable,commit=${commitSeconds}`;
    this.#image = join(folder, 'image');
    run('mkfs.ext4', '-q', '-b', '4096', '-e', 'remount-ro', this.#image, `${sizeMiB}M`);
    this.#mount(this.#image, this.path);
    t.teardown(async () => {
      await this.#killProcesses();
      run('umount', '--lazy', this.path);
    });
  }

  /** Cuts the power of all these cards and their processes at once, and mounts the cards again, as a boot does. */
  static async cutPower(...cards: readonly Card[]): Promise<void> {
    // A process must not get to react to its disk's errors.
    for (const card of cards) card.#signal('SIGSTOP');
    for (const card of cards) card.fail();
    for (const card of cards) await card.#killProcesses();
    for (const card of cards) {
      run('umount', '--lazy', card.path);
      // Another mount namespace may keep the dead file system alive, and mounting the same image would return it.
      fs.renameSync(card.#copyImage(), card.#image);
      card.#mount(card.#image, card.path);
    }
  }

  /** Nothing more reaches the card, and calls fail with EIO, until the next power cut. */
  fail(): void {
    this.#withOwnDevice((descriptor) =>
      execFileSync('python3', ['-ISc', SHUT_DOWN], { stdio: ['ignore', 'ignore', 'pipe', descriptor] }),
    );
  }

  /** Writes fail with EROFS until the next power cut, as after an error of a worn card. */
  turnReadOnly(): void {
    this.#withOwnDevice((_, device) => fs.writeFileSync(`/sys/fs/ext4/${device}/trigger_fs_error`, 'test'));
  }

  /** Makes the names and sizes durable, but no new content, as any program's sync of another file does. */
  commitJournal(): void {
    fs.rmSync(join(this.path, 'other'), { force: true });
    fs.writeFileSync(join(this.path, 'other'), '', { flush: true });
  }

  sync(): void {
    run('sync', '--file-system', this.path);
  }

  /** Passes a folder with what a power cut would leave now, while the processes continue. None may be writing. */
  afterPowerCut<T>(read: (path: string) => T): T {
    const [image, path] = [this.#copyImage(), `${this.path}-after`];
    this.#mount(image, path);
    try {
      return read(path);
    } finally {
      run('umount', '--lazy', path);
      fs.rmSync(image);
    }
  }

  #mount(image: string, path: string): void {
    fs.mkdirSync(path, { recursive: true });
    run('mount', '-t', 'ext4', '-o', this.#mountOptions, image, path);
  }

  #copyImage(): string {
    const copy = `${this.#image}.copy`;
    run('cp', '--sparse=always', this.#image, copy);
    return copy;
  }

  /** If the card were not mounted, a fault would hit the disk of the machine that runs the tests. */
  #withOwnDevice(use: (descriptor: number, device: string) => void): void {
    const descriptor = fs.openSync(this.path, 'r');
    try {
      const numbers = run(
        'stat',
        '--dereference',
        '--format=%Hd:%Ld',
        `/proc/${process.pid}/fd/${descriptor}`,
      );
      const device = fs.realpathSync(`/sys/dev/block/${numbers}`);
      if (fs.readFileSync(`${device}/loop/backing_file`, 'utf8').trim() !== this.#image)
        throw new Error(`${this.path} is not the card's image`);
      use(descriptor, basename(device));
    } finally {
      fs.closeSync(descriptor);
    }
  }

  #killProcesses(): Promise<void> {
    return eventually(() => this.#signal('SIGKILL') === 0, "the card's processes have ended");
  }

  /** Returns the number of processes. */
  #signal(signal: NodeJS.Signals): number {
    return fs.readdirSync('/proc').filter((pid) => {
      try {
        const isOwn = fs.readFileSync(`/proc/${pid}/environ`).includes(`POWERED_WITH=${this.path}\0`);
        return isOwn && process.kill(Number(pid), signal);
      } catch {
        // It is no process, or has ended.
        return false;
      }
    }).length;
  }
}
