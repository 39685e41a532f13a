// Gives a server a disk of its own: ext4 on a loop device in memory. The device's counter includes the file system's
// journal, which a process's counter misses, and the kernel can limit its bandwidth like that of an SD card.

import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { programPath } from '#core/node/programs.ts';
import { firstOutputLine, nextLine } from './processes.ts';

/** The rule must be in the root group, because cgroup v1 charges writeback and the journal to it. */
const RULES_FILE = '/sys/fs/cgroup/blkio/blkio.throttle.write_bps_device';
/** The kernel counts in sectors of this size, whatever the device's own. */
const SECTOR_BYTES = 512;
/** A server has passed its buffered records to the kernel after this time without requests. */
const SETTLE_MS = 300;

/**
 * Owns a disk until its stdin closes. A rule outlives its device and would slow the next user of that number, so it is
 * removed by a process that survives the benchmark, even after SIGKILL. The kernel frees the device with the mount.
 */
const OWNER_SCRIPT = `
  trap '' INT TERM HUP PIPE
  folder=$(mktemp -d /dev/shm/bramble-bench-XXXXXX)
  limited=
  remove() {
    if [ -n "$limited" ]; then echo "$limited 0" > ${RULES_FILE}; fi
    umount --lazy "$folder/mount" || true
    rm -rf "$folder"
  }
  trap remove EXIT
  mkdir "$folder/mount"
  mkfs.ext4 -q -b 4096 "$folder/image" 8G > /dev/null
  mount -t ext4 -o loop,noinit_itable "$folder/image" "$folder/mount"
  device=$(mountpoint -d "$folder/mount")
  test "$(cat "/sys/dev/block/$device/loop/backing_file")" -ef "$folder/image"
  if [ "$1" != 0 ]; then limited=$device; echo "$device $1" > ${RULES_FILE}; fi
  echo "$device $folder/mount"
  read -r _ || true`;

export interface DiskOptions {
  /** Without it, the disk is as fast as memory. */
  readonly bytesPerSecond?: number;
}

/** Returns the reason why such disks cannot be created, or null. */
export function disksUnavailableReason({ bytesPerSecond }: DiskOptions): string | null {
  if (process.getuid?.() !== 0) return 'loop devices need root';
  if (firstOutputLine('losetup', '--find') === null) return 'no loop device is available';
  if (firstOutputLine('mkfs.ext4', '-V') === null) return 'mkfs.ext4 is missing';
  if (bytesPerSecond === undefined || existsSync(RULES_FILE)) return null;
  return 'limiting a disk needs the blkio controller of cgroup v1';
}

export class Disk {
  /** The mount point. */
  readonly path: string;
  /** The device's major and minor number. */
  readonly #device: string;
  readonly #owner: ChildProcess;

  static async create({ bytesPerSecond = 0 }: DiskOptions): Promise<Disk> {
    const owner = spawn('/bin/sh', ['-ec', OWNER_SCRIPT, 'sh', String(bytesPerSecond)], {
      detached: true,
      env: { PATH: '/usr/sbin:/usr/bin:/sbin:/bin' },
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    const [device = '', path = ''] = (await nextLine(owner, "the disk's set-up")).split(' ');
    return new Disk(owner, device, path);
  }

  constructor(owner: ChildProcess, device: string, path: string) {
    this.#owner = owner;
    this.#device = device;
    this.path = path;
  }

  get writtenBytes(): number {
    const fields = readFileSync(`/sys/dev/block/${this.#device}/stat`, 'utf8').trim().split(/\s+/);
    return Number(fields[6]) * SECTOR_BYTES;
  }

  async remove(): Promise<void> {
    if (this.#owner.exitCode !== null || this.#owner.signalCode !== null) return;
    this.#owner.stdin?.end();
    await once(this.#owner, 'exit');
  }
}

/** Resolves once the devices have everything that the kernel has cached for them. */
export async function sync(disks: readonly Disk[]): Promise<void> {
  await Promise.all(
    disks.map(({ path }) => promisify(execFile)(programPath('sync'), ['--file-system', path])),
  );
}

/** Also waits for what the servers write shortly after their last request. */
export async function drain(disks: readonly Disk[]): Promise<void> {
  await sleep(SETTLE_MS);
  await sync(disks);
}
