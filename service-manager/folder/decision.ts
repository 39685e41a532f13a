/**
 * Decides whose files win when a node takes a folder over: its own, or those of the last save.
 *
 * Invariants:
 * - No clock takes part.
 * - A node's files win only if the owner has declared them the first or taken over by hand, or if they continue the last save.
 * - Files that lose are set aside. Only those that descend from the same first files are ever deleted.
 */

import type { OwnerClaim } from '../life-cycle/start-decision.ts';
import type { Head, SaveId } from '../records/folders.ts';

/**
 * Why files were set aside. `original`: the saves may not descend from all of them. `unsaved`: they may have changes
 * that no save has. `previous`: they were all saved, and a later save has replaced them. `newer`: they have more
 * changes than a crash may lose, which is a problem until the owner has dealt with the copy. `damaged`: they would
 * have won, but a power cut has emptied some; that is such a problem too.
 */
export type AsideKind = 'original' | 'unsaved' | 'previous' | 'newer' | 'damaged';

export interface Setting {
  /** The lock's name. */
  readonly name: string;
  /** Identifies the patterns of --exclude; absent without any. */
  readonly exclusions?: string | undefined;
}

/** What a node records in the folder about its content. */
export type Marker = Setting &
  (
    | Held
    /** A restore is moving the node's files into the copy `aside`, or has done so and is moving the saved files in. */
    | { readonly phase: 'clearing'; readonly aside: string }
    | { readonly phase: 'filling' }
  );

/** The files began as the save `base`, and are on the disk at least as of this node's own save `token` and `number`. */
export interface Held extends SaveId {
  readonly phase: 'held';
  readonly clusterId: string;
  readonly firstToken: number;
  readonly base: SaveId | null;
  /** Identifies the files as they were after the final save; null before it. */
  readonly fingerprint: string | null;
  /** Identifies their content then. Absent in markers written before 0.14.0. */
  readonly contentId?: string | undefined;
  /** Identifies the machine's boot and the disk's mount during the term. Absent in markers written before 0.14.0. */
  readonly mountId?: string | undefined;
  /** The files have changes that no save has, beyond what a crash may lose. */
  readonly isAhead?: true | undefined;
  /** The owner has since declared the files the first or chosen their folder, although the cluster had a save. */
  readonly wasDeclared?: true | undefined;
}

/** The owner's declaration that a node's files are the first. */
export interface FirstMark {
  readonly name: string;
  readonly mayBeEmpty: boolean;
}

export interface Situation extends Setting {
  readonly clusterId: string;
  readonly head: Pick<Head, 'token' | 'number' | 'firstToken'> | null;
  readonly marker: Marker | null;
  readonly first: FirstMark | null;
  /** Whether the folder has nothing but folders. */
  readonly isEmpty: boolean;
  /** Identifies the files as they are now; null if they cannot be listed. */
  readonly fingerprint: string | null;
  /** Whether a copy of the files would contain one that this user cannot read, and that the saves therefore lack. */
  readonly hasUnreadable?: boolean;
  readonly claim?: OwnerClaim | undefined;
  /** With the claim of a stop that an earlier installation of this node has made, the fencing token of that stop. */
  readonly inheritedStop?: number | undefined;
}

export type Decision =
  /** The folder belongs to the lock `owner`, whose service may be using it. */
  | { readonly type: 'refuse'; readonly owner: string }
  /** Nothing is saved, and this node's files are not the first. */
  | { readonly type: 'wait' }
  | { readonly type: 'first' }
  /** `isFork`: they were changed without a holder, so the other nodes must keep their own copies for good. */
  | { readonly type: 'keep'; readonly isFork: boolean }
  /** `aside` is the kind of a new copy, or the name of one that an interrupted restore has begun. */
  | { readonly type: 'restore'; readonly aside: AsideKind | { readonly name: string } };

/** Whether a new installation lacks the files of its stop, which may have survived on another disk. */
export function lacksStoppedFiles({ inheritedStop, marker, head, ...setting }: Situation): boolean {
  if (inheritedStop === undefined || head === null) return false;
  if (marker?.phase !== 'held' || marker.token < inheritedStop) return true;
  // A backup of the folder from earlier in the same term has the same token.
  return !includesSave({ ...setting, marker, head, exclusions: marker.exclusions }, head);
}

export function decide(situation: Situation): Decision {
  const { name, clusterId, head, marker, first, isEmpty, fingerprint } = situation;
  const isStranger = lacksStoppedFiles(situation);
  // An empty folder without a marker is probably the mount point of a missing disk.
  if (situation.claim !== undefined && !isStranger && !(isEmpty && marker === null))
    return head === null ? { type: 'first' } : { type: 'keep', isFork: !includesSave(situation, head) };
  const owner = [marker?.name, first?.name].find((other) => other !== undefined && other !== name);
  if (owner !== undefined) return { type: 'refuse', owner };
  if (head === null) return { type: first !== null && (!isEmpty || first.mayBeEmpty) ? 'first' : 'wait' };
  if (marker === null) return { type: 'restore', aside: 'original' };
  const lasting = lastingKind(situation, marker) ?? (isStranger ? 'original' : null);
  const restore = (aside: AsideKind): Decision => ({ type: 'restore', aside: lasting ?? aside });
  if (marker.phase === 'clearing') {
    const mayContinue = lasting === null || /^(original|newer|damaged)-/.test(marker.aside);
    return mayContinue ? { type: 'restore', aside: { name: marker.aside } } : restore('original');
  }
  if (marker.phase === 'filling') return restore('original');
  // After a restore from a backup, these files may be the only copy of what was written since.
  if (marker.clusterId !== clusterId) return restore('original');
  if (continuesSave(marker, head) && !isEmpty && !isStranger) {
    const wasEdited = marker.fingerprint !== null && marker.fingerprint !== fingerprint;
    return { type: 'keep', isFork: wasEdited || marker.exclusions !== situation.exclusions };
  }
  // Files that cannot be listed, as above the size limit, may have had no save for weeks.
  if (marker.firstToken !== head.firstToken || fingerprint === null) return restore('original');
  const wasSaved = fingerprint === marker.fingerprint && marker.token < head.token;
  return restore(wasSaved ? 'previous' : 'unsaved');
}

/** Whether these files were ahead of the saves, and can no longer win, because a later holder has saved. */
export function isOutdated(marker: Marker | null, head: SaveId): boolean {
  return (
    marker?.phase === 'held' &&
    marker.isAhead === true &&
    marker.token < head.token &&
    !continuesSave(marker, head)
  );
}

export const compareSaves = (one: SaveId, other: SaveId): number =>
  one.token - other.token || one.number - other.number;

/** The latest save from which the files descend, which may not have committed. */
export const lastSaveOf = ({ token, number, base }: Held): SaveId | null =>
  number > 0 ? { token, number } : base;

/** Whether the files descend from this save or a later one. A cluster that was rebuilt keeps the order of its saves. */
export function includesSave(
  { name, marker, exclusions }: Situation,
  head: NonNullable<Situation['head']>,
): boolean {
  if (marker?.phase !== 'held' || marker.name !== name || marker.exclusions !== exclusions) return false;
  const last = lastSaveOf(marker);
  return (
    continuesSave(marker, head) ||
    (marker.firstToken === head.firstToken && last !== null && compareSaves(last, head) > 0)
  );
}

export function continuesSave(marker: Held, head: SaveId): boolean {
  // A higher number means that the files are older than their node's own last save, as on a cloned SD card.
  const isOwnSave = head.token === marker.token && head.number <= marker.number;
  return isOwnSave || (head.token === marker.base?.token && head.number === marker.base.number);
}

/** The kind of copy that these files need, whichever save they lose to; null if that depends on the save. */
function lastingKind({ first, exclusions, hasUnreadable }: Situation, marker: Marker): AsideKind | null {
  const held = marker.phase === 'held' ? marker : null;
  if (held?.isAhead) return 'newer';
  // With other patterns, the files may include some that were excluded so far, and that no save has.
  const mayHaveOthers = hasUnreadable || marker.exclusions !== exclusions;
  return first !== null || held?.wasDeclared || mayHaveOthers ? 'original' : null;
}
