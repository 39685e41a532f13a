/**
 * Keeps what the removal of a service's package deletes out of the saves.
 *
 * | saved files are missing while                      | result                                                     |
 * |----------------------------------------------------|------------------------------------------------------------|
 * | dpkg has one of the service's packages removed     | the save wins, even if a new installation recreates them   |
 * | the unit or program is missing for another reason  | nothing is saved until it is back                          |
 *
 * The folder's mark remembers the first case until the next restore. A mark without `hasDeleted` says that a package was
 * removed, but that nobody has compared the files since. It counts only if saved files are still missing.
 */

import { NO_OWNERSHIP, type PackageState, type ServicePackage } from '../systemd/package.ts';
import { findEqual } from './compare.ts';
import { ROOT } from './format.ts';
import { type Listing, type LocalFolder, parentOf } from './local-folder.ts';
import {
  clearRemovalMark,
  type RemovalMark,
  readOwnership,
  readRemovalMark,
  writeOwnership,
  writeRemovalMark,
} from './markers.ts';
import type { Entries } from './replay.ts';

type Paths = { keys(): Iterable<string> };

export type Package = Pick<ServicePackage, 'ownership' | 'readState'>;

export const REMOVAL_PROBLEM =
  'saved files went missing while the service’s package was removed from this node, or its program was missing';

/** The part of its time for which a node lists its folder while a package is removed. */
const LISTING_FRACTION = 1 / 20;
/** The pause after a comparison that had no save. */
const RETRY_MS = 10_000;

const isRemoval = (state: PackageState): boolean => state === 'removing' || state === 'removed';

/** Whether the files that are left have changes that the save lacks. */
export async function hasOtherChanges(
  folder: LocalFolder,
  listing: Listing,
  save: Entries,
): Promise<boolean> {
  return (await findEqual(folder, listing, save)).size < listing.size;
}

export function lacksSavedFile(folder: LocalFolder, listing: Pick<Listing, 'has'>, save: Paths): boolean {
  const isExcluded = (path: string): boolean =>
    path !== ROOT && (folder.isExcluded(path) || isExcluded(parentOf(path)));
  return [...save.keys()].some((path) => !listing.has(path) && !isExcluded(path));
}

export class Removal {
  readonly #package: Package;
  /** A purge may delete the mark, and a full disk may refuse it. */
  #mark: RemovalMark | null = null;
  /** The ownership as the folder has it; null until that has been read. */
  #stored: string | null = null;
  #queue: Promise<unknown> = Promise.resolve();
  #listAfterMs = 0;
  #wasRemoved = false;
  /** A comparison that began before a restore says nothing about the files after it. */
  #restores = 0;

  constructor(servicePackage: Package) {
    this.#package = servicePackage;
  }

  /** Whether this process knows that a purge has deleted saved files. */
  get wasPurged(): boolean {
    return this.#mark?.hasDeleted === true;
  }

  /** Call it if an earlier process has seen a purge, whose mark may be gone. */
  recall(): void {
    this.#mark = { hasDeleted: true };
  }

  /**
   * Call it regularly in every state, since the files of a standby or a stopped service may win later. `readSave`
   * resolves to the last save, or to null if these files cannot win over it.
   */
  async poll(folder: LocalFolder, readSave: () => Promise<Paths | null>): Promise<void> {
    const state = await this.#readState(folder, false);
    // A new installation may follow at once, and a mark that stayed would take the next deletion for a purge.
    const isLastChance = this.#wasRemoved && !isRemoval(state) && this.#mark !== null;
    this.#wasRemoved = isRemoval(state);
    if (!(isRemoval(state) || isLastChance) || (await this.#readMark(folder))?.hasDeleted) return;
    if (state === 'removing') await this.#record(folder, {});
    const startedAtMs = performance.now();
    if (startedAtMs < this.#listAfterMs && !isLastChance) return;
    const restores = this.#restores;
    const listing = (await folder.stat(ROOT)) === null ? new Set() : await folder.list().catch(() => null);
    this.#listAfterMs = startedAtMs + (performance.now() - startedAtMs) / LISTING_FRACTION;
    const save = await readSave().catch(() => null);
    if (save === null) this.#listAfterMs += RETRY_MS;
    if (restores !== this.#restores) return;
    if (listing === null || save === null) await this.#record(folder, {});
    else if (lacksSavedFile(folder, listing, save)) await this.#record(folder, { hasDeleted: true });
    else if (state !== 'removing' && !this.wasPurged) await this.#clear(folder);
  }

  /** Whether these files must not replace the save. A removal that has deleted none is forgotten. */
  async hasDeleted(folder: LocalFolder, listing: Listing, save: Entries): Promise<boolean> {
    const mark = await this.#readMark(folder);
    if (mark?.hasDeleted) return true;
    if (!lacksSavedFile(folder, listing, save)) {
      if (mark !== null && (await this.#readState(folder, true)) !== 'removing') await this.#clear(folder);
      return false;
    }
    const state = await this.#readState(folder, true);
    if (mark !== null || isRemoval(state)) await this.#record(folder, { hasDeleted: true });
    return this.wasPurged || state === 'missing';
  }

  /** Call it when a restore has replaced the files, or if there is no save to protect. */
  forget(folder: LocalFolder): Promise<void> {
    this.#restores++;
    return this.#clear(folder);
  }

  /** Call it after a takeover, before which the owner may have replaced the folder. The next poll corrects its record. */
  async rereadOwnership(folder: LocalFolder): Promise<void> {
    const stored = await readOwnership(folder).catch(() => null);
    if (this.#stored !== null) this.#stored = JSON.stringify(stored ?? NO_OWNERSHIP);
  }

  async #clear(folder: LocalFolder): Promise<void> {
    this.#mark = null;
    await clearRemovalMark(folder);
  }

  async #readMark(folder: LocalFolder): Promise<RemovalMark | null> {
    const stored = await readRemovalMark(folder);
    return stored?.hasDeleted ? stored : (this.#mark ?? stored);
  }

  async #record(folder: LocalFolder, mark: RemovalMark): Promise<void> {
    if (this.#mark !== null && (this.wasPurged || !mark.hasDeleted)) return;
    this.#mark = mark;
    await writeRemovalMark(folder, mark).catch(() => {});
  }

  /** A removal usually stops the service, and so ends this process. The next one finds the packages in the folder. */
  #readState(folder: LocalFolder, isThorough: boolean): Promise<PackageState> {
    const result = this.#queue.then(async () => {
      if (this.#stored === null) {
        this.#package.ownership = (await readOwnership(folder).catch(() => null)) ?? this.#package.ownership;
        this.#stored = JSON.stringify(this.#package.ownership);
      }
      const state = await this.#package.readState(isThorough);
      const { ownership } = this.#package;
      const isNew = JSON.stringify(ownership) !== this.#stored;
      if (isNew && (await writeOwnership(folder, ownership).catch(() => false)))
        this.#stored = JSON.stringify(ownership);
      return state;
    });
    this.#queue = result.catch(() => {});
    return result;
  }
}
