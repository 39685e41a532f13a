/**
 * Decides when a snapshot is due. A snapshot rewrites the whole state, so it waits until the log has grown by the size
 * of that state. The exceptions are a small state, a log that would take too long to replay, and a full disk on which
 * the snapshot frees space.
 */

import { MESSAGE_BYTES_MAX, SNAPSHOT_AFTER_BYTES, SNAPSHOT_FREES_BYTES_MIN } from '../../../base/limits.ts';
import { FULL_DISK_SNAPSHOT_MS, NO_SPACE_RETRY_MS } from '../../../base/timeouts.ts';
import type { Machine } from '../../../state-machine/machine.ts';
import type { DiskSpace, Storage } from '../../../storage/interface.ts';
import type { RealTime } from '../../pause-aware-clock.ts';
import { diskCostBytes } from '../disk-admission.ts';

/** The limit on the work of a replay (state-machine/replay-cost.ts). docs/internals/benchmarks.md has its duration. */
export const REPLAY_COST_MAX = 1_500_000;
/** Writing a state up to this size costs less than a few fsyncs. */
const SMALL_STATE_BYTES = 262_144;
/** The estimated size of a session, grant, key or similar item. The largest take ITEM_BYTES_MAX. */
const ITEM_BYTES = 48;
const ITEM_BYTES_MAX = 512;
/** A state with this many items uses as much memory as a long Raft log. */
const LARGE_STATE_ITEMS = 200_000;
/** The Raft log must exceed the estimated state size by this factor, since the estimate may be too low. */
const ESTIMATE_MARGIN = 17 / 16;
/**
 * With less free space than this, the leader may refuse a large record, although the storage does not report low space
 * yet.
 */
const NEARLY_FULL_BYTES = diskCostBytes(MESSAGE_BYTES_MAX);

const isNearlyFull = ({ isShort, bytes }: DiskSpace): boolean => isShort || bytes < NEARLY_FULL_BYTES;

/** The inputs for estimating a state's size. */
export interface StateSize {
  readonly index: number;
  readonly items: number;
  readonly valueBytes: number;
}

export function stateSizeOf({ index, counts, kv }: Machine): StateSize {
  const { sessions, grants, waiters, logs, keys, cachedResults } = counts;
  const items = sessions + grants + waiters + logs + keys + cachedResults;
  return { index, items, valueBytes: kv.bytes + kv.changesBytes };
}

export interface SnapshotScheduleOptions {
  readonly storage: Pick<Storage, 'logBytes' | 'replacedBytes' | 'counters' | 'room'>;
  readonly clock: RealTime;
  /** With this many entries after the last snapshot, the Raft log is long enough for a new one. */
  readonly afterEntries: number;
  readonly stateSize: () => StateSize;
}

export class SnapshotSchedule {
  readonly #options: SnapshotScheduleOptions;
  /** The last state whose exact size is known. */
  #measured: StateSize & { readonly bytes: number } = { index: 0, items: 0, valueBytes: 0, bytes: 0 };
  #lastAttempt = { at: Number.NEGATIVE_INFINITY, isSaved: true, replacedBytes: 0 };

  constructor(options: SnapshotScheduleOptions) {
    this.#options = options;
  }

  /** The estimated size of the encoded state. */
  get stateBytes(): number {
    const { items, valueBytes } = this.#options.stateSize();
    const baseline = this.#measured;
    const itemBytes = baseline.bytes - baseline.valueBytes;
    const addedItems = items - baseline.items;
    return (
      valueBytes +
      Math.ceil(addedItems >= 0 ? itemBytes + addedItems * ITEM_BYTES : (itemBytes * items) / baseline.items)
    );
  }

  measured(stateSize: StateSize, bytes: number): void {
    this.#measured = { ...stateSize, bytes };
  }

  /**
   * Whether the state must be encoded to learn its size, because the estimate may be off by more than the reserved disk
   * space covers.
   */
  get needsMeasuring(): boolean {
    const { storage, stateSize, afterEntries } = this.#options;
    const { index, items } = stateSize();
    const baseline = this.#measured;
    const addedItemsMax = Math.max(64, baseline.items / 4, storage.room.reserveBytes / 4 / ITEM_BYTES_MAX);
    const isMeasurementStale = index - baseline.index >= afterEntries && this.stateBytes > SMALL_STATE_BYTES;
    return isMeasurementStale || items - baseline.items > addedItemsMax;
  }

  /**
   * Whether a Raft log with this many entries after the snapshot is too large to stay in memory together with the
   * state.
   */
  outgrowsMemory(entries: number): boolean {
    return (
      this.#isLong(entries) ||
      this.stateBytes > SNAPSHOT_AFTER_BYTES ||
      this.#measured.items > LARGE_STATE_ITEMS
    );
  }

  #isLong(entries: number): boolean {
    const { storage, afterEntries } = this.#options;
    return storage.logBytes >= SNAPSHOT_AFTER_BYTES || entries >= afterEntries;
  }

  /** `entries` and `replayCost` describe the Raft log after the last snapshot. */
  isDue(entries: number, replayCost = 0): boolean {
    const { storage, clock } = this.#options;
    const { logBytes, replacedBytes, room } = storage;
    const now = clock.now();
    const isFull = isNearlyFull(room);
    const hasMuchGarbage = replacedBytes >= SNAPSHOT_AFTER_BYTES;
    // Beside many items, garbage collections make a replay take about twice as long.
    const slowdown = this.#measured.items > LARGE_STATE_ITEMS ? 2 : 1;
    const isSlowToReplay = slowdown * replayCost >= REPLAY_COST_MAX;
    const isOverThreshold = hasMuchGarbage || isSlowToReplay || this.#isLong(entries);
    if ((!isFull && !isOverThreshold) || (entries <= 0 && replacedBytes === 0)) return false;
    const lastAttempt = this.#lastAttempt;
    const isLikelyToFail = !lastAttempt.isSaved && replacedBytes <= lastAttempt.replacedBytes;
    if (now - lastAttempt.at < (isLikelyToFail ? NO_SPACE_RETRY_MS : FULL_DISK_SNAPSHOT_MS)) return false;
    const { stateBytes } = this;
    if (isOverThreshold && (stateBytes <= SMALL_STATE_BYTES || logBytes >= stateBytes * ESTIMATE_MARGIN))
      return true;
    if (isSlowToReplay || (hasMuchGarbage && room.isScarce)) return true;
    // A full disk accepts no appends, so the Raft log would never reach its threshold. Take a snapshot if it frees
    // space.
    const freedBytes = replacedBytes + room.walBytes + storage.counters.snapshotBytes - stateBytes;
    const freedBytesMin = replacedBytes > 0 ? 1 : Math.min(SNAPSHOT_FREES_BYTES_MIN, room.reserveBytes / 8);
    return isFull && freedBytes >= freedBytesMin;
  }

  /** Records whether a snapshot was saved or failed for lack of space. */
  recordAttempt(isSaved: boolean): void {
    const { storage, clock } = this.#options;
    const { replacedBytes, room } = storage;
    const needsNoBackoff = isSaved && replacedBytes === 0 && !isNearlyFull(room);
    this.#lastAttempt = {
      at: needsNoBackoff ? Number.NEGATIVE_INFINITY : clock.now(),
      isSaved,
      replacedBytes,
    };
  }
}
