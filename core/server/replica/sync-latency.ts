/**
 * How long the disk's syncs take at present. The storage's own percentile covers so many syncs that a nearly idle
 * server would take hours to notice that its disk has become slow, or fast again.
 */

const SAMPLES_KEPT = 8;

export class SyncLatency {
  #syncs = 0;
  #syncMsSum = 0;
  #samplesMs: readonly number[] = [];

  /** Takes the mean latency of the syncs since the last call as one sample. */
  sample({ syncs, syncMsSum }: { readonly syncs: number; readonly syncMsSum: number }): void {
    if (syncs === this.#syncs) return;
    const meanMs = (syncMsSum - this.#syncMsSum) / (syncs - this.#syncs);
    this.#samplesMs = [meanMs, ...this.#samplesMs].slice(0, SAMPLES_KEPT);
    this.#syncs = syncs;
    this.#syncMsSum = syncMsSum;
  }

  /** The slowest recent sample. */
  get worstMs(): number {
    return Math.max(0, ...this.#samplesMs);
  }

  /** The faster of the last two samples, so that a single slow sync does not count. */
  get lastingMs(): number {
    return Math.min(this.#samplesMs[0] ?? 0, this.#samplesMs[1] ?? 0);
  }
}
