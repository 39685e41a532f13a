/**
 * Reads one log from its end towards its oldest record, page by page.
 *
 * Invariants:
 * - Records are returned in descending order, each once, and all from one incarnation of the log.
 * - The read ends at the oldest record that is retained by then. Lost records are a gap, and so are trimmed and untimed
 *   ones that may be in the period, as for a forward read.
 */

import { RefusedError } from '../../base/errors.ts';
import { PAGE_RECORDS_MAX } from '../../base/limits.ts';
import type { From } from '../options/types.ts';
import type { Reader } from '../request/reader.ts';
import {
  BEYOND_END,
  LogPages,
  type PageOptions,
  type Pages,
  parseFrom,
  type Response,
  recordsOf,
  replacedError,
  type Selection,
  skipOrThrow,
  TRIM_RACES_MAX,
} from './log-pages.ts';
import { cursorAt, type LogRecord } from './log-record.ts';
import { ReadAhead } from './read-ahead.ts';

export class ReversePages implements Pages {
  readonly #reader: Reader;
  readonly #log: string;
  readonly #selection: Selection;
  /** Its offsets ascend, so it is given their negatives. */
  readonly #readAhead: ReadAhead<Response>;
  #identity = '';
  /** The records below this offset are still to be read. */
  #before = BEYOND_END;
  #hasResponded = false;
  untimed = 0;
  count = 0;
  isAtEnd = false;

  /** An offset as `from` is the first to read, and a cursor lies just after that. */
  constructor(reader: Reader, log: string, from: From | undefined, selection: Selection) {
    this.#reader = reader;
    this.#log = log;
    this.#selection = selection;
    this.#readAhead = new ReadAhead(reader.clock);
    if (from === undefined) return;
    const { offset, identity } = parseFrom(from === -1 ? cursorAt(0, '') : from, log);
    this.#before = Math.min(BEYOND_END, typeof from === 'number' ? from + 1 : offset);
    this.#identity = identity;
  }

  get next(): number {
    return this.#before - 1;
  }

  get cursor(): string {
    return cursorAt(this.#before, this.#identity);
  }

  async page(options: PageOptions): Promise<LogRecord[]> {
    for (let failures = 0; !this.isAtEnd;) {
      const before = this.#before;
      if (before === 0 && this.#hasResponded) {
        await this.#end(options);
        break;
      }
      let response: Response;
      try {
        const limit = () => Math.min(options.limit, this.#readAhead.gapAt(-before));
        response = (await this.#readAhead.take(-before)) ?? (await this.#read(before, limit(), options));
      } catch (error) {
        if (!(error instanceof RefusedError)) throw error;
        await this.#recover(error, ++failures);
        continue;
      }
      this.#identity = response.identity ?? this.#identity;
      this.count = response.count;
      this.#hasResponded = true;
      const records = recordsOf(this.#log, this.#identity, response).reverse();
      this.#before = options.limit === 0 ? Math.min(before, response.count) : (response.next ?? 0);
      if (options.limit === 0) return [];
      if (records.length > 0) {
        const end = -Math.max(0, this.#before - (options.limit - records.length));
        const page = { next: -this.#before, end, records: response.records, isSparse: 'skips' in response };
        this.#readAhead.fill(page, (start, limit) => this.#read(-start, limit, options));
        return records;
      }
    }
    return [];
  }

  /** A forward read of no record finds out whether the period reaches into trimmed or untimed ones. */
  async #end(options: PageOptions): Promise<void> {
    const { period } = this.#selection;
    if (period !== null) {
      const { sinceMs } = period;
      const selection = { ...this.#selection, period: { ...period, untilMs: sinceMs ?? 0 } };
      const start = LogPages.atOrAfter(this.#reader, this.#log, cursorAt(0, this.#identity), selection);
      await start.page({ ...options, limit: 0 });
      this.untimed += start.untimed;
    }
    this.isAtEnd = true;
  }

  async #recover(error: RefusedError, failures: number): Promise<void> {
    if (error.reason === 'no-such-log' && this.#identity !== '') throw replacedError(this.#log, this.next);
    if (error.lost !== undefined) {
      await skipOrThrow(this.#selection, error);
      this.#before = error.lost.from;
    } else if (error.reason !== 'trimmed-away' || failures > TRIM_RACES_MAX) throw error;
  }

  #read(before: number, limit: number, { stale, signal }: PageOptions): Promise<Response> {
    const log = this.#log;
    const body = {
      type: 'read-log',
      log,
      from: before,
      limit: Math.min(limit, PAGE_RECORDS_MAX),
      waitMs: 0,
      stale,
      identity: this.#identity,
      times: true,
      ...this.#selection.period,
      order: 'reverse',
    } as const;
    return this.#reader.read({ action: `Cannot read "${log}" backwards`, log }, body, signal);
  }
}
