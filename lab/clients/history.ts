/**
 * Records the history of a run: every client operation and its result, as JSON lines with nanosecond times from one
 * monotonic clock. Our checker and external checkers read the same format.
 *
 * An operation's line is written when it completes, although other clients may see its effect earlier. Each line
 * therefore carries the start time of the oldest operation in flight, which tells a reader up to what time a prefix of
 * the history is complete.
 *
 * Invariants: a client number has at most one operation in flight. An operation with an unknown outcome never
 * completes, and its client number is not reused.
 */

import { createReadStream, createWriteStream, renameSync, type WriteStream, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import process from 'node:process';
import { HistoryRecorder, type LostLine, type OperationLine } from '../../sim/index.ts';

export type Operation = OperationLine;

export type HistoryLine = (Operation | LostLine) & {
  /** The start of the oldest operation that was in flight when this line was written, if any. */
  readonly underWaySinceNs?: string;
};

/** Rotates a history file. Returns the path of the old content, which the next rotation overwrites. */
export function rotateHistory(historyFile: string): string {
  const previousFile = join(dirname(historyFile), 'history-before.jsonl');
  renameSync(historyFile, previousFile);
  writeFileSync(historyFile, '');
  return previousFile;
}

export class History extends HistoryRecorder {
  readonly path: string;
  readonly #stream: WriteStream;
  readonly #listener: (line: HistoryLine) => void;
  /** Operations in flight, in order of invocation, each marked with an unknown outcome. */
  readonly #inFlight = new Set<Operation>();
  #lines = 0;
  #sizeBytes = 0;

  /** `listener` sees every line as it is written. */
  constructor(path: string, listener: (line: HistoryLine) => void = () => {}) {
    super();
    this.path = path;
    this.#stream = createWriteStream(path);
    this.#listener = listener;
  }

  get lines(): number {
    return this.#lines;
  }

  protected nowNs(): string {
    return String(process.hrtime.bigint());
  }

  protected begin(invoked: Operation): (ended: Operation) => void {
    this.#inFlight.add(invoked);
    return (ended) => this.#end(invoked, ended);
  }

  #end(invoked: Operation, line: Operation): void {
    this.#inFlight.delete(invoked);
    this.#write(line);
  }

  protected addLost(line: LostLine): void {
    this.#write(line);
  }

  /**
   * Streams the history so far, for a check that runs concurrently with the clients. Operations in flight are included
   * with an unknown outcome, because other clients may have seen their effects.
   */
  async *streamSoFar(): AsyncGenerator<Buffer | string> {
    const inFlight = Array.from(this.#inFlight, lineOf);
    const sizeBytes = this.#sizeBytes;
    await new Promise<void>((resolve) => {
      if (this.#stream.writableEnded) resolve();
      else this.#stream.write('', () => resolve());
    });
    if (sizeBytes > 0) yield* createReadStream(this.path, { end: sizeBytes - 1 });
    yield inFlight.join('');
  }

  /** Writes the operations still in flight with an unknown outcome. Their later results are discarded. */
  async close(): Promise<void> {
    for (const invoked of this.#inFlight) this.#end(invoked, invoked);
    await new Promise<void>((resolve) => this.#stream.end(resolve));
  }

  #write(entry: Operation | LostLine): void {
    if (this.#stream.writableEnded) return;
    const [earliest] = this.#inFlight;
    const line: HistoryLine =
      earliest === undefined ? entry : { ...entry, underWaySinceNs: earliest.invokeNs };
    const text = lineOf(line);
    this.#lines++;
    this.#sizeBytes += Buffer.byteLength(text);
    this.#stream.write(text);
    this.#listener(line);
  }
}

function lineOf(line: HistoryLine): string {
  return `${JSON.stringify(line)}\n`;
}

/** Classifies an operation. A failed comparison and the deletion of a missing key are results, not refusals. */
export function outcomeOf({ op, definite, code }: Operation): 'ok' | 'refused' | 'unknown' {
  if (!definite) return 'unknown';
  const wasAbsent = op === 'delete' && code === 1;
  return code === 0 || code === 6 || wasAbsent ? 'ok' : 'refused';
}
