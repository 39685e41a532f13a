/** Reads a pipe on stdin, and can stop without losing what its producer has already written. */

import { closeSync, openSync, readSync } from 'node:fs';
import { Socket } from 'node:net';
import { devNull } from 'node:os';
import process from 'node:process';
import type { Readable } from 'node:stream';
import { setImmediate } from 'node:timers/promises';

/** The largest capacity that Linux gives a pipe by default. */
const PIPE_BYTES_MAX = 1_048_576;

export class StoppablePipe {
  readonly #stream: Readable;
  /** What was written before `stop`, and not yielded by then. */
  #held: Buffer[] | null = null;
  #lastByte: number | undefined;
  #isExhausted = false;

  constructor(stream: NodeJS.ReadableStream) {
    this.#stream = stream as Readable;
  }

  /** Whether the iteration has thrown because of `stop`. */
  get isExhausted(): boolean {
    return this.#isExhausted;
  }

  /** The last byte of a stopped input, once it is exhausted. */
  get lastByte(): number | undefined {
    return this.#isExhausted ? this.#lastByte : undefined;
  }

  /**
   * After `stop`, the iteration ends with an error. The signal may have ended the producer too, even in the middle of a
   * line, so the end of the pipe is then not the end of the input.
   */
  async *[Symbol.asyncIterator](): AsyncGenerator<Buffer, void, undefined> {
    try {
      for await (const chunk of this.#stream) yield this.#note(chunk);
      // Node reports a signal after the end of a pipe, if both arrive at once.
      await setImmediate();
    } catch (error) {
      if (this.#held === null) throw error;
    }
    if (this.#held === null) return;
    for (const chunk of this.#held) yield this.#note(chunk);
    this.#isExhausted = true;
    throw new Error('the input was stopped');
  }

  #note(chunk: Buffer): Buffer {
    this.#lastByte = chunk.at(-1) ?? this.#lastByte;
    return chunk;
  }

  /** Takes what the pipe holds now, and closes it, so that a later write of the producer fails instead of being lost. */
  stop(): void {
    const stream = this.#stream;
    const held: Buffer[] = (this.#held = []);
    for (let chunk = stream.read(); chunk !== null; chunk = stream.read()) held.push(chunk);
    stream.destroy();
    // Node has made only such a descriptor non-blocking.
    if (!(stream instanceof Socket) || 'isTTY' in stream || process.platform === 'win32') return;
    held.push(readAvailable());
    // Node never closes stdin, and the next file that is opened must not become it.
    closeSync(0);
    openSync(devNull, 'r');
  }
}

/** One call takes all that the pipe holds, so a producer that never pauses cannot prolong this. */
function readAvailable(): Buffer {
  const buffer = Buffer.allocUnsafe(PIPE_BYTES_MAX);
  try {
    return buffer.subarray(0, readSync(0, buffer));
  } catch {
    // The pipe is empty.
    return buffer.subarray(0, 0);
  }
}
