/** One record of a log, as its reader receives it. */

import { utf8Text } from '../../base/bytes.ts';

/** `identity` identifies the log's incarnation; '' stands for the current one. */
export function cursorAt(offset: number, identity: string): string {
  return `${offset}@${identity}`;
}

/** About what a record costs in memory besides its data. */
export const RECORD_OVERHEAD_BYTES = 128;

export const memoryOf = ({ data }: LogRecord): number => data.length + RECORD_OVERHEAD_BYTES;

/** What the records of one page share, so that a time costs a record no memory of its own. */
interface RecordOrigin {
  readonly identity: string;
  /** The times of the records just before the offset `end`. */
  readonly times: readonly number[];
  readonly end: number;
}

const UNKNOWN_ORIGIN: RecordOrigin = { identity: '', times: [], end: 0 };

/** One record of a log, as returned by `client.read` and `client.tail`. */
export class LogRecord {
  /** The name of the log. */
  readonly log: string;
  /** The record's position in the log, starting at 0. */
  readonly offset: number;
  /** The record's content. */
  readonly data: Uint8Array;
  readonly #origin: RecordOrigin;

  constructor(log: string, offset: number, data: Uint8Array, origin = UNKNOWN_ORIGIN) {
    this.log = log;
    this.offset = offset;
    this.data = data;
    this.#origin = origin;
  }

  /**
   * When the record was appended, by the leader's clock. That clock may have been wrong, so a later record can have an
   * earlier time. Null for a record from before cluster version 6.
   */
  get time(): Date | null {
    const { times, end } = this.#origin;
    const timeMs = times[times.length - (end - this.offset)];
    return timeMs === undefined ? null : new Date(timeMs);
  }

  /** The data as a string, or null if it is not UTF-8. */
  get text(): string | null {
    return utf8Text(this.data);
  }

  /**
   * The position after this record. Pass it as `from` to continue; the read fails if the log was deleted and recreated.
   */
  get cursor(): string {
    return cursorAt(this.offset + 1, this.#origin.identity);
  }
}
