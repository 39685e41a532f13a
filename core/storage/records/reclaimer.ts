/**
 * Frees the space of trimmed records, and keeps each log in one file, which users read as files/NAME.
 *
 * If the disk has room for a copy of the retained records, the log is rewritten (rewrite.ts):
 * - at once, if that frees nearly as much as it copies, or if the log is in several segments;
 * - otherwise when the trims pause, within a small budget that limits the wear. Until then the file begins with
 *   trimmed records.
 *
 * Without that room, freeing space comes first: the log is split (splitter.ts), and files/NAME is partial until there
 * is room again.
 */

import { isMissing, isNoSpace } from '../fs/file-system.ts';
import { DamageError } from '../interface.ts';
import { diskBytes, loadBase, type Segment } from './format.ts';
import { isPartial, type Log, neededFrom, positionAt, segmentAt } from './log.ts';
import type { LogFiles, RecordParts } from './log-files.ts';
import { Rewrite } from './rewrite.ts';
import { RecordSplitter, type TrimmedPrefix } from './splitter.ts';

/** A rewrite pays for itself if it frees this share of what it copies. Size retention frees about as much as it keeps. */
const FREED_SHARE_MIN = 3 / 4;
/** A smaller share is enough if the copy might no longer fit by then. */
const SCARCE_FREED_SHARE_MIN = 1 / 8;
/** The budget of all other rewrites: its size at startup, and its growth, which is 346 MB per day. */
const BUDGET_BYTES = 16 * 1_048_576;
const BUDGET_BYTES_PER_MS = 4;
/** These wait for such a pause, so that a series of small trims costs one rewrite. */
const TRIM_PAUSE_MS = 500;
/** A log grows while it is copied. */
const GROWTH_MARGIN = 9 / 8;
/** The delay after a rewrite that ran out of space. A quota, for example, does not show in the free space. */
const NO_SPACE_RETRY_MS = 10_000;

const isDamage = (error: unknown): error is Error => error instanceof DamageError || isMissing(error);

interface Measured extends TrimmedPrefix {
  /** When the log was first seen with this start. */
  readonly since: number;
}

export class Reclaimer {
  readonly #parts: RecordParts;
  readonly #files: LogFiles;
  readonly #splitter: RecordSplitter;
  /** The logs that `step` has yet to measure or to work on. */
  readonly due = new Set<Log>();
  /** The logs that wait for the budget, or for a change of the free space. */
  readonly waiting = new Map<Log, Measured>();
  readonly #rewrites = new Map<Log, Rewrite>();
  readonly #reportedPartial = new WeakSet<Log>();
  readonly #startedAt: number;
  #spentBytes = 0;
  #retryAt = Number.NEGATIVE_INFINITY;

  constructor(parts: RecordParts, files: LogFiles) {
    this.#parts = parts;
    this.#files = files;
    this.#splitter = new RecordSplitter(parts, files);
    this.#startedAt = parts.clock.now();
  }

  review(): void {
    for (const [log, trimmed] of this.waiting) {
      if (log.isDeleted) this.waiting.delete(log);
      else if (this.#plan(log, trimmed) !== 'wait') this.due.add(log);
    }
  }

  #plan(log: Log, trimmed: Measured): 'rewrite' | 'rewrite-on-budget' | 'split' | 'wait' {
    const { clock, layout, space } = this.#parts;
    const retainedBytes = diskBytes(log, trimmed.end, log.end);
    if (!this.#hasRoomFor(retainedBytes)) {
      const isPressed = space.isShort || trimmed.bytes >= space.freeBytes;
      return isPressed && this.#splitter.isWorthwhile(log, trimmed) ? 'split' : 'wait';
    }
    // A copy would take over the damage, and miss the repairs.
    if (this.#parts.damage.isUnderRepair(log)) return 'wait';
    const freedShareMin = this.#hasRoomFor(2 * retainedBytes) ? FREED_SHARE_MIN : SCARCE_FREED_SHARE_MIN;
    if (isPartial(log) || trimmed.bytes >= Math.max(layout.segmentBytesMin, freedShareMin * retainedBytes))
      return 'rewrite';
    const now = clock.now();
    const budgetBytes = BUDGET_BYTES + (now - this.#startedAt) * BUDGET_BYTES_PER_MS - this.#spentBytes;
    return now - trimmed.since >= TRIM_PAUSE_MS && retainedBytes <= budgetBytes
      ? 'rewrite-on-budget'
      : 'wait';
  }

  /** Whether a copy fits beside those in progress, without making the disk short of space. */
  #hasRoomFor(bytes: number): boolean {
    const { clock, space } = this.#parts;
    let neededBytes = bytes * GROWTH_MARGIN;
    for (const rewrite of this.#rewrites.values()) neededBytes += rewrite.remainingBytes;
    const room = space.room(neededBytes, 0);
    return !room.isShort && room.bytes >= room.reserveBytes && clock.now() >= this.#retryAt;
  }

  /** Takes one log from `due`, and copies a limited part of it if that is worthwhile. */
  async step(): Promise<void> {
    const [log] = this.due;
    if (log === undefined) return;
    this.due.delete(log);
    try {
      if (!this.#rewrites.has(log)) await this.#begin(log);
      await this.#continueRewrite(log);
    } catch (error) {
      if (!isDamage(error)) throw error;
      const fields = { log: log.name, problem: error.message };
      this.#parts.logger.log('warn', 'trimmed records stay on the disk', fields);
      if (this.#parts.damage.of(log).length === 0) this.#parts.damage.suspect(log);
    }
    if (!log.isDeleted) this.#reportPartial(log);
  }

  /** Called after a log's files were repaired, since a copy in progress may have the damage. */
  async restart(log: Log): Promise<void> {
    await this.#rewrites.get(log)?.abandon();
    this.#rewrites.delete(log);
    this.#files.changed.add(log);
  }

  async #begin(log: Log): Promise<void> {
    const { clock, handles, layout } = this.#parts;
    const previous = this.waiting.get(log);
    this.waiting.delete(log);
    if (log.isDeleted) return;
    const from = neededFrom(log);
    const source = log.segments[segmentAt(log, from)] as Segment;
    const base = await loadBase(handles, source);
    if (from === base.ordinal && !isPartial(log)) return;
    const end = await positionAt(handles, log, from);
    const since = previous?.end.ordinal === from ? previous.since : clock.now();
    const trimmed = { bytes: diskBytes(log, base, end), end, since };
    const isWritten = source.exists && from <= log.written.ordinal;
    const plan = isWritten && !log.isDeleted ? this.#plan(log, trimmed) : 'wait';
    // Creating and replacing the files wears the disk too, however small they are.
    if (plan === 'rewrite-on-budget')
      this.#spentBytes += Math.max(layout.segmentBytesMin, diskBytes(log, end, log.end));
    if (plan === 'rewrite' || plan === 'rewrite-on-budget')
      this.#rewrites.set(log, new Rewrite(this.#parts, this.#files, log, end));
    else if (plan === 'wait' || !(await this.#splitter.split(log, source, trimmed)))
      this.waiting.set(log, trimmed);
  }

  async #continueRewrite(log: Log): Promise<void> {
    const { clock, space } = this.#parts;
    const rewrite = this.#rewrites.get(log);
    if (rewrite === undefined) return;
    this.#rewrites.delete(log);
    try {
      if (rewrite.isObsolete || space.isShort) await rewrite.abandon();
      else if (!(await rewrite.step())) this.#rewrites.set(log, rewrite);
    } catch (error) {
      if (!isNoSpace(error) && !isDamage(error)) throw error;
      await rewrite.abandon();
      if (isDamage(error)) throw error;
      this.#retryAt = clock.now() + NO_SPACE_RETRY_MS;
    }
    this.due.add(log);
  }

  #reportPartial(log: Log): void {
    const { fileName, logger } = this.#parts;
    const fields = { log: log.name, file: `files/${fileName(log.name)}` };
    if (!isPartial(log)) {
      if (this.#reportedPartial.delete(log)) logger.log('info', 'the file of a log is whole again', fields);
    } else if (!this.#reportedPartial.has(log)) {
      this.#reportedPartial.add(log);
      logger.log('warn', 'the file of a log is partial: it holds only the newest records', {
        ...fields,
        do: this.#rewrites.has(log)
          ? 'wait until the server has rebuilt it'
          : 'read the log with bramble tail, or free enough disk space for a copy of the log',
      });
    }
  }
}
