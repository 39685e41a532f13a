/**
 * The history of a run: what each client asked and was told. It has one JSON object a line, with times in
 * nanoseconds of one monotonic clock. Our checker and outside checkers read the same lines.
 *
 * An operation's line is written when the operation ends. Until then it has none, though other clients may have
 * seen its effect. So each line says since when the oldest such operation has been under way. A program that reads
 * a part of a history can then tell up to which time that part is complete.
 *
 * Invariants: a client number has at most one operation under way. An operation whose outcome is unknown is never
 * completed, and its client number is not used again.
 */

import { createReadStream, createWriteStream, renameSync, type WriteStream, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import process from 'node:process';
import { HistoryRecorder, type LostLine, type OperationLine } from '../../sim/index.ts';

export type Operation = OperationLine;

export type HistoryLine = (Operation | LostLine) & {
  /** When the oldest operation began that had no line when this one was written; absent if all had theirs. */
  readonly underWaySinceNs?: string;
};

/** Empties a history's file. The old content stays in the file whose path is returned, until the next call. */
export function setAside(historyFile: string): string {
  const before = join(dirname(historyFile), 'history-before.jsonl');
  renameSync(historyFile, before);
  writeFileSync(historyFile, '');
  return before;
}

export class History extends HistoryRecorder {
  readonly path: string;
  readonly #stream: WriteStream;
  readonly #listener: (line: HistoryLine) => void;
  /** Each with an unknown outcome, in the order of their invocations. */
  readonly #underWay = new Set<Operation>();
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

  protected begin(begun: Operation): (ended: Operation) => void {
    this.#underWay.add(begun);
    return (ended) => this.#end(begun, ended);
  }

  #end(begun: Operation, line: Operation): void {
    this.#underWay.delete(begun);
    this.#write(line);
  }

  protected addLost(line: LostLine): void {
    this.#write(line);
  }

  /**
   * Everything until now, for a check that runs while the clients go on. An operation under way may have had its
   * effect, and other clients may have seen it. So it is included, with an unknown outcome.
   */
  async *soFar(): AsyncGenerator<Buffer | string> {
    const underWay = Array.from(this.#underWay, lineOf);
    const sizeBytes = this.#sizeBytes;
    await new Promise<void>((resolve) => {
      if (this.#stream.writableEnded) resolve();
      else this.#stream.write('', () => resolve());
    });
    if (sizeBytes > 0) yield* createReadStream(this.path, { end: sizeBytes - 1 });
    yield underWay.join('');
  }

  /** Writes what is still under way as unknown, since it may happen or not. Its end is not written any more. */
  async close(): Promise<void> {
    for (const begun of this.#underWay) this.#end(begun, begun);
    await new Promise<void>((resolve) => this.#stream.end(resolve));
  }

  #write(what: Operation | LostLine): void {
    if (this.#stream.writableEnded) return;
    const [earliest] = this.#underWay;
    const line: HistoryLine = earliest === undefined ? what : { ...what, underWaySinceNs: earliest.invokeNs };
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

/**
 * The outcome of an operation. A comparison that did not match is an answer, not a refusal. So is the answer that a
 * key to delete was not there.
 */
export function outcomeOf({ op, definite, code }: Operation): 'ok' | 'refused' | 'unknown' {
  if (!definite) return 'unknown';
  const wasAbsent = op === 'delete' && code === 1;
  return code === 0 || code === 6 || wasAbsent ? 'ok' : 'refused';
}
