/**
 * Saves a folder during one holder's term.
 *
 * When a chain has grown long, a new one replaces it. Its content is first copied without a pause, like the memory of a
 * migrating virtual machine. The next save then corrects whatever has changed meanwhile, and commits the new chain.
 *
 * Invariants:
 * - A committed save is the folder at one moment, at which CMD was paused or not running.
 * - The marker claims a save only once the local files are durable. After a power cut, files that the node keeps are
 *   therefore never older than the save that they replace.
 */

import { RefusedError } from '../../core/base/errors.ts';
import { isRefusal } from '../../core/client/request/outcome.ts';
import { type DefectHandler, invariant } from '../life-cycle/invariant.ts';
import type { Head } from '../records/folders.ts';
import { isUnchanged, needsTags, readChanged, withTags } from './chunk-tags.ts';
import { contentIdOf, equalsSave, findEqual } from './compare.ts';
import type { Held, Setting } from './decision.ts';
import { type Contents, Draft, findUnsettled } from './draft.ts';
import { forEach } from './file-calls.ts';
import { CHUNK_BYTES, type Saved } from './format.ts';
import { HistoryKeeper, type HistoryOptions } from './history-keeper.ts';
import {
  ChangedError,
  fingerprintOf,
  type Item,
  type Listing,
  type LocalFolder,
  showPath,
} from './local-folder.ts';
import { removeFirstMark } from './markers.ts';
import { hasOtherChanges, REMOVAL_PROBLEM, type Removal } from './removal.ts';
import { type Chain, isLogGone } from './replay.ts';
import { headOf } from './save-logs.ts';
import { TermMarker } from './term-marker.ts';

/** A chain is replaced when its changes exceed its first save, and this size. */
const ADDED_BYTES_MIN = 4 * 1_048_576;
const COPY_RETRY_MS = 600_000;
/** How often a holder checks that nobody has deleted or trimmed its last save. */
const VERIFY_INTERVAL_MS = 60_000;

/** Runs `read` while CMD is paused. The signal is aborted if CMD resumes early. */
export type Pause = <T>(read: (resumed: AbortSignal) => Promise<T>) => Promise<T>;

export interface SaverOptions extends HistoryOptions, DefectHandler {
  readonly folder: LocalFolder;
  /** Dates the saves; `Date` by default. */
  readonly wallClock?: { now(): number };
  /** The marker and the folder's identity at the start of the term. */
  readonly marker: Held & Setting;
  readonly identity: string | null;
  readonly head: Head | null;
  readonly revision: number;
  /** The head's chain; null if there is none, or if it is damaged. */
  readonly chain: Chain | null;
  /** The service may read files that this process cannot, as a container does. No file is skipped then. */
  readonly hasOtherUser?: boolean;
  /** The saver before a stop under the same fencing token. A replay would skip batches that repeat its numbers. */
  readonly predecessor?: Saver | undefined;
  readonly removal?: Removal | undefined;
}

interface Capture {
  readonly listing: Listing;
  readonly contents: Contents;
}

export class Saver {
  readonly #options: SaverOptions;
  readonly #marker: TermMarker;
  readonly #history: HistoryKeeper;
  #skipped: readonly string[] = [];
  #chain: Chain | null;
  /** A chain that the head no longer names. It joins the history when the next one commits. */
  #orphan: Chain | null = null;
  /** Whether the cluster may have a later save than that of the chain. */
  #isInDoubt = false;
  /** The log that the head names, and the head's revision. */
  #side: number;
  #revision: number;
  #count = 0;
  /** False once a sync has failed, after which the marker claims no further save. */
  #isDurable = true;
  #listing: Listing | null = null;
  /** What the removal of the package has left, if the last save was skipped for that. */
  #remains: 'saved' | 'changed' | null = null;
  #verifiedAtMs: number;
  #copy: {
    readonly draft: Draft;
    readonly cancel: AbortController;
    done: Promise<void>;
    isReady: boolean;
  } | null = null;
  #copyAfterMs = 0;

  constructor({ predecessor, ...options }: SaverOptions) {
    if (predecessor !== undefined) this.#count = predecessor.#count;
    this.#options = options;
    this.#marker = new TermMarker(options.folder, options.marker, options.identity);
    this.#history = new HistoryKeeper(options);
    this.#chain = options.chain;
    this.#side = options.head?.side ?? 1;
    this.#revision = options.revision;
    this.#verifiedAtMs = options.clock.now();
  }

  /** The relative paths that the saves leave out, because the service's user cannot read them. They are not escaped. */
  get skipped(): readonly string[] {
    return this.#skipped;
  }

  /** Saves the changes, if there are any, while CMD runs. No two saves may overlap. */
  async saveRunning(pause: Pause): Promise<void> {
    const { clock, logs } = this.#options;
    if (clock.now() - this.#verifiedAtMs >= VERIFY_INTERVAL_MS) {
      if (!this.#isInDoubt && this.#chain !== null && (await logs.seemsToHave(this.#revision, this.#chain)))
        this.#verifiedAtMs = clock.now();
      else await this.#verify();
    }
    try {
      await this.#marker.requireFolder();
      const listing = await this.#list();
      if (await this.#wasPurged(listing)) throw new Error(REMOVAL_PROBLEM);
      if (this.#copy?.isReady === true || (await this.#hasChanged(listing))) {
        const draft = this.#copy?.isReady === true ? this.#copy.draft : await this.#newDraft(this.#chain);
        await this.#learnTags(draft, listing);
        const capture = await pause((resumed) => this.#capture(draft, resumed));
        if (await this.#wasPurged(capture.listing)) throw new Error(REMOVAL_PROBLEM);
        await this.#save(draft, capture, false);
      }
    } finally {
      // The history must also give way while the saves fail.
      if (this.#chain !== null && !this.#isInDoubt) await this.#history.review(this.#chain).catch(() => {});
    }
    this.#copyIfDue();
  }

  /** Saves the changes while CMD is not running. It reads every file, and so depends on no stamp. */
  async saveStopped(): Promise<void> {
    const { folder } = this.#options;
    await this.#cancelCopy();
    await this.#verify();
    await this.#marker.requireFolder();
    const listing = await this.#list();
    // A retry would only keep the service from moving to a node that has the package.
    if (this.#chain !== null && (await this.#wasPurged(listing))) {
      this.#remains = (await hasOtherChanges(folder, listing, this.#chain.entries)) ? 'changed' : 'saved';
      this.#options.warn?.(`Warning: ${REMOVAL_PROBLEM}, so the last save stays as it is.`);
      return;
    }
    const draft = await this.#newDraft(this.#chain);
    // Small files are compared in batches. A large one that has changed would be read twice.
    const equal = await findEqual(folder, listing, draft.entries, CHUNK_BYTES);
    const contents: Contents = (path, item) =>
      equal.has(path) ? null : readChanged(folder, path, item, draft.entries.get(path));
    await this.#save(draft, { listing, contents }, true);
  }

  /** Records that the files are as the last save has them. Call it after the final save. */
  async markSaved(): Promise<void> {
    if (this.#remains !== null) return this.clearAhead();
    if (this.#listing === null) return;
    const contentId = this.#chain === null ? undefined : contentIdOf(this.#chain.entries);
    const fingerprint = this.#isDurable ? fingerprintOf(this.#listing) : null;
    await this.#marker.update({ fingerprint, contentId, isAhead: undefined }).catch(() => {});
  }

  /** Durably records that the files have more changes than a crash may lose. It may overlap a save. */
  markAhead(): Promise<void> {
    return this.#marker.update({ fingerprint: null, isAhead: true });
  }

  /** A failure only causes a needless copy of the kind `newer`. */
  clearAhead(): Promise<void> {
    return this.#marker.update({ isAhead: this.#remains === 'changed' || undefined }).catch(() => {});
  }

  /** Whether the stopped service's files may differ from the last save. It needs no cluster, and may overlap a save. */
  async hasChanges(): Promise<boolean> {
    const chain = this.#chain;
    if (chain === null) return true;
    const isEqual = await this.#list()
      .then((listing) => equalsSave(this.#options.folder, listing, chain.entries))
      .catch(() => false);
    return !isEqual || this.#isInDoubt || this.#chain?.digest !== chain.digest;
  }

  /** Throws if a saved file is unreadable, because skipping it would delete it on the other nodes. */
  async #list(signal?: AbortSignal): Promise<Listing> {
    const { folder, hasOtherUser } = this.#options;
    const listing = await folder.list(signal);
    for (const [path, { mode, uid }] of listing.unreadable) {
      const saved = this.#chain?.entries.get(path)?.entry;
      // A file that was saved while it was still empty may never have been readable.
      const wasUnread =
        saved?.type === 'file' && saved.size === 0 && saved.mode === mode && saved.uid === uid;
      if (hasOtherUser || (saved !== undefined && !wasUnread))
        throw new Error(
          `cannot read ${showPath(path)} (EACCES: permission denied); correct its owner or mode`,
        );
    }
    this.#skipped = [...listing.unreadable.keys()]
      .sort()
      .map((path) => Buffer.from(path, 'latin1').toString());
    return listing;
  }

  async #wasPurged(listing: Listing): Promise<boolean> {
    const { folder, removal } = this.#options;
    if (this.#chain !== null && (await removal?.hasDeleted(folder, listing, this.#chain.entries)))
      return true;
    this.#remains = null;
    return false;
  }

  async #hasChanged(listing: Listing): Promise<boolean> {
    const chain = this.#chain;
    if (chain?.entries.size !== listing.size) return true;
    const doubtful = findUnsettled(listing, chain.entries);
    if (doubtful.some(([path, { stamp }]) => chain.entries.get(path)?.stamp !== stamp)) return true;
    const entries = doubtful.length === 0 ? null : new Map(chain.entries);
    for (const [path, item] of doubtful) {
      const saved = chain.entries.get(path) as Saved;
      if (!(await isUnchanged(this.#options.folder, path, item, saved))) return true;
      entries?.set(path, { ...saved, isSettled: true });
    }
    if (entries !== null) this.#chain = { ...chain, entries };
    this.#listing = listing;
    return false;
  }

  async #learnTags({ entries }: Draft, listing: Listing): Promise<void> {
    for (const [path, item] of findUnsettled(listing, entries)) {
      const saved = entries.get(path);
      if (saved !== undefined && needsTags(saved) && (saved.tags?.includes(undefined) ?? true))
        entries.set(path, await withTags(this.#options.folder, path, item, saved));
    }
  }

  /** Only reads, because CMD is paused meanwhile. It keeps the chunks that have changed. */
  async #capture(draft: Draft, resumed: AbortSignal): Promise<Capture> {
    const { folder } = this.#options;
    const listing = await this.#list(resumed);
    const files = new Map<string, (Buffer | null)[]>();
    const due = findUnsettled(listing, draft.entries).filter(([, { entry }]) => entry.type === 'file');
    await forEach(due, async ([path, item]) => {
      const chunks: (Buffer | null)[] = [];
      for await (const chunk of readChanged(folder, path, item, draft.entries.get(path))) {
        resumed.throwIfAborted();
        chunks.push(chunk);
      }
      files.set(path, chunks);
    });
    return { listing, contents: (path) => files.get(path) ?? null };
  }

  async #save(draft: Draft, { listing, contents }: Capture, isQuiet: boolean): Promise<void> {
    const { folder, wallClock = Date } = this.#options;
    const { base } = draft.options;
    if (this.#copy?.draft === draft) this.#copy = null;
    let mayHaveCommitted = false;
    try {
      await draft.update(listing, contents, isQuiet);
      invariant(this.#options, draft.entries.size === listing.size, 'a save has exactly the listed files');
      // The folder may have been unmounted while it was read.
      await this.#marker.requireFolder();
      // If this node's disk is failing, the save matters all the more.
      await folder.sync([...draft.changed]).catch(() => {
        this.#isDurable = false;
      });
      if (base !== null && draft.isEmpty) this.#chain = { ...base, entries: draft.entries };
      else {
        const savedAt = wallClock.now();
        const save = await draft.finish({ savedAt });
        mayHaveCommitted = true;
        await this.#commit(draft, save, savedAt);
      }
      this.#listing = listing;
    } catch (error) {
      if (base === null) this.#copyAfterMs = this.#options.clock.now() + COPY_RETRY_MS;
      const isRefused = error instanceof RefusedError;
      if (isRefused) await this.#verify();
      // The refusal of a retry does not prove that the first attempt has failed too, but the head does.
      if (base === null && (!mayHaveCommitted || isRefused)) await this.#history.tidy();
      await this.#makeRoomAfter(error);
      throw isLogGone(error) ? new ChangedError('its log was deleted') : error;
    }
  }

  async #makeRoomAfter(error: unknown): Promise<void> {
    if (isRefusal(error, 'disk-full')) await this.#history.giveWay().catch(() => {});
  }

  async #commit(
    draft: Draft,
    { record, chain }: Awaited<ReturnType<Draft['finish']>>,
    savedAt: number,
  ): Promise<void> {
    const { folder, logs, marker } = this.#options;
    const { token, firstToken } = marker;
    const { base } = draft.options;
    if (base === null)
      invariant(
        this.#options,
        chain.side !== this.#side,
        'a new chain leaves the log of the last save alone',
      );
    else invariant(this.#options, base.digest === this.#chain?.digest, 'a save continues the last one');
    const number = ++this.#count;
    // Without this update, the node only sets its files aside at its next takeover, instead of keeping them.
    if (this.#isDurable)
      await this.#marker.update({ number, fingerprint: null, contentId: undefined }).catch(() => {});
    const head = headOf(chain, { token, number, firstToken, savedAt });
    const index = base === null ? this.#history.retire(this.#chain ?? this.#orphan) : null;
    this.#isInDoubt = true;
    const { revision, end } = await logs.commit(record, head, this.#revision, index);
    this.#isInDoubt = false;
    this.#chain = { ...chain, end: end ?? Math.max(draft.end, draft.options.base?.end ?? 0) };
    this.#side = chain.side;
    this.#revision = revision;
    if (base !== null) return;
    await removeFirstMark(folder).catch(() => {});
    this.#orphan = null;
    await this.#history.tidy();
  }

  /** If the last save is no longer in the cluster, the next one begins a new chain. */
  async #verify(): Promise<void> {
    const { logs, clock } = this.#options;
    const { head, revision } = await logs.readHead();
    const isIntact = revision === this.#revision && (this.#chain === null || (await logs.has(this.#chain)));
    this.#verifiedAtMs = clock.now();
    if (isIntact) return;
    this.#orphan = this.#chain ?? this.#orphan;
    this.#chain = null;
    this.#revision = revision;
    this.#side = head?.side ?? this.#side;
    await this.#cancelCopy();
  }

  async #newDraft(base: Chain | null): Promise<Draft> {
    if (base === null) await this.#history.prepare(1 - this.#side);
    return this.#draft(base, null);
  }

  #draft(base: Chain | null, signal: AbortSignal | null): Draft {
    const { logs, marker } = this.#options;
    const side = base?.side ?? 1 - this.#side;
    const append = async (record: Buffer): Promise<number> => {
      signal?.throwIfAborted();
      return logs.append(side, record);
    };
    return new Draft({ base, side, token: marker.token, batch: ++this.#count, append });
  }

  #copyIfDue(): void {
    const { clock } = this.#options;
    const chain = this.#chain;
    const listing = this.#listing;
    if (chain === null || listing === null || this.#copy !== null || clock.now() < this.#copyAfterMs) return;
    // Otherwise a service that keeps failing would fill the other log with abandoned chains.
    const abandonedBytes = this.#history.abandonedBytes(1 - this.#side);
    if (chain.addedBytes <= abandonedBytes + Math.max(ADDED_BYTES_MIN, chain.baseBytes)) return;
    const cancel = new AbortController();
    const draft = this.#draft(null, cancel.signal);
    const copy = { draft, cancel, isReady: false, done: Promise.resolve() };
    this.#copy = copy;
    copy.done = this.#history
      .prepare(draft.options.side)
      .then(() => this.#copyInto(draft, listing, chain))
      .then(() => {
        copy.isReady = true;
      })
      .catch(async (error: unknown) => {
        this.#copyAfterMs = clock.now() + COPY_RETRY_MS;
        await this.#history.tidy();
        await this.#makeRoomAfter(error);
        this.#copy = null;
      });
  }

  /** A file counts as copied only if it had the content of the last save. The next save reads the others. */
  async #copyInto(draft: Draft, listing: Listing, { entries }: Chain): Promise<void> {
    const { folder } = this.#options;
    async function* contents(path: string, item: Item): AsyncGenerator<Buffer> {
      try {
        yield* folder.read(path, item);
      } catch (error) {
        // The blocks that are left out have no valid hash, so the next save adds them.
        if (!(error instanceof ChangedError)) throw error;
      }
    }
    await draft.update(listing, contents, false);
    for (const [path, copied] of draft.entries) {
      const saved = entries.get(path);
      const isSettled = saved?.isSettled === true && saved.hashes.equals(copied.hashes);
      draft.entries.set(path, { ...copied, isSettled });
      if (isSettled) draft.changed.delete(path);
    }
  }

  async #cancelCopy(): Promise<void> {
    const copy = this.#copy;
    if (copy === null) return;
    copy.cancel.abort();
    await copy.done;
    this.#copy = null;
    if (copy.isReady) await this.#history.tidy();
  }
}
