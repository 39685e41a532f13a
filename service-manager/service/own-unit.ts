/** The systemd unit in which this process runs. */

import { lstatSync } from 'node:fs';
import { tryTool } from '../../host/process/system-tool.ts';
import { ENABLED_UNITS } from '../status/units.ts';
import { parseTimeSpan } from '../systemd/time-span.ts';

const SYSTEMCTL_TIMEOUT_MS = 5_000;

export class OwnUnit {
  readonly #name: string;
  readonly wasEnabled: boolean;

  constructor(name: string) {
    this.#name = name;
    this.wasEnabled = this.#isEnabled();
  }

  /** `systemctl disable --now` removes the link before it stops the unit. */
  get isDisabled(): boolean {
    return this.wasEnabled && !this.#isEnabled();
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
