/** Passes the lines of stdin to the bulk writer, and after a signal also those that exist only in its pipe. */

import type { NewRecord } from '../../core/index.ts';
import type { Line } from '../../host/io/lines.ts';
import type { StoppablePipe } from '../../host/io/stoppable-pipe.ts';

export type Lines = readonly Line<Uint8Array | NewRecord>[];

/** What a stopped pipe has delivered. */
export interface ReadLines {
  /** The number of records. */
  readonly count: number;
  readonly lastLine: number;
  /** Whether the beginning of another line follows. */
  readonly hasFragment: boolean;
}

export class LineSource {
  readonly #parsed: AsyncIterator<Lines>;
  /** Parsed by `drain`, before the writer had room for them. */
  readonly #ahead: Promise<IteratorResult<Lines>>[] = [];
  #count = 0;
  #lastLine = 0;

  constructor(parsed: AsyncIterable<Lines>) {
    this.#parsed = parsed[Symbol.asyncIterator]();
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<Lines, void, undefined> {
    try {
      for (;;) {
        const { done, value } = await (this.#ahead.shift() ?? this.#parseNext());
        if (done) return;
        yield value;
      }
    } finally {
      await this.#parsed.return?.();
    }
  }

  /** Stops the pipe, and parses the rest at once, so that its lines are counted even if the writer never takes them. */
  async drain(pipe: StoppablePipe, lineEnds: readonly number[]): Promise<ReadLines> {
    pipe.stop();
    for (let isDone = false; !isDone;) {
      const next = this.#parseNext();
      this.#ahead.push(next);
      isDone = await next.then(
        ({ done }) => done === true,
        () => true,
      );
    }
    const hasFragment = pipe.lastByte !== undefined && !lineEnds.includes(pipe.lastByte);
    return { count: this.#count, lastLine: this.#lastLine, hasFragment };
  }

  async #parseNext(): Promise<IteratorResult<Lines>> {
    const next = await this.#parsed.next();
    if (next.done) return next;
    this.#count += next.value.length;
    this.#lastLine = next.value.at(-1)?.number ?? this.#lastLine;
    return next;
  }
}
