/**
 * The saves of one term: runs them one at a time, and shows whether they succeed, on stderr and in the cluster.
 *
 * Invariant: while a problem is shown, the folder's marker says that the files are ahead of the last save.
 */

import type { LockHandle } from '../../core/index.ts';
import { formatDuration } from '../../host/parsing/durations.ts';
import { PROBLEM_CHARACTERS_MAX, reportKey, type SaveReport } from '../records/folders.ts';
import { tolerate, tolerateFolder } from './errors.ts';
import { type FolderStore, type HeldFolder, LostFolderError } from './folder-store.ts';
import { invariant } from './invariant.ts';
import type { Site } from './resource.ts';

/** A failure that the next attempt usually does not have is a problem only when it repeats this often. */
const TRANSIENT_FAILURES_MAX = 3;
const SLOW_SAVE_MS = 60_000;
const BACKOFF_FACTOR = 10;
const BACKOFF_MS_MAX = 30_000;

export class Saves {
  /** Null until the takeover has ended. */
  held: HeldFolder | null = null;
  problem: string | null = null;
  /** With a problem, whether the path no longer leads to the folder. */
  isLost = false;
  /** Whether the disk has failed the last save. */
  hasIoError = false;
  /** A save that fails late, as on a disk that is nearly full, would wear the SD cards if it were repeated at once. */
  backoffMs = 0;
  /** Resolves when no save is in flight, to whether the last one has succeeded. */
  idle: Promise<boolean> = Promise.resolve(true);
  /** A service that is being terminated cannot be paused. That is no problem, because the final save follows. */
  isStopping = false;
  readonly lock: LockHandle;
  readonly #site: Site;
  readonly #store: FolderStore;
  #failures = 0;
  #published: string | null = null;
  #isPublishing = false;

  /** Reports to the cluster that the new holder has a folder. */
  constructor(site: Site, store: FolderStore, lock: LockHandle) {
    this.#site = site;
    this.#store = store;
    this.lock = lock;
    void this.#publish();
  }

  /** Resolves to whether the save has succeeded. Whatever goes wrong, the service keeps running. */
  attempt(save: (held: HeldFolder) => Promise<void>): Promise<boolean> {
    this.idle = this.idle.then(() => this.lock.held && this.#attempt(save, this.held as HeldFolder));
    return this.idle;
  }

  report(problem: string | null, isLost = false): void {
    if (!this.lock.held) return;
    if (problem !== this.problem) {
      const { path } = this.#store;
      this.#site.warn(
        problem === null ? `${path} is saved again.` : `Warning: ${path} is not being saved: ${problem}`,
      );
      this.#store.showUnsaved(problem !== null);
    }
    if (problem !== null) this.held?.saver.markAhead().catch(tolerateFolder(this.#site));
    this.problem = problem;
    this.isLost = isLost;
    void this.#publish();
  }

  async #attempt(save: (held: HeldFolder) => Promise<void>, held: HeldFolder): Promise<boolean> {
    const { clock } = this.#site.client;
    invariant(this.#site, this.held !== null, 'a folder is saved only between its takeover and a stop');
    const startedAtMs = clock.now();
    const timer = clock.after(SLOW_SAVE_MS, () =>
      this.report(this.problem ?? `a save has taken more than ${formatDuration(SLOW_SAVE_MS)}`, this.isLost),
    );
    try {
      await save(held);
      this.#failures = 0;
      this.backoffMs = 0;
      this.hasIoError = false;
      this.report(null);
      return true;
    } catch (error) {
      tolerateFolder(this.#site)(error);
      this.hasIoError = (error as NodeJS.ErrnoException).code === 'EIO';
      if (this.isStopping && held.isTransient(error)) {
        await held.saver.markAhead().catch(tolerateFolder(this.#site));
        return false;
      }
      // A backoff widens what a crash loses, so it begins only with the report.
      if (++this.#failures < TRANSIENT_FAILURES_MAX && held.isTransient(error)) return false;
      this.backoffMs = Math.min(BACKOFF_MS_MAX, BACKOFF_FACTOR * (clock.now() - startedAtMs));
      this.report((error as Error).message, error instanceof LostFolderError);
      return false;
    } finally {
      timer.cancel();
    }
  }

  /** It writes only after a change. After a failure, the next call of `report` is the retry. */
  async #publish(): Promise<void> {
    const { lock } = this;
    const problem = this.problem?.slice(0, PROBLEM_CHARACTERS_MAX) ?? null;
    const value = JSON.stringify({
      problem,
      isLost: problem === null ? undefined : this.isLost,
    } satisfies SaveReport);
    if (this.#isPublishing || value === this.#published) return;
    this.#isPublishing = true;
    this.#published = await this.#site.client.kv.put(reportKey(lock.name), value, { lock, bound: true }).then(
      () => value,
      (error: unknown) => tolerate(this.#site)(error) ?? null,
    );
    this.#isPublishing = false;
    if (this.#published !== null) await this.#publish();
  }
}
