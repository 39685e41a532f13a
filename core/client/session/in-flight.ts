/** Counts a client's requests in flight, so that `close` can wait for them unless the servers make no progress. */

import { CLOSE_TIMEOUT_MS, TRANSFER_BYTES_PER_MS_MIN } from '../../base/limits.ts';
import { stepBytes } from '../../base/step-bytes.ts';
import type { Operation, TransactionWrite } from '../../state-machine/commands.ts';
import type { Channel } from '../request/channel.ts';

export class InFlightRequests {
  readonly #channel: Channel;
  #requests = 0;
  /** The size of the records and values that are being written. */
  #bytes = 0;
  /** Called when the last request in flight completes. */
  readonly #whenIdle: (() => void)[] = [];

  constructor(channel: Channel) {
    this.#channel = channel;
  }

  async track<T>(bytes: number, work: () => Promise<T>): Promise<T> {
    this.#requests += 1;
    this.#bytes += bytes;
    try {
      return await work();
    } finally {
      this.#requests -= 1;
      this.#bytes -= bytes;
      if (this.#requests === 0) for (const wake of this.#whenIdle.splice(0)) wake();
    }
  }

  /**
   * Waits until no request is in flight. Gives up if the servers make no progress for CLOSE_TIMEOUT_MS plus the
   * transfer time of the pending records.
   *
   * @returns false if it gave up
   */
  async drain(): Promise<boolean> {
    const { clock } = this.#channel;
    const since = clock.now();
    // A read that was sent has its response before the session has closed, but these would never be sent.
    for (const { outcome } of this.#channel.heldReads) void this.track(0, () => outcome);
    while (this.#requests > 0) {
      const timeoutMs = CLOSE_TIMEOUT_MS + this.#bytes / TRANSFER_BYTES_PER_MS_MIN;
      const remainingMs = Math.max(since, this.#channel.lastSuccessAt) + timeoutMs - clock.now();
      if (remainingMs <= 0) return false;
      await new Promise<void>((resolve) => {
        const timer = clock.after(remainingMs, resolve);
        this.#whenIdle.push(() => {
          timer.cancel();
          resolve();
        });
      });
    }
    return true;
  }
}

/** How many bytes of records and values an operation carries. */
export function contentBytes(operation: Operation): number {
  switch (operation.type) {
    case 'once':
    case 'fenced':
    case 'if-held':
      return contentBytes(operation.operation);
    case 'batch':
      return operation.writes.reduce((bytes, write) => bytes + writeBytes(write), 0);
    default:
      return writeBytes(operation);
  }
}

function writeBytes(write: Operation | TransactionWrite): number {
  if (write.type === 'append') return write.data.length;
  if (write.type === 'append-many') return stepBytes(write);
  const value = 'value' in write ? write.value.length : 0;
  return write.type === 'kv-cas' ? value + (write.expect ?? '').length : value;
}
