/**
 * Writes a streaming response to one client, with backpressure.
 *
 * Invariants:
 * - A write waits until the client has drained the previous one, so a slow client costs one chunk of memory.
 * - A client that reads nothing for STALLED_CHECKS_MAX checks is disconnected. It can resume where it was.
 * - If slow clients together buffer more than BEHIND_BYTES_MAX, they are disconnected sooner. Their number alone is no
 *   reason: many of them exhaust the kernel's socket memory, which then delays healthy clients for seconds too.
 * - The limit counts checks, not time, so a stall of the gateway itself costs a client at most one check.
 */

import { once } from 'node:events';
import type { ServerResponse } from 'node:http';
import type { Clock, Timer } from 'bramble';
import { breakOff } from '../http/messages.ts';

const LOOK_EVERY_MS = 1_000;
const LOOKS_MAX = 20;
const CROWDED_LOOKS_MAX = 2;
const BEHIND_BYTES_MAX = 96 * 1_048_576;

/** The client disconnected, or was disconnected for being too slow. */
export class ReaderGone extends Error {
  override readonly name = 'ReaderGone';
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
  readonly #behind = new Map<Outlet, number>();
  #bytes = 0;
  /** How many clients were disconnected for being too slow. */
  cut = 0;

  add(outlet: Outlet, bytes: number): void {
    this.remove(outlet);
    this.#behind.set(outlet, bytes);
    this.#bytes += bytes;
  }

  get isCrowded(): boolean {
    return this.#bytes > BEHIND_BYTES_MAX;
  }

  remove(outlet: Outlet): void {
    this.#bytes -= this.#behind.get(outlet) ?? 0;
    this.#behind.delete(outlet);
  }

  cutOff(outlet: Outlet): void {
    this.remove(outlet);
    this.cut += 1;
    outlet.destroy();
  }
}

export class Outlet {
  readonly #response: ServerResponse;
  readonly #clock: Clock;
  readonly #slow: SlowReaders;
  readonly #gone = new AbortController();
  /** Call this once the connection holds a lock, so that it is evicted last at the connection limit. */
  readonly holdsLock: () => void;

  constructor(response: ServerResponse, clock: Clock, slow: SlowReaders, onHolding = (): void => {}) {
    this.holdsLock = onHolding;
    this.#response = response;
    this.#clock = clock;
    this.#slow = slow;
    response.on('close', () => this.end());
    // The client may have disconnected before the response started.
    if (response.destroyed) this.end();
  }

  /** Aborts the signal. The connection stays open, so `push` can still give the reason. */
  end(reason: unknown = new ReaderGone()): void {
    this.#slow.remove(this);
    this.#gone.abort(reason);
  }

  /** Aborts when the client has disconnected or the stream was cancelled. */
  get signal(): AbortSignal {
    return this.#gone.signal;
  }

  /** Writes a chunk, and resolves when the client can take the next one. */
  async write(piece: string | Uint8Array): Promise<void> {
    this.signal.throwIfAborted();
    if (this.#response.write(piece)) return;
    this.#slow.add(this, this.#response.writableLength);
    let looks = 0;
    const look = (): void => {
      looks += 1;
      if (looks >= (this.#slow.isCrowded ? CROWDED_LOOKS_MAX : LOOKS_MAX)) this.#slow.cutOff(this);
      else late = this.#clock.after(LOOK_EVERY_MS, look);
    };
    let late: Timer = this.#clock.after(LOOK_EVERY_MS, look);
    try {
      await once(this.#response, 'drain', { signal: this.signal }).catch(() => this.signal.throwIfAborted());
    } finally {
      late.cancel();
      this.#slow.remove(this);
    }
  }

  /** Writes a line without waiting for the reader. */
  push(line: string): void {
    if (!this.#response.destroyed && !this.#response.writableEnded) this.#response.write(line);
  }

  /** Writes an optional line, such as a heartbeat. It is skipped while earlier output is still buffered. */
  tell(line: string): void {
    if (!this.#response.writableNeedDrain) this.push(line);
  }

  destroy(): void {
    breakOff(this.#response);
  }
}
