/**
 * Raspberry Pi metrics that node_exporter lacks: the firmware's throttling flags and how often each was raised, the
 * board model, and the boot and data media. Other machines report at most a temperature.
 */

import { existsSync, readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { readThrottled } from '../../host/installation/firmware.ts';
import { findMountOf, type Mount, parseMounts } from '../../host/linux/mounts.ts';
import { isMountedReadOnly } from './read-only-disk.ts';

/**
 * Raspberry Pi documentation, `vcgencmd get_throttled`: bits 0 to 3 show the present conditions, bits 16 to 19
 * those since boot.
 */
const CONDITIONS = ['under-voltage', 'frequency-capped', 'throttled', 'temperature-limit'] as const;
const SINCE_BOOT_SHIFT = 16;

const MODEL_PATH = 'proc/device-tree/model';
const MOUNT_INFO_PATH = 'proc/self/mountinfo';
const TEMPERATURE_PATH = 'sys/class/thermal/thermal_zone0/temp';
const UPTIME_PATH = 'proc/uptime';
/** If this agent starts later than this after boot, another agent may have run before it. */
const FIRST_AGENT_UPTIME_SECONDS_MAX = 300;
/** The firmware's boot partition, and the data directory of the Debian package. */
const BOOT_PATH = '/boot/firmware';
const DATA_PATH = '/var/lib/bramble';

export interface PiHealth {
  readonly info: { readonly model: string; readonly boot: string; readonly data: string } | null;
  readonly throttled: readonly {
    readonly condition: string;
    readonly now: boolean;
    readonly times: number;
  }[];
}

export const NO_PI: PiHealth = { info: null, throttled: [] };

export class Pi {
  readonly #root: string;
  /** For each condition: whether it was active at the last poll, whether it has occurred since boot, and its count. */
  readonly #times = new Map<string, { now: boolean; hasOccurred: boolean; times: number }>();
  health: PiHealth = NO_PI;
  /** The processor's temperature, which other machines have too. Null without a sensor. */
  celsius: number | null = null;
  /** Whether the kernel shows the file system of the package's data directory as read-only. */
  isDataMountReadOnly = false;

  /** `root`: the folder that holds the machine's /sys and /proc. */
  constructor(root: string) {
    this.#root = root;
  }

  async poll(): Promise<void> {
    const model = this.#readProc(MODEL_PATH)?.replace(/\0/g, '').trim() ?? null;
    const bits = await readThrottled(this.#root);
    const mounts = parseMounts(this.#readProc(MOUNT_INFO_PATH) ?? '');
    const info = model?.startsWith('Raspberry Pi')
      ? {
          model,
          boot: mediumOf(BOOT_PATH, mounts),
          data: mediumOf(DATA_PATH, mounts),
        }
      : null;
    this.isDataMountReadOnly =
      isMountedReadOnly(DATA_PATH, mounts) && existsSync(join(this.#root, DATA_PATH));
    const millidegrees = Number.parseInt((await this.#read(TEMPERATURE_PATH)) ?? '', 10);
    this.celsius = Number.isNaN(millidegrees) ? null : millidegrees / 1_000;
    const isFirstAgent =
      Number.parseFloat(this.#readProc(UPTIME_PATH) ?? '0') < FIRST_AGENT_UPTIME_SECONDS_MAX;
    this.health = { info, throttled: bits === null ? [] : this.#count(bits, isFirstAgent) };
  }

  /**
   * `isFirstAgent` is true for the first agent after boot. Only that agent counts the conditions that occurred before it
   * started; a later one would report them as new.
   */
  #count(bits: number, isFirstAgent: boolean): PiHealth['throttled'] {
    return CONDITIONS.map((condition, bit) => {
      const now = (bits & (1 << bit)) !== 0;
      const hasOccurred = (bits & (1 << (bit + SINCE_BOOT_SHIFT))) !== 0;
      const previous = this.#times.get(condition) ?? {
        now: false,
        hasOccurred: hasOccurred && !isFirstAgent,
        times: 0,
      };
      // A condition that started and ended between two polls is visible in its since-boot bit.
      const wasRaised = (now && !previous.now) || (hasOccurred && !previous.hasOccurred);
      const times = previous.times + Number(wasRaised);
      this.#times.set(condition, { now, hasOccurred: hasOccurred || previous.hasOccurred, times });
      return { condition, now, times };
    });
  }

  /** These files wait for no device, and an asynchronous read would wake the process five times. */
  #readProc(path: string): string | null {
    try {
      return readFileSync(join(this.#root, path), 'utf8');
    } catch {
      return null;
    }
  }

  #read(path: string): Promise<string | null> {
    return readFile(join(this.#root, path), 'utf8').catch(() => null);
  }
}

/**
 * Returns the type of storage medium behind a path. eMMC has the same device name as an SD card and is reported as one.
 */
function mediumOf(path: string, mounts: readonly Mount[]): string {
  const device = findMountOf(path, mounts)?.source ?? '';
  if (device.startsWith('/dev/mmcblk')) return 'sd-card';
  if (device.startsWith('/dev/nvme')) return 'nvme';
  if (device.startsWith('/dev/sd')) return 'usb';
  return device.includes(':') ? 'network' : 'other';
}
