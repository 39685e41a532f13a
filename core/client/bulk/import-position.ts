/**
 * The position of a bulk append with an idempotency key: how many records of the input are in the log, and their
 * checksum. Each batch's transaction stores it in a key, on the condition that no other run has changed that key. The
 * position says nothing about batches, so a rerun may form other ones. docs/internals/recipes.md has the format.
 *
 * A record that leaves no room for the position in its transaction is announced first, with the number under which it
 * will be sent. A rerun sends it under the same number.
 *
 * Until the input has ended, the position has the checksum of the first record and a long TTL (abandoned-positions.ts).
 */

import { utf8 } from '../../base/bytes.ts';
import { CODES } from '../../base/codes.ts';
import { crc32 } from '../../base/crc32.ts';
import { RefusedError } from '../../base/errors.ts';
import { RECORD_BYTES_MAX } from '../../base/limits.ts';
import type { Timer } from '../../base/ports.ts';
import type { TransactionWrite } from '../../state-machine/commands.ts';
import type { KvEntry } from '../../wire/client-messages.ts';
import { hasShape, parseValue, unexpectedValueError } from '../recipes/layout.ts';
import {
  FINISHED_TTL_MS,
  IMPORTS_PREFIX,
  isAbandoned,
  RENEWAL_MS,
  sweepPositions,
  UNFINISHED_TTL_MS,
} from './abandoned-positions.ts';
import { type BulkContext, readLogEnd } from './context.ts';
import type { WriteNumber } from './numbered-writes.ts';
import type { Batch } from './record-buffer.ts';

export const POSITION_STEPS = 3;
/** The steps have the key three times, and a value with an idempotency key in which each character may be escaped. */
export const RECORD_BYTES_MAX_WITH_POSITION = RECORD_BYTES_MAX - 2_048;

interface Position {
  readonly count: number;
  /** The CRC-32 of the records, each preceded by its length in four bytes, big-endian. */
  readonly checksum: number;
  /** The checksum of the first record alone. The position of a finished import is stored without it. */
  readonly first?: number | undefined;
  /** The CRC-32 of the records' own times, each in eight bytes, big-endian. Absent if none has one. */
  readonly times?: number | undefined;
}

interface StoredPosition extends Position {
  /** The idempotency key, of which the key's name has only a checksum. */
  readonly key: string;
  /** The identity of the log. */
  readonly log: string;
  /** The announced record, with the checksum that includes it. */
  readonly next?: WriteNumber & { readonly checksum: number };
}

type Records = Pick<Batch, 'records' | 'times'>;

export const NO_RECORDS: Records = { records: [], times: [] };

const STORED_SHAPE = { key: 'string', log: 'string', count: 'number', checksum: 'number' } as const;
const NEXT_SHAPE = { clientId: 'string', sequence: 'number', checksum: 'number' } as const;

const ttlOf = ({ first }: Position): number => (first === undefined ? FINISHED_TTL_MS : UNFINISHED_TTL_MS);

/** The steps that store a position. Pass it to `committed` with their results. */
export interface PositionChange {
  readonly steps: readonly TransactionWrite[];
  readonly stored: StoredPosition;
}

export class ImportPosition {
  readonly #context: BulkContext;
  readonly #run: Pick<StoredPosition, 'key' | 'log'>;
  readonly #key: string;
  /** How far this run has come in its input. */
  #own: Position = { count: 0, checksum: 0 };
  #stored: StoredPosition;
  #revision = 0;
  /** Whether the stored position is from a run that stopped early, over ten minutes ago. */
  #isAbandoned = false;
  #renewal: Timer | null = null;

  static async open(context: BulkContext, idempotencyKey: string): Promise<ImportPosition> {
    const position = new ImportPosition(context, (await readLogEnd(context)).identity, idempotencyKey);
    await position.load();
    if (!position.exists) await sweepPositions(context.client);
    position.#renew();
    return position;
  }

  private constructor(context: BulkContext, identity: string, idempotencyKey: string) {
    this.#context = context;
    this.#run = { key: idempotencyKey, log: identity };
    this.#key = `${IMPORTS_PREFIX}${context.log}@${crc32(utf8(idempotencyKey))}`;
    this.#stored = { ...this.#run, ...this.#own };
  }

  /** How many more records of the input another run has appended. */
  get skipCount(): number {
    return Math.max(0, this.#stored.count - this.#own.count);
  }

  /** Whether this run has passed an announced record, and has not stored that yet. */
  get isUnsaved(): boolean {
    return this.#own.count > this.#stored.count;
  }

  /** Whether the key exists, so that a successful change proves that no earlier attempt took effect. */
  get exists(): boolean {
    return this.#revision !== 0;
  }

  get announced(): WriteNumber | null {
    const { next } = this.#stored;
    return next === undefined ? null : { clientId: next.clientId, sequence: next.sequence };
  }

  async load(): Promise<void> {
    const { client, outlast } = this.#context;
    // Only a page has the TTL, and a key sorts before all others that begin with it.
    const { entries } = await outlast(() => client.kv.page(this.#key, '', 1));
    const entry = entries.find(({ key }) => key === this.#key);
    const found = entry === undefined ? null : await this.#positionIn(entry);
    this.#isAbandoned = entry !== undefined && found?.first !== undefined && isAbandoned(entry);
    // The key may be gone if this client was cut off for long. The next batch then stores it again.
    const isUsable = found !== null && (found.key === this.#run.key || !this.#isAbandoned);
    const stored = isUsable ? found : { ...this.#run, ...this.#own };
    if (stored.key !== this.#run.key || stored.count < this.#own.count) throw this.#otherInputError();
    this.#stored = stored;
    this.#revision = entry?.revision ?? 0;
    this.#verify();
  }

  /** Returns null if the position belongs to an earlier log of this name. */
  async #positionIn(entry: KvEntry): Promise<StoredPosition | null> {
    const stored = parseValue<StoredPosition>(entry, STORED_SHAPE);
    if (stored === null || (stored.next !== undefined && !hasShape(stored.next, NEXT_SHAPE)))
      throw unexpectedValueError(entry, this.#context.action);
    if (stored.log === this.#run.log) return stored;
    // A backup has the key and the log as of one moment, but a restore changes the log's identity.
    const isRestored = stored.log.split('.')[0] !== this.#run.log.split('.')[0];
    return isRestored && stored.count <= (await readLogEnd(this.#context)).count ? stored : null;
  }

  /** The position belongs to one incarnation of the log, so a rerun would not find what this run appends to another. */
  async checkLog(): Promise<void> {
    if ((await readLogEnd(this.#context)).identity === this.#run.log) return;
    const message = `${this.#context.action}: the log was recreated or restored; a rerun appends the records that it lacks`;
    throw new RefusedError(message, CODES.notFound, 'no-such-log');
  }

  /** Input that differs from its first record on replaces an abandoned position. `next` has the input's next record, if any. */
  startAfreshIfOther(next: Records): void {
    if (!this.#isAbandoned || this.#own.count > 0) return;
    if (next.records.length === 0 || this.#after(next).first !== this.#stored.first)
      this.#stored = { ...this.#run, ...this.#own };
  }

  /** Passes records that are in the log, and refuses them if another run has stored different ones. */
  pass(records: Records): void {
    this.#own = this.#after(records);
    this.#verify();
  }

  checkAnnounced(record: Records): void {
    if (this.#after(record).checksum !== this.#stored.next?.checksum) throw this.#otherInputError();
  }

  checkEndOfInput(): void {
    this.startAfreshIfOther(NO_RECORDS);
    if (this.skipCount > 0 || this.announced !== null) throw this.#otherInputError();
  }

  /** Begins the ten minutes of a finished import. */
  async finish(): Promise<void> {
    const { client, outlast } = this.#context;
    const { first, ...finished } = this.#stored;
    if (first === undefined) return;
    const options = { ifRevision: this.#revision, ttlMs: FINISHED_TTL_MS };
    await outlast(() => client.kv.put(this.#key, JSON.stringify(finished), options));
  }

  advance(records: Records): PositionChange {
    return this.#change({ ...this.#run, ...this.#after(records) });
  }

  announce(record: Records, number: WriteNumber): PositionChange {
    const { checksum, first } = this.#after(record);
    return this.#change({ ...this.#run, ...this.#own, first, next: { ...number, checksum } });
  }

  committed({ stored }: PositionChange, results: readonly number[]): void {
    this.#stored = stored;
    this.#own = { count: stored.count, checksum: stored.checksum, first: stored.first, times: stored.times };
    this.#isAbandoned = false;
    this.#revision = results[POSITION_STEPS - 1] as number;
  }

  close(): void {
    this.#renewal?.cancel();
  }

  #change(stored: StoredPosition): PositionChange {
    const key = this.#key;
    const steps: TransactionWrite[] = [
      { type: 'kv-check', key, revision: this.#revision },
      { type: 'kv-put', key, value: JSON.stringify(stored) },
      { type: 'kv-expire', key, ttlMs: ttlOf(stored) },
    ];
    return { steps, stored };
  }

  #after({ records, times: recordTimes }: Records): Position {
    const time = new Uint8Array(8);
    const length = time.subarray(0, 4);
    const view = new DataView(time.buffer);
    let { checksum, first, times } = this.#own;
    for (const record of records) {
      view.setUint32(0, record.length);
      checksum = crc32(record, crc32(length, checksum));
      first ??= checksum;
    }
    for (const timeMs of recordTimes) {
      if (timeMs === null) continue;
      view.setBigUint64(0, BigInt(timeMs));
      times = crc32(time, times ?? 0);
    }
    return { count: this.#own.count + records.length, checksum, first, times };
  }

  #verify(): void {
    const { count, checksum, times } = this.#own;
    // A position of release 0.16.0 has no times, even if its input had them.
    const stored = { ...this.#stored, times: this.#stored.times ?? times };
    if (count === stored.count && (checksum !== stored.checksum || times !== stored.times))
      throw this.#otherInputError();
  }

  #renew(): void {
    const { kv, clock } = this.#context.client;
    // If a renewal fails, the next one or the next batch makes up for it. A late one must not undo `finish`.
    if (this.exists && !this.#isAbandoned)
      kv.touch(this.#key, ttlOf(this.#stored), { ifRevision: this.#revision }).catch(() => {});
    this.#renewal = clock.after(RENEWAL_MS, () => this.#renew());
  }

  #otherInputError(): RefusedError {
    const message = `${this.#context.action}: the input differs from that of an earlier run with this idempotency key; repeat that input, or use a new key`;
    return new RefusedError(message, CODES.badRequest, 'key-of-another-request');
  }
}
