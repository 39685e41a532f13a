/**
 * The leader's side of a snapshot's transfer. The leader offers the snapshot and the follower fetches it at its own
 * pace, so that a slow follower holds up no other server. Of the append-only files the leader sends only what the
 * follower lacks, and only if both have the same chain value there.
 *
 * The follower asks for each part by its place. While it waits for a part, it asks again every second, however slow the
 * line is. So the leader remembers only the parts that are still on their way, and does not send those twice.
 */

import {
  PAGE_RECORDS_MAX,
  RECORD_BYTES_MAX,
  SNAPSHOT_IDLE_MS,
  SNAPSHOT_PART_BYTES,
} from '../../base/limits.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import type { ServerId } from '../../raft/types.ts';
import type { Storage } from '../../storage/interface.ts';
import type { OnOver } from '../../transport/interface.ts';
import { encodePeerMessage, SnapshotBytes } from '../../wire/peer-codec.ts';
import type { PeerMessage } from '../../wire/peer-messages.ts';
import type { Capture } from './capture.ts';

const OFFER_EVERY_MS = 500;
/** A larger state is let go as soon as the follower has it. */
const STATE_KEPT_BYTES_MAX = 16 * 1_048_576;
/** The pause after a refusal doubles up to this time. */
const REFUSED_PAUSE_MS_MAX = 8_000;

/**
 * The records of a log from one place on, as many as fit one part. `bytes` and `chain` are those of the log before that
 * place.
 */
interface Records {
  readonly bytes: number;
  readonly chain: number;
  readonly records: readonly Uint8Array[];
}

interface Offer {
  readonly node: string;
  readonly index: number;
  readonly sizeBytes: number;
  /** Null once the follower has the state. Fetching the records may take long, and values may be overwritten meanwhile. */
  bytes: SnapshotBytes | null;
  heardAt: number;
  /** The places of the parts that are on their way. */
  readonly underWay: Set<string>;
  /** What the follower will most likely ask for next. The leader reads it while the part before is on its way. */
  ahead: { readonly log: number; readonly start: number; readonly found: Promise<Records> } | null;
  /** Until this is called, the records of the snapshot can be read, even if they are trimmed or deleted meanwhile. */
  readonly release: () => void;
}

export interface SnapshotSenderOptions {
  readonly self: ServerId;
  readonly storage: Storage;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly send: (node: string, message: Uint8Array, onOver?: OnOver) => void;
  readonly term: () => number;
  /** Takes a snapshot of the applied state. */
  readonly take: () => Promise<Capture>;
  /** The follower has the snapshot up to `index`, or did not get it (null). */
  readonly finished: (node: string, index: number | null) => void;
  /**
   * This server cannot read the records that a follower asks for: they are damaged, or the disk does not deliver them.
   * The follower will ask again.
   */
  readonly unreadable: (error: Error) => void;
}

type Fetch<T extends PeerMessage['type']> = Extract<PeerMessage, { type: T }>;
type Part = Fetch<'snapshot-part' | 'records-part'>;

export class SnapshotSender {
  readonly #options: SnapshotSenderOptions;
  readonly #offers = new Map<string, Offer>();
  /**
   * Followers that refused a snapshot, and when they get the next one. At once, they would refuse it for the same
   * reason, and each snapshot costs both sides time.
   */
  readonly #refusedBy = new Map<string, number>();
  /** The last such pause, by follower. */
  readonly #pausesMs = new Map<string, number>();
  readonly #taking = new Set<string>();
  #offeredAt = Number.NEGATIVE_INFINITY;
  /** Grows when this server loses the leadership. It then offers no snapshot that it began to take before. */
  #reign = 0;

  constructor(options: SnapshotSenderOptions) {
    this.#options = options;
  }

  /** Whether a snapshot for this member is being taken or offered, or was just refused. */
  isServing(node: string): boolean {
    return this.#taking.has(node) || this.#offers.has(node) || this.#refusedBy.has(node);
  }

  /** Takes a snapshot for a member that needs one, and offers it. */
  begin(node: string): void {
    const { take, clock, logger, storage } = this.#options;
    const reign = this.#reign;
    // Ends an earlier offer: the member may be unable to finish that snapshot, and must no longer ask for it.
    this.#drop(node);
    const release = storage.holdRecords();
    this.#taking.add(node);
    void take().then((payload) => {
      this.#taking.delete(node);
      if (reign !== this.#reign) return release();
      this.#drop(node);
      const bytes = new SnapshotBytes(payload);
      this.#offers.set(node, {
        node,
        index: payload.index,
        sizeBytes: bytes.length,
        bytes,
        heardAt: clock.now(),
        underWay: new Set(),
        ahead: null,
        release,
      });
      logger.log('info', `${node} needs a snapshot`, { index: payload.index, bytes: bytes.length });
      this.#offer(node);
    });
  }

  #offer(node: string): void {
    const offer = this.#offers.get(node);
    if (offer === undefined) return;
    const { self, term, send } = this.#options;
    const { index, sizeBytes } = offer;
    const type = 'snapshot-offer';
    send(node, encodePeerMessage({ type, from: self, term: term(), index, sizeBytes }));
  }

  tick(): void {
    const { clock, finished, logger } = this.#options;
    const now = clock.now();
    if (now - this.#offeredAt < OFFER_EVERY_MS) return;
    this.#offeredAt = now;
    for (const [node, dueAt] of this.#refusedBy) {
      if (dueAt > now) continue;
      this.#refusedBy.delete(node);
      finished(node, null);
    }
    for (const [node, offer] of [...this.#offers]) {
      if (now - offer.heardAt > SNAPSHOT_IDLE_MS) {
        logger.log('warn', `${node} does not fetch its snapshot`, { index: offer.index });
        this.#drop(node);
        finished(node, null);
      } else if (now - offer.heardAt > OFFER_EVERY_MS) this.#offer(node);
    }
  }

  receive(message: PeerMessage): void {
    const { node } = message.from;
    const offer = this.#offers.get(node);
    if (offer === undefined || !('index' in message) || message.index !== offer.index) return;
    offer.heardAt = this.#options.clock.now();
    if (message.type === 'snapshot-fetch') this.#sendPart(offer, message);
    else if (message.type === 'records-fetch') void this.#sendRecords(offer, message);
    else if (message.type === 'snapshot-result') this.#onResult(offer, message.installed);
  }

  #onResult({ node, index, heardAt }: Offer, installed: boolean): void {
    this.#drop(node);
    if (installed) {
      this.#pausesMs.delete(node);
      return this.#options.finished(node, index);
    }
    const pauseMs = this.#pausesMs.get(node) ?? 0;
    this.#refusedBy.set(node, heardAt + pauseMs);
    this.#pausesMs.set(node, Math.min(REFUSED_PAUSE_MS_MAX, Math.max(OFFER_EVERY_MS, 2 * pauseMs)));
  }

  /** Sends a part, unless it is on its way already. `place` names the part as the follower asks for it. */
  #send(offer: Offer, place: string, part: Part): void {
    if (offer.underWay.has(place)) return;
    offer.underWay.add(place);
    this.#options.send(offer.node, encodePeerMessage(part), () => offer.underWay.delete(place));
  }

  #sendPart(offer: Offer, { index, offset }: Fetch<'snapshot-fetch'>): void {
    const { self } = this.#options;
    const place = `state ${offset}`;
    if (offset >= offer.sizeBytes || offer.underWay.has(place)) return;
    // The follower has restarted.
    if (offer.bytes === null) return this.begin(offer.node);
    const bytes = offer.bytes.part(offset, offset + SNAPSHOT_PART_BYTES);
    this.#send(offer, place, { type: 'snapshot-part', from: self, index, offset, bytes });
  }

  async #sendRecords(offer: Offer, fetch: Fetch<'records-fetch'>): Promise<void> {
    const { index, log, start, any } = fetch;
    if (offer.sizeBytes > STATE_KEPT_BYTES_MAX) offer.bytes = null;
    const place = `log ${log} ${start} ${any}`;
    if (offer.underWay.has(place)) return;
    const { ahead } = offer;
    const isRead = ahead?.log === log && ahead.start === start;
    try {
      const { bytes, chain, records } = await (isRead ? ahead.found : this.#read(log, start));
      const agrees = any || chain === fetch.chain;
      const reply = { type: 'records-part', from: this.#options.self, index, log, start } as const;
      this.#send(offer, place, { ...reply, agrees, chain, bytes, records: agrees ? records : [] });
      const next = start + records.length;
      const found = this.#read(log, next);
      // If this fails, the error is handled when the follower asks for these records.
      found.catch(() => {});
      offer.ahead = { log, start: next, found };
    } catch (error) {
      if (this.#offers.get(fetch.from.node)?.index !== index) return;
      // The records were trimmed after the snapshot was taken, since the disk had no room to keep them. So the leader
      // offers a newer snapshot.
      if (error instanceof RangeError) return this.begin(fetch.from.node);
      offer.ahead = null;
      this.#options.unreadable(error as Error);
    }
  }

  /**
   * Reads up to as many bytes as the largest record may have. While clients write, a round trip takes long, however
   * little it brings. So parts are large.
   */
  async #read(log: number, start: number): Promise<Records> {
    const { storage } = this.#options;
    const { bytes, chain } = await storage.recordsBefore(log, start);
    const range = { from: start, to: Number.MAX_SAFE_INTEGER, bytesMax: RECORD_BYTES_MAX };
    const found = await storage.readRecords(log, range);
    return { bytes, chain, records: found.slice(0, PAGE_RECORDS_MAX) };
  }

  /** This server no longer leads: ends all offers. */
  clear(): void {
    this.#reign += 1;
    this.#pausesMs.clear();
    this.#refusedBy.clear();
    for (const node of [...this.#offers.keys()]) this.#drop(node);
  }

  #drop(node: string): void {
    this.#offers.get(node)?.release();
    this.#offers.delete(node);
  }
}
