/** What the life cycle needs of a folder's files. folder/disk-store.ts has them on a disk, and the simulator in memory. */

import type { LockHandle } from '../../core/index.ts';
import type { StopRecord } from '../records/by-hand.ts';
import type { DiskFault } from '../records/disk-faults.ts';
import type { Resumption } from '../records/resumptions.ts';
import type { Probe } from './probe.ts';
import type { Impediment, OwnerClaim } from './start-decision.ts';

/** A save fails with it if the path no longer leads to the folder that the term began with. */
export class LostFolderError extends Error {
  constructor() {
    super('the folder is missing, or was unmounted, emptied or replaced');
  }
}

/** A term, as a node's marker and the key `holder` record it. */
export interface TermId {
  readonly clusterId: string;
  readonly token: number;
}

export interface FolderStore {
  readonly path: string;
  /** Identifies this installation of the node, if it can. */
  readonly machineId?: string | undefined;
  /** Whether a purge of the service's package has deleted saved files since the last restore. */
  readonly wasPurged?: boolean;
  /** Whether nothing is saved, and this node's files are declared the first, as of the last check. */
  readonly hasFirstFiles: boolean;
  /** Waits for the cluster, and rejects if the folder's settings are wrong. */
  open(signal: AbortSignal): Promise<void>;
  /** Why this node could not take the folder over now. */
  check(): Promise<Impediment | null>;
  /** It writes nothing. A disk that is merely full has no fault. */
  findDiskFault(): Promise<DiskFault | null>;
  /** The term from which the files are. `isAhead`: they have more unsaved changes than a crash may lose. `fingerprint` is null without a final save. */
  lastTerm(): Promise<
    (TermId & { readonly isAhead?: boolean | undefined; readonly fingerprint?: string | null }) | null
  >;
  /** Sets `isAhead` between terms. */
  markAhead(): Promise<void>;
  /** folder/edits.ts describes these four. */
  markIfDifferent?(contentId: string | undefined): Promise<void>;
  markEdits?(token: number): Promise<void>;
  markLeft?(): Promise<void>;
  isEdited?(signal: AbortSignal): Promise<boolean>;
  /** If a later holder has saved, moves files that are ahead into a copy, and restores that save. */
  catchUpIfOutdated(signal: AbortSignal): Promise<void>;
  /** The absolute paths of such copies, and of what a takeover has kept after a power cut. */
  listNewerCopies(): Promise<string[]>;
  /** Whether the folder, or one of those copies, exceeds the limits of a save. */
  isTooLarge?(path: string): Promise<boolean>;
  /** Downloads the last save for the next takeover, and leaves the node's own files alone. */
  prefetch(signal: AbortSignal, onProgress: (fraction: number) => void): Promise<void>;
  /** Deletes what no takeover has used of that. It never rejects. */
  discardPrefetched(): Promise<void>;
  /** Puts the right files into the folder. `onOutage` is called when a later save waits for the cluster. `stop` belongs to the claim of that name. */
  takeOver(
    lock: LockHandle,
    signal: AbortSignal,
    onOutage: () => void,
    claim?: OwnerClaim,
    stop?: StopRecord | null,
  ): Promise<HeldFolder>;
  /** Shows this node's commands whether the saves fail. */
  showUnsaved(isUnsaved: boolean): void;
}

export interface HeldFolder {
  readonly term: TermId;
  /** Whether the node's own files have won, which no save may have yet. */
  readonly keepsFiles: boolean;
  /** Null unless the takeover ends a stop. */
  readonly resumption: Resumption | null;
  /** Pauses the service while it reads the changes, once the probe admits that. */
  saveRunning(probe: Probe | null): Promise<void>;
  /** Whether the next save usually does not have this error. */
  isTransient(error: unknown): boolean;
  /** What the saves leave out although the owner has not excluded it, or what a power cut has emptied, as a clause. */
  describeSkipped(): string | null;
  /** Records that the service has stopped, so that a shutdown without a final save does not count as a power cut. */
  recordStop?(): Promise<void>;
  /** folder/saver.ts describes these. */
  readonly saver: {
    saveStopped(): Promise<void>;
    markSaved(): Promise<void>;
    markAhead(): Promise<void>;
    clearAhead(): Promise<void>;
    hasChanges(): Promise<boolean>;
  };
}
