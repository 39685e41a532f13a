/** Keeps what a program such as `systemctl` has reported until a file shows that it may have changed. */

import { statSync } from 'node:fs';
import type { Clock } from '../../core/base/ports.ts';

/** systemd adds a link here whenever a unit starts, and removes it when the unit stops. */
export const SYSTEMD_RUNS = '/run/systemd/units';
/** systemd replaces the generators' folders in here at each reload. */
export const SYSTEMD_RELOADS = '/run/systemd';
/** The fallback for a change that leaves no trace in the files. */
export const CACHED_MS_MAX = 300_000;

/** Empty if the file is missing or hidden. A folder's stamp changes with its list of names. */
function stampOf(path: string): string {
  try {
    const stats = statSync(path, { throwIfNoEntry: false });
    return stats === undefined ? '' : `${stats.ino} ${stats.size} ${stats.ctimeMs}`;
  } catch {
    return '';
  }
}

export class StampedCache<T> {
  readonly #clock: Pick<Clock, 'now'>;
  readonly #isSteady: (value: T) => boolean;
  #kept: { readonly stamp: string; readonly untilMs: number; readonly value: T } | null = null;

  /** Only a value that `isSteady` is kept. */
  constructor(clock: Pick<Clock, 'now'>, isSteady: (value: T) => boolean) {
    this.#clock = clock;
    this.#isSteady = isSteady;
  }

  /** Calls `load` unless `paths` are unchanged. Without the first of them, changes would not show, so nothing is kept. */
  async read(paths: readonly string[], load: () => Promise<T>): Promise<T> {
    // The stamps come first, so that a change during `load` outdates its result.
    const stamps = paths.map(stampOf);
    const [stamp, nowMs] = [[...paths, ...stamps].join('\0'), this.#clock.now()];
    if (this.#kept?.stamp === stamp && nowMs < this.#kept.untilMs) return this.#kept.value;
    this.#kept = null;
    const value = await load();
    if (stamps[0] && this.#isSteady(value)) this.#kept = { stamp, untilMs: nowMs + CACHED_MS_MAX, value };
    return value;
  }
}
