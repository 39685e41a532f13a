/** One record of a log, as its reader receives it. */

import { utf8Text } from '../../base/bytes.ts';

/** `identity` names the very log; '' if the servers are too old to tell it. */
export function cursorAt(offset: number, identity: string): string {
  return `${offset}@${identity}`;
}

export class LogRecord {
  readonly log: string;
  /** The record's place in the log, from 0. */
  readonly offset: number;
  readonly data: Uint8Array;
  readonly #identity: string;

  constructor(log: string, offset: number, data: Uint8Array, identity = '') {
    this.log = log;
    this.offset = offset;
    this.data = data;
    this.#identity = identity;
  }

  /** The data as text, or null if it is not UTF-8. */
  get text(): string | null {
    return utf8Text(this.data);
  }

  /**
   * The place after this record. Pass it as `from` to go on in this very log: if another log has the same name by then,
   * reading on is refused.
   */
  get cursor(): string {
    return cursorAt(this.offset + 1, this.#identity);
  }
}
