/**
 * What a stream writes to: one reader, who may be slow or gone.
 *
 * Invariants:
 * - A writer waits until its reader has room, so that a slow reader makes the gateway keep one piece, not many.
 * - The gateway cuts off a reader that takes nothing for LOOKS_MAX looks. The reader can resume where it was.
 * - If slow readers together keep more than BEHIND_BYTES_MAX, the gateway cuts sooner. Their number alone is no reason:
 *   many of them use up the kernel's memory for sockets, and the kernel then delays good readers for seconds, too.
 * - The gateway counts looks, not time. Its own stall therefore costs a reader one look at most.
 */

import { once } from 'node:events';
import type { ServerResponse } from 'node:http';
import type { Clock, Timer } from 'bramble';
import { breakOff } from '../agent/http/listener.ts';

const LOOK_EVERY_MS = 1_000;
const LOOKS_MAX = 20;
const CROWDED_LOOKS_MAX = 2;
const BEHIND_BYTES_MAX = 96 * 1_048_576;

/** The reader has gone, or was cut off. */
export class ReaderGone extends Error {
  override readonly name = 'ReaderGone';
  /** True if the connection timed out. It then broke long before the gateway knew. */
  readonly isUnresponsive: boolean;

  constructor(isUnresponsive = false) {
    super('The client has gone');
    this.isUnresponsive = isUnresponsive;
  }
}

/** The readers of one gateway that have not yet taken what was written to them. */
export class SlowReaders {
  /** The bytes that wait for each reader. */
  readonly #behind = new Map<Outlet, number>();
  #bytes = 0;
  /** How many readers were cut off. */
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
  /** Call this once the connection holds a lock: a full gateway then closes it last. */
  readonly holdsLock: () => void;

  constructor(response: ServerResponse, clock: Clock, slow: SlowReaders, onHolding = (): void => {}) {
    this.holdsLock = onHolding;
    this.#response = response;
    this.#clock = clock;
    this.#slow = slow;
    response.on('close', () => this.end());
    // The reader may have left before the answer began.
    if (response.destroyed) this.end();
  }

  /** Aborts the signal. The connection stays open, so `push` can still give the reason. */
  end(reason: unknown = new ReaderGone()): void {
    this.#slow.remove(this);
    this.#gone.abort(reason);
  }

  /** Aborts when the reader has gone, or the stream was cancelled. */
  get signal(): AbortSignal {
    return this.#gone.signal;
  }

  /** Writes a piece, and resolves when the reader has room for the next one. */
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

  /** Writes a line that the reader may miss: nothing is written while earlier lines wait for it. */
  tell(line: string): void {
    if (!this.#response.writableNeedDrain) this.push(line);
  }

  destroy(): void {
    breakOff(this.#response);
  }
}
