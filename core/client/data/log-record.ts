/** One record of a log, as its reader receives it. */

import { utf8Text } from '../../base/bytes.ts';

/** `identity` identifies the log's incarnation; '' stands for the current one. */
export function cursorAt(offset: number, identity: string): string {
  return `${offset}@${identity}`;
}

/** About what a record costs in memory besides its data. */
export const RECORD_OVERHEAD_BYTES = 128;

export const memoryOf = ({ data }: LogRecord): number => data.length + RECORD_OVERHEAD_BYTES;

/** One record of a log, as returned by `client.read` and `client.tail`. */
export class LogRecord {
  /** The name of the log. */
  readonly log: string;
  /** The record's position in the log, starting at 0. */
  readonly offset: number;
  /** The record's content. */
  readonly data: Uint8Array;
  readonly #identity: string;

  constructor(log: string, offset: number, data: Uint8Array, identity = '') {
    this.log = log;
    this.offset = offset;
    this.data = data;
    this.#identity = identity;
  }

  /** The data as a string, or null if it is not UTF-8. */
  get text(): string | null {
    return utf8Text(this.data);
  }

  /**
   * The position after this record. Pass it as `from` to continue; the read fails if the log was deleted and recreated.
   */
  get cursor(): string {
    return cursorAt(this.offset + 1, this.#identity);
  }
}
