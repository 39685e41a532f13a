/**
 * The marker of a folder during one holder's term.
 *
 * Invariants:
 * - Changes reach the disk in the order of the calls, and wait for nothing but the disk.
 * - A late call never replaces the marker of a later term.
 */

import { isDeepStrictEqual } from 'node:util';
import { LostFolderError } from '../life-cycle/folder-store.ts';
import type { Held, Setting } from './decision.ts';
import type { LocalFolder } from './local-folder.ts';
import { readMarker, updateMarker, writeMarker } from './markers.ts';

type Changes = Partial<Pick<Held, 'number' | 'fingerprint' | 'contentId' | 'isAhead'>>;

export class TermMarker {
  readonly #folder: LocalFolder;
  readonly #identity: string | null;
  #wanted: Held & Setting;
  /** Null after a write has failed. */
  #written: Held | null;
  #queue: Promise<void> = Promise.resolve();

  /** `marker` is on the disk, and `identity` is the folder's at the start of the term. */
  constructor(folder: LocalFolder, marker: Held & Setting, identity: string | null) {
    this.#folder = folder;
    this.#identity = identity;
    this.#wanted = { isAhead: undefined, ...marker };
    this.#written = this.#wanted;
  }

  /** Writes nothing if the marker already says this. After a failure, the next update includes the changes. */
  update(changes: Changes): Promise<void> {
    return this.#inTurn(async () => {
      this.#wanted = { ...this.#wanted, ...changes };
      if (isDeepStrictEqual(this.#wanted, this.#written)) return;
      this.#written = null;
      await this.#require();
      await updateMarker(this.#folder, this.#wanted);
      this.#written = this.#wanted;
    });
  }

  /** Throws if the path no longer leads to the folder that this term began with. */
  requireFolder(): Promise<void> {
    return this.#inTurn(() => this.#require());
  }

  async #require(): Promise<void> {
    const folder = this.#folder;
    const marker = this.#wanted;
    const found = await readMarker(folder);
    if (found?.phase === 'held' && found.token === marker.token && found.name === marker.name) return;
    // An owner who deletes the copies that were set aside may delete the marker with them.
    const hasLostMarker =
      found === null && (await folder.identity()) === this.#identity && (await folder.list()).size > 1;
    if (!hasLostMarker) throw new LostFolderError();
    await writeMarker(folder, marker);
  }

  #inTurn(step: () => Promise<void>): Promise<void> {
    const result = this.#queue.then(step);
    this.#queue = result.catch(() => {});
    return result;
  }
}
