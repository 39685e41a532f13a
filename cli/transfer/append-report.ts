/** What `bramble append` prints while it appends lines: offsets, progress, and how far it has come at its end. */

import { CODES } from '../../core/base/codes.ts';
import { RefusedError } from '../../core/base/errors.ts';
import { BUFFERED_RECORDS_MAX } from '../../core/client/bulk/record-buffer.ts';
import type { AppendAllResult, AppendedBatch, RecordsInDoubt } from '../../core/index.ts';
import type { Line } from '../../host/io/lines.ts';
import { notice } from '../../host/io/report.ts';
import type { Context } from '../../host/parsing/command.ts';
import type { ReadLines } from './line-source.ts';

const PROGRESS_INTERVAL_MS = 200;

export interface AppendInput {
  readonly log: string;
  /** The number of records in a regular file; null for a pipe. */
  readonly total: number | null;
  /** Whether stdin is a terminal, on which a progress line would overwrite the input. */
  readonly isTyped: boolean;
}

type Reporting = Pick<Context, 'output' | 'settings'>;

const formatCount = (count: number): string => String(count).replace(/\B(?=(\d{3})+$)/g, ',');
const formatLines = (count: number): string => (count === 1 ? '1 line' : `${formatCount(count)} lines`);

export class AppendReport {
  readonly #context: Reporting;
  readonly #input: AppendInput;
  readonly #startedAt = performance.now();
  readonly #progress: NodeJS.Timeout | undefined;
  /** A ring with the line numbers of the latest records. Blank lines have none, so a record's index is not enough. */
  readonly #lineNumbers = new Float64Array(2 * BUFFERED_RECORDS_MAX);
  #takenCount = 0;
  #confirmedCount = 0;
  #lastConfirmedLine: number | null = null;
  #offsets: { readonly first: number; readonly last: number } | null = null;
  #inDoubt = '';
  #doubtCount = 0;
  #hasEnded = false;

  constructor(context: Reporting, input: AppendInput) {
    this.#context = context;
    this.#input = input;
    if (context.output.errorIsTerminal && !input.isTyped)
      this.#progress = setInterval(() => this.#showProgress(), PROGRESS_INTERVAL_MS);
  }

  /** Returns the line's record, which is the next one of the bulk writer's input. */
  take<Item>({ number, item }: Line<Item>): Item {
    this.#lineNumbers[this.#takenCount++ % this.#lineNumbers.length] = number;
    return item;
  }

  /** The line of the first record that is not confirmed. */
  get nextLine(): number {
    return this.#lineOf(this.#confirmedCount);
  }

  async confirm({ index, count, offset }: AppendedBatch): Promise<void> {
    const { log, total } = this.#input;
    const previous = { line: this.#lastConfirmedLine, offsets: this.#offsets };
    this.#confirmedCount = index + count;
    this.#lastConfirmedLine = this.#lineOf(index + count - 1);
    if (offset === null)
      return notice(
        this.#context,
        `Skipped ${formatLines(count)} that an earlier run with this key appended.`,
      );
    this.#offsets = { first: previous.offsets?.first ?? offset, last: offset + count - 1 };
    await this.#printOffsets(offset, count);
    if (previous.offsets === null || offset > previous.offsets.last) return;
    const loss = `log "${log}" was recreated, and lacks the lines up to line ${previous.line}`;
    // A sensor's next readings are still of use, but the rest of a file is not.
    if (total !== null) throw new RefusedError(`Cannot import stdin: ${loss}`, CODES.notFound, 'no-such-log');
    this.#context.output.message(`The ${loss}.`);
  }

  doubt({ index, count, isResent }: RecordsInDoubt): void {
    const [first, last] = [this.#lineOf(index), this.#lineOf(index + count - 1)];
    const lines = count === 1 ? `Line ${first}` : `Lines ${first} to ${last}`;
    if (isResent)
      return this.#context.output.message(
        `${lines} may be in the log twice: the servers had forgotten the first attempt.`,
      );
    this.#doubtCount = count;
    if (count === 1) this.#inDoubt = ` ${lines} is in doubt: it may or may not be in the log.`;
    else this.#inDoubt = ` ${lines} are in doubt: the log has all of them or none.`;
  }

  finish({ appended }: AppendAllResult): void {
    if (!this.#end() || !this.#context.output.errorIsTerminal) return;
    const seconds = ((performance.now() - this.#startedAt) / 1_000).toFixed(1);
    const { first, last } = this.#offsets ?? {};
    const offsets = first === last ? `, at offset ${first}` : `, at offsets ${first} to ${last}`;
    const summary = `Appended ${formatLines(appended)} to "${this.#input.log}" in ${seconds} s`;
    notice(this.#context, `${summary}${first === undefined ? '' : offsets}.`);
  }

  /** Reports an early exit, also with --quiet, and what is lost of a stopped pipe. Does nothing after `finish`. */
  stop(read?: ReadLines): void {
    if (!this.#end()) return;
    const line = this.#lastConfirmedLine;
    const offset = this.#offsets === null ? '' : `, at offset ${this.#offsets.last}`;
    const confirmed =
      line === null ? 'No line is confirmed.' : `The last confirmed line is ${line}${offset}.`;
    this.#context.output.message(
      `Stopped early. ${confirmed}${this.#inDoubt}${read ? this.#losses(read) : ''}`,
    );
  }

  #losses({ count, lastLine, hasFragment }: ReadLines): string {
    const droppedCount = count - this.#confirmedCount - this.#doubtCount;
    const dropped = droppedCount > 0 ? ` Dropped ${formatLines(droppedCount)}, up to line ${lastLine}.` : '';
    return hasFragment ? `${dropped} Dropped an incomplete line at the end.` : dropped;
  }

  /** Returns false if the report has ended before. */
  #end(): boolean {
    if (this.#hasEnded) return false;
    this.#hasEnded = true;
    clearInterval(this.#progress);
    return true;
  }

  #lineOf(index: number): number {
    return this.#lineNumbers[index % this.#lineNumbers.length] as number;
  }

  async #printOffsets(first: number, count: number): Promise<void> {
    const { output, settings } = this.#context;
    const { log } = this.#input;
    const isJson = settings.switch('json');
    const showsProgress = output.isTerminal && this.#progress !== undefined;
    if (!isJson && (settings.switch('quiet') || showsProgress)) return;
    let text = '';
    for (let offset = first; offset < first + count; offset++)
      text += `${isJson ? JSON.stringify({ log, offset }) : offset}\n`;
    await output.write(text);
  }

  #showProgress(): void {
    const { total } = this.#input;
    const count = this.#confirmedCount;
    const waitingCount = this.#takenCount - count;
    const text =
      total === null || total <= count
        ? `Appended ${formatLines(count)}${waitingCount > 0 ? `; ${formatCount(waitingCount)} waiting` : ''}`
        : `Appended ${formatCount(count)} of ${formatLines(total)} (${Math.floor((100 * count) / total)} %)`;
    this.#context.output.progress(text);
  }
}
