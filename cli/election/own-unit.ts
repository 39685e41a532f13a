/** The systemd unit in which this process runs. */

import { lstatSync } from 'node:fs';
import { tryTool } from '../process/system-tool.ts';
import { ENABLED_UNITS } from '../services/units.ts';

const SYSTEMCTL_TIMEOUT_MS = 5_000;
const UNIT_MS: Readonly<Record<string, number>> = { us: 0.001, ms: 1, s: 1_000, min: 60_000, h: 3_600_000 };

/** Parses a time as `systemctl show` prints it, such as `1min 30s`. Days and longer count as no limit. */
export function parseTimeSpan(text: string): number | null {
  if (text.trim() === 'infinity') return Number.POSITIVE_INFINITY;
  const parts = [...text.matchAll(/([\d.]+)([a-z]+)/g)];
  const totalMs = parts.reduce(
    (sum, [, count, unit = '']) => sum + Number(count) * (UNIT_MS[unit] ?? Infinity),
    0,
  );
  return totalMs > 0 ? totalMs : null;
}

export class OwnUnit {
  readonly #name: string;
  readonly #wasEnabled: boolean;

  constructor(name: string) {
    this.#name = name;
    this.#wasEnabled = this.#isEnabled();
  }

  /** `systemctl disable --now` removes the link before it stops the unit. */
  get isDisabled(): boolean {
    return this.#wasEnabled && !this.#isEnabled();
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
