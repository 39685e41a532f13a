/**
 * The leader's side of a snapshot transfer. The leader offers the snapshot and the follower fetches it at its own pace,
 * so a slow follower does not delay the others. From the append-only record files the leader sends only what the
 * follower lacks, and only if their chain checksums match at that offset.
 *
 * The follower requests each part by position and retries every second, however slow the link is. So the leader tracks
 * the parts in flight and does not send them twice.
 */

import { DamageError } from '../../../base/errors.ts';
import {
  PAGE_RECORDS_MAX,
  RECORD_BYTES_MAX,
  SNAPSHOT_IDLE_MS,
  SNAPSHOT_PART_BYTES,
} from '../../../base/limits.ts';
import type { Logger } from '../../../base/ports.ts';
import type { RecordPage } from '../../../base/record-page.ts';
import { SNAPSHOT_BACKOFF_MS_MAX, SNAPSHOT_OFFER_EVERY_MS } from '../../../base/timeouts.ts';
import type { ServerId } from '../../../raft/types.ts';
import type { Storage } from '../../../storage/interface.ts';
import { encodePeerMessage, SnapshotBytes } from '../../../wire/peer-codec.ts';
import type { PeerMessage } from '../../../wire/peer-messages.ts';
import type { PauseAwareTime } from '../../pause-aware-clock.ts';
import type { Peers } from '../peers/peers.ts';
import type { Capture } from './capture.ts';

/** The leader frees an encoded state above this size as soon as the follower has received it. */
const STATE_KEPT_BYTES_MAX = 16 * 1_048_576;

/**
 * The records of one response, from a given offset. `bytes` and `chain` are the log's size and checksum before that
 * offset.
 */
interface Records extends RecordPage {
  readonly bytes: number;
  readonly chain: number;
}

interface Offer {
  readonly node: string;
  readonly index: number;
  readonly sizeBytes: number;
  /**
   * The encoded state. Null once it is freed: fetching the records may take long, and the state would keep overwritten
   * values in memory.
   */
  bytes: SnapshotBytes | null;
  lastContactAt: number;
  /** The positions of the parts in flight. */
  readonly inFlight: Set<string>;
  /** Read-ahead: the records that the follower will most likely request next. */
  readAhead: { readonly log: number; readonly start: number; readonly result: Promise<Records> } | null;
  /** Until this is called, the records of the snapshot can be read, even if they are trimmed or deleted meanwhile. */
  readonly release: () => void;
}

/** The leader's state, as the sender needs it. Implemented by `Snapshots`. */
export interface SnapshotSource {
  readonly term: number;
  /** Captures the applied state. */
  take(): Promise<Capture>;
  /** Reports that the follower installed the snapshot at `index`, or that the transfer failed (null). */
  finished(node: string, index: number | null): void;
}

export interface SnapshotSenderOptions {
  readonly self: ServerId;
  readonly storage: Storage;
  readonly clock: PauseAwareTime;
  readonly logger: Logger;
  readonly peers: Pick<Peers, 'send'>;
  readonly source: SnapshotSource;
}

type Fetch<T extends PeerMessage['type']> = Extract<PeerMessage, { type: T }>;
type Part = Fetch<'snapshot-part' | 'records-part'>;

export class SnapshotSender {
  readonly #options: SnapshotSenderOptions;
  readonly #offers = new Map<string, Offer>();
  /**
   * Followers that refused a snapshot, and when to offer the next. An immediate offer would be refused for the same
   * reason, and each snapshot is expensive for both sides.
   */
  readonly #nextOfferAt = new Map<string, number>();
  /** The last backoff, by follower. */
  readonly #backoffsMs = new Map<string, number>();
  readonly #capturingFor = new Set<string>();
  #offeredAt = Number.NEGATIVE_INFINITY;
  /** Incremented on loss of leadership, which invalidates captures in progress. */
  #epoch = 0;

  constructor(options: SnapshotSenderOptions) {
    this.#options = options;
  }

  /** Whether a snapshot for this member is being taken or offered, or was just refused. */
  isServing(node: string): boolean {
    return this.#capturingFor.has(node) || this.#offers.has(node) || this.#nextOfferAt.has(node);
  }

  /** The process that refused earlier snapshots has ended, so its successor gets the next offer without a backoff. */
  forget(node: string): void {
    this.#backoffsMs.delete(node);
    if (this.#nextOfferAt.has(node)) this.#nextOfferAt.set(node, this.#options.clock.now());
  }

  /** Takes a snapshot for a member that needs one, and offers it. */
  begin(node: string): void {
    const { source, clock, logger, storage } = this.#options;
    const epoch = this.#epoch;
    // Withdraw an earlier offer: the member may be unable to finish it, and must stop fetching it.
    this.#drop(node);
    const release = storage.holdRecords();
    this.#capturingFor.add(node);
    void source.take().then((payload) => {
      this.#capturingFor.delete(node);
      if (epoch !== this.#epoch) return release();
      this.#drop(node);
      const bytes = new SnapshotBytes(payload);
      this.#offers.set(node, {
        node,
        index: payload.index,
        sizeBytes: bytes.length,
        bytes,
        lastContactAt: clock.now(),
        inFlight: new Set(),
        readAhead: null,
        release,
      });
      logger.log('info', `${node} needs a snapshot`, { index: payload.index, bytes: bytes.length });
      this.#offer(node);
    });
  }

  #offer(node: string): void {
    const offer = this.#offers.get(node);
    if (offer === undefined) return;
    const { self, source, peers } = this.#options;
    const { index, sizeBytes } = offer;
    const type = 'snapshot-offer';
    peers.send(node, encodePeerMessage({ type, from: self, term: source.term, index, sizeBytes }));
  }

  tick(): void {
    const { clock, source, logger } = this.#options;
    const now = clock.now();
    if (now - this.#offeredAt < SNAPSHOT_OFFER_EVERY_MS) return;
    this.#offeredAt = now;
    for (const [node, dueAt] of this.#nextOfferAt) {
      if (dueAt > now) continue;
      this.#nextOfferAt.delete(node);
      source.finished(node, null);
    }
    for (const [node, offer] of [...this.#offers]) {
      if (now - offer.lastContactAt > SNAPSHOT_IDLE_MS) {
        logger.log('warn', `${node} stopped fetching its snapshot`, { index: offer.index });
        this.#drop(node);
        source.finished(node, null);
      } else if (now - offer.lastContactAt > SNAPSHOT_OFFER_EVERY_MS) this.#offer(node);
    }
  }

  receive(message: PeerMessage): void {
    const { node } = message.from;
    const offer = this.#offers.get(node);
    if (offer === undefined || !('index' in message) || message.index !== offer.index) return;
    offer.lastContactAt = this.#options.clock.now();
    if (message.type === 'snapshot-fetch') this.#sendPart(offer, message);
    else if (message.type === 'records-fetch') void this.#sendRecords(offer, message);
    else if (message.type === 'snapshot-result') this.#onResult(offer, message.installed);
  }

  #onResult({ node, index, lastContactAt }: Offer, installed: boolean): void {
    this.#drop(node);
    if (installed) {
      this.#backoffsMs.delete(node);
      return this.#options.source.finished(node, index);
    }
    const backoffMs = this.#backoffsMs.get(node) ?? 0;
    this.#nextOfferAt.set(node, lastContactAt + backoffMs);
    this.#backoffsMs.set(
      node,
      Math.min(SNAPSHOT_BACKOFF_MS_MAX, Math.max(SNAPSHOT_OFFER_EVERY_MS, 2 * backoffMs)),
    );
  }

  /** Sends a part unless it is already in flight. `position` identifies the part as the follower requested it. */
  #send(offer: Offer, position: string, part: Part): void {
    if (offer.inFlight.has(position)) return;
    offer.inFlight.add(position);
    this.#options.peers.send(offer.node, encodePeerMessage(part), () => offer.inFlight.delete(position));
  }

  #sendPart(offer: Offer, { index, offset }: Fetch<'snapshot-fetch'>): void {
    const { self } = this.#options;
    const position = `state ${offset}`;
    if (offset >= offer.sizeBytes || offer.inFlight.has(position)) return;
    // The follower had the state already and requests it again, so it has restarted. Offer a new snapshot.
    if (offer.bytes === null) return this.begin(offer.node);
    const bytes = offer.bytes.part(offset, offset + SNAPSHOT_PART_BYTES);
    this.#send(offer, position, { type: 'snapshot-part', from: self, index, offset, bytes });
  }

  async #sendRecords(offer: Offer, fetch: Fetch<'records-fetch'>): Promise<void> {
    const { index, log, start, any } = fetch;
    if (offer.sizeBytes > STATE_KEPT_BYTES_MAX) offer.bytes = null;
    const position = `log ${log} ${start} ${any}`;
    if (offer.inFlight.has(position)) return;
    const { readAhead } = offer;
    const isReadAhead = readAhead?.log === log && readAhead.start === start;
    try {
      const { bytes, chain, records, times } = await (isReadAhead
        ? readAhead.result
        : this.#read(log, start));
      const agrees = any || chain === fetch.chain;
      const reply = { type: 'records-part', from: this.#options.self, index, log, start } as const;
      const page = agrees ? { records, ...(times.length > 0 && { times }) } : { records: [] };
      this.#send(offer, position, { ...reply, agrees, chain, bytes, ...page });
      const next = start + records.length;
      const result = this.#read(log, next);
      // An error is handled when the follower requests these records.
      result.catch(() => {});
      offer.readAhead = { log, start: next, result };
    } catch (error) {
      if (this.#offers.get(fetch.from.node)?.index !== index) return;
      // The records were trimmed after the snapshot was taken, since the disk had no room to keep them. So the leader
      // offers a newer snapshot.
      if (error instanceof RangeError) return this.begin(fetch.from.node);
      offer.readAhead = null;
      // The follower retries. Meanwhile the storage repairs damaged records, and lost ones wait for a trim.
      if (!(error instanceof DamageError))
        this.#options.logger.log('warn', 'cannot read records for a snapshot', {
          problem: (error as Error).message,
        });
    }
  }

  /**
   * Reads up to RECORD_BYTES_MAX. Parts are large because under write load a round trip is slow regardless of its size.
   */
  async #read(log: number, start: number): Promise<Records> {
    const { storage } = this.#options;
    const { bytes, chain } = await storage.recordsBefore(log, start);
    const range = { from: start, to: start + PAGE_RECORDS_MAX, bytesMax: RECORD_BYTES_MAX };
    return { bytes, chain, ...(await storage.readRecords(log, range)) };
  }

  /** Withdraws all offers. Called on loss of leadership. */
  clear(): void {
    this.#epoch += 1;
    this.#backoffsMs.clear();
    this.#nextOfferAt.clear();
    for (const node of [...this.#offers.keys()]) this.#drop(node);
  }

  #drop(node: string): void {
    this.#offers.get(node)?.release();
    this.#offers.delete(node);
  }
}
