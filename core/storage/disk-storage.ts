/**
 * The storage of one server, in one data directory:
 *
 *   identity    the storage id, created with the directory
 *   lock        identifies the process that has the directory open (directory/directory-lock.ts)
 *   locked      the file that the kernel keeps locked for that process
 *   checks      what the checks of this disk have found (integrity/checks-file.ts)
 *   reserve     space reserved for a full disk (space.ts)
 *   wal/        the write-ahead log, or WAL (wal/format.ts)
 *   snapshots/  the newest snapshot (snapshot-file.ts)
 *   store/      the logs' segments and their indexes, by log id (records/format.ts)
 *   files/      the logs' records by name, for users (records/links.ts, records/file-names.ts)
 *
 * Opening a directory first reads and verifies everything but the records. Until that succeeds, it writes only the lock and, in a new
 * directory, the initial files.
 */

import { assert } from '../base/assert.ts';
import { FILE_BUFFER_BYTES_MAX, LOGS_CHECKED_AT_OPEN_MAX, SEGMENT_BYTES } from '../base/limits.ts';
import type { Clock, Entropy, Logger } from '../base/ports.ts';
import type { RecordPage } from '../base/record-page.ts';
import type { HardState, LogEntry } from '../raft/types.ts';
import type { FileEffect } from '../state-machine/commands.ts';
import { readContents } from './directory/contents.ts';
import { type DirectoryLock, lockDirectory } from './directory/directory-lock.ts';
import { identityFile, openIdentity, writeIdentity } from './directory/identity.ts';
import { assertNoForeignFiles } from './directory/ownership.ts';
import { quarantine } from './directory/quarantine.ts';
import { isFailedRead, type KnownBytes } from './fs/damaged-files.ts';
import { asError, type FileSystem, isNoSpace, rootedFileSystem } from './fs/file-system.ts';
import type { HandleCache } from './fs/handle-cache.ts';
import { type Checks, readChecks } from './integrity/checks-file.ts';
import { DiskIntegrity, type OwnFiles } from './integrity/disk-integrity.ts';
import type {
  DiskSpace,
  Durable,
  NewSnapshot,
  RecordsState,
  Recovered,
  RetentionSource,
  SpaceState,
  StateSource,
  Storage,
  StorageCounters,
  WriteNumber,
} from './interface.ts';
import { DamageError, withoutContent } from './interface.ts';
import { fileNames } from './records/file-names.ts';
import { FILES_DIRECTORY, STORE_DIRECTORY } from './records/format.ts';
import { RecordStore } from './records/store.ts';
import {
  type ManifestFiles,
  removeSnapshot,
  SNAPSHOT_DIRECTORY,
  type StoredSnapshot,
  writeSnapshot,
} from './snapshot-file.ts';
import { ClosingError, Space } from './space.ts';
import { SpoolFile } from './spool.ts';
import { segmentName, WAL_DIRECTORY } from './wal/format.ts';
import type { RecoveredLog } from './wal/recovery.ts';
import { repairWal } from './wal/repair.ts';
import { SYNC_BUCKETS_MS } from './wal/segments.ts';
import { Wal } from './wal/wal.ts';

export interface StorageOptions {
  readonly directory: string;
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly logger: Logger;
  /** The size at which the WAL rolls over to a new segment. */
  readonly segmentBytes?: number;
  /** The size of the reserve file. Space counts as low when less than this is free. */
  readonly reserveBytes?: number;
  readonly fileSystem: FileSystem;
  /** With more logs than this, the effects of a crash on their files are undone in the background. */
  readonly logsCheckedMax?: number;
  /** True if other servers have replicas. A corrupt WAL, snapshot or identity then has all data quarantined. */
  readonly setsDamageAside?: boolean;
  /** True if the caller reads `recovered.backlog`. A large state and a long log then stay on the disk until it does. */
  readonly streams?: boolean;
}

class DiskStorage implements Storage, OwnFiles {
  readonly integrity: DiskIntegrity;
  recovered: Recovered;
  readonly isRepairDeferred: boolean;
  readonly spool: SpoolFile;
  readonly counters: StorageCounters;
  readonly #fileSystem: FileSystem;
  readonly #space: Space;
  readonly #wal: Wal;
  readonly #records: RecordStore;
  readonly #handles: HandleCache;
  readonly #lock: DirectoryLock;
  #snapshotIndex: number;
  #snapshotFile: readonly KnownBytes[];
  #identityFile: KnownBytes;
  /** The index of the last entry recovered at startup. */
  readonly #recoveredIndex: number;
  #saving: Promise<boolean> | null = null;
  #closing: Promise<void> | null = null;
  #durableListener: (durable: Durable) => void = () => {};
  #fatalListener: ((error: Error) => void) | null = null;
  #fatalError: Error | null = null;

  constructor(parts: RecoveredParts) {
    const { options, fileSystem, counters, space, handles, recovered } = parts;
    const { clock, entropy } = options;
    this.recovered = recovered;
    this.counters = counters;
    this.#fileSystem = fileSystem;
    this.#space = space;
    this.spool = new SpoolFile(fileSystem);
    this.#handles = handles;
    this.#lock = parts.lock;
    const { index, term, machine } = recovered.snapshot ?? { index: 0, term: 0, machine: [] };
    this.#snapshotIndex = index;
    this.#recoveredIndex = recovered.entries.at(-1)?.index ?? index;
    counters.snapshotBytes = recovered.backlog?.stateBytes ?? machine.length;
    const onFatal = (error: unknown) => this.#fail(error);
    space.onError(onFatal);
    this.#wal = new Wal({
      fileSystem,
      clock,
      entropy,
      space,
      counters,
      log: parts.log,
      onFatal,
      snapshot: { index, term },
      segmentBytes: options.segmentBytes ?? SEGMENT_BYTES,
      onDurable: (durable) => this.#durableListener(durable),
    });
    this.#records = parts.records;
    this.#records.start(onFatal);
    this.isRepairDeferred = parts.records.isRepairDeferred;
    const { storageId } = recovered;
    this.#snapshotFile = parts.snapshotFile;
    this.#identityFile = identityFile(storageId);
    this.integrity = new DiskIntegrity({ ...parts, clock, logger: options.logger, storageId, storage: this });
  }

  ownFiles(): readonly KnownBytes[] {
    return [this.#identityFile, ...this.#snapshotFile, ...this.#wal.files];
  }

  whenSaved(): Promise<unknown> {
    return Promise.allSettled([this.#saving]);
  }

  releaseRecovered(): void {
    this.recovered = withoutContent(this.recovered);
  }

  #fail(error: unknown): void {
    if (this.#fatalError !== null) return;
    this.#fatalError = asError(error);
    this.#wal.stop();
    this.#fatalListener?.(this.#fatalError);
  }

  write(change: { readonly hardState?: HardState; readonly entries?: readonly LogEntry[] }): WriteNumber {
    assert(this.#closing === null, 'a write after close');
    return this.#wal.write(change);
  }

  onDurable(listener: (durable: Durable) => void): void {
    this.#durableListener = listener;
  }

  onFatal(listener: (error: Error) => void): void {
    this.#fatalListener = listener;
    if (this.#fatalError !== null) listener(this.#fatalError);
  }

  get unpersistedBytes(): number {
    return (
      this.#wal.unpersistedBytes + Math.max(0, this.#records.bufferedMemoryBytes - FILE_BUFFER_BYTES_MAX)
    );
  }

  get unwrittenRecordCount(): number {
    return this.#records.bufferedCount;
  }

  get stalledMs(): number {
    return this.#wal.stalledMs;
  }

  get space(): SpaceState {
    return this.#space.state;
  }

  get freeBytes(): number {
    return this.#space.freeBytes;
  }

  get room(): DiskSpace {
    return this.#space.room(this.#records.bufferedBytes, this.#wal.fileBytes);
  }

  expectSnapshot(bytes: number): void {
    this.#space.expectSnapshot(bytes);
  }

  requestSpace(bytes: number): void {
    this.#space.requestSpace(bytes);
  }

  get logBytes(): number {
    return this.#wal.logBytes;
  }

  get replacedBytes(): number {
    return this.#records.replacedBytes;
  }

  setRetentionSource(source: RetentionSource): void {
    this.#records.setRetentionSource(source);
  }

  applyFiles(effects: readonly FileEffect[], index = Number.POSITIVE_INFINITY): void {
    assert(this.#closing === null, 'records applied after close');
    this.#records.apply(effects, { isNewEntry: index > this.#recoveredIndex });
  }

  readRecords(id: number, range: Parameters<Storage['readRecords']>[1]): Promise<RecordPage> {
    return this.#records.read(id, range);
  }

  readTimes(id: number, range: { readonly from: number; readonly to: number }): Promise<readonly number[]> {
    return this.#records.readTimes(id, range);
  }

  firstTime(id: number): Promise<number | null> {
    return this.#records.firstTime(id);
  }

  filesWritten(): Promise<void> {
    return this.#records.idle();
  }

  fileStates(): readonly RecordsState[] {
    return this.#records.states();
  }

  fileState(id: number): RecordsState | null {
    return this.#records.state(id);
  }

  recordsBefore(id: number, ordinal: number): Promise<{ readonly bytes: number; readonly chain: number }> {
    return this.#records.before(id, ordinal);
  }

  holdRecords(): () => void {
    return this.#records.hold();
  }

  stage(effects: Parameters<Storage['stage']>[0]): void {
    assert(this.#closing === null, 'records staged after close');
    this.#records.stage(effects);
  }

  async saveSnapshot(snapshot: NewSnapshot): Promise<boolean> {
    assert(this.#saving === null, 'two snapshots at once');
    assert(this.#closing === null, 'a snapshot after close');
    assert(
      snapshot.index >= this.#snapshotIndex,
      () => `snapshot ${snapshot.index} is older than the current one`,
    );
    const replacesNothing = this.replacedBytes === 0 && snapshot.laterEntries === undefined;
    if (snapshot.index === this.#snapshotIndex && replacesNothing) return true;
    const saving = this.#save(snapshot).finally(() =>
      this.#space.unclaim().then(() => this.#space.reclaim()),
    );
    const work = saving.catch((error) => {
      // The storage was closed while the snapshot waited for free space. The previous snapshot stays valid.
      if (error instanceof ClosingError) return false;
      this.#fail(error);
      throw error;
    });
    this.#saving = work;
    try {
      return await work;
    } finally {
      this.#saving = null;
    }
  }

  /**
   * The order of steps makes this crash-safe: sync the record files, write the snapshot, advance the start of the WAL,
   * remove old segments, remove obsolete record files.
   */
  async #save(snapshot: NewSnapshot): Promise<boolean> {
    const position = { index: snapshot.index, term: snapshot.term };
    const isInWal = this.#wal.termAt(snapshot.index) === snapshot.term;
    const filesSynced = this.#records.sync(snapshot.logs, { waitsForSpace: !isInWal });
    let settle: (outcome: Promise<void>) => void = () => {};
    const durable = new Promise<void>((resolve) => {
      settle = resolve;
    });
    // If the WAL does not contain the snapshot's last entry, it restarts after the snapshot. New entries wait until the
    // snapshot is durable.
    const restarted = isInWal ? null : this.#wal.restartAfter(position, durable);
    // These two promises reject only after `work` has, and the caller gets the error of `work`.
    durable.catch(() => {});
    restarted?.catch(() => {});
    const work = this.#makeDurable(snapshot, { filesSynced, waitsForSpace: !isInWal });
    settle(work.then(() => {}));
    const isDurable = await work;
    if (!isDurable) {
      this.#records.abandon();
      return false;
    }
    if (restarted === null) this.#wal.forget(position);
    else await restarted;
    const previousIndex = this.#snapshotIndex;
    this.#snapshotIndex = snapshot.index;
    await this.#wal.removeCovered(snapshot.index);
    if (previousIndex > 0 && previousIndex !== snapshot.index)
      await removeSnapshot(this.#fileSystem, previousIndex);
    await this.#records.retire();
    if (snapshot.laterEntries !== undefined) await this.#rewriteIdentity();
    this.integrity.reviewFiles();
    this.counters.snapshots += 1;
    this.counters.snapshotBytes = (await snapshot.machine).length;
    return true;
  }

  async #rewriteIdentity(): Promise<void> {
    const { storageId } = this.recovered;
    try {
      await writeIdentity(this.#fileSystem, storageId);
      this.#identityFile = identityFile(storageId);
    } catch (error) {
      if (!isNoSpace(error)) throw error;
    }
  }

  async #makeDurable(
    snapshot: NewSnapshot,
    options: { readonly filesSynced: Promise<ManifestFiles | null>; readonly waitsForSpace: boolean },
  ): Promise<boolean> {
    // Once the WAL has rolled over to a new segment, every write before the snapshot is durable.
    if (!options.waitsForSpace && !(await this.#wal.rotate(snapshot.laterEntries))) {
      await options.filesSynced;
      return false;
    }
    const files = await options.filesSynced;
    if (files === null) {
      if (!options.waitsForSpace) return false;
      this.#assertOpen();
      throw new Error('cannot save the snapshot from another server: the disk has failed');
    }
    const machine = await snapshot.machine;
    for (;;) {
      const fits = await this.#space.claim(machine.length);
      if (
        fits &&
        (await this.#tryWriting({
          snapshot: { ...snapshot, machine },
          segment: this.#wal.segment,
          ...files,
        }))
      )
        return true;
      this.counters.noSpace += 1;
      // The reserve is for writes that must succeed. Release none for a snapshot that would not fit even with all of
      // it.
      if (fits && (await this.#space.makeRoom(machine.length))) continue;
      if (!options.waitsForSpace) return false;
      await this.#space.waitForRoom(machine.length);
    }
  }

  /** Returns false if the disk was full. */
  async #tryWriting(stored: StoredSnapshot<StateSource>): Promise<boolean> {
    try {
      const { storageId } = this.recovered;
      const onStep = () => this.#assertOpen();
      this.#snapshotFile = await writeSnapshot(this.#fileSystem, stored, { storageId, onStep });
      return true;
    } catch (error) {
      if (isNoSpace(error)) return false;
      throw error;
    }
  }

  #assertOpen(): void {
    if (this.#closing !== null) throw new ClosingError('the storage is being closed');
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    // Operations that wait for free space now fail. Their data was never reported durable.
    await this.#space.close();
    this.#records.closing();
    await Promise.allSettled([this.#saving]);
    await this.integrity.close();
    await this.spool.clear().catch(() => {});
    await this.#records.close();
    try {
      await this.#wal.close({ seal: this.#fatalError === null });
      if (this.#fatalError === null) await this.#space.reclaim();
    } catch (error) {
      this.#fail(error);
    }
    await this.#handles.close();
    await this.#lock.release();
  }
}

/**
 * Opens or creates a server's data directory, and recovers its contents.
 *
 * @throws DamageError if the WAL, the snapshot or the identity is damaged; it names the file and the offset
 * @throws DirectoryInUseError if another process has the directory open
 * @throws ForeignFilesError if the directory holds files that are not a server's
 */
export async function openStorage(options: StorageOptions): Promise<Storage> {
  const { directory, logger } = options;
  const counters: StorageCounters = {
    bytesWritten: 0,
    writes: 0,
    syncs: 0,
    snapshots: 0,
    noSpace: 0,
    syncBuckets: SYNC_BUCKETS_MS.map(() => 0),
    syncMsMax: 0,
    syncMsSum: 0,
    snapshotBytes: 0,
  };
  const fileSystem = rootedFileSystem(options.fileSystem, directory, (bytes) => {
    counters.bytesWritten += bytes;
  });
  await assertNoForeignFiles(fileSystem, directory);
  await fileSystem.makeDirectory('.');
  const lock = await lockDirectory({ fileSystem, directory, logger });
  const context = { fileSystem, counters, lock };
  try {
    try {
      return await recover(options, context, 0);
    } catch (error) {
      if (!(error instanceof DamageError || isFailedRead(error)) || options.setsDamageAside !== true)
        throw error;
      const folder = await quarantine(fileSystem);
      if (folder === null) throw error;
      logger.log('error', `${error.message}: this server starts empty and catches up from its peers`, {
        movedTo: `${directory}/${folder}`,
      });
      return await recover(options, context, 1);
    }
  } catch (error) {
    await lock.release();
    throw error;
  }
}

interface OpenContext {
  readonly fileSystem: FileSystem;
  readonly counters: StorageCounters;
  readonly lock: DirectoryLock;
}

interface RecoveredParts extends OpenContext {
  readonly options: StorageOptions;
  readonly space: Space;
  readonly handles: HandleCache;
  readonly recovered: Recovered;
  readonly log: RecoveredLog;
  readonly records: RecordStore;
  readonly snapshotFile: readonly KnownBytes[];
  readonly checks: Checks | null;
}

/** `repairCount` is 1 after a quarantine, which shows a failing disk like any other repair. */
async function recover(options: StorageOptions, context: OpenContext, repairCount: number): Promise<Storage> {
  const { clock, entropy, logger } = options;
  const { fileSystem } = context;
  for (const name of [WAL_DIRECTORY, SNAPSHOT_DIRECTORY, STORE_DIRECTORY, FILES_DIRECTORY]) {
    if ((await fileSystem.status(name)) === null) await fileSystem.makeDirectory(name);
  }
  const { storageId, fresh } = await openIdentity(fileSystem, entropy);
  const logsMax = options.logsCheckedMax ?? LOGS_CHECKED_AT_OPEN_MAX;
  const { streams = false } = options;
  const contents = await readContents(fileSystem, { storageId, logger, logsMax, streams });
  const { snapshot, snapshotFile, log, handles, leftovers } = contents;
  // Verification has passed. Only the steps below modify the directory.
  await repairWal(fileSystem, log);
  for (const path of leftovers) await fileSystem.remove(path);
  const fileName = await fileNames(fileSystem);
  const writtenBytes = (): number => context.counters.bytesWritten;
  const space = new Space({ fileSystem, clock, entropy, logger, writtenBytes });
  const { segmentBytes = SEGMENT_BYTES } = options;
  const parts = { ...context, clock, logger, fileName, handles, space };
  const records = await RecordStore.open({ ...parts, segmentBytes }, contents.records);
  records.damage.countRepairs(repairCount);
  const checks = await readChecks(fileSystem);
  await space.open({ reserveBytes: options.reserveBytes ?? null });
  if (log.cutBytes > 0) {
    logger.log('warn', 'truncated a torn write at the end of the WAL', {
      segment: segmentName(log.header.number),
      bytes: log.cutBytes,
    });
  }
  const recovered: Recovered = {
    storageId,
    fresh,
    hardState: log.hardState,
    snapshot,
    entries: log.entries,
    ...(contents.backlog && { backlog: contents.backlog }),
    sealed: log.sealed,
    cutBytes: log.cutBytes,
  };
  return new DiskStorage({
    ...context,
    options,
    space,
    handles,
    recovered,
    log,
    records,
    snapshotFile,
    checks,
  });
}
