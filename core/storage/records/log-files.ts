/**
 * Tracks the files in store/ and their links in files/, and removes unreferenced ones. Only the worker (worker.ts)
 * calls it.
 *
 * Invariants:
 * - A segment is removed only when no log, read, durable manifest or in-flight manifest needs it.
 * - A data file's link in files/ is removed durably before the file is. Otherwise the link would be indistinguishable
 *   from an operator's own file.
 * - No leftover of an earlier process survives the sync for a manifest: recovery might mistake it for a segment.
 */

import { CONCURRENT_FILE_OPERATIONS_MAX, CONCURRENT_LOG_WRITES_MAX } from '../../base/limits.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import { forEachConcurrently } from '../fs/concurrency.ts';
import { isMissing, isNoSpace, withFile } from '../fs/file-system.ts';
import type { StorageCounters } from '../interface.ts';
import type { Space } from '../space.ts';
import type { Damage } from './damage.ts';
import type { FileNames } from './file-names.ts';
import {
  createSegment,
  dataPath,
  FILES_DIRECTORY,
  type Files,
  indexPath,
  newSegment,
  type Position,
  removeFile,
  type Segment,
  STORE_DIRECTORY,
  syncSegment,
} from './format.ts';
import type { Layout } from './layout.ts';
import { createLink, type IsDataFile, namedFiles, reconcileLinks, removeLink, replaceLink } from './links.ts';
import { type Log, lastSegment, neededFrom, type Reads, segmentAt } from './log.ts';
import type { RecoveredRecords } from './recovery.ts';

/** The dependencies that the components of the record store share. */
export interface RecordParts extends Files {
  readonly clock: Clock;
  readonly fileName: FileNames;
  readonly space: Space;
  readonly counters: StorageCounters;
  readonly logger: Logger;
  readonly layout: Layout;
  readonly reads: Reads;
  readonly damage: Damage;
}

/** The segments that a snapshot's manifest needs, each with the start offset that the manifest records for its log. */
type Pins = Map<Segment, number>;

export class LogFiles {
  readonly #parts: RecordParts;
  /** The logs that were created, trimmed or deleted, or whose segments changed, since the worker's last round. */
  readonly changed = new Set<Log>();
  /** While a snapshot is being received, several logs may have one name. The newest gets the name in files/. */
  readonly #logsByName = new Map<string, Set<Log>>();
  /** The data file that this process has linked each name to. */
  readonly #linkedPaths = new Map<string, string>();
  /** The segments that the links pointed to when files/ was last synced. */
  #durablyLinked = new Set<Segment>();
  #areDirectoriesSynced = false;
  #durablePins: Pins = new Map();
  #inFlightPins: Pins = new Map();
  /**
   * Segments that no log uses any more, each with its log's name. `#retired` are candidates for removal; `#pinned` must
   * stay because a manifest needs them.
   */
  readonly #retired = new Map<Segment, string>();
  readonly #pinned = new Map<Segment, string>();
  /** Bytes of deleted and trimmed segments that the next snapshot frees. */
  replacedBytes = 0;
  /** The paths of the files found in store/ at startup, and the subset that no segment uses. */
  readonly #pathsAtStartup: readonly string[];
  readonly #leftovers: Set<string>;
  #pathsByIdentity: Promise<ReadonlyMap<string, string>> | null = null;
  #generation: number;

  constructor(parts: RecordParts, { logs, found, leftovers, generationMax }: RecoveredRecords) {
    this.#parts = parts;
    this.#pathsAtStartup = found;
    this.#generation = generationMax;
    this.#leftovers = new Set(leftovers);
    for (const log of logs) {
      this.add(log);
      this.#durablyLinked.add(lastSegment(log));
      for (const segment of log.segments) this.#durablePins.set(segment, log.start);
    }
  }

  add(log: Log): void {
    this.#logsByName.set(log.name, (this.#logsByName.get(log.name) ?? new Set<Log>()).add(log));
  }

  /** Unregisters a deleted log. Returns the log that now has its name; if there is none, removes the link. */
  async delete(log: Log): Promise<Log | null> {
    const { fileSystem, fileName, logger } = this.#parts;
    this.#logsByName.get(log.name)?.delete(log);
    const successor = this.#owner(log.name);
    if (successor !== null) return successor;
    this.#logsByName.delete(log.name);
    const name = fileName(log.name);
    await removeLink(fileSystem, { name, isDataFile: this.#isDataFile, logger });
    this.#linkedPaths.delete(name);
    this.#areDirectoriesSynced = false;
    return null;
  }

  #owner(name: string): Log | null {
    let newest: Log | null = null;
    for (const log of this.#logsByName.get(name) ?? []) if (log.id >= (newest?.id ?? 0)) newest = log;
    return newest;
  }

  /** Returns a new generation number, higher than that of any existing file. */
  nextGeneration(): number {
    this.#generation += 1;
    return this.#generation;
  }

  /** The first segment of a new generation. As the log's last segment, it replaces all the others. */
  replacementFrom({ id, timing }: Log, base: Position): Segment {
    return newSegment({ id, generation: this.nextGeneration(), first: 0 }, timing, base);
  }

  /** Adds a segment whose files are complete to the log. */
  async insert(log: Log, at: number, segment: Segment): Promise<void> {
    log.segments = log.segments.toSpliced(at, 0, segment);
    this.changed.add(log);
    await this.link(log).catch((error) => {
      // On a full disk, RecordWriter creates the link later.
      if (!isNoSpace(error) && !isMissing(error)) throw error;
    });
  }

  /** Prepares the creation of a segment's files. Leftover files with the same names are adopted instead of removed. */
  claim(segment: Segment): void {
    if (this.#leftovers.delete(dataPath(segment))) segment.isInherited = true;
    this.#leftovers.delete(indexPath(segment));
    this.#areDirectoriesSynced = false;
  }

  async create(segment: Segment): Promise<void> {
    this.claim(segment);
    await createSegment(this.#parts.handles, segment);
  }

  /** Creates those files of an existing segment that are missing. Returns true if there were any. */
  async recreateMissing(log: Log, segment: Segment): Promise<boolean> {
    const { fileSystem, fileName, handles } = this.#parts;
    const name = fileName(log.name);
    let isChanged = false;
    for (const path of [dataPath(segment), indexPath(segment)]) {
      if ((await fileSystem.status(path)) !== null) continue;
      // The file's second name may have survived, with all its records.
      const isLinked = path === dataPath(lastSegment(log)) && this.#owner(log.name) === log;
      const link = isLinked ? await fileSystem.status(`${FILES_DIRECTORY}/${name}`) : null;
      const hasSurvived = link?.type === 'file' && !(await this.#isDataFile(link.identity, name));
      if (hasSurvived) await fileSystem.link(`${FILES_DIRECTORY}/${name}`, path);
      else await withFile(fileSystem, path, 'create', async () => {});
      handles.forget(path);
      if (!hasSurvived && this.#linkedPaths.get(name) === path) this.#linkedPaths.delete(name);
      segment.isInherited ||= hasSurvived;
      isChanged = true;
    }
    if (!isChanged) return false;
    this.changed.add(log);
    await fileSystem.syncDirectory(STORE_DIRECTORY);
    return true;
  }

  /** Links the log's name to its last segment, unless a newer log has the name. */
  async link(log: Log): Promise<void> {
    const { fileSystem, fileName, logger } = this.#parts;
    const [name, path] = [fileName(log.name), dataPath(lastSegment(log))];
    if (this.#linkedPaths.get(name) === path || this.#owner(log.name) !== log) return;
    const isNew = log.staged === null && !this.#linkedPaths.has(name);
    if (!isNew || !(await createLink(fileSystem, { name, path }))) {
      await replaceLink(fileSystem, { name, path, isDataFile: this.#isDataFile, logger });
    }
    this.#linkedPaths.set(name, path);
    this.#areDirectoriesSynced = false;
  }

  /** Whether the file of this identity, found under `name` in files/, is a data file and not an operator's own. */
  readonly #isDataFile: IsDataFile = async (identity, name) => {
    const hasIdentity = async (path: string | undefined): Promise<boolean> =>
      path !== undefined && (await this.#parts.fileSystem.status(path))?.identity === identity;
    if (await hasIdentity(this.#linkedPaths.get(name))) return true;
    this.#pathsByIdentity ??= this.#readIdentities();
    // The file may have been removed since, and its inode reused.
    return hasIdentity((await this.#pathsByIdentity).get(identity));
  };

  async #readIdentities(): Promise<ReadonlyMap<string, string>> {
    const paths = new Map<string, string>();
    await forEachConcurrently(this.#pathsAtStartup, CONCURRENT_FILE_OPERATIONS_MAX, async (path) => {
      const status = path.endsWith('.index') ? null : await this.#parts.fileSystem.status(path);
      if (status !== null) paths.set(status.identity, path);
    });
    return paths;
  }

  /** Detaches the segments that a log no longer needs. */
  retire(log: Log): void {
    const isUnreferenced = log.isDeleted && Math.min(log.heldFrom, log.syncFrom) === Number.POSITIVE_INFINITY;
    const count = isUnreferenced ? log.segments.length : segmentAt(log, neededFrom(log));
    for (const segment of log.segments.slice(0, count)) this.#retired.set(segment, log.name);
    if (count > 0) log.segments = log.segments.slice(count);
  }

  /** Removes the retired segments that no manifest needs. Returns true if there were any. */
  async removeRetired(): Promise<boolean> {
    const { fileSystem, fileName, reads } = this.#parts;
    const retired = [...this.#retired];
    this.#retired.clear();
    const unneeded: Segment[] = [];
    await forEachConcurrently(retired, CONCURRENT_FILE_OPERATIONS_MAX, async ([segment, name]) => {
      const data = await fileSystem.status(dataPath(segment));
      if (this.#durablePins.has(segment) || this.#inFlightPins.has(segment)) {
        const index = await fileSystem.status(indexPath(segment));
        this.#pinned.set(segment, name);
        this.replacedBytes += (data?.size ?? 0) + (index?.size ?? 0);
        return;
      }
      unneeded.push(segment);
      const link = `${FILES_DIRECTORY}/${fileName(name)}`;
      if (data === null || (await fileSystem.status(link))?.identity !== data.identity) return;
      await fileSystem.remove(link);
      this.#areDirectoriesSynced = false;
    });
    if (unneeded.length === 0) return false;
    if (unneeded.some((segment) => this.#durablyLinked.has(segment))) await this.#syncDirectories();
    await reads.drain();
    const paths = unneeded.flatMap((segment) => [indexPath(segment), dataPath(segment)]);
    await forEachConcurrently(paths, CONCURRENT_FILE_OPERATIONS_MAX, (path) => removeFile(this.#parts, path));
    return true;
  }

  /**
   * Records a split: the durable segment `piece` now holds the last records of `source`. Updates the manifests' pins.
   */
  split(source: Segment, piece: Segment): void {
    for (const pins of [this.#durablePins, this.#inFlightPins]) {
      const start = pins.get(source);
      if (start === undefined) continue;
      pins.set(piece, start);
      if (piece.first <= start) pins.delete(source);
    }
  }

  get hasLeftovers(): boolean {
    return this.#leftovers.size > 0;
  }

  /** Repairs all names in files/, then removes the leftovers. */
  async sweep(): Promise<void> {
    const { fileSystem, fileName, logger } = this.#parts;
    const logs = this.#owners().filter((log) => lastSegment(log).exists);
    const links = logs.map((log) => ({ name: log.name, path: dataPath(lastSegment(log)) }));
    await reconcileLinks(fileSystem, {
      ...namedFiles(links, fileName),
      isDataFile: this.#isDataFile,
      logger,
    });
    this.#linkedPaths.clear();
    for (const { name, path } of links) this.#linkedPaths.set(fileName(name), path);
    this.#areDirectoriesSynced = false;
    if (!this.hasLeftovers) return;
    await this.#syncDirectories();
    await forEachConcurrently(this.#leftovers, CONCURRENT_FILE_OPERATIONS_MAX, (path) =>
      removeFile(this.#parts, path),
    );
    this.#leftovers.clear();
    this.#areDirectoriesSynced = false;
  }

  #owners(): Log[] {
    return Array.from(this.#logsByName.keys(), (name) => this.#owner(name) as Log);
  }

  async #syncDirectories(): Promise<void> {
    if (!this.#areDirectoriesSynced) {
      await this.#parts.fileSystem.syncDirectory(STORE_DIRECTORY);
      await this.#parts.fileSystem.syncDirectory(FILES_DIRECTORY);
    }
    this.#areDirectoriesSynced = true;
    this.#durablyLinked = new Set(this.#owners().map(lastSegment));
  }

  /** Makes the segments of a manifest's logs durable and pins them. Returns false if the server stops meanwhile. */
  async sync(logs: Iterable<Log>, isClosing: () => boolean): Promise<boolean> {
    const pins: Pins = new Map();
    await forEachConcurrently(logs, CONCURRENT_LOG_WRITES_MAX, async (log) => {
      for (const segment of log.segments.slice(segmentAt(log, log.syncFrom))) {
        pins.set(segment, log.syncFrom);
        try {
          if (!isClosing()) await syncSegment(this.#parts.handles, segment);
        } catch (error) {
          if (!isMissing(error)) throw error;
          this.#parts.damage.suspect(log);
        }
      }
    });
    if (isClosing()) return false;
    await this.#syncDirectories();
    this.#inFlightPins = pins;
    return true;
  }

  /**
   * Called when the snapshot in progress has become durable or was abandoned. Makes the pinned segments candidates for
   * removal again.
   */
  endManifest(isDurable: boolean): void {
    if (isDurable) this.#durablePins = this.#inFlightPins;
    this.#inFlightPins = new Map();
    for (const [segment, name] of this.#pinned) this.#retired.set(segment, name);
    this.#pinned.clear();
    this.replacedBytes = 0;
  }
}
