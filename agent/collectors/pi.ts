/**
 * What node_exporter does not report about a Raspberry Pi: the firmware's throttling bits, how often each condition
 * began, the board's model, and the media that it boots from and keeps its data on. Other machines have nothing to
 * report.
 */

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { readThrottled } from '../../core/cli/index.ts';

/**
 * Raspberry Pi documentation, `vcgencmd get_throttled`: bits 0 to 3 show the present conditions, bits 16 to 19
 * those since boot.
 */
const CONDITIONS = ['under-voltage', 'frequency-capped', 'throttled', 'temperature-limit'] as const;
const SINCE_BOOT_SHIFT = 16;

const MODEL = 'proc/device-tree/model';
const MOUNTS = 'proc/self/mounts';
const UPTIME = 'proc/uptime';
/** If this agent starts later than this after boot, another agent may have run before it. */
const BOOT_SECONDS_MAX = 300;
/** Where the firmware finds the kernel, and where the package keeps the server's data. */
const BOOT = '/boot/firmware';
const DATA = '/var/lib/bramble';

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
  /**
   * For each condition: whether it was on at the last look, whether it has occurred since boot, and how often it
   * began.
   */
  readonly #times = new Map<string, { now: boolean; happened: boolean; times: number }>();
  health: PiHealth = NO_PI;

  /** `root`: the folder that holds the machine's /sys and /proc. */
  constructor(root: string) {
    this.#root = root;
  }

  async look(): Promise<void> {
    const model = (await this.#read(MODEL))?.replace(/\0/g, '').trim() ?? null;
    const bits = await readThrottled(this.#root);
    const mounts = parseMounts((await this.#read(MOUNTS)) ?? '');
    const info = model?.startsWith('Raspberry Pi')
      ? {
          model,
          boot: mediumOf(BOOT, mounts),
          data: mediumOf(DATA, mounts),
        }
      : null;
    const isFirst = Number.parseFloat((await this.#read(UPTIME)) ?? '0') < BOOT_SECONDS_MAX;
    this.health = { info, throttled: bits === null ? [] : this.#count(bits, isFirst) };
  }

  /**
   * `isFirst`: no earlier agent has counted the conditions since boot. Any later agent must not count them again,
   * since they would look new.
   */
  #count(bits: number, isFirst: boolean): PiHealth['throttled'] {
    return CONDITIONS.map((condition, bit) => {
      const now = (bits & (1 << bit)) !== 0;
      const happened = (bits & (1 << (bit + SINCE_BOOT_SHIFT))) !== 0;
      const known = this.#times.get(condition) ?? { now: false, happened: happened && !isFirst, times: 0 };
      // A condition that came and went between two looks has left its since-boot bit.
      const begins = (now && !known.now) || (happened && !known.happened);
      const times = known.times + Number(begins);
      this.#times.set(condition, { now, happened: happened || known.happened, times });
      return { condition, now, times };
    });
  }

  #read(path: string): Promise<string | null> {
    return readFile(join(this.#root, path), 'utf8').catch(() => null);
  }
}

interface Mount {
  readonly device: string;
  readonly path: string;
}

/** proc_mounts(5): device, mount point, …, with white space as octal escapes. */
function parseMounts(text: string): Mount[] {
  return text.split('\n').flatMap((line) => {
    const [device, path] = line.split(' ');
    if (device === undefined || path === undefined) return [];
    return [{ device, path: path.replace(/\\040/g, ' ') }];
  });
}

/**
 * The kind of device behind a path. A soldered eMMC has the same device name as an SD card, so it is called one
 * too.
 */
function mediumOf(path: string, mounts: readonly Mount[]): string {
  const within = mounts.filter((mount) => mount.path === '/' || `${path}/`.startsWith(`${mount.path}/`));
  // The longest mount point that holds the path. If two mounts share one, the later mount covers the earlier.
  const device = within.reduce((best, one) => (one.path.length >= best.path.length ? one : best), {
    device: '',
    path: '',
  }).device;
  if (device.startsWith('/dev/mmcblk')) return 'sd-card';
  if (device.startsWith('/dev/nvme')) return 'nvme';
  if (device.startsWith('/dev/sd')) return 'usb';
  return device.includes(':') ? 'network' : 'other';
}
