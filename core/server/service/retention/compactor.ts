/**
 * Compacts the history of key changes when a disk is full. The history holds overwritten and deleted values, and only
 * further writes would evict them, but a full disk refuses writes.
 *
 * The leader waits until the keys have not changed for a second, so a connected watcher misses nothing.
 */

import type { Timer } from '../../../base/ports.ts';
import { COMPACT_EVERY_MS } from '../../../base/timeouts.ts';
import type { PauseAwareTime } from '../../pause-aware-clock.ts';
import type { DiskAdmission } from '../../replica/disk-admission.ts';
import type { Proposer, ReplicatedState } from '../../replica/interface.ts';

/** Compacting a smaller history frees too little space to justify a Raft entry. */
const HISTORY_BYTES_MIN = 32_768;

export interface CompactorOptions {
  readonly replica: ReplicatedState;
  readonly proposer: Proposer;
  readonly clock: PauseAwareTime;
  readonly diskAdmission: Pick<DiskAdmission, 'isAnyLowOnSpace'>;
}

export class Compactor {
  readonly #options: CompactorOptions;
  #timer: Timer | null = null;

  constructor(options: CompactorOptions) {
    this.#options = options;
  }

  startServing(): void {
    const { replica, proposer, clock, diskAdmission } = this.#options;
    const { revision } = replica.machine.kv;
    this.#timer = clock.after(COMPACT_EVERY_MS, () => {
      const { kv } = replica.machine;
      const isDue = kv.revision === revision && kv.changesBytes >= HISTORY_BYTES_MIN;
      if (isDue && diskAdmission.isAnyLowOnSpace) proposer.propose({ type: 'compact' });
      this.startServing();
    });
  }

  stopServing(): void {
    this.#timer?.cancel();
  }
}
