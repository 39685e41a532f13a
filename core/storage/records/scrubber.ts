/**
 * Verifies the records that were not verified at startup, in the background and at a limited rate, and logs any
 * corruption. Reads reject corrupt records regardless.
 */

import { FILE_CHUNK_BYTES, LOGS_SCRUBBED_AT_ONCE, SCRUB_PAUSE_MS } from '../../base/limits.ts';
import type { Timer } from '../../base/ports.ts';
import { asError } from '../fs/file-system.ts';
import { type Log, readLog } from './log.ts';
import type { RecordParts } from './log-files.ts';
import { checkSegments, type Unverified } from './recovery.ts';

export interface ScrubListener {
  /** Called after the scrubber has checked the segments of a log that startup skipped. */
  onChecked(log: Log): void;
  onDamage(): Promise<void>;
}

export class Scrubber {
  readonly #parts: RecordParts;
  readonly #listener: ScrubListener;
  /** The ranges that are left to verify, in reverse order. */
  readonly #ranges: Unverified[];
  #timer: Timer | null = null;
  #isClosed = false;
  #step: Promise<void> = Promise.resolve();

  constructor(parts: RecordParts, ranges: readonly Unverified[], listener: ScrubListener) {
    this.#parts = parts;
    this.#listener = listener;
    this.#ranges = ranges.toReversed();
    this.#scheduleStep();
  }

  #scheduleStep(): void {
    if (this.#isClosed || this.#ranges.length === 0) return;
    this.#timer = this.#parts.clock.after(SCRUB_PAUSE_MS, () => {
      this.#step = this.#verifyStep().then(() => this.#scheduleStep());
    });
  }

  async #verifyStep(): Promise<void> {
    const { logger, reads } = this.#parts;
    let remainingBytes = FILE_CHUNK_BYTES;
    for (let count = 0; count < LOGS_SCRUBBED_AT_ONCE && remainingBytes > 0 && !this.#isClosed; count++) {
      const range = this.#ranges.pop();
      if (range === undefined) return;
      try {
        remainingBytes -= await reads.track(this.#verify(range, remainingBytes));
      } catch (error) {
        const problem = asError(error).message;
        logger.log('error', 'a record file does not match its index; reads of it are refused', { problem });
        await this.#listener.onDamage();
      }
      if (range.end !== undefined) this.#listener.onChecked(range.log);
    }
  }

  /** Verifies at most `bytesMax` bytes, but at least one record. Returns how many bytes it has read. */
  async #verify({ log, to, end, ...range }: Unverified, bytesMax: number): Promise<number> {
    const { handles } = this.#parts;
    // The files of a log that is deleted, or trimmed beyond the manifest, may be gone or replaced.
    if (log.isDeleted || log.start > to) return 0;
    if (end !== undefined) await checkSegments(handles, log, end);
    const from = Math.max(range.from, log.start);
    if (log.isDeleted || from >= to) return 0;
    const { records } = await readLog(handles, log, { from, to, bytesMax });
    if (from + records.length < to) this.#ranges.push({ log, from: from + records.length, to });
    return records.reduce((sum, { length }) => sum + length, 0);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#timer?.cancel();
    await this.#step;
  }
}
