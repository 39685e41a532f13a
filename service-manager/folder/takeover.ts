/** Prepares a folder for a new holder: decides whose files win, restores the save if that wins, and reports it. */

import { RefusedError } from '../../core/base/errors.ts';
import { outlastOutage } from '../../core/client/request/retry.ts';
import type { Client, LockHandle } from '../../core/index.ts';
import { lockFile } from '../../core/storage/fs/flock.ts';
import { compactDuration } from '../../host/parsing/durations.ts';
import { shellWord } from '../../host/parsing/paths.ts';
import { type DefectHandler, invariant } from '../life-cycle/invariant.ts';
import { recordRescue } from '../life-cycle/overruled.ts';
import type { OwnerClaim } from '../life-cycle/start-decision.ts';
import { type Head, saveName } from '../records/folders.ts';
import type { Difference, Resumption } from '../records/resumptions.ts';
import { contentIdOf, equalsSave, findDifference } from './compare.ts';
import {
  continuesSave,
  type Decision,
  decide,
  includesSave,
  isOutdated,
  lacksStoppedFiles,
  type Situation,
} from './decision.ts';
import { STATE_FOLDER } from './exclusions.ts';
import { DamageError, type Saved } from './format.ts';
import { keepSave } from './keep-save.ts';
import {
  fingerprintOf,
  isImmovable,
  LimitError,
  type Listing,
  LocalFolder,
  showPath,
} from './local-folder.ts';
import { makeStateFolder, readFirstMark, readMarker, removeFirstMark, writeMarker } from './markers.ts';
import { findEmptied, findSilentChanges, readMountId, wasCut } from './power-cut.ts';
import { hasOtherChanges, REMOVAL_PROBLEM, type Removal } from './removal.ts';
import { type Chain, readHead, replay, type Sink } from './replay.ts';
import { type Prefetched, type Restored, type RestoreRequest, restore } from './restore.ts';
import { salvage } from './salvage.ts';
import type { SaverOptions } from './saver.ts';
import { lastSave } from './sources.ts';

export interface TakeoverRequest extends DefectHandler {
  readonly client: Client;
  readonly lock: Pick<LockHandle, 'name' | 'token'>;
  /** What messages call the service; by default, the name of its lock. */
  readonly label?: string;
  readonly folder: LocalFolder;
  readonly signal: AbortSignal;
  readonly claim?: OwnerClaim | undefined;
  readonly inheritedStop?: Situation['inheritedStop'];
  readonly removal?: Removal | undefined;
  /** Brings an earlier download up to this save. Resolves to null if there is none that can be used. */
  readonly prefetched?: (head: Head) => Promise<Prefetched | null>;
  report(text: string): void;
}

export interface Takeover extends Omit<SaverOptions, 'logs' | 'clock'> {
  /** Whether the node's own files have won, which no save may have yet. */
  readonly keepsFiles: boolean;
  /** Names the files that a power cut has emptied, or the save that a rescue has replaced, if no copy on the disk could record that. */
  readonly warning: string | null;
  /** Null unless it ends a stop. */
  readonly resumption: Resumption | null;
}

export type Local = Pick<Situation, 'marker' | 'first' | 'isEmpty' | 'fingerprint' | 'hasUnreadable'> & {
  /** Null if the folder cannot be listed, because of `error`. */
  readonly listing: Listing | null;
  readonly error: unknown;
};

export async function inspect(folder: LocalFolder, signal?: AbortSignal): Promise<Local> {
  const marks = { marker: await readMarker(folder), first: await readFirstMark(folder) };
  return folder.list(signal).then(
    (listing) => ({
      ...marks,
      listing,
      hasUnreadable: ![...listing.unreadable.values()].every(isImmovable),
      isEmpty:
        listing.unreadable.size === 0 && [...listing.values()].every(({ entry }) => entry.type === 'folder'),
      fingerprint: fingerprintOf(listing),
      error: null,
    }),
    (error: unknown) => ({ ...marks, listing: null, isEmpty: false, fingerprint: null, error }),
  );
}

export function describeOtherOwner(folder: LocalFolder, owner: string): string {
  const files = ['state', 'first'].map((name) => shellWord(`${folder.path}/${STATE_FOLDER}/${name}`));
  return `it follows ${JSON.stringify(owner)}. If that service is retired, run rm -f ${files.join(' ')}, which keeps your files`;
}

/** What a node says when it calls `overruleFirstMark`. */
export function describeOverruledFirst(folder: LocalFolder, name: string): string {
  return `The cluster already has a save of "${name}", so this node’s files are not the first. If they lose to it, they are kept as an original copy in ${folder.path}/${STATE_FOLDER}. To make them win, find them with bramble folder history ${shellWord(name)}, and pass that version to bramble folder restore.`;
}

export function takeOver(request: TakeoverRequest): Promise<Takeover> {
  return whileExclusive(request.folder, () => takeOverAlone(request));
}

/**
 * Restores the save on a standby whose files were ahead and can no longer win. They become a copy now, so that the report
 * can name something that the owner may move or delete. The marker keeps the token of this node's last term.
 */
export function catchUp(request: Omit<TakeoverRequest, 'lock'>, head: Head): Promise<void> {
  return whileExclusive(request.folder, async () => {
    const marker = await readMarker(request.folder);
    if (marker?.phase === 'held' && isOutdated(marker, head))
      await takeOverAlone({ ...request, lock: marker });
  });
}

/** Throws if another process is moving the folder's files. */
export async function whileExclusive<T>(folder: LocalFolder, work: () => Promise<T>): Promise<T> {
  await makeStateFolder(folder);
  // A former holder on this machine may have been suspended in the middle of its own restore.
  const exclusive = await lockFile(`${folder.path}/${STATE_FOLDER}/lock`);
  if (exclusive.type === 'taken') throw new Error('another bramble process is restoring it');
  try {
    return await work();
  } finally {
    if (exclusive.type === 'held') await exclusive.release();
  }
}

async function takeOverAlone(request: TakeoverRequest): Promise<Takeover> {
  const { client, lock, folder, signal, claim, inheritedStop, removal } = request;
  const { name, token } = lock;
  const read = () => Promise.all([client.status(), readHead(client, name)]);
  const [{ clusterId }, { head, revision }] = await outlastOutage(client.clock, read, { signal });
  const identity = await folder.identity();
  const local = await inspect(folder);
  const { exclusions } = folder;
  const situation = { name, exclusions, clusterId, head, claim, inheritedStop, ...local };
  const decision = decide(situation);
  if (decision.type === 'refuse') throw new Error(describeOtherOwner(folder, decision.owner));
  if (decision.type === 'wait') throw new Error('nothing is saved, and its files are not declared the first');
  invariant(request, (decision.type === 'first') === (head === null), 'first files never replace a save');
  signal.throwIfAborted();
  let chain: Chain | null = null;
  let restored: Restored | null = null;
  let warning: string | null = null;
  // With a new first token, every other node sets its files aside for good.
  let firstToken = token;
  if (head === null)
    request.report(`The files in ${folder.path} are the first of "${request.label ?? name}".`);
  else if (decision.type === 'restore') restored = await restoreSave(request, head, decision, situation);
  else if (decision.type === 'keep') {
    chain = (await request.prefetched?.(head))?.chain ?? (await readChain(request, head));
    if (chain !== null) ({ restored, warning } = await examine(request, head, chain, situation));
    if (restored === null && claim === 'rescue')
      warning = await replaceByRescue(request, head, chain, situation);
    if (restored === null) await keepFiles(request, head);
    const isFork =
      decision.isFork || (chain !== null && local.listing !== null && hasLostMost(chain, local.listing));
    if (!isFork && local.marker?.phase === 'held') firstToken = local.marker.firstToken;
  }
  if (restored !== null && head !== null) {
    chain = restored.chain;
    firstToken = restored.skipped.length === 0 ? head.firstToken : token;
  }
  if (restored !== null || chain === null) await removal?.forget(folder);
  const base = head && { token: head.token, number: head.number };
  const keepsFiles = restored === null;
  if (chain !== null) invariant(request, chain.digest === head?.digest, 'a term begins with the last save');
  if (keepsFiles && head !== null && claim === undefined) {
    const continues = local.marker?.phase === 'held' && continuesSave(local.marker, head);
    invariant(request, continues, 'files win only if they continue the last save, or by the owner’s choice');
  }
  const isAhead = claim !== undefined || (local.marker?.phase === 'held' && local.marker.isAhead);
  const marker = {
    name,
    exclusions,
    phase: 'held',
    clusterId,
    firstToken,
    token,
    number: 0,
    base,
    fingerprint: null,
    mountId: await readMountId(folder),
    isAhead: (keepsFiles && isAhead) || undefined,
  } as const;
  await writeMarker(folder, marker);
  const resumption = claim === 'stop' ? await reviewStop(folder, situation, decision, chain, restored) : null;
  return { folder, marker, identity, head, revision, chain, keepsFiles, warning, removal, resumption };
}

/** `chain` is that of the last save. */
async function reviewStop(
  folder: LocalFolder,
  situation: Situation & Local,
  decision: Decision,
  chain: Chain | null,
  restored: Restored | null,
): Promise<Resumption> {
  const copy = restored?.aside ?? null;
  const compare = async (): Promise<Difference | null> => {
    if (chain === null || (restored !== null && copy === null)) return null;
    const files = copy === null ? folder : new LocalFolder(`${folder.path}/${STATE_FOLDER}/${copy}`, []);
    return findDifference(files, await files.list(), chain.entries);
  };
  const found = { path: folder.path, difference: await compare().catch(() => null), copy };
  if (restored === null) return { ...found, lostBecause: null };
  if (lacksStoppedFiles(situation)) return { ...found, lostBecause: 'new-installation' };
  return { ...found, lostBecause: decision.type === 'keep' ? 'purge' : 'empty' };
}

/** A crash leaves most files in place. An owner who clears a standby does not. */
function hasLostMost({ entries }: Chain, listing: Listing): boolean {
  const files = [...entries].filter(([, { entry }]) => entry.type === 'file');
  return 2 * files.filter(([path]) => !listing.has(path)).length >= Math.max(1, files.length);
}

const describeAge = ({ savedAt }: Head): string =>
  `${compactDuration(Math.max(0, Date.now() - savedAt))} ago`;

export const showPaths = ([first = '', ...more]: readonly string[]): string =>
  `${showPath(first)}${more.length === 0 ? '' : ` and ${more.length} more`}`;

async function keepFiles({ folder, claim, report }: TakeoverRequest, head: Head): Promise<void> {
  await removeFirstMark(folder);
  const reason = claim === undefined ? 'they continue' : `after the ${claim} they replace`;
  report(`Keeping the files in ${folder.path}, because ${reason} the last save, of ${describeAge(head)}.`);
}

/** Keeps what rescued files are about to replace. Resolves to a warning if this node has no room for that. */
async function replaceByRescue(
  { client, lock, folder, signal, report }: TakeoverRequest,
  head: Head,
  chain: Chain | null,
  situation: Situation & Local,
): Promise<string | null> {
  const { name, token } = lock;
  const { listing } = situation;
  const past = {
    token,
    lastToken: head.token,
    contentId: chain === null ? undefined : contentIdOf(chain.entries),
  };
  await outlastOutage(client.clock, () => recordRescue(client, name, past), { signal }).catch(
    (error: unknown) => {
      // Full disks also refuse the save, and must not stop the service.
      if (!(error instanceof RefusedError)) throw error;
    },
  );
  if (chain === null || includesSave(situation, head)) return null;
  if (listing !== null && (await equalsSave(folder, listing, chain.entries))) return null;
  try {
    const keep = (): Promise<string> => keepSave(folder, 'newer', chain.entries, lastSave(client, name));
    const copy = await outlastOutage(client.clock, keep, { signal });
    report(`The rescue began before the last save, which is kept in ${folder.path}/${STATE_FOLDER}/${copy}.`);
    return null;
  } catch (error) {
    signal.throwIfAborted();
    report(`Cannot keep the last save on this node: ${(error as Error).message}`);
    return `the rescued files have replaced a newer save. To keep it, run: bramble folder export ${shellWord(name)} DIR --from ${saveName(head)}`;
  }
}

/** Files that would win lose after all if a purge or a power cut has destroyed some. */
async function examine(
  request: TakeoverRequest,
  head: Head,
  chain: Chain,
  situation: Situation & Local,
): Promise<{ restored: Restored | null; warning: string | null }> {
  const { folder, claim, removal, report } = request;
  const { marker, listing, fingerprint } = situation;
  const held = marker?.phase === 'held' ? marker : null;
  if (listing !== null && (await removal?.hasDeleted(folder, listing, chain.entries))) {
    report(`Warning: ${REMOVAL_PROBLEM}.`);
    // The owner may have copied data in since.
    const isNewer = await hasOtherChanges(folder, listing, chain.entries);
    const decision = { type: 'restore', aside: isNewer ? 'newer' : 'unsaved' } as const;
    return { restored: await restoreSave(request, head, decision, situation), warning: null };
  }
  // During a stop, the owner may have emptied a file, or unpacked the marker of an earlier boot.
  if (claim === undefined && held !== null && (await wasCut(folder, held, fingerprint)))
    return recoverFromCut(request, head, chain, situation);
  return { restored: null, warning: null };
}

/** If some files are empty, the save wins, unless that would lose more than a crash may. */
async function recoverFromCut(
  request: TakeoverRequest,
  head: Head,
  { entries }: Chain,
  situation: Situation & Local,
): Promise<{ restored: Restored | null; warning: string | null }> {
  const { client, lock, folder, signal, report } = request;
  const { marker, listing } = situation;
  const changed = listing === null ? [] : await findSilentChanges(folder, listing, entries);
  if (changed.length > 0)
    report(
      `After an unclean shutdown, the content of ${showPaths(changed)} differs from the last save, with the same size and time. That is normal for a database.`,
    );
  const emptied = await findEmptied(folder, listing, entries);
  if (emptied.length === 0) return { restored: null, warning: null };
  const finding = `an unclean shutdown has left ${showPaths(emptied)} in ${folder.path} empty`;
  report(`Warning: ${finding}, although the last save has content.`);
  const isAhead = listing === null || (marker?.phase === 'held' && marker.isAhead);
  try {
    const decision = { type: 'restore', aside: 'damaged' } as const;
    if (!isAhead) return { restored: await restoreSave(request, head, decision, situation), warning: null };
  } catch (error) {
    // While the files are untouched, as on a disk without room for the save, the service can still start with them.
    if (signal.aborted || (await readMarker(folder))?.phase !== 'held') throw error;
    report(`Cannot restore the last save: ${(error as Error).message}`);
  }
  try {
    const download = (sink: Sink): Promise<Chain> => replay(client, lock.name, head, { sink, signal });
    const path = await outlastOutage(client.clock, () => salvage(folder, emptied, download), { signal });
    report(`The saved content of the empty files is in ${folder.path}/${path}.`);
    return { restored: null, warning: null };
  } catch (error) {
    signal.throwIfAborted();
    report(`Cannot keep the saved content of the empty files: ${(error as Error).message}`);
    return { restored: null, warning: `${finding}; bramble folder history lists the earlier saves` };
  }
}

function readChain({ client, lock, signal }: TakeoverRequest, head: Head): Promise<Chain | null> {
  const read = (): Promise<Chain> => replay(client, lock.name, head, { sink: null, signal });
  // A damaged save is replaced with these files.
  return outlastOutage(client.clock, read, { signal }).catch((error: unknown) =>
    error instanceof DamageError ? null : Promise.reject(error),
  );
}

/** Sets the node's files aside, and moves a save in. The caller then writes the marker. */
export async function replaceFiles(
  source: Pick<RestoreRequest, 'folder' | 'head' | 'read' | 'persist' | 'signal' | 'prefetched'>,
  aside: Extract<Decision, { type: 'restore' }>['aside'],
  situation: Situation & Local,
): Promise<Restored> {
  const { folder } = source;
  const { name, error, marker, listing } = situation;
  // A former holder's files may well have outgrown the limit. Anything else that large is probably the wrong folder.
  if (error instanceof LimitError && marker === null)
    throw new Error(`${error.message} of its own. Check the path, and move or exclude those files`);
  if (error !== null && !(error instanceof LimitError)) throw error;
  const obstacle = listing && (await folder.findObstacle(listing));
  if (obstacle !== null) throw new Error(obstacle);
  const leftovers = marker?.phase === 'filling' ? listing : null;
  const immovable = [...(listing?.unreadable ?? [])].flatMap(([path, entry]) =>
    isImmovable(entry) ? path : [],
  );
  /** Files that the save has too are no loss, and so no problem to report. */
  const chooseAside = async (save: ReadonlyMap<string, Saved>): Promise<typeof aside> => {
    if (aside !== 'newer' || marker?.phase !== 'held' || listing === null) return aside;
    if (!situation.isEmpty && !(await equalsSave(folder, listing, save))) return aside;
    const ordinary = decide({ ...situation, marker: { ...marker, isAhead: undefined } });
    return ordinary.type === 'restore' ? ordinary.aside : aside;
  };
  return restore({ ...source, name, chooseAside, immovable, leftovers });
}

async function restoreSave(
  { client, lock, folder, signal, prefetched, report }: TakeoverRequest,
  head: Head,
  { aside }: Extract<Decision, { type: 'restore' }>,
  situation: Situation & Local,
): Promise<Restored> {
  const read = (sink: Sink): Promise<Chain> => replay(client, lock.name, head, { sink, signal });
  const persist = (download: () => Promise<Chain>) => outlastOutage(client.clock, download, { signal });
  const source = { folder, head, read, persist, signal, prefetched: await prefetched?.(head) };
  const restored = await replaceFiles(source, aside, situation);
  const copy =
    restored.aside && ` This node’s former files are in ${folder.path}/${STATE_FOLDER}/${restored.aside}.`;
  report(`Restored ${folder.path} from the save of ${describeAge(head)}.${copy ?? ''}`);
  if (restored.skipped.length > 0)
    report(`The save has ${showPaths(restored.skipped)}, which this node excludes, so later saves will not.`);
  return restored;
}
