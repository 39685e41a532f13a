/**
 * Merges the records of several logs by their times.
 *
 * Invariants:
 * - Each log keeps its own order, even where its times decrease.
 * - The merge waits for a log only if that has more records at once. So a quiet log delays no other.
 * - Records without a time come first, and equal times are in the order of the logs. In reverse, both are mirrored.
 */

import type { LogRecord } from './log-record.ts';

export interface Page {
  readonly records: readonly LogRecord[];
  /** True if no further record is available at once. */
  readonly isLast: boolean;
}

/** One log, with its current page and the request for the next. */
class Source {
  readonly #pages: AsyncIterator<Page>;
  readonly #onSettled: () => void;
  #page: Page = { records: [], isLast: false };
  #index = 0;
  #error: { readonly error: unknown } | null = null;
  headMs = 0;
  isWaiting = false;
  isEnded = false;

  constructor(pages: AsyncIterator<Page>, onSettled: () => void) {
    this.#pages = pages;
    this.#onSettled = onSettled;
    this.#advance();
  }

  /** The next record, if it has arrived. Throws the log's error once its earlier records are taken. */
  get head(): LogRecord | undefined {
    if (this.#error !== null) throw this.#error.error;
    return this.#page.records[this.#index];
  }

  get isBehind(): boolean {
    return this.isWaiting && !this.#page.isLast;
  }

  take(): LogRecord {
    const record = this.#page.records[this.#index++] as LogRecord;
    this.#advance();
    return record;
  }

  #advance(): void {
    const head = this.#page.records[this.#index];
    this.headMs = head?.time?.getTime() ?? -1;
    this.isWaiting = head === undefined && !this.isEnded;
    if (!this.isWaiting) return;
    this.#pages
      .next()
      .then(
        (next) => {
          if (next.done) this.isEnded = true;
          else [this.#page, this.#index] = [next.value, 0];
          this.#advance();
        },
        (error: unknown) => {
          this.#error = { error };
        },
      )
      .then(this.#onSettled);
  }
}

/** The caller ends the logs' pending requests, with their signal. */
export async function* mergeByTime(
  logs: readonly AsyncIterator<Page>[],
  isReverse: boolean,
): AsyncGenerator<Pick<Page, 'records'>, void, undefined> {
  let wake = (): void => {};
  const sources = logs.map((pages) => new Source(pages, () => wake()));
  if (isReverse) sources.reverse();
  const earliest = (): Source | undefined => {
    let best: Source | undefined;
    let mustWait = false;
    for (const source of sources) {
      if (source.head === undefined) mustWait ||= source.isBehind;
      else if (best === undefined || (isReverse ? source.headMs > best.headMs : source.headMs < best.headMs))
        best = source;
    }
    return mustWait ? undefined : best;
  };
  while (!sources.every(({ isEnded }) => isEnded)) {
    const records: LogRecord[] = [];
    for (let source = earliest(); source !== undefined; source = earliest()) records.push(source.take());
    if (records.length > 0) yield { records };
    else await new Promise<void>((resolve) => (wake = resolve));
  }
}
