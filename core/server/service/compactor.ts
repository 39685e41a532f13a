/**
 * Compacts the history of key changes when a disk is full. The history holds overwritten and deleted values, and only
 * further writes would push them out, which a full disk refuses.
 *
 * The leader waits until the keys have not changed for a second, so a connected watcher misses nothing.
 */

import type { Clock, Timer } from '../../base/ports.ts';
import type { Replicated } from '../replica/offer.ts';

const QUIET_MS = 1_000;
/** A smaller history is not worth an entry. */
const HISTORY_BYTES_MIN = 32_768;

export interface CompactorOptions extends Pick<Replicated, 'machine' | 'version' | 'propose'> {
  readonly clock: Clock;
  readonly isAnyDiskShort: () => boolean;
}

export class Compactor {
  readonly #options: CompactorOptions;
  #timer: Timer | null = null;

  constructor(options: CompactorOptions) {
    this.#options = options;
  }

  startServing(): void {
    const { machine, version, propose, clock, isAnyDiskShort } = this.#options;
    const { revision } = machine().kv;
    this.#timer = clock.after(QUIET_MS, () => {
      const { kv } = machine();
      const isDue = kv.revision === revision && kv.changesBytes >= HISTORY_BYTES_MIN;
      if (isDue && version() >= 5 && isAnyDiskShort()) propose({ type: 'compact' }, false);
      this.startServing();
    });
  }

  stopServing(): void {
    this.#timer?.cancel();
  }
}
