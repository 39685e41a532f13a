/**
 * Keeps what the removal of a service's package deletes out of the saves. The folder remembers a removal, because the
 * files are still missing after the package has been installed again.
 */

import { findEqual } from './compare.ts';
import { ROOT } from './format.ts';
import { type Listing, type LocalFolder, parentOf } from './local-folder.ts';
import { clearRemovalMark, hasRemovalMark, writeRemovalMark } from './markers.ts';
import type { Entries } from './replay.ts';

export interface Package {
  /** Cheap enough to be polled. */
  isMissing(): Promise<boolean>;
  /** Also true while a removal is in progress. */
  isRemoved(): Promise<boolean>;
}

export const REMOVAL_PROBLEM =
  'the service’s package was removed from this node, and saved files are missing';

/** Whether the files that are left have changes that the save lacks. */
export async function hasOtherChanges(
  folder: LocalFolder,
  listing: Listing,
  save: Entries,
): Promise<boolean> {
  return (await findEqual(folder, listing, save)).size < listing.size;
}

export function lacksSavedFile(folder: LocalFolder, listing: Listing, save: Entries): boolean {
  const isExcluded = (path: string): boolean =>
    path !== ROOT && (folder.isExcluded(path) || isExcluded(parentOf(path)));
  return [...save.keys()].some((path) => !listing.has(path) && !isExcluded(path));
}

export class Removal {
  readonly #package: Package;
  /** A purge may delete the mark, and a full disk may refuse it. */
  #wasSeen = false;

  constructor(servicePackage: Package) {
    this.#package = servicePackage;
  }

  /** Call it regularly in every state, since the files of a standby or a stopped service may win later. */
  async poll(folder: LocalFolder): Promise<void> {
    if (!this.#wasSeen && (await this.#package.isMissing())) await this.#record(folder);
  }

  /** Whether saved files are missing after a removal. A removal that has deleted none is forgotten. */
  async hasDeleted(folder: LocalFolder, listing: Listing, save: Entries): Promise<boolean> {
    if (!lacksSavedFile(folder, listing, save)) {
      await this.forget(folder);
      return false;
    }
    if (await this.#isKnown(folder)) return true;
    if (await this.#package.isRemoved()) await this.#record(folder);
    return this.#wasSeen;
  }

  /** Call it when the folder has all saved files. */
  async forget(folder: LocalFolder): Promise<void> {
    if (!(await this.#isKnown(folder)) || (await this.#package.isRemoved())) return;
    await clearRemovalMark(folder);
    this.#wasSeen = false;
  }

  async #isKnown(folder: LocalFolder): Promise<boolean> {
    return this.#wasSeen || hasRemovalMark(folder);
  }

  async #record(folder: LocalFolder): Promise<void> {
    this.#wasSeen = true;
    await writeRemovalMark(folder).catch(() => {});
  }
}
