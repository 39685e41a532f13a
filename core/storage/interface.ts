/**
 * The storage interface that the server depends on. disk-storage.ts implements it, on a real or a simulated
 * file system.
 *
 * Invariants:
 * - Writes become durable in the order of their numbers.
 * - A write is durable only after its fdatasync has returned.
 * - An entry replaces every entry at its index and above.
 * - No write is reported durable twice.
 * - A failed write or sync is fatal and never retried. The only exception is "no space".
 */

import type { ByteSource } from '../base/byte-streams.ts';
import { DamageError } from '../base/errors.ts';
import type { RecordPage, RecordRun } from '../base/record-page.ts';
import type { HardState, LogEntry } from '../raft/types.ts';
import type { FileEffect, LogInfo, Retention } from '../state-machine/commands.ts';

export type { EntryType, HardState, LogEntry } from '../raft/types.ts';

export { DamageError };

/** Resolves to null if the work meets damage. */
export function unlessDamaged<T>(work: Promise<T>): Promise<T | null> {
  return work.catch((error: unknown) => {
    if (error instanceof DamageError) return null;
    throw error;
  });
}

export interface Snapshot {
  /** The last entry that the snapshot includes, and its term. */
  readonly index: number;
  readonly term: number;
  /** The encoded membership and cluster identity, opaque to storage. */
  readonly configuration: Uint8Array;
  /** The encoded state of the state machine. */
  readonly machine: Uint8Array;
  /** The logs whose records belong to the snapshot. The records themselves are in the files. */
  readonly logs: readonly LogInfo[];
}

/** A snapshot to be saved. The encoded state may arrive later, because a large state is encoded incrementally. */
export type NewSnapshot = Omit<Snapshot, 'machine'> & {
  readonly machine: StateSource | Promise<StateSource>;
  /**
   * If `integrity.needsRewrite`: all entries after the snapshot, none of which may be committed. The storage then
   * replaces the whole WAL and the identity too.
   */
  readonly laterEntries?: readonly LogEntry[];
};

export type StateSource = ByteSource | Spool;

/** A temporary file that buffers a snapshot arriving from the leader. Operations take effect in call order. */
export interface Spool {
  readonly length: number;
  /** Resolves to false if the disk is full. */
  append(bytes: Uint8Array): Promise<boolean>;
  subarray(start: number, end: number): Promise<Uint8Array>;
  /** Removes the file. */
  clear(): Promise<void>;
}

/**
 * Data that startup has verified but not kept in memory: the snapshot's state, and the older part of a long WAL. Read
 * it before the first write.
 */
export interface Backlog {
  readonly stateBytes: number;
  readState(onData: (chunk: Uint8Array) => void): Promise<void>;
  /** Reads the entries between the snapshot and `Recovered.entries`, in order. All of them are committed. */
  readEntries(onData: (entries: readonly LogEntry[]) => Promise<void>): Promise<void>;
  /** The newest configuration among those entries. */
  readonly configuration: LogEntry | null;
}

/** The state recovered from the disk at startup, after torn tails were truncated. */
export interface Recovered {
  /** 32 random hexadecimal digits, created with the directory. */
  readonly storageId: string;
  /** True if the directory was empty and has just been set up. */
  readonly fresh: boolean;
  readonly hardState: HardState;
  readonly snapshot: Snapshot | null;
  /** All entries after the snapshot and the backlog, in order, without gaps. */
  readonly entries: readonly LogEntry[];
  /** Only if the storage was opened with `streams`. The snapshot's `machine` is then empty. */
  readonly backlog?: Backlog;
  /** True if the last shutdown was clean. */
  readonly sealed: boolean;
  /** The size of the torn tail that was truncated; usually 0. */
  readonly cutBytes: number;
}

/** Drops the state and the entries, which may take hundreds of megabytes. */
export function withoutContent(recovered: Recovered): Recovered {
  const { snapshot, backlog: _, ...rest } = recovered;
  return { ...rest, snapshot: snapshot && { ...snapshot, machine: new Uint8Array() }, entries: [] };
}

/** The state of a log's records in the files. `bytes` includes trimmed records. */
export type RecordsState = Omit<LogInfo, 'guard'>;

/** Each write's number is one higher than the last. 0 means "nothing yet". */
export type WriteNumber = number;

export interface Durable {
  readonly write: WriteNumber;
  /** The last entry of the durable log, and its term. */
  readonly index: number;
  readonly term: number;
}

/**
 * Free space:
 * - 'ok': the server may admit commands that grow the data.
 * - 'low': less than the reserve is left. The server admits only commands that free space or maintain locks and
 *   sessions.
 * - 'full': even the reserve is used up. Writes wait, and are retried when space is available.
 */
export type SpaceState = 'ok' | 'low' | 'full';

export interface DiskSpace {
  /**
   * How much the data may still grow without using the reserve. Counts the records that are not written yet, but not
   * queued log entries. Negative while the reserve is in use.
   */
  readonly bytes: number;
  /** The size of the reserve, without the part that is set aside for a snapshot. */
  readonly reserveBytes: number;
  /** Space is low, or a size passed to `requestSpace` does not fit. Callers should free whatever they can. */
  readonly isShort: boolean;
  /** Less than a tenth of the file system is free. */
  readonly isScarce: boolean;
  /** The size of the WAL's files. In addition to `logBytes` they hold headers, and entries that a snapshot covers. */
  readonly walBytes: number;
}

export interface StorageCounters {
  bytesWritten: number;
  writes: number;
  syncs: number;
  snapshots: number;
  /** How many times a write failed because the disk was full. */
  noSpace: number;
  /**
   * Counts of fdatasync durations. The upper bounds in milliseconds are 0.1, 0.3, 1, 3, 10, 30, 100, 300, 1000, 3000,
   * 10000 and Infinity.
   */
  syncBuckets: number[];
  syncMsMax: number;
  syncMsSum: number;
  /** The size of the machine's state in the newest snapshot. */
  snapshotBytes: number;
}

/** The retention limits, which determine the size of a log's segments. `keep` is cheap and never throws. */
export interface RetentionSource {
  keep(log: string): Retention;
}

/** The records [from, to) of a log whose oldest record is `start`. */
export interface DamagedRecords {
  readonly id: number;
  readonly name: string;
  readonly start: number;
  readonly from: number;
  readonly to: number;
  readonly isLost: boolean;
}

/** A request for the first records of [from, to) of a log. Those from `timedFrom` on have a time. */
export interface CopyRequest {
  readonly id: number;
  readonly from: number;
  readonly to: number;
  readonly timedFrom: number;
}

/** The first of the requested records, or the offset up to which there are no intact ones. */
export type Copy = RecordRun | { readonly lacksUntil: number };

export interface IntegrityReport {
  /** When the last check ended and the last repair was made, in milliseconds since 1970. */
  readonly checkedAtMs: number | null;
  readonly repairedAtMs: number | null;
  /** How many records and files have ever been repaired on this disk. */
  readonly repairCount: number;
  readonly isChecking: boolean;
  /** How many files of the WAL, the snapshot and the identity are damaged. */
  readonly damagedFileCount: number;
}

/** Finds and repairs damage on this disk. server/replica/repair.ts brings the copies from other servers. */
export interface Integrity {
  /** Begins a check, or resumes the one that a restart has interrupted. `onFound` is called whenever damage is met. */
  start(wallClock: () => number, onFound: () => void): void;
  /** Begins a check of all files, in place of one in progress. */
  check(): void;
  readonly report: IntegrityReport;
  readonly damage: readonly DamagedRecords[];
  /** True if the WAL, the snapshot or the identity is damaged. A snapshot with `laterEntries` repairs them. */
  readonly needsRewrite: boolean;
  /**
   * Repairs the first damaged records of the range if this server has a copy, in the page cache or in quarantined data.
   * Returns the offset at which to continue, or the request for the other servers.
   */
  repairLocally(
    id: number,
    range: { readonly from: number; readonly to: number },
  ): Promise<CopyRequest | number>;
  /** Verifies a copy of damaged records, and writes it over them. Resolves to false if it was not used. */
  install(id: number, run: RecordRun): Promise<boolean>;
  markLost(id: number, range: { readonly from: number; readonly to: number }): void;
  /**
   * Answers another server's request, or resolves to null if it is too early to say. With `isAbsent`, this server's own
   * log does not reach the records.
   */
  readCopy(request: CopyRequest): Promise<(Copy & { readonly isAbsent?: true }) | null>;
}

export interface Storage {
  readonly integrity: Integrity;
  readonly recovered: Recovered;
  /** Drops the references to the state and the entries in `recovered`, once the server has loaded them. */
  releaseRecovered(): void;
  readonly counters: StorageCounters;
  /**
   * Queues one write: a new hard state, new entries, or both. The entries replace whatever the log has at their indexes
   * and above. Writes that are queued during a sync share the next one (group commit). Returns the write's number.
   */
  write(change: { readonly hardState?: HardState; readonly entries?: readonly LogEntry[] }): WriteNumber;
  /** Sets the only listener. It is called once for each completed sync, with the highest write that the sync covers. */
  onDurable(listener: (durable: Durable) => void): void;
  /** Sets the only listener. It is called once if the disk fails permanently. The server then exits. */
  onFatal(listener: (error: Error) => void): void;
  /** Bytes that are queued or being written, and not yet durable. */
  readonly unpersistedBytes: number;
  /** How many applied records wait to be written to their files. */
  readonly unwrittenRecordCount: number;
  /** How long the current disk operation, which includes one sync, has been running, in milliseconds; 0 if none is. */
  readonly stalledMs: number;
  readonly space: SpaceState;
  readonly freeBytes: number;
  readonly room: DiskSpace;
  readonly spool: Spool;
  /** The next snapshot will have about this size. The reserve grows so that it fits on a full disk too. */
  expectSnapshot(bytes: number): void;
  /**
   * Tells the storage that an operation of this size was rejected for lack of space. `room.isShort` is then true until
   * that many bytes are free. Replaces the size of an earlier call.
   */
  requestSpace(bytes: number): void;
  /** The size of the log entries since the last snapshot, which determines when the next snapshot is due. */
  readonly logBytes: number;
  /** Bytes of deleted and trimmed records that stay on the disk until the next snapshot. */
  readonly replacedBytes: number;

  /** Must be called before any entry is applied. */
  setRetentionSource(source: RetentionSource): void;
  /**
   * Queues changes to the record files, which are written later, in order. Never blocks. `index` is the entry that
   * caused them. Shutdown does not wait for changes that were only replayed at startup.
   */
  applyFiles(effects: readonly FileEffect[], index?: number): void;
  /**
   * Reads records [from, to) of a log: at most `bytesMax` bytes of data, but at least one record if there is one.
   * Includes everything given to applyFiles before. If no records are in the range, the result is empty. The records
   * share their buffers only with each other, so the caller may `discard` them all after use.
   *
   * With `only`, which ascends from `from`, the result has only the records at those offsets.
   *
   * @throws DamagedRecordsError if the first record is damaged. A later one only ends the page.
   * @throws RangeError if no log has this id, or if `from` is below the log's first record
   */
  readRecords(
    id: number,
    range: {
      readonly from: number;
      readonly to: number;
      readonly bytesMax: number;
      readonly only?: readonly number[] | undefined;
    },
  ): Promise<RecordPage>;
  /** Reads only the times of records [from, to), which must exist and have one. Throws like `readRecords`. */
  readTimes(id: number, range: { readonly from: number; readonly to: number }): Promise<readonly number[]>;
  /** The time of a log's first retained record, or null if there is none. Reads the disk only after a trim or a restart. */
  firstTime(id: number): Promise<number | null>;
  /**
   * True if startup found so many logs that their files are repaired in the background, while the server serves
   * clients.
   */
  readonly isRepairDeferred: boolean;
  /** Resolves when everything given to applyFiles and stage so far is written to the files, synced or not. */
  filesWritten(): Promise<void>;
  /** The state of every log's records, including everything given to applyFiles and stage. */
  fileStates(): readonly RecordsState[];
  fileState(id: number): RecordsState | null;
  /**
   * Returns the total size and the running checksum (chain) of all records before offset `ordinal`. Rejects if the log
   * does not have that position.
   */
  recordsBefore(id: number, ordinal: number): Promise<{ readonly bytes: number; readonly chain: number }>;
  /**
   * Keeps records that are deleted or trimmed from now on readable by log id. The caller ends this by calling the
   * returned function once. On a full disk, trimmed records may be removed earlier.
   */
  holdRecords(): () => void;
  /**
   * Stores records that arrive with another server's snapshot, before the state machine has applied their entries.
   * 'begin' replaces any log of this id with an empty one that continues at `start`. 'record' appends the next record.
   * When a command is applied later, records that are already staged are skipped.
   */
  stage(
    effects: readonly (
      | {
          readonly type: 'begin';
          readonly id: number;
          readonly name: string;
          readonly start: number;
          readonly bytes: number;
          readonly chain: number;
        }
      | {
          readonly type: 'record';
          readonly id: number;
          readonly data: Uint8Array;
          readonly timeMs?: number | undefined;
        }
    )[],
  ): void;
  /**
   * Makes a snapshot durable: first the record files and indexes, then the snapshot. Only then is the WAL's start
   * advanced and are old segments removed. If the WAL does not reach the snapshot's index, or has another term there,
   * the snapshot replaces it.
   *
   * The caller saves one snapshot at a time. `logs` must match the effects given to applyFiles so far, so the caller
   * takes the snapshot and calls this in the same event loop turn. Resolves to false, without losing data, if there was
   * no space or the storage was closed meanwhile. A second snapshot at the same index is written only if it frees
   * records, or has `laterEntries`.
   */
  saveSnapshot(snapshot: NewSnapshot): Promise<boolean>;
  /** Flushes everything, seals the WAL to mark a clean shutdown, and closes the files. */
  close(): Promise<void>;
}
