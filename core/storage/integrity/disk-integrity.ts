/**
 * Finds the damage on this disk, repairs it from copies, gives copies to other servers, and remembers all that across
 * restarts. docs/internals/storage.md describes the whole mechanism.
 */

import { DamagedRecordsError } from '../../base/errors.ts';
import { PAGE_BYTES_MAX } from '../../base/limits.ts';
import type { Clock, Logger, Timer } from '../../base/ports.ts';
import type { RecordRun } from '../../base/record-page.ts';
import { type FileSource, type KnownBytes, uncachedFiles } from '../fs/damaged-files.ts';
import { asError, type FileSystem } from '../fs/file-system.ts';
import type {
  Copy,
  CopyRequest,
  DamagedRecords,
  DamageError,
  Integrity,
  IntegrityReport,
} from '../interface.ts';
import { type Log, locate } from '../records/log.ts';
import { type Ordinals, readRun } from '../records/runs.ts';
import type { RecordStore } from '../records/store.ts';
import { type Checks, NO_CHECKS, type Stretch, writeChecks } from './checks-file.ts';
import { Salvage } from './salvage.ts';
import { planCheck, Scrubber } from './scrubber.ts';

/**
 * A check records its progress at this uptime, and again whenever the uptime has doubled. So a server that is killed
 * again and again keeps half of its progress, and one that has run for long writes only at the end of a check.
 */
const FIRST_PROGRESS_MS = 10_000;
/** While a repair is in progress, and after a failed write, the checks file is written this rarely. */
const SAVE_EVERY_MS = 5_000;

/** The files that the server can rewrite from memory. Implemented by `DiskStorage`. */
export interface OwnFiles {
  ownFiles(): readonly KnownBytes[];
  /** Resolves when no snapshot is replacing files. */
  whenSaved(): Promise<unknown>;
}

export interface IntegrityOptions {
  readonly fileSystem: FileSystem;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly records: RecordStore;
  readonly storage: OwnFiles;
  readonly storageId: string;
  /** Null if the file was damaged. */
  readonly checks: Checks | null;
}

export class DiskIntegrity implements Integrity {
  readonly #options: IntegrityOptions;
  readonly #uncached: FileSource;
  readonly #scrubber: Scrubber;
  readonly #salvage: Salvage;
  readonly #startedAt: number;
  #damagedFiles: KnownBytes[] = [];
  #wallClock: (() => number) | null = null;
  #onFound: () => void = () => {};
  /** The contents of the checks file, and of the one that is due. */
  #saved: Checks;
  #checks: Checks;
  #progressDueAt: number;
  /** False while a check need not be recorded: the one that follows a start, if it ends soon. */
  #recordsCheck = false;
  #hasProgress = false;
  #savedAt = Number.NEGATIVE_INFINITY;
  #saving: Promise<void> | null = null;
  #saveTimer: Timer | null = null;
  #isClosed = false;

  constructor(options: IntegrityOptions) {
    const { fileSystem, clock, records, storage } = options;
    const { damage } = records;
    this.#options = options;
    this.#uncached = uncachedFiles(fileSystem);
    this.#salvage = new Salvage(fileSystem);
    this.#startedAt = clock.now();
    this.#progressDueAt = this.#startedAt + FIRST_PROGRESS_MS;
    this.#saved = this.#checks = options.checks ?? NO_CHECKS;
    damage.repairCount += this.#saved.repairCount + (options.checks === null ? 1 : 0);
    for (const [id, from, to] of this.#saved.damaged) {
      const log = records.log(id);
      // The replay of the WAL rewrites the records beyond the snapshot, which repairs them.
      const replayedFrom = Math.min(to, Math.max(from, log?.written.ordinal ?? 0));
      damage.repairCount += to - replayedFrom;
      if (log !== null && from < replayedFrom) damage.set(log, { from, to: replayedFrom }, 'damaged');
    }
    this.#scrubber = new Scrubber(records, this.#uncached, clock, {
      ownFiles: () => storage.ownFiles(),
      onMismatch: (file, error) => this.#onMismatch(file, error),
      onProgress: () => this.#onProgress(),
      onCompleted: () => this.#onCompleted(),
      onError: (error) => this.#warn('cannot check the disk', error),
    });
  }

  #warn(message: string, error: unknown): void {
    this.#options.logger.log('warn', message, { problem: asError(error).message });
  }

  start(wallClock: () => number, onFound: () => void): void {
    this.#wallClock = wallClock;
    this.#onFound = onFound;
    this.#options.records.damage.listener = {
      onFound,
      onChanged: () => this.#onChanged(),
      onSuspect: () => this.#scrubber.wake(),
    };
    const { unchecked } = this.#saved;
    this.#recordsCheck = unchecked !== null;
    this.#scrubber.begin(unchecked ?? this.#plan());
    this.#onChanged();
  }

  // --- checks --------------------------------------------------------------------------------------------------------

  /** The storage id is random, so each server begins elsewhere, and they do not all reach the same records last. */
  #plan(): Stretch[] {
    const { records, storageId } = this.#options;
    return planCheck(records.logs(), Number.parseInt(storageId.slice(0, 8), 16) / 2 ** 32);
  }

  check(): void {
    this.#recordsCheck = true;
    this.#scrubber.begin(this.#plan());
  }

  #onProgress(): void {
    const now = this.#options.clock.now();
    this.#hasProgress = true;
    if (now < this.#progressDueAt) return;
    this.#progressDueAt = now + (now - this.#startedAt);
    this.#saveProgress();
  }

  #saveProgress(): void {
    this.#recordsCheck = true;
    this.#checks = { ...this.#checks, unchecked: this.#scrubber.unchecked };
    this.#save();
  }

  #onCompleted(): void {
    this.#hasProgress = false;
    this.#checks = { ...this.#checks, checkedAtMs: this.#wallClock?.() ?? null, unchecked: null };
    if (this.#recordsCheck) this.#save();
  }

  async #onMismatch(file: KnownBytes, error: DamageError): Promise<void> {
    const { storage, logger } = this.#options;
    await storage.whenSaved();
    if (!storage.ownFiles().includes(file) || this.#damagedFiles.some(({ path }) => path === file.path))
      return;
    logger.log('error', `${error.message}; this server rewrites it from memory`);
    this.#damagedFiles.push(file);
    this.#onFound();
  }

  get needsRewrite(): boolean {
    return this.#damagedFiles.length > 0;
  }

  /** Called after a snapshot, which may have replaced damaged files. */
  reviewFiles(): void {
    if (!this.needsRewrite) return;
    const { storage, records, logger } = this.#options;
    const current = storage.ownFiles();
    const replaced = this.#damagedFiles.filter((file) => !current.includes(file));
    this.#damagedFiles = this.#damagedFiles.filter((file) => current.includes(file));
    for (const { path } of replaced) logger.log('warn', 'repaired a file', { path });
    records.damage.countRepairs(replaced.length);
  }

  get damage(): DamagedRecords[] {
    const { damage } = this.#options.records;
    return damage.logs.flatMap((log) =>
      damage.of(log).map((it) => ({ id: log.id, name: log.name, start: log.start, ...it })),
    );
  }

  get report(): IntegrityReport {
    const { checkedAtMs, repairedAtMs, repairCount } = this.#checks;
    const isChecking = this.#scrubber.isChecking || this.#options.records.damage.suspects.size > 0;
    return {
      checkedAtMs,
      repairedAtMs,
      repairCount,
      isChecking,
      damagedFileCount: this.#damagedFiles.length,
    };
  }

  // --- repairs -------------------------------------------------------------------------------------------------------

  /** Reads the first written records of the range. */
  async #read(log: Log, range: Ordinals, files: FileSource): Promise<RecordRun | DamagedRecordsError> {
    const { segment, ...part } = locate(log, range);
    const read = readRun(files, segment, { ...part, bytesMax: PAGE_BYTES_MAX });
    return this.#options.records.reads.track(read).catch((error: unknown) => {
      if (error instanceof DamagedRecordsError) return error;
      throw error;
    });
  }

  async repairLocally(id: number, range: Ordinals): Promise<CopyRequest | number> {
    const { records } = this.#options;
    const log = records.log(id);
    const next = log && records.damage.of(log).find(({ to }) => to > range.from);
    if (!log || !next || next.from >= range.to) return range.to;
    const [from, to] = [Math.max(range.from, next.from), Math.min(range.to, next.to)];
    const [stored, cached] = await Promise.all([
      this.#read(log, { from, to }, this.#uncached),
      this.#read(log, { from, to }, records.handles),
    ]);
    const endOf = (read: typeof stored) => (read instanceof Error ? read.to : from + read.count);
    const end = Math.min(endOf(stored), endOf(cached));
    const intact = [stored, cached].filter((read): read is RecordRun => !(read instanceof Error));
    if (intact.length === 2) {
      records.damage.set(log, { from, to: end }, 'intact');
      return end;
    }
    const request = { id, from, to: end, timedFrom: Math.min(log.timing.from, end) };
    const copy = intact[0] ?? (await this.#salvage.read(request, PAGE_BYTES_MAX));
    if ('lacksUntil' in copy) return { ...request, to: copy.lacksUntil };
    if (await this.install(id, copy)) return from + copy.count;
    // The disk is full, or the copy is of another history. Either way the records are not lost.
    return intact.length > 0 ? end : request;
  }

  async install(id: number, run: RecordRun): Promise<boolean> {
    const { records, logger } = this.#options;
    const log = records.log(id);
    const to = run.before.ordinal + run.count;
    if (log === null || !(await records.install(log, run))) return false;
    if (records.damage.at(log, to) === undefined)
      logger.log('warn', 'repaired records', { log: log.name, last: to - 1 });
    return true;
  }

  markLost(id: number, range: Ordinals): void {
    const { records, logger } = this.#options;
    const log = records.log(id);
    const known = log && records.damage.at(log, range.from);
    if (!log || !known || known.isLost) return;
    const [from, to] = [range.from, Math.min(range.to, known.to)];
    if (records.damage.at(log, from - 1)?.isLost !== true)
      logger.log('error', 'records are lost: no member has an intact copy', { log: log.name, from });
    records.damage.set(log, { from, to }, 'lost');
  }

  async readCopy(request: CopyRequest): Promise<(Copy & { readonly isAbsent?: true }) | null> {
    const { records } = this.#options;
    const { id, from } = request;
    const log = records.log(id);
    if (log === null || from >= log.end.ordinal)
      return { ...(await this.#salvage.read(request, PAGE_BYTES_MAX)), isAbsent: true };
    // The other server is about to trim these records too, or this one is about to write them.
    if (from < log.start || from >= log.written.ordinal) return null;
    const own = await this.#read(log, request, records.handles);
    if (!(own instanceof Error)) return own;
    records.damage.found(log, own);
    const salvaged = await this.#salvage.read({ ...request, to: own.to }, PAGE_BYTES_MAX);
    return 'lacksUntil' in salvaged && (await this.#awaitsPrevious(log, from)) ? null : salvaged;
  }

  /** A record cannot be verified without the index entry before it, so the repair of that one may bring it back. */
  async #awaitsPrevious(log: Log, ordinal: number): Promise<boolean> {
    const { damage, handles } = this.#options.records;
    if (log.isDeleted || ordinal <= log.start) return log.isDeleted || ordinal < log.start;
    const previous = await this.#read(log, { from: ordinal - 1, to: ordinal }, handles);
    if (!(previous instanceof Error)) return false;
    damage.found(log, previous);
    return damage.at(log, ordinal - 1)?.isLost !== true;
  }

  // --- the checks file -----------------------------------------------------------------------------------------------

  #onChanged(): void {
    const { damage } = this.#options.records;
    const { repairCount } = damage;
    if (repairCount !== this.#checks.repairCount)
      this.#checks = { ...this.#checks, repairCount, repairedAtMs: this.#wallClock?.() ?? null };
    this.#save(damage.logs.some((log) => damage.isUnderRepair(log)) ? SAVE_EVERY_MS : 0, true);
  }

  /** Writes the file no sooner than `intervalMs` after the last write. */
  #save(intervalMs = 0, isOnlyForDamage = false): void {
    const { clock } = this.#options;
    if (this.#isClosed || (isOnlyForDamage && this.#saving === null && !this.#hasUnsavedDamage())) return;
    this.#saveTimer?.cancel();
    this.#saveTimer = clock.after(Math.max(0, this.#savedAt + intervalMs - clock.now()), () => {
      this.#saveTimer = null;
      const saving = (this.#saving ?? Promise.resolve()).then(async () => {
        if (!(await this.#write())) this.#save(SAVE_EVERY_MS);
        if (this.#saving === saving) this.#saving = null;
      });
      this.#saving = saving;
    });
  }

  #damagedStretches(): Stretch[] {
    return this.damage.map(({ id, from, to }) => [id, from, to]);
  }

  #hasUnsavedDamage(): boolean {
    const { repairCount, damaged } = this.#saved;
    return repairCount !== this.#checks.repairCount || damaged.join() !== this.#damagedStretches().join();
  }

  async #write(): Promise<boolean> {
    const { fileSystem, clock } = this.#options;
    const checks = { ...this.#checks, damaged: this.#damagedStretches() };
    this.#savedAt = clock.now();
    if (JSON.stringify(checks) === JSON.stringify(this.#saved)) return true;
    try {
      await writeChecks(fileSystem, checks);
      this.#saved = checks;
      return true;
    } catch (error) {
      // The disk is full or read-only, which is reported elsewhere.
      this.#options.logger.log('debug', 'cannot record the check of the disk', {
        problem: asError(error).message,
      });
      return false;
    }
  }

  async close(): Promise<void> {
    await this.#scrubber.close();
    if (this.#hasProgress) this.#saveProgress();
    const isDue = this.#saveTimer !== null || (this.#wallClock !== null && this.#hasUnsavedDamage());
    this.#isClosed = true;
    this.#saveTimer?.cancel();
    await this.#saving;
    if (isDue) await this.#write();
  }
}
