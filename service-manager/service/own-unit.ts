/** The systemd unit in which this process runs. */

import { existsSync, lstatSync, realpathSync, statSync } from 'node:fs';
import process from 'node:process';
import { CONFIG_FOLDER } from '../../host/installation/paths.ts';
import { readMounts } from '../../host/linux/mounts.ts';
import { readProcessStat } from '../../host/linux/process-stat.ts';
import { tryTool } from '../../host/process/system-tool.ts';
import { ENABLED_UNITS } from '../status/units.ts';
import { parseTimeSpan } from '../systemd/time-span.ts';

const SYSTEMCTL_TIMEOUT_MS = 5_000;
/** In hundredths of a second. A boot may wait two minutes for the network before it starts the unit. */
const BOOT_TICKS_MAX = 18_000;

/** What is mounted at `path`. That changes when someone renames or deletes the folder behind a bind mount. */
function readMountsAt(path: string | undefined): string {
  return readMounts()
    .flatMap(({ device, root, mountPoint }) => (mountPoint === path ? `${device} ${root}` : []))
    .join();
}

export class OwnUnit {
  readonly #name: string;
  readonly wasEnabled: boolean;
  readonly #folder: string | undefined;
  readonly #mounts: string;

  constructor(name: string, folder?: string) {
    this.#folder = folder && existsSync(folder) ? realpathSync(folder) : folder;
    this.#mounts = readMountsAt(this.#folder);
    this.#name = name;
    this.wasEnabled = this.#isEnabled();
  }

  /** `systemctl disable --now` removes the link before it stops the unit. */
  get isDisabled(): boolean {
    return this.wasEnabled && !this.#isEnabled();
  }

  /** It goes by the start of process 1, because a container has its host's uptime. */
  get hasJustBooted(): boolean {
    const [first = 0, own = Number.POSITIVE_INFINITY] = [1, process.pid].map(
      (pid) => readProcessStat(pid)?.startedAtTicks,
    );
    return own - first < BOOT_TICKS_MAX;
  }

  /** systemd mounts the folder into the unit's sandbox only at its start. */
  get hasStaleFolder(): boolean {
    return readMountsAt(this.#folder) !== this.#mounts;
  }

  /** When its .env file was written. The unit may not read that file, whose variables the command line does not show. */
  get settingsChangedAt(): number | null {
    try {
      return statSync(this.#name.replace(/^bramble-(\w+)@(.+)\.service$/, `${CONFIG_FOLDER}/$1/$2.env`))
        .mtimeMs;
    } catch {
      return null;
    }
  }

  /** Null if systemd does not respond. */
  async readStopTimeoutMs(): Promise<number | null> {
    const args = ['show', '--property=TimeoutStopUSec', '--value', '--', this.#name];
    const { stdout, problem } = await tryTool('systemctl', args, SYSTEMCTL_TIMEOUT_MS);
    return problem === null ? parseTimeSpan(stdout) : null;
  }

  #isEnabled(): boolean {
    try {
      return lstatSync(`/${ENABLED_UNITS}/${this.#name}`).isSymbolicLink();
    } catch {
      return false;
    }
  }
}
