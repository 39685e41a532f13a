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

/** A record as JSON. It is also a line of `bramble read --json`, and a record in the HTTP API. */
export interface RecordJson {
  /** The name of the log. */
  readonly log: string;
  /** The record's position in the log. */
  readonly offset: number;
  /** The record's text, or its bytes in base64. */
  readonly data: string;
  /** Present if the record is not UTF-8. */
  readonly encoding?: 'base64';
  /** In RFC 3339 and UTC. Absent if the record has no time. */
  readonly time?: string;
}

const DAY_MS = 86_400_000;
let lastDay = { startMs: Number.NaN, text: '' };

const twoDigits = (value: number): string => (value < 10 ? `0${value}` : `${value}`);

/** The result of `toISOString`, which costs as much as the rest of a small record. Most records share their day. */
function formatTime(timeMs: number): string {
  const dayMs = timeMs % DAY_MS;
  if (timeMs - dayMs !== lastDay.startMs)
    lastDay = { startMs: timeMs - dayMs, text: new Date(timeMs).toISOString().slice(0, 11) };
  const seconds = Math.floor(dayMs / 1_000);
  const minute = `${twoDigits(Math.floor(seconds / 3_600))}:${twoDigits(Math.floor(seconds / 60) % 60)}`;
  return `${lastDay.text}${minute}:${twoDigits(seconds % 60)}.${String(dayMs % 1_000).padStart(3, '0')}Z`;
}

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
   * The time that the record's writer gave it, or else that of its append, by the leader's clock. A later record can have
   * an earlier time. Null for a record from before cluster version 6.
   */
  get time(): Date | null {
    const timeMs = this.#timeMs;
    return timeMs === undefined ? null : new Date(timeMs);
  }

  get #timeMs(): number | undefined {
    const { times, end } = this.#origin;
    return times[times.length - (end - this.offset)];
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

  /** Makes `JSON.stringify(record)` give the fields that `bramble read --json` prints. */
  toJSON(): RecordJson {
    const { log, offset, text } = this;
    const timeMs = this.#timeMs;
    const timeField = timeMs === undefined ? null : { time: formatTime(timeMs) };
    if (text !== null) return { log, offset, data: text, ...timeField };
    return { log, offset, data: this.data.toBase64(), encoding: 'base64', ...timeField };
  }
}
