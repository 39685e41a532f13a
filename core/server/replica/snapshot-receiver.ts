/**
 * The follower's side of a snapshot's transfer. The follower fetches the state, then the records that it lacks of each
 * log, and then puts everything in place at once.
 *
 *   offered ──parts──▶ state complete ──records──▶ all logs as the manifest has them ──saveSnapshot──▶ installed
 *
 * A follower that has no room for the records refuses the snapshot, and later gets a newer one.
 *
 * Records go into the files as they come, ahead of the state machine. So a fetch that is interrupted continues where it
 * was. The old snapshot and the old log stand until the new snapshot is durable. A crash before that leaves the server
 * as it was.
 *
 * Invariants: the follower takes a record only if both sides have the same chain value before it, so that no file is
 * ever a mixture; if the entries came after all and the server is past the snapshot, the snapshot changes no file,
 * since it would take records back.
 */

import type { StreamReader } from '../../base/byte-streams.ts';
import { UNPERSISTED_BYTES_MAX } from '../../base/limits.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import type { Steps } from '../../base/steps.ts';
import type { ServerId } from '../../raft/types.ts';
import type { LogInfo } from '../../state-machine/commands.ts';
import type { Storage } from '../../storage/interface.ts';
import { encodePeerMessage, readSnapshotHead, type SnapshotHead } from '../../wire/peer-codec.ts';
import type { PeerMessage } from '../../wire/peer-messages.ts';
import { bytesFrom } from './snapshot-files.ts';
import { RETRY_MS, StateDownload, type Wait } from './state-download.ts';

const REPORT_EVERY_BYTES = 16 * 1_048_576;

/** A snapshot whose state is decoded. */
export type Fetched<State> = SnapshotHead & { readonly state: State };

export interface SnapshotReceiverOptions<State> {
  readonly self: ServerId;
  readonly storage: Storage;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly send: (node: string, message: Uint8Array) => void;
  readonly appliedIndex: () => number;
  /** The term of the entry at `index` in this server's log, applied or not; null if there is none. */
  readonly termAt: (index: number) => number | null;
  /** Whether this server is saving a snapshot of its own. It saves one at a time. */
  readonly saving: () => boolean;
  /** Whether this server can take a snapshot with this head. Called before the state and the records are fetched. */
  readonly accepts: (head: SnapshotHead, stateBytes: number) => boolean;
  /** Whether the disk has room for this many bytes of records. */
  readonly hasRoom: (bytes: number) => boolean;
  /** Returns null if the state could not be kept. */
  readonly readState: (input: StreamReader, wait: Wait) => Steps<State | null>;
  /** Makes the complete snapshot durable, and its state the server's. Resolves to false if that could not be done. */
  readonly install: (payload: Fetched<State>) => Promise<boolean>;
}

type Message<T extends PeerMessage['type']> = Extract<PeerMessage, { type: T }>;

interface Fetching<State> {
  readonly from: string;
  readonly index: number;
  readonly sizeBytes: number;
  readonly download: StateDownload<Fetched<State> | null>;
  payload: Fetched<State> | null;
  /** The position in the manifest of the log that is being fetched. */
  at: number;
  /** This server has other records in that log, so it fetches the log anew from the manifest's start. */
  anew: boolean;
  recordsAskedAt: number;
  /** The disk must catch up before the follower asks for more, or puts the snapshot in place. */
  waitsForDisk: boolean;
  receivedBytes: number;
  reportedBytes: number;
  installing: boolean;
}

export class SnapshotReceiver<State> {
  readonly #options: SnapshotReceiverOptions<State>;
  #fetching: Fetching<State> | null = null;
  /**
   * The last entry of the newest snapshot whose head has arrived. Its records may be in the files, even if it was
   * never installed.
   */
  #newest = { index: 0, term: 0 };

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
    if (this.#isPast(fetching.index)) {
      return this.#end(fetching, true);
    }
    if (message.type === 'snapshot-part') fetching.download.receive(message.offset, message.bytes);
    else if (message.type === 'records-part') this.#onRecords(fetching, message);
  }

  #onOffer(offer: Message<'snapshot-offer'>): void {
    const { self, clock, logger } = this.#options;
    const { index, sizeBytes, from } = offer;
    const present = this.#fetching;
    if (present?.installing === true || (present?.from === from.node && present.index === index)) return;
    if (this.#isPast(index)) return this.#report({ from: from.node, index }, true);
    logger.log('info', 'fetching a snapshot', { from: from.node, index, bytes: sizeBytes });
    present?.download.cancel();
    const fetching: Fetching<State> = {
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
      at: 0,
      anew: false,
      recordsAskedAt: Number.NEGATIVE_INFINITY,
      waitsForDisk: false,
      receivedBytes: 0,
      reportedBytes: 0,
      installing: false,
    };
    this.#fetching = fetching;
    fetching.download.request();
  }

  #isPast(index: number): boolean {
    return index <= this.#options.appliedIndex();
  }

  /**
   * Tells the leader how the fetch ended. `installed` is also true if this server did not need the snapshot any more.
   */
  #report({ from, index }: Pick<Fetching<State>, 'from' | 'index'>, installed: boolean): void {
    const { self, send } = this.#options;
    send(from, encodePeerMessage({ type: 'snapshot-result', from: self, index, installed }));
  }

  /** Asks again for what has not arrived. */
  tick(): void {
    const fetching = this.#fetching;
    if (fetching === null) return;
    if (fetching.installing || fetching.waitsForDisk) return this.#stillThere(fetching);
    if (this.#isPast(fetching.index)) this.#end(fetching, true);
    else if (fetching.payload === null) fetching.download.request();
    else if (this.#options.clock.now() - fetching.recordsAskedAt > RETRY_MS) this.#nextLog(fetching);
  }

  /**
   * Tells the leader that this follower is still there. A slow card needs longer for a large state than the leader
   * waits for a silent follower. The leader would then make another snapshot, and this one would be in vain. The
   * follower asks for the part behind the end of the state, where the leader has nothing to send.
   */
  #stillThere(fetching: Fetching<State>): void {
    const { self, clock } = this.#options;
    if (clock.now() - fetching.recordsAskedAt <= RETRY_MS) return;
    fetching.recordsAskedAt = clock.now();
    const { index, sizeBytes } = fetching;
    this.#send(fetching, { type: 'snapshot-fetch', from: self, index, offset: sizeBytes });
  }

  #send(fetching: Fetching<State>, message: PeerMessage): void {
    this.#options.send(fetching.from, encodePeerMessage(message));
  }

  /** Returns null if this server does not take the snapshot. */
  *#decode(input: StreamReader, wait: Wait): Steps<Fetched<State> | null> {
    const { accepts, readState } = this.#options;
    const head = yield* input.read(readSnapshotHead);
    const { index, term } = head;
    if (index > this.#newest.index) this.#newest = { index, term };
    const stateBytes = yield* input.read((reader) => reader.varint());
    if (!this.#isPast(index) && !accepts(head, stateBytes)) return null;
    const state = yield* readState(input, wait);
    return state === null ? null : { ...head, state };
  }

  #onState(fetching: Fetching<State>, payload: Fetched<State> | null): void {
    const isPast = this.#isPast(fetching.index);
    if (isPast || payload === null) return this.#end(fetching, isPast);
    fetching.payload = payload;
    this.#nextLog(fetching);
  }

  #end(fetching: Fetching<State>, installed: boolean): void {
    fetching.download.cancel();
    this.#fetching = null;
    this.#report(fetching, installed);
  }

  /** Skips the logs that are complete already, and asks for the first missing records. */
  #nextLog(fetching: Fetching<State>): void {
    const { self, storage, clock, saving } = this.#options;
    const { logs } = fetching.payload as Fetched<State>;
    // The disk must keep up with the network.
    if (fetching.waitsForDisk) return;
    if (storage.unpersistedBytes > UNPERSISTED_BYTES_MAX / 4 || saving()) {
      fetching.waitsForDisk = true;
      clock.after(20, () => {
        fetching.waitsForDisk = false;
        if (this.#fetching !== fetching || fetching.installing) return;
        if (!this.#isPast(fetching.index)) this.#nextLog(fetching);
      });
      return;
    }
    for (; fetching.at < logs.length; fetching.at += 1, fetching.anew = false) {
      const wanted = logs[fetching.at] as LogInfo;
      if (this.#isAhead(wanted)) {
        this.#tellCommitted(fetching.from);
        return this.#end(fetching, false);
      }
      const ask = this.#lacks(wanted, fetching.anew);
      if (ask === null) continue;
      fetching.recordsAskedAt = clock.now();
      const { index } = fetching;
      this.#send(fetching, { type: 'records-fetch', from: self, index, log: wanted.id, ...ask });
      return;
    }
    this.#install(fetching);
  }

  /**
   * Whether the files have more of this log than the snapshot. This happens if n1 led and had applied more than n2 has
   * now, and this server was still fetching n1's snapshot when n2 became leader. To fetch the log anew from n2 would
   * take back records that are applied here, or whose entries may still come. The next snapshot of n2 will have them
   * all.
   */
  #isAhead({ id, start, count }: LogInfo): boolean {
    const present = this.#options.storage.fileState(id);
    return present !== null && (present.start > start || present.count > count);
  }

  /**
   * Tells the leader that the last entry of the newest snapshot is committed. A snapshot contains only committed
   * entries, so this server knows it.
   *
   * The leader has that entry, but may be unable to commit it: without this server there may be no majority, and this
   * server lacks entries that the leader has compacted. Once the leader has applied the entry, its next snapshot has
   * all records.
   */
  #tellCommitted(leader: string): void {
    const { index, term } = this.#newest;
    const { self, send } = this.#options;
    send(leader, encodePeerMessage({ type: 'committed', from: self, index, entryTerm: term }));
  }

  /**
   * Where the missing records of a log begin, or null if none are missing. `any`: the follower takes them whatever the
   * chain value is, since it begins the log anew.
   */
  #lacks(wanted: LogInfo, anew: boolean): { start: number; chain: number; any: boolean } | null {
    const { storage } = this.#options;
    const present = storage.fileState(wanted.id);
    const whole = { start: wanted.start, chain: 0, any: true };
    if (anew || present === null) {
      if (wanted.count > 0 || anew) return whole;
      storage.stage([{ type: 'begin', id: wanted.id, name: wanted.name, start: 0, bytes: 0, chain: 0 }]);
      return null;
    }
    if (present.count === wanted.count && present.chain === wanted.chain) return null;
    if (present.count >= wanted.count || present.count < wanted.start) return whole;
    return { start: present.count, chain: present.chain, any: false };
  }

  #onRecords(fetching: Fetching<State>, part: Message<'records-part'>): void {
    const { storage, logger, hasRoom } = this.#options;
    const wanted = fetching.payload?.logs[fetching.at];
    if (wanted === undefined || part.log !== wanted.id) return;
    if (!part.agrees) {
      fetching.anew = true;
      return this.#nextLog(fetching);
    }
    const ask = this.#lacks(wanted, fetching.anew);
    if (ask === null || ask.start !== part.start) return;
    if (!hasRoom(bytesFrom(wanted, { count: part.start, bytes: part.bytes })))
      return this.#end(fetching, false);
    if (ask.any) {
      const { id, name } = wanted;
      storage.stage([{ type: 'begin', id, name, start: part.start, bytes: part.bytes, chain: part.chain }]);
      fetching.anew = false;
    } else if (part.chain !== ask.chain) return;
    // The leader may have more records by now. The manifest says where this snapshot ends.
    const records = part.records.slice(0, wanted.count - part.start);
    storage.stage(records.map((data) => ({ type: 'record', id: wanted.id, data })));
    for (const record of records) fetching.receivedBytes += record.length;
    if (fetching.receivedBytes - fetching.reportedBytes >= REPORT_EVERY_BYTES) {
      fetching.reportedBytes = fetching.receivedBytes;
      logger.log('info', 'fetching records', {
        log: wanted.name,
        record: part.start + records.length,
        of: wanted.count,
        receivedBytes: fetching.receivedBytes,
      });
    }
    this.#nextLog(fetching);
  }

  /**
   * All records have arrived. Entries that came in this turn of the loop are on their way into the log, and must be in
   * it before the follower decides.
   */
  #install(fetching: Fetching<State>): void {
    fetching.installing = true;
    const { clock, termAt } = this.#options;
    const { index, term } = fetching.payload as Fetched<State>;
    clock.soon(() => {
      if (!this.#isPast(index) && termAt(index) !== term) return this.#replace(fetching);
      // The log has reached the snapshot's last entry by itself, so the leader goes on from there. The server keeps
      // what it has, since the disk may have no room for the snapshot.
      this.#end(fetching, true);
    });
  }

  #replace(fetching: Fetching<State>): void {
    const { install, logger } = this.#options;
    const { index, receivedBytes } = fetching;
    void install(fetching.payload as Fetched<State>).then((installed) => {
      logger.log('info', installed ? 'installed a snapshot' : 'could not install a snapshot', {
        index,
        receivedBytes,
      });
      this.#end(fetching, installed);
    });
  }
}
