/**
 * Watches keys. A watch yields each change once, in revision order.
 *
 * If the servers have compacted the changes that a watch needs, it lists the keys again and yields the differences. It
 * may then miss intermediate values, but never the latest value. It can miss a deletion only if it does not know the
 * caller's keys, and then it first calls `onGap`, or fails without that callback.
 *
 * Invariant: a caller that has received a change has received all changes up to its revision, so a new watch `since`
 * that change's cursor misses nothing.
 */

import { CODES } from '../../base/codes.ts';
import { RefusedError, UnreachableError } from '../../base/errors.ts';
import { KV_CHANGES_KEPT } from '../../base/limits.ts';
import type { KvChange } from '../../state-machine/commands.ts';
import type { KvEntry } from '../../wire/client-messages.ts';
import { awaitGapCallback, awaitNotification } from '../callbacks.ts';
import type { WatchOptions } from '../options/types.ts';
import { isHistoryTrimmed } from '../request/listing-restarts.ts';
import type { RequestContext } from '../request/outcome.ts';
import type { Reader } from '../request/reader.ts';
import type { Startup } from '../request/retry.ts';
import { FORMER_CLUSTER, parseKeyCursor, withCursor } from './kv-cursor.ts';
import { changesBetween, type KvSnapshot, readSnapshot } from './listing.ts';
import type { Changes, SharedPolls } from './shared-polls.ts';

/**
 * How many of the latest changes to search for deletions: three quarters of those that a server retains, because it may
 * compact the oldest before the request arrives.
 */
const RECENT_CHANGES_MAX = (KV_CHANGES_KEPT / 4) * 3;

/** A change that `kv.watch` yields. */
export interface WatchedChange extends KvChange {
  /**
   * The revision together with the cluster's id. Pass it as `since` to resume after this change. `JSON.stringify` keeps
   * it, but it is not enumerable, so a spread and `structuredClone` do not.
   */
  readonly cursor: string;
}

export class KeyWatch {
  readonly #reader: Reader;
  readonly #polls: SharedPolls;
  readonly #prefix: string;
  readonly #errorContext: RequestContext;
  readonly #signal: AbortSignal;
  /** For each key that the caller knows, the revision of its value. */
  readonly #keyRevisions = new Map<string, number>();
  /** True if `#keyRevisions` contains every key that the caller has. The deletion of any other key is then not reported. */
  #knowsAllKeys: boolean;
  /** The caller has all changes up to this revision; -1 if its revisions belong to another cluster. */
  #since: number;
  /** The cluster that the caller's cursor names, until a server has responded; '' without a cursor. */
  #givenCluster: string;
  /** True from the call of `onGap` until the next listing, which must restore the copy that the caller has discarded. */
  #owesAllKeys = false;
  /** With `latest`: the entries that were yielded before the watch reached them. */
  readonly #ahead = new Map<string, KvEntry>();

  constructor(
    reader: Reader,
    polls: SharedPolls,
    prefix: string,
    options: WatchOptions & { readonly signal: AbortSignal },
  ) {
    this.#reader = reader;
    this.#polls = polls;
    this.#prefix = prefix;
    this.#errorContext = { action: `Cannot watch "${prefix}"` };
    this.#signal = options.signal;
    const position = parseKeyCursor(
      options.since === undefined ? 0 : options.since,
      this.#errorContext.action,
    );
    this.#since = position.revision;
    this.#givenCluster = position.cluster;
    for (const key of options.keys ?? []) this.#keyRevisions.set(key, this.#since);
    this.#knowsAllKeys = options.since === undefined ? options.initial === true : options.keys !== undefined;
  }

  async *changes(options: WatchOptions, startup: Startup): AsyncGenerator<WatchedChange, void, undefined> {
    const { initial = false, onOutage, onGap } = options;
    let { clusterEpoch } = this.#reader;
    let canDetectDeletions = options.since === undefined || options.keys !== undefined;
    if (options.since === undefined) {
      const list = () => this.#list();
      const first = await (onOutage ? startup.run(list, { signal: this.#signal, onOutage }) : list());
      const givenKeys = [...this.#keyRevisions.keys()];
      this.#keyRevisions.clear();
      for (const { key, revision } of first.entries) this.#keyRevisions.set(key, revision);
      this.#since = first.revision;
      const goneKeys = givenKeys.filter((key) => !this.#keyRevisions.has(key));
      const deletions = goneKeys.map((key) => ({ key, value: null, revision: 0 }));
      const entries = initial ? first.entries.toSorted((a, b) => a.revision - b.revision) : [];
      yield* this.#untilAborted([...deletions, ...entries], clusterEpoch);
    }
    // The caller's revision may be ahead of this cluster's. A long poll would reveal that late, or never.
    let mayWait = options.since === undefined;
    let isInOutage = false;
    for (let mustRelist = false; ;) {
      if (clusterEpoch !== this.#reader.clusterEpoch) {
        clusterEpoch = this.#reader.clusterEpoch;
        this.#resetRevisions();
        mustRelist = true;
      }
      if (mustRelist && !canDetectDeletions && !onGap) throw this.#gapError();
      try {
        if (mustRelist) {
          // If `onGap` fails because of an outage, it is called again.
          if (!canDetectDeletions && onGap) await this.#reportGap(onGap);
          canDetectDeletions = true;
          const changes = await this.#differences();
          mustRelist = false;
          isInOutage = false;
          this.#knowsAllKeys = true;
          yield* this.#untilAborted(changes, clusterEpoch);
          // The caller may have been slow, and a different cluster may respond by now. Check that first.
          continue;
        }
        const response = await this.#changesSince(this.#since, mayWait);
        mayWait = true;
        isInOutage = false;
        // These are the changes of a different cluster, so the gap comes first.
        if (clusterEpoch !== this.#reader.clusterEpoch) continue;
        // Revisions only grow within a cluster, so a higher one also belongs to another.
        if (this.#isFromOtherCluster() || response.revision < this.#since) {
          this.#resetRevisions();
          mustRelist = true;
          continue;
        }
        const news = response.changes.filter((change) => this.#recordChange(change));
        yield* this.#untilAborted(news, clusterEpoch);
        this.#since = response.revision;
      } catch (error) {
        if (isHistoryTrimmed(error)) {
          if (this.#isFromOtherCluster()) this.#resetRevisions();
          mustRelist = true;
        } else if (error instanceof UnreachableError && onOutage !== undefined) {
          if (!isInOutage) await awaitNotification(onOutage(error), startup.clock);
          isInOutage = true;
        } else throw error;
      }
    }
  }

  /** Call this after a response. Only the first call can return true, because `clusterEpoch` shows later changes. */
  #isFromOtherCluster(): boolean {
    const given = this.#givenCluster;
    this.#givenCluster = '';
    return given !== '' && given !== this.#reader.clusterId;
  }

  #gapError(): RefusedError {
    const cause =
      this.#since < 0
        ? 'a different or restored cluster responds'
        : `the servers have compacted the changes after revision ${this.#since}`;
    return new RefusedError(
      `${this.#errorContext.action}: it may have missed deletions, because ${cause}; discard your copy, and watch again from the current keys`,
      CODES.trimmed,
      'history-trimmed',
    );
  }

  async #reportGap(onGap: () => void): Promise<void> {
    await awaitGapCallback(onGap(), this.#errorContext.action, this.#signal);
    this.#signal.throwIfAborted();
    this.#owesAllKeys = true;
    this.#ahead.clear();
  }

  #changesSince(since: number, mayWait: boolean): Promise<Changes> {
    if (mayWait) return this.#polls.wait(this.#errorContext, this.#prefix, since, this.#signal);
    const body = { type: 'kv-changes', prefix: this.#prefix, since, waitMs: 0 } as const;
    return this.#reader.read(this.#errorContext, body, this.#signal);
  }

  #list(): Promise<KvSnapshot> {
    return readSnapshot(this.#reader, this.#prefix, { signal: this.#signal });
  }

  /**
   * Yields the changes one by one, until the caller aborts the signal. `clusterEpoch` is from before they were requested.
   *
   * After a deletion at revision 0, the caller may still have other keys that this cluster never had. So its cursor does
   * not name this cluster.
   */
  *#untilAborted(changes: readonly KvChange[], clusterEpoch: number): Generator<WatchedChange, void> {
    const cluster = clusterEpoch === this.#reader.clusterEpoch ? this.#reader.clusterId : FORMER_CLUSTER;
    for (const change of changes) {
      this.#signal.throwIfAborted();
      const { revision } = change;
      yield withCursor(change, { revision, cluster: revision === 0 ? FORMER_CLUSTER : cluster });
    }
  }

  /** Invalidates the recorded revisions after a different cluster has responded, since it has its own revisions. */
  #resetRevisions(): void {
    for (const key of this.#keyRevisions.keys()) this.#keyRevisions.set(key, -1);
    this.#since = -1;
    this.#givenCluster = '';
  }

  /** Remembers a change. Returns false for the deletion of a key that the caller does not know. */
  #recordChange({ key, value, revision }: KvChange): boolean {
    if (value === null) return this.#keyRevisions.delete(key) || !this.#knowsAllKeys;
    this.#keyRevisions.set(key, revision);
    return true;
  }

  /**
   * Lists the keys again, returns the differences from `#keyRevisions`, and updates that map.
   *
   * Each change has its own revision, except for a compacted deletion. That gets the caller's previous revision, so it
   * sorts first.
   */
  async #differences(): Promise<KvChange[]> {
    const list = await this.#list();
    const deletions = await this.#recentDeletions(list.revision);
    const previousRevision = this.#since;
    const changes: KvChange[] = [];
    const presentKeys = new Set(list.entries.map(({ key }) => key));
    const candidates = this.#knowsAllKeys
      ? this.#keyRevisions.keys()
      : [...this.#keyRevisions.keys(), ...deletions.keys()];
    for (const key of new Set(candidates)) {
      const revision = deletions.get(key) ?? Math.max(0, previousRevision);
      if (presentKeys.has(key)) continue;
      if (this.#keyRevisions.delete(key) || revision > previousRevision)
        changes.push({ key, value: null, revision });
    }
    for (const entry of list.entries) {
      const isNew = this.#keyRevisions.get(entry.key) !== entry.revision && entry.revision > previousRevision;
      this.#keyRevisions.set(entry.key, entry.revision);
      if (isNew || this.#owesAllKeys) changes.push(entry);
    }
    this.#owesAllKeys = false;
    this.#since = list.revision;
    return changes.sort((a, b) => a.revision - b.revision);
  }

  /** The last deletion of each key up to the revision `until`, as far as the servers retain it. */
  async #recentDeletions(until: number): Promise<ReadonlyMap<string, number>> {
    const deletions = new Map<string, number>();
    const range = { prefix: this.#prefix, until, signal: this.#signal };
    for (
      let since = Math.max(0, this.#since, until - RECENT_CHANGES_MAX);
      ;
      since = Math.ceil((since + until) / 2)
    ) {
      try {
        for await (const change of changesBetween(this.#reader, this.#errorContext, { ...range, since }))
          if (change.value === null) deletions.set(change.key, change.revision);
        return deletions;
      } catch (error) {
        if (!isHistoryTrimmed(error)) throw error;
      }
    }
  }

  /**
   * Reduces `changes` to current values, for a caller that is slower than the writers.
   *
   * Reads each changed key again when the caller is ready for it. Dropping outdated changes instead would yield nothing
   * for a key that keeps changing.
   */
  async *latest(
    changes: AsyncIterable<WatchedChange>,
    readCurrent: (key: string) => Promise<KvEntry | null>,
  ): AsyncGenerator<WatchedChange, void, undefined> {
    for await (const change of changes) {
      const { key } = change;
      const current = await readCurrent(key);
      const yielded = this.#ahead.get(key);
      if (current === null || current.revision === change.revision) this.#ahead.delete(key);
      else this.#ahead.set(key, current);
      if (current === null) {
        if (change.value === null) yield change;
        continue;
      }
      // The key was deleted and created again. The caller now has it, so its next deletion must be reported.
      if (!this.#keyRevisions.has(key) && change.value === null) this.#keyRevisions.set(key, -1);
      if (current.revision !== yielded?.revision || current.value !== yielded.value)
        yield withCursor(current, parseKeyCursor(change.cursor, this.#errorContext.action));
    }
  }
}
