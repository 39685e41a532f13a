/**
 * The state as of one moment, for `bramble backup`. The server takes it when a client asks for the first part, and
 * keeps it until no client has asked for any part for KEPT_MS. The records of the logs are not in it. They can be read
 * for as long as the state is kept, even if they are trimmed or deleted meanwhile.
 */

import type { Reason } from '../../base/codes.ts';
import { PAGE_BYTES_MAX, PAGE_RECORDS_MAX, SNAPSHOT_PART_BYTES } from '../../base/limits.ts';
import type { Clock } from '../../base/ports.ts';
import type { LogInfo } from '../../state-machine/commands.ts';
import type { Storage } from '../../storage/interface.ts';
import type { RequestBody, ResponseBody } from '../../wire/client-messages.ts';
import { SnapshotBytes } from '../../wire/peer-codec.ts';
import type { Capture } from '../replica/capture.ts';
import type { Replicated } from '../replica/offer.ts';

const KEPT_MS = 30_000;
/** States kept at a time. Each takes memory, and keeps deleted records on the disk. */
const KEPT_MAX = 4;
/**
 * A state shares its values with the machine, and so keeps those that are overwritten. Once this much was written, the
 * server keeps only the oldest state that a client has read from within READING_MS. It checks every CHECK_MS.
 */
const OVERWRITTEN_BYTES_MAX = 16 * 1_048_576;
const READING_MS = 2_000;
const CHECK_MS = 500;
/** A state up to this size is kept whatever is written. */
const SMALL_STATE_BYTES = 8 * 1_048_576;
/** Requests that may share one state. */
const ASKERS_MAX = 1_024;
/** Reads of files at a time. Each holds a page in memory. */
const FILE_READS_MAX = 16;

export interface BackupsOptions extends Pick<Replicated, 'confirm'> {
  readonly clock: Clock;
  readonly storage: Pick<Storage, 'holdRecords' | 'readRecords'>;
  readonly take: () => Promise<Capture>;
}

interface Kept {
  /** The requests that the state was taken for. A client that repeats its request gets the same state. */
  readonly requests: ReadonlySet<string>;
  readonly index: number;
  /** Null if the state was dropped to save memory. Its records can still be read. */
  bytes: SnapshotBytes | null;
  readonly overwrittenBytes: () => number;
  readAt: number;
  readonly logs: ReadonlyMap<number, LogInfo>;
  /** Allows the storage to delete the records. */
  readonly release: () => void;
  askedAt: number;
}

type Done = (result: ResponseBody | Reason) => void;

interface Asker {
  readonly done: Done;
  readonly fail: (error: unknown) => void;
}

function rethrow(error: unknown): never {
  throw error;
}

export class Backups {
  readonly #options: BackupsOptions;
  /**
   * The clients that wait for the state being taken, by request; null if none is. The server takes one state at a time,
   * since a large one takes long to encode.
   */
  #taking: Map<string, Asker> | null = null;
  /**
   * The clients that have asked since that state was begun, by request. They all share the next state, so that no
   * client waits for more than two.
   */
  #waiting = new Map<string, Asker>();
  #kept: readonly Kept[] = [];
  /** Requests for records that are being read. */
  readonly #reading = new Set<string>();

  constructor(options: BackupsOptions) {
    this.#options = options;
  }

  /**
   * Answers one request of a backup. `index` 0 asks for the present state, which is taken once for each `request`. A
   * server that no longer leads does not answer that. `fail` gets an exception of a later step.
   */
  serve(
    request: string,
    body: Extract<RequestBody, { type: 'backup' | 'backup-records' }>,
    done: Done,
    fail: Asker['fail'] = rethrow,
  ): void {
    if (body.type === 'backup-records') return void this.#read(request, body, done);
    const { index, offset } = body;
    if (index !== 0) return done(this.#part(index, offset));
    const isPresent = (): boolean => {
      const present = this.#kept.find((kept) => kept.requests.has(request));
      if (present !== undefined) done(this.#part(present.index, 0));
      return present !== undefined;
    };
    if (isPresent()) return;
    this.#options.confirm((confirmed) => {
      // The client may have sent this request before, and its state may have been taken meanwhile.
      if (confirmed === null || isPresent()) return;
      const askers = this.#taking?.has(request) ? this.#taking : this.#waiting;
      // A request beyond the limit gets no answer, so its client sends it again.
      if (askers.size < ASKERS_MAX || askers.has(request)) askers.set(request, { done, fail });
      if (this.#taking === null) void this.#takeAll();
    });
  }

  async #takeAll(): Promise<void> {
    while (this.#waiting.size > 0) {
      const askers = this.#waiting;
      this.#taking = askers;
      this.#waiting = new Map();
      try {
        const { index } = await this.#take(new Set(askers.keys()));
        const first = this.#part(index, 0);
        for (const { done } of askers.values()) done(first);
      } catch (error) {
        for (const { fail } of askers.values()) fail(error);
      }
    }
    this.#taking = null;
  }

  async #take(requests: ReadonlySet<string>): Promise<Kept> {
    const { take, storage, clock } = this.#options;
    const release = storage.holdRecords();
    const payload = await take().catch((error: unknown) => {
      release();
      throw error;
    });
    const { index, overwrittenBytes = () => 0 } = payload;
    const logs = new Map(payload.logs.map((log) => [log.id, log]));
    const bytes = new SnapshotBytes(payload);
    const now = clock.now();
    const kept = { requests, index, bytes, overwrittenBytes, logs, release, askedAt: now, readAt: now };
    if (this.#kept.length === KEPT_MAX) this.#forget(this.#kept[0] as Kept);
    this.#kept = [...this.#kept, kept];
    this.#forgetLater(kept);
    return kept;
  }

  /** The state kept as of entry `index`, if any. It is kept for longer each time that a client asks for it. */
  #find(index: number): Kept | undefined {
    const kept = this.#kept.findLast((one) => one.index === index);
    if (kept !== undefined) kept.askedAt = this.#options.clock.now();
    return kept;
  }

  #part(index: number, offset: number): ResponseBody | Reason {
    const kept = this.#find(index);
    if (!kept?.bytes || offset > kept.bytes.length) return 'history-trimmed';
    kept.readAt = kept.askedAt;
    const bytes = kept.bytes.part(offset, offset + SNAPSHOT_PART_BYTES);
    return { type: 'backup-part', index, sizeBytes: kept.bytes.length, bytes };
  }

  async #read(
    request: string,
    { index, log: id, from }: Extract<RequestBody, { type: 'backup-records' }>,
    done: Done,
  ): Promise<void> {
    const log = this.#find(index)?.logs.get(id);
    if (log === undefined) return done('history-trimmed');
    // A request beyond the limit gets no answer, so its client sends it again.
    if (this.#reading.has(request) || this.#reading.size >= FILE_READS_MAX) return;
    this.#reading.add(request);
    try {
      const to = Math.min(log.count, from + PAGE_RECORDS_MAX);
      const records = await this.#options.storage.readRecords(id, { from, to, bytesMax: PAGE_BYTES_MAX });
      done({ type: 'records', from, count: log.count, records });
    } catch {
      // The storage gave the records up on a full disk, or they are damaged. An ordinary read reports damage.
      done('history-trimmed');
    } finally {
      this.#reading.delete(request);
    }
  }

  #forgetLater(kept: Kept): void {
    const { clock } = this.#options;
    clock.after(CHECK_MS, () => {
      if (!this.#kept.includes(kept)) return;
      if (this.#takesTooMuch(kept)) kept.bytes = null;
      if (clock.now() - kept.askedAt < KEPT_MS) this.#forgetLater(kept);
      else this.#forget(kept);
    });
  }

  #takesTooMuch(kept: Kept): boolean {
    if ((kept.bytes?.length ?? 0) <= SMALL_STATE_BYTES || kept.overwrittenBytes() < OVERWRITTEN_BYTES_MAX)
      return false;
    const since = this.#options.clock.now() - READING_MS;
    return kept !== this.#kept.find(({ bytes, readAt }) => bytes !== null && readAt > since);
  }

  #forget(kept: Kept): void {
    kept.release();
    this.#kept = this.#kept.filter((one) => one !== kept);
  }
}
