/** A folder on this node's disk, as the life cycle sees it. */

import { statfs } from 'node:fs/promises';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { LockLostError } from '../../core/base/errors.ts';
import { escapeControls } from '../../core/base/printable.ts';
import { outlastOutage } from '../../core/client/request/retry.ts';
import type { LockHandle } from '../../core/index.ts';
import { hasExplicitTimeout, outageReporter } from '../../host/connection/client.ts';
import type { Context } from '../../host/parsing/command.ts';
import { shellWord } from '../../host/parsing/paths.ts';
import { badConfiguration, EXIT } from '../../host/process/exit.ts';
import { readContainer } from '../container/container-flags.ts';
import { writeUnitFile } from '../health/health-file.ts';
import type { SupervisedJob } from '../job/job.ts';
import { PauseError } from '../job/job-pause.ts';
import { readUnit } from '../job/unit-flag.ts';
import { tolerateFolder } from '../life-cycle/errors.ts';
import type { FolderStore, HeldFolder } from '../life-cycle/folder-store.ts';
import { briefly } from '../life-cycle/pause.ts';
import { notReady, type Site } from '../life-cycle/resource.ts';
import type { Impediment, OwnerClaim } from '../life-cycle/start-decision.ts';
import { msUntilTick } from '../life-cycle/ticks.ts';
import { isNewInstallation, type StopRecord } from '../records/by-hand.ts';
import type { DiskFault } from '../records/disk-faults.ts';
import { type Head, headKey, parseHead } from '../records/folders.ts';
import { aliasOf } from '../records/names.ts';
import { ServicePackage } from '../systemd/package.ts';
import { continuesSave, decide, type Held, isOutdated } from './decision.ts';
import { findDiskFault } from './disk-fault.ts';
import { isEdited, markEdits, markIfDifferent, markLeft, markReturned } from './edits.ts';
import { STATE_FOLDER } from './exclusions.ts';
import { type FolderOptions, readHistorySize } from './folder-flags.ts';
import { DamageError, FOLDER_BYTES_MAX, ROOT } from './format.ts';
import { ChangedError, LimitError, LocalFolder } from './local-folder.ts';
import { readMachineId } from './machine-id.ts';
import { overruleFirstMark, readFirstMark, readMarker, updateMarker } from './markers.ts';
import { openFolder, UnusableFolderError } from './open-folder.ts';
import { type Owners, readContainerOwners } from './owners.ts';
import { recordStop } from './power-cut.ts';
import { Prefetch } from './prefetch.ts';
import { Removal } from './removal.ts';
import { findLackOfRoom } from './restore.ts';
import { listSalvagedFiles } from './salvage.ts';
import { SaveLogs } from './save-logs.ts';
import { Saver } from './saver.ts';
import { listNewerCopies } from './set-aside.ts';
import { lastSave } from './sources.ts';
import { catchUp, describeOtherOwner, describeOverruledFirst, inspect } from './takeover.ts';
import { markIfUnwatched, UNWATCHED_FILE } from './unwatched.ts';

/** The part of its time for which a standby lists its whole folder, and the longest pause between two listings. */
const LISTING_FRACTION = 1 / 1_000;
const LISTING_FRACTION_WITH_OBSTACLE = 1 / 20;
const LISTING_PAUSE_MS_MAX = 600_000;
/** With this much room, any save fits, so a standby need not read the head, which would keep the cluster from idling. */
const AMPLE_BYTES = 2 * FOLDER_BYTES_MAX;
/**
 * An attempt to catch up fails if the holder drops that save meanwhile, so the first retries come soon. Their delay
 * doubles, because each may write the whole save to the SD card.
 */
const CATCH_UP_RETRY_MS_MIN = 1_000;
const CATCH_UP_RETRY_MS_MAX = 3_600_000;
const PACKAGE_POLL_MS = 1_000;

export class DiskStore implements FolderStore {
  hasFirstFiles = false;
  readonly path: string;
  readonly machineId = readMachineId();
  readonly #context: Context;
  readonly #site: Site;
  readonly #label: string;
  readonly #options: FolderOptions;
  readonly #job: SupervisedJob;
  readonly #removal: Removal;
  readonly #prefetch: Prefetch;
  readonly #savers = new WeakMap<LockHandle, Saver>();
  /** As it was last opened. A disk may since have been mounted there. */
  #folder: LocalFolder;
  #isSaved = false;
  /** Null also if a later release has written it. */
  #head: Head | null = null;
  /** It is read only while a package is removed. */
  #saved: { readonly digest: string; readonly paths: ReadonlySet<string> } | null = null;
  #isReadingHead = false;
  #isWaiting = false;
  #obstacle: string | null = null;
  #listAfterMs = 0;
  /** Whether this process has looked for changes from the time before it. */
  #hasReturned = false;
  #catchUpAfterMs = 0;
  #catchUpRetryMs = CATCH_UP_RETRY_MS_MIN;

  constructor(context: Context, site: Site, options: FolderOptions, job: SupervisedJob) {
    this.path = options.path;
    this.#context = context;
    this.#site = site;
    this.#label = aliasOf(readUnit(context) ?? readContainer(context)) ?? site.name;
    this.#options = options;
    this.#job = job;
    this.#prefetch = new Prefetch(site.client, site.name);
    this.#folder = openFolder(context, options);
    const isContainer = readContainer(context) !== null;
    // A container's program has a path that may also be that of a package on this node.
    const main = isContainer ? { mainPid: null } : job;
    this.#removal = new Removal(new ServicePackage(readUnit(context), context.child?.[0], main));
    if (!isContainer) void this.#watchPackage();
  }

  get wasPurged(): boolean {
    return this.#removal.wasPurged;
  }

  get unwatchedFile(): string {
    return `${this.path}/${UNWATCHED_FILE}`;
  }

  async open(signal: AbortSignal): Promise<void> {
    // The node stands by as not ready, and `check` does the rest after a repair.
    if ((await this.findDiskFault()) !== null) return;
    const context = this.#context;
    const folder = this.#reopen();
    const refuse = (error: unknown): never => {
      throw badConfiguration(this.#cannotUse(error).message);
    };
    await this.#isDeclaredFirst().catch(refuse);
    await markIfUnwatched(folder).catch(() => {});
    await this.#markReturned().catch(() => {});
    const outage = {
      signal,
      waitMs: hasExplicitTimeout(context) ? 0 : undefined,
      onOutage: outageReporter(context),
    };
    await outlastOutage(this.#site.client.clock, () => this.#readHead(), outage);
    this.#listAfterMs = 0;
    // A unit stands by as not ready instead, and a node with the newest files needs no restore.
    if (!this.#isSaved || context.environment.BRAMBLE_UNIT !== undefined || process.geteuid?.() === 0) return;
    const term = await this.lastTerm();
    if (term !== null && this.#head !== null && continuesSave(term, this.#head)) return;
    const obstacle = await folder.list().then(
      (listing) => folder.findObstacle(listing),
      () => null,
    );
    if (obstacle !== null) refuse(new Error(obstacle));
  }

  check(): Promise<Impediment | null> {
    return this.#check().catch((error: Error) => {
      return notReady((error instanceof UnusableFolderError ? error : this.#cannotUse(error)).clause);
    });
  }

  async #check(): Promise<Impediment | null> {
    const { name, warn, notice } = this.#site;
    const folder = this.#reopen();
    // A process that was killed may have left a download behind.
    if (!this.#prefetch.isActive) await this.discardPrefetched();
    const { bavail, bsize } = await statfs(folder.path);
    if (!this.#isSaved || bavail * bsize < AMPLE_BYTES) await this.#refreshHead();
    // A node that could only refuse the lock does not queue for it.
    this.hasFirstFiles = (await this.#isDeclaredFirst()) && !this.#isSaved;
    if (!this.hasFirstFiles && !this.#isSaved) {
      const command = `bramble folder init ${shellWord(name)} ${shellWord(this.path)}`;
      if (!this.#isWaiting) {
        warn(`Waiting for the first files of "${this.#label}". On the node that has them, run: ${command}`);
        this.#showSettled();
      }
      this.#isWaiting = true;
      return { kind: 'no-first-files', detail: 'no node has declared its files the first' };
    }
    this.#isWaiting = false;
    if (!this.#isSaved) return null;
    // Otherwise these files would win long after the declaration, when the owner deletes the saves.
    if ((await readFirstMark(folder)) !== null && (await this.#refreshHead()) && this.#isSaved) {
      await overruleFirstMark(folder);
      notice(describeOverruledFirst(folder, name));
    }
    // A prefetch occupies the very room that the restore needs.
    const head = this.#prefetch.isActive ? null : this.#head;
    const problem = (head && (await findLackOfRoom(folder, head))) ?? (await this.#findObstacle());
    if (problem !== null) throw new Error(problem);
    return null;
  }

  async lastTerm(): Promise<Held | null> {
    const marker = await readMarker(this.#folder).catch(() => null);
    return marker?.phase === 'held' && marker.name === this.#site.name ? marker : null;
  }

  findDiskFault(): Promise<DiskFault | null> {
    return findDiskFault(this.path);
  }

  async markAhead(): Promise<void> {
    const marker = await readMarker(this.#folder);
    if (marker?.phase === 'held')
      await updateMarker(this.#folder, { ...marker, fingerprint: null, isAhead: true });
  }

  markIfDifferent(contentId: string | undefined): Promise<void> {
    return markIfDifferent(this.#folder, contentId);
  }

  async markEdits(token: number): Promise<void> {
    await markEdits(this.#reopen(), this.#site.name, token);
  }

  async isEdited(signal: AbortSignal): Promise<boolean> {
    await this.#markReturned();
    return isEdited(this.#folder, signal);
  }

  async markLeft(): Promise<void> {
    if (this.#hasReturned) await markLeft(this.#folder, this.#site.name);
  }

  async #markReturned(): Promise<void> {
    if (this.#hasReturned) return;
    await markReturned(this.#folder, this.#context.environment.BRAMBLE_UNIT !== undefined);
    this.#hasReturned = true;
  }

  async #watchPackage(): Promise<never> {
    for (;;) {
      await sleep(msUntilTick(this.#site.client.clock, PACKAGE_POLL_MS), undefined, { ref: false });
      await this.#removal.poll(this.#folder, () => this.#readSavedPaths()).catch(tolerateFolder(this.#site));
    }
  }

  /** Null if this node's files are outdated. A folder without a marker may be that of a stop. */
  async #readSavedPaths(): Promise<ReadonlySet<string> | null> {
    const { client, name } = this.#site;
    const [marker] = await Promise.all([readMarker(this.#folder), this.#readHead()]);
    const head = this.#head;
    if (head === null || (marker !== null && !(marker.phase === 'held' && continuesSave(marker, head))))
      return null;
    if (this.#saved?.digest !== head.digest) {
      const { entries } = await lastSave(client, name)(null);
      this.#saved = { digest: head.digest, paths: new Set(entries.keys()) };
    }
    return this.#saved.paths;
  }

  async catchUpIfOutdated(signal: AbortSignal): Promise<void> {
    const { client, notice, onDefect } = this.#site;
    if (client.clock.now() < this.#catchUpAfterMs || this.#prefetch.isActive) return;
    await this.#readHead();
    const folder = this.#folder;
    const head = this.#head;
    if (head === null || !isOutdated(await readMarker(folder), head) || (await findLackOfRoom(folder, head)))
      return;
    const reopened = await this.#reopenToRestore();
    try {
      await catchUp({ client, folder: reopened, signal, report: notice, onDefect }, head);
      this.#catchUpRetryMs = CATCH_UP_RETRY_MS_MIN;
    } catch (error) {
      if (signal.aborted) return;
      notice(`Cannot move the newer files in ${this.path} to a copy: ${(error as Error).message}; retrying`);
      this.#catchUpAfterMs = client.clock.now() + this.#catchUpRetryMs;
      this.#catchUpRetryMs = Math.min(2 * this.#catchUpRetryMs, CATCH_UP_RETRY_MS_MAX);
    }
  }

  async listNewerCopies(): Promise<string[]> {
    // The copies in a folder that is not mounted have not been dealt with.
    if ((await this.#folder.children(ROOT)).length === 0) throw new Error('the folder is empty');
    const copies = (await listNewerCopies(this.#folder)).map((copy) => `${STATE_FOLDER}/${copy}`);
    return [...(await listSalvagedFiles(this.#folder)), ...copies].map((path) => `${this.path}/${path}`);
  }

  async isTooLarge(path: string): Promise<boolean> {
    return (await inspect(new LocalFolder(path, this.#options.patterns))).error instanceof LimitError;
  }

  /** `failover enable` and `set` wait for this file. */
  #showSettled(): void {
    writeUnitFile(this.#context, 'folder', '');
  }

  showUnsaved(isUnsaved: boolean): void {
    writeUnitFile(this.#context, 'unsaved', isUnsaved ? '' : null);
  }

  async prefetch(signal: AbortSignal, onProgress: (fraction: number) => void): Promise<void> {
    await this.#prefetch.download(this.#reopen(), signal, onProgress);
  }

  discardPrefetched(): Promise<void> {
    return this.#prefetch.discard(this.#folder);
  }

  async takeOver(
    lock: LockHandle,
    signal: AbortSignal,
    onOutage: () => void,
    claim?: OwnerClaim,
    stop?: StopRecord | null,
  ): Promise<HeldFolder> {
    const { client, notice, onDefect } = this.#site;
    const folder = await this.#reopenToRestore();
    if (stop?.wasPurged) this.#removal.recall();
    const request = {
      label: this.#label,
      client,
      lock,
      folder,
      signal,
      claim,
      inheritedStop: stop && isNewInstallation(stop, this.machineId) ? stop.token : undefined,
      removal: this.#removal,
      report: notice,
      onDefect,
    };
    const takeover = await this.#prefetch.takeOver(request).catch((error: unknown) => {
      signal.throwIfAborted();
      throw error instanceof LockLostError ? error : this.#cannotUse(error);
    });
    this.#showSettled();
    await this.#removal.rereadOwnership(folder);
    const saver = new Saver({
      ...takeover,
      predecessor: this.#savers.get(lock),
      logs: new SaveLogs(client, lock, onOutage),
      clock: client.clock,
      historyBytes: readHistorySize(this.#context),
      warn: this.#site.warn,
      onDefect,
      hasOtherUser: (readUnit(this.#context) ?? readContainer(this.#context)) !== null,
    });
    this.#savers.set(lock, saver);
    return {
      saver,
      term: takeover.marker,
      keepsFiles: takeover.keepsFiles,
      resumption: takeover.resumption,
      saveRunning: (probe) =>
        saver.saveRunning((read) => {
          const readPaused = () => this.#job.whilePaused(read);
          return probe === null ? readPaused() : probe.admitPause(readPaused);
        }),
      isTransient: (error) =>
        error instanceof ChangedError || (error instanceof PauseError && error.isTransient),
      describeSkipped: () => takeover.warning ?? describeSkipped(folder, saver.skipped),
      // Without the record, the next takeover only questions the empty files.
      recordStop: () => recordStop(folder).catch(() => {}),
    };
  }

  async #reopenToRestore(): Promise<LocalFolder> {
    const job = this.#job;
    return this.#reopen(job.readRunAs && readContainerOwners(await job.readRunAs()));
  }

  #reopen(owners?: Owners): LocalFolder {
    this.#folder = openFolder(this.#context, this.#options, owners);
    return this.#folder;
  }

  async #readHead(): Promise<void> {
    const entry = await this.#site.client.kv.get(headKey(this.#site.name));
    this.#isSaved = entry !== null;
    this.#head = entry && parseHead(entry);
  }

  /** An outage does not hold a check up. Resolves to whether the head is now current. */
  async #refreshHead(): Promise<boolean> {
    if (this.#isReadingHead) return false;
    this.#isReadingHead = true;
    let isCurrent = false;
    const read = async (): Promise<void> => {
      await this.#readHead().finally(() => (this.#isReadingHead = false));
      isCurrent = true;
    };
    await briefly(this.#site, read());
    return isCurrent;
  }

  /** Throws if the folder follows another service. */
  async #isDeclaredFirst(): Promise<boolean> {
    const folder = this.#folder;
    const { name } = this.#site;
    const [marker, first] = await Promise.all([readMarker(folder), readFirstMark(folder)]);
    const isEmpty = first !== null && (await inspect(folder)).isEmpty;
    const alone = decide({ name, clusterId: '', head: null, marker, first, isEmpty, fingerprint: null });
    if (alone.type === 'refuse') throw new Error(describeOtherOwner(folder, alone.owner));
    return alone.type === 'first';
  }

  /** What would keep a restore from setting this node's files aside. */
  async #findObstacle(): Promise<string | null> {
    const folder = this.#folder;
    const { clock } = this.#site.client;
    const startedAtMs = clock.now();
    if (startedAtMs < this.#listAfterMs) return this.#obstacle;
    this.#obstacle = await folder.list().then(
      (listing) => folder.findObstacle(listing),
      // A former holder's files may have outgrown the limit.
      async (error: Error) =>
        error instanceof LimitError && (await readMarker(folder)) ? null : error.message,
    );
    const fraction = this.#obstacle === null ? LISTING_FRACTION : LISTING_FRACTION_WITH_OBSTACLE;
    this.#listAfterMs = startedAtMs + Math.min(LISTING_PAUSE_MS_MAX, (clock.now() - startedAtMs) / fraction);
    return this.#obstacle;
  }

  #cannotUse(error: unknown): UnusableFolderError {
    const { message } = error as Error;
    const cause =
      error instanceof DamageError
        ? `the save of "${this.#site.name}" is damaged: ${message}. The last holder still has its files, and saves them again when it takes over`
        : message;
    return new UnusableFolderError(this.#folder.path, cause, EXIT.no);
  }
}

function describeSkipped(folder: LocalFolder, [first, ...more]: readonly string[]): string | null {
  if (first === undefined) return null;
  const paths = `"${escapeControls(first)}"${more.length === 0 ? '' : ` and ${more.length} more`}`;
  return `the saves skip ${paths}, which the service’s user cannot read. To include everything, run on the holder: ${folder.chownCommand()}`;
}
