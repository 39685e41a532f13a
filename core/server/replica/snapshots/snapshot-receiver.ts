/**
 * The follower's side of a snapshot transfer. The follower fetches the state, then the missing records of each log, and
 * then installs everything atomically.
 *
 *   offered ──parts──▶ state complete ──records──▶ all logs match the manifest ──saveSnapshot──▶ installed
 *
 * A follower without space for the records refuses the snapshot, and is later offered a newer one.
 *
 * Records are written as they arrive, ahead of the state machine, so an interrupted fetch resumes where it stopped. The
 * old snapshot and log remain valid until the new snapshot is durable, so a crash before then changes nothing.
 *
 * Invariants: a record is accepted only if both sides have the same chain checksum before it, so a file never mixes two
 * histories; once replication has passed the snapshot's index, the snapshot changes no file, since that would roll back
 * records.
 */

import type { StreamReader } from '../../../base/byte-streams.ts';
import { UNPERSISTED_BYTES_MAX } from '../../../base/limits.ts';
import type { Logger } from '../../../base/ports.ts';
import { timedRecords } from '../../../base/record-page.ts';
import type { Steps } from '../../../base/steps.ts';
import { SNAPSHOT_RETRY_MS } from '../../../base/timeouts.ts';
import type { ServerId } from '../../../raft/types.ts';
import type { LogInfo } from '../../../state-machine/commands.ts';
import type { Storage } from '../../../storage/interface.ts';
import { encodePeerMessage, readSnapshotHead, type SnapshotHead } from '../../../wire/peer-codec.ts';
import type { PeerMessage } from '../../../wire/peer-messages.ts';
import type { PauseAwareTime } from '../../pause-aware-clock.ts';
import type { Peers } from '../peers/peers.ts';
import { bytesFrom } from './snapshot-files.ts';
import { StateDownload, type Wait } from './state-download.ts';

const PROGRESS_LOG_EVERY_BYTES = 16 * 1_048_576;
/**
 * While one log is fetched, the first parts of this many further logs are requested, so that each does not cost a round
 * trip of its own. The largest parts then fill half of the leader's send queue.
 */
const PREFETCHED_LOGS_MAX = 7;

/** A snapshot whose state is decoded. */
export type FetchedSnapshot<State> = SnapshotHead & { readonly state: State };

/** The follower's state, as the receiver needs it. Implemented by `Snapshots`. */
export interface SnapshotTarget<State> {
  readonly appliedIndex: number;
  /** Whether a local snapshot is being saved. Only one snapshot is saved at a time. */
  readonly saving: boolean;
  /** The term of the entry at `index` in the local log, applied or not; null if there is none. */
  termAt(index: number): number | null;
  /** Whether to accept a snapshot with this header. Called before the state and the records are fetched. */
  accepts(head: SnapshotHead, stateBytes: number): boolean;
  /** Whether the disk has space for this many bytes of records. */
  hasRoom(bytes: number): boolean;
  /** Returns null if the state could not be stored. */
  readState(input: StreamReader, wait: Wait): Steps<State | null>;
  /** Makes the complete snapshot durable and adopts its state. Resolves to false on failure. */
  install(payload: FetchedSnapshot<State>): Promise<boolean>;
}

export interface SnapshotReceiverOptions<State> {
  readonly self: ServerId;
  readonly storage: Storage;
  readonly clock: PauseAwareTime;
  readonly logger: Logger;
  readonly peers: Pick<Peers, 'send'>;
  readonly target: SnapshotTarget<State>;
}

type Message<T extends PeerMessage['type']> = Extract<PeerMessage, { type: T }>;

type MissingRecords = Pick<Message<'records-fetch'>, 'start' | 'chain' | 'any'>;

interface SnapshotFetch<State> {
  readonly from: string;
  readonly index: number;
  readonly sizeBytes: number;
  readonly download: StateDownload<FetchedSnapshot<State> | null>;
  payload: FetchedSnapshot<State> | null;
  /** The position in the manifest of the log that is being fetched. */
  logPosition: number;
  /**
   * True if the local records of the current log diverge from the leader's. The log is then refetched from its start
   * offset.
   */
  refetch: boolean;
  recordsRequestedAt: number;
  /** The first missing part of further logs, by log id; null until it arrives. */
  readonly prefetched: Map<number, Message<'records-part'> | null>;
  /** The position in the manifest of the next log that may be prefetched. */
  prefetchPosition: number;
  /** True while the follower waits for pending disk writes before it requests more records or installs the snapshot. */
  waitsForDisk: boolean;
  receivedBytes: number;
  reportedBytes: number;
  installing: boolean;
}

export class SnapshotReceiver<State> {
  readonly #options: SnapshotReceiverOptions<State>;
  #fetching: SnapshotFetch<State> | null = null;
  /**
   * The last entry of the newest snapshot whose header has arrived. That snapshot's records may be in the local files,
   * even if it was never installed.
   */
  #newestSnapshotEntry = { index: 0, term: 0 };

  constructor(options: SnapshotReceiverOptions<State>) {
    this.#options = options;
  }

  get isFetching(): boolean {
    return this.#fetching !== null;
  }

  /** True while the snapshot replaces the state. Nothing may be applied meanwhile. */
  get installing(): boolean {
    return this.#fetching?.installing ?? false;
  }

  receive(message: PeerMessage): void {
    if (message.type === 'snapshot-offer') return this.#onOffer(message);
    const fetching = this.#fetching;
    if (fetching === null || fetching.installing || message.from.node !== fetching.from) return;
    if (!('index' in message) || message.index !== fetching.index) return;
    if (this.#isAlreadyApplied(fetching.index)) {
      return this.#end(fetching, true);
    }
    if (message.type === 'snapshot-part') fetching.download.receive(message.offset, message.bytes);
    else if (message.type === 'records-part') this.#onRecords(fetching, message);
  }

  #onOffer(offer: Message<'snapshot-offer'>): void {
    const { self, clock, logger } = this.#options;
    const { index, sizeBytes, from } = offer;
    const current = this.#fetching;
    if (current?.installing === true || (current?.from === from.node && current.index === index)) return;
    if (this.#isAlreadyApplied(index)) return this.#report({ from: from.node, index }, true);
    logger.log('info', 'fetching a snapshot', { from: from.node, index, bytes: sizeBytes });
    current?.download.cancel();
    const fetching: SnapshotFetch<State> = {
      from: from.node,
      index,
      sizeBytes,
      download: new StateDownload({
        sizeBytes,
        clock,
        request: (offset) => this.#send(fetching, { type: 'snapshot-fetch', from: self, index, offset }),
        decode: (input, wait) => this.#decode(input, wait),
        done: (payload) => this.#onState(fetching, payload),
      }),
      payload: null,
      logPosition: 0,
      refetch: false,
      recordsRequestedAt: Number.NEGATIVE_INFINITY,
      prefetched: new Map(),
      prefetchPosition: 0,
      waitsForDisk: false,
      receivedBytes: 0,
      reportedBytes: 0,
      installing: false,
    };
    this.#fetching = fetching;
    fetching.download.request();
  }

  #isAlreadyApplied(index: number): boolean {
    return index <= this.#options.target.appliedIndex;
  }

  /**
   * Reports the outcome of the fetch to the leader. `installed` is also true if this server did not need the snapshot
   * any more.
   */
  #report({ from, index }: Pick<SnapshotFetch<State>, 'from' | 'index'>, installed: boolean): void {
    const { self, peers } = this.#options;
    peers.send(from, encodePeerMessage({ type: 'snapshot-result', from: self, index, installed }));
  }

  /** Retries overdue requests. */
  tick(): void {
    const fetching = this.#fetching;
    if (fetching === null) return;
    if (fetching.installing || fetching.waitsForDisk) return this.#sendKeepAlive(fetching);
    if (this.#isAlreadyApplied(fetching.index)) this.#end(fetching, true);
    else if (fetching.payload === null) fetching.download.request();
    else if (this.#options.clock.now() - fetching.recordsRequestedAt > SNAPSHOT_RETRY_MS)
      this.#fetchNextRecords(fetching);
  }

  /**
   * Sends a keep-alive. On a slow disk, saving a large state takes longer than the leader's idle timeout, after which
   * the leader would start over. The keep-alive requests the part past the end of the state, so the leader sends
   * nothing.
   */
  #sendKeepAlive(fetching: SnapshotFetch<State>): void {
    const { self, clock } = this.#options;
    if (clock.now() - fetching.recordsRequestedAt <= SNAPSHOT_RETRY_MS) return;
    fetching.recordsRequestedAt = clock.now();
    const { index, sizeBytes } = fetching;
    this.#send(fetching, { type: 'snapshot-fetch', from: self, index, offset: sizeBytes });
  }

  #send(fetching: SnapshotFetch<State>, message: PeerMessage): void {
    this.#options.peers.send(fetching.from, encodePeerMessage(message));
  }

  /** Decodes the snapshot's header and state. Returns null if this server refuses the snapshot or cannot store it. */
  *#decode(input: StreamReader, wait: Wait): Steps<FetchedSnapshot<State> | null> {
    const { target } = this.#options;
    const head = yield* input.read(readSnapshotHead);
    const { index, term } = head;
    if (index > this.#newestSnapshotEntry.index) this.#newestSnapshotEntry = { index, term };
    const stateBytes = yield* input.read((reader) => reader.varint());
    if (!this.#isAlreadyApplied(index) && !target.accepts(head, stateBytes)) return null;
    const state = yield* target.readState(input, wait);
    return state === null ? null : { ...head, state };
  }

  #onState(fetching: SnapshotFetch<State>, payload: FetchedSnapshot<State> | null): void {
    const isAlreadyApplied = this.#isAlreadyApplied(fetching.index);
    if (isAlreadyApplied || payload === null) return this.#end(fetching, isAlreadyApplied);
    fetching.payload = payload;
    this.#fetchNextRecords(fetching);
  }

  #end(fetching: SnapshotFetch<State>, installed: boolean): void {
    fetching.download.cancel();
    this.#fetching = null;
    this.#report(fetching, installed);
  }

  /** Skips complete logs, and requests the first missing records. */
  #fetchNextRecords(fetching: SnapshotFetch<State>): void {
    const { storage, clock, target } = this.#options;
    const { logs } = fetching.payload as FetchedSnapshot<State>;
    // Apply backpressure: request no more records while many writes are pending or a local snapshot is being saved.
    if (fetching.waitsForDisk) return;
    if (storage.unpersistedBytes > UNPERSISTED_BYTES_MAX / 4 || target.saving) {
      fetching.waitsForDisk = true;
      clock.after(20, () => {
        fetching.waitsForDisk = false;
        if (this.#fetching !== fetching || fetching.installing) return;
        if (!this.#isAlreadyApplied(fetching.index)) this.#fetchNextRecords(fetching);
      });
      return;
    }
    for (; fetching.logPosition < logs.length; fetching.logPosition += 1, fetching.refetch = false) {
      const manifestLog = logs[fetching.logPosition] as LogInfo;
      if (this.#isAhead(manifestLog)) {
        this.#reportCommitted(fetching.from);
        return this.#end(fetching, false);
      }
      const missing = this.#firstMissing(manifestLog, fetching.refetch);
      const prefetched = fetching.prefetched.get(manifestLog.id);
      fetching.prefetched.delete(manifestLog.id);
      if (missing === null) continue;
      fetching.recordsRequestedAt = clock.now();
      // A prefetched part passes the same checks as one that the network has delayed.
      if (prefetched?.start === missing.start) return this.#onRecords(fetching, prefetched);
      if (prefetched !== null) this.#requestRecords(fetching, manifestLog, missing);
      return this.#prefetch(fetching, logs);
    }
    this.#install(fetching);
  }

  #requestRecords(fetching: SnapshotFetch<State>, { id }: LogInfo, missing: MissingRecords): void {
    const { index } = fetching;
    this.#send(fetching, { type: 'records-fetch', from: this.#options.self, index, log: id, ...missing });
  }

  #prefetch(fetching: SnapshotFetch<State>, logs: readonly LogInfo[]): void {
    fetching.prefetchPosition = Math.max(fetching.prefetchPosition, fetching.logPosition + 1);
    while (fetching.prefetchPosition < logs.length && fetching.prefetched.size < PREFETCHED_LOGS_MAX) {
      const log = logs[fetching.prefetchPosition++] as LogInfo;
      const missing = log.count === 0 || this.#isAhead(log) ? null : this.#firstMissing(log, false);
      if (missing === null) continue;
      fetching.prefetched.set(log.id, null);
      this.#requestRecords(fetching, log, missing);
    }
  }

  /**
   * Whether the local files are ahead of the snapshot for this log. Example: this server was fetching a snapshot from
   * n1 when n2, which has applied less, became leader. Refetching the log from n2 would roll back records that are
   * applied here or whose entries may still arrive. A later snapshot from n2 will contain them.
   */
  #isAhead({ id, start, count }: LogInfo): boolean {
    const current = this.#options.storage.fileState(id);
    return current !== null && (current.start > start || current.count > count);
  }

  /**
   * Notifies the leader that the last entry of the newest snapshot is committed. A snapshot contains only committed
   * entries, so this server knows it.
   *
   * The leader has that entry, but may be unable to commit it: without this server there may be no majority, and this
   * server lacks entries that the leader has compacted. Once the leader has applied the entry, its next snapshot has
   * all records.
   */
  #reportCommitted(leader: string): void {
    const { index, term } = this.#newestSnapshotEntry;
    const { self, peers } = this.#options;
    peers.send(leader, encodePeerMessage({ type: 'committed', from: self, index, entryTerm: term }));
  }

  /**
   * Returns the offset of a log's first missing record and the chain checksum before it, or null if the log is
   * complete. If `any` is true, the log is fetched from its start, so any checksum is accepted.
   */
  #firstMissing(manifestLog: LogInfo, refetch: boolean): MissingRecords | null {
    const { storage } = this.#options;
    const current = storage.fileState(manifestLog.id);
    const fromStart = { start: manifestLog.start, chain: 0, any: true };
    if (refetch || current === null) {
      if (manifestLog.count > 0 || refetch) return fromStart;
      storage.stage([
        { type: 'begin', id: manifestLog.id, name: manifestLog.name, start: 0, bytes: 0, chain: 0 },
      ]);
      return null;
    }
    if (current.count === manifestLog.count && current.chain === manifestLog.chain) return null;
    if (current.count >= manifestLog.count || current.count < manifestLog.start) return fromStart;
    return { start: current.count, chain: current.chain, any: false };
  }

  #onRecords(fetching: SnapshotFetch<State>, part: Message<'records-part'>): void {
    const { storage, logger, target } = this.#options;
    if (fetching.prefetched.has(part.log)) return void fetching.prefetched.set(part.log, part);
    const manifestLog = fetching.payload?.logs[fetching.logPosition];
    if (manifestLog === undefined || part.log !== manifestLog.id) return;
    if (!part.agrees) {
      fetching.refetch = true;
      return this.#fetchNextRecords(fetching);
    }
    const missing = this.#firstMissing(manifestLog, fetching.refetch);
    if (missing === null || missing.start !== part.start) return;
    const { times = [] } = part;
    if (!target.hasRoom(bytesFrom(manifestLog, { count: part.start, bytes: part.bytes }, times.length > 0)))
      return this.#end(fetching, false);
    if (missing.any) {
      const { id, name } = manifestLog;
      storage.stage([{ type: 'begin', id, name, start: part.start, bytes: part.bytes, chain: part.chain }]);
      fetching.refetch = false;
    } else if (part.chain !== missing.chain) return;
    // The leader may have more records by now. The manifest says where this snapshot ends.
    const records = timedRecords({ records: part.records, times }).slice(0, manifestLog.count - part.start);
    storage.stage(records.map(({ data, timeMs }) => ({ type: 'record', id: manifestLog.id, data, timeMs })));
    for (const { data } of records) fetching.receivedBytes += data.length;
    if (fetching.receivedBytes - fetching.reportedBytes >= PROGRESS_LOG_EVERY_BYTES) {
      fetching.reportedBytes = fetching.receivedBytes;
      logger.log('info', 'fetching records', {
        log: manifestLog.name,
        record: part.start + records.length,
        of: manifestLog.count,
        receivedBytes: fetching.receivedBytes,
      });
    }
    this.#fetchNextRecords(fetching);
  }

  /**
   * Called when all records have arrived. Entries received in this turn must reach the log before the follower decides
   * whether to install.
   */
  #install(fetching: SnapshotFetch<State>): void {
    fetching.installing = true;
    const { clock, target } = this.#options;
    const { index, term } = fetching.payload as FetchedSnapshot<State>;
    clock.soon(() => {
      if (!this.#isAlreadyApplied(index) && target.termAt(index) !== term) return this.#replace(fetching);
      // Replication has reached the snapshot's last entry, so the leader continues from there. Skip the installation,
      // since the disk may have no space for it.
      this.#end(fetching, true);
    });
  }

  #replace(fetching: SnapshotFetch<State>): void {
    const { target, logger } = this.#options;
    const { index, receivedBytes } = fetching;
    void target.install(fetching.payload as FetchedSnapshot<State>).then((installed) => {
      logger.log('info', installed ? 'installed a snapshot' : 'could not install a snapshot', {
        index,
        receivedBytes,
      });
      this.#end(fetching, installed);
    });
  }
}
