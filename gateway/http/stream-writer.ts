/**
 * Writes a streaming response to one client, with backpressure.
 *
 * Invariants:
 * - A write waits until the client has drained the previous one, so a slow client costs one chunk of memory.
 * - A client that reads nothing for STALLED_CHECKS_MAX checks is disconnected. It can resume where it was.
 * - If slow clients together buffer more than BUFFERED_BYTES_MAX, they are disconnected sooner. Their number is not
 *   limited: when the kernel runs out of socket memory, healthy clients also look slow for seconds.
 * - The limit counts checks, not time, so a stall of the gateway itself costs a client at most one check.
 */

import { once } from 'node:events';
import type { ServerResponse } from 'node:http';
import type { Clock, Timer } from 'bramble';
import { abortResponse } from '../../http/messages.ts';

const CHECK_INTERVAL_MS = 1_000;
/** A reader that accepts no data for this many seconds is disconnected. */
const STALLED_CHECKS_MAX = 20;
/** Replaces STALLED_CHECKS_MAX while more than BUFFERED_BYTES_MAX is buffered. */
const PRESSURE_CHECKS_MAX = 2;
/** The limit on the output that is buffered for all slow readers together. */
const BUFFERED_BYTES_MAX = 96 * 1_048_576;

/** The client disconnected, or was disconnected for being too slow. */
export class ClientDisconnected extends Error {
  override readonly name = 'ClientDisconnected';
  /** True if the connection timed out, in which case it broke long before the gateway noticed. */
  readonly isUnresponsive: boolean;

  constructor(isUnresponsive = false) {
    super('The client has disconnected');
    this.isUnresponsive = isUnresponsive;
  }
}

/** Tracks the clients that have not yet read what was written to them. */
export class SlowReaders {
  /** The bytes buffered for each client. */
  readonly #bufferedBytesByWriter = new Map<StreamWriter, number>();
  #bytes = 0;
  /** How many clients were disconnected for being too slow. */
  disconnectedCount = 0;

  add(writer: StreamWriter, bytes: number): void {
    this.remove(writer);
    this.#bufferedBytesByWriter.set(writer, bytes);
    this.#bytes += bytes;
  }

  get isUnderPressure(): boolean {
    return this.#bytes > BUFFERED_BYTES_MAX;
  }

  remove(writer: StreamWriter): void {
    this.#bytes -= this.#bufferedBytesByWriter.get(writer) ?? 0;
    this.#bufferedBytesByWriter.delete(writer);
  }

  disconnect(writer: StreamWriter): void {
    this.remove(writer);
    this.disconnectedCount += 1;
    writer.destroy();
  }
}

export class StreamWriter {
  readonly #response: ServerResponse;
  readonly #clock: Clock;
  readonly #slowReaders: SlowReaders;
  readonly #closed = new AbortController();
  /** Call this once the connection holds a lock, so that it is evicted last at the connection limit. */
  readonly markHoldingLock: () => void;

  constructor(response: ServerResponse, clock: Clock, slowReaders: SlowReaders, onHolding = (): void => {}) {
    this.markHoldingLock = onHolding;
    this.#response = response;
    this.#clock = clock;
    this.#slowReaders = slowReaders;
    response.on('close', () => this.end());
    // The client may have disconnected before the response started.
    if (response.destroyed) this.end();
  }

  /** Aborts `signal`. The connection stays open, so `push` can still send a last line with the reason. */
  end(reason: unknown = new ClientDisconnected()): void {
    this.#slowReaders.remove(this);
    this.#closed.abort(reason);
  }

  /** Aborts when the client has disconnected or the stream was cancelled. */
  get signal(): AbortSignal {
    return this.#closed.signal;
  }

  /** Writes a chunk, and resolves when the client can take the next one. */
  async write(chunk: string | Uint8Array): Promise<void> {
    this.signal.throwIfAborted();
    if (this.#response.write(chunk)) return;
    this.#slowReaders.add(this, this.#response.writableLength);
    let checks = 0;
    const check = (): void => {
      checks += 1;
      if (checks >= (this.#slowReaders.isUnderPressure ? PRESSURE_CHECKS_MAX : STALLED_CHECKS_MAX))
        this.#slowReaders.disconnect(this);
      else timer = this.#clock.after(CHECK_INTERVAL_MS, check);
    };
    let timer: Timer = this.#clock.after(CHECK_INTERVAL_MS, check);
    try {
      await once(this.#response, 'drain', { signal: this.signal }).catch(() => this.signal.throwIfAborted());
    } finally {
      timer.cancel();
      this.#slowReaders.remove(this);
    }
  }

  /** Writes a line without waiting for the reader. */
  push(line: string): void {
    if (!this.#response.destroyed && !this.#response.writableEnded) this.#response.write(line);
  }

  /** Writes an optional line, such as a heartbeat. It is skipped while earlier output is still buffered. */
  pushIfDrained(line: string): void {
    if (!this.#response.writableNeedDrain) this.push(line);
  }

  destroy(): void {
    abortResponse(this.#response);
  }
}
