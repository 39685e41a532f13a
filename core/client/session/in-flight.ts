/**
 * Counts the requests that a client is performing. A client that closes waits until they are answered, but not for
 * servers that do nothing.
 */

import { CLOSE_TIMEOUT_MS, TRANSFER_BYTES_PER_MS_MIN } from '../../base/limits.ts';
import type { Channel } from '../request/channel.ts';

export class UnderWay {
  readonly #channel: Channel;
  #requests = 0;
  /** The size of the records and values that are being written. */
  #bytes = 0;
  /** Called when no request is under way any more. */
  readonly #whenIdle: (() => void)[] = [];

  constructor(channel: Channel) {
    this.#channel = channel;
  }

  async during<T>(bytes: number, work: () => Promise<T>): Promise<T> {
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
   * Waits until no request is under way. Gives up if the servers do nothing for CLOSE_TIMEOUT_MS and the time that the
   * records need on their way.
   *
   * @returns false if it gave up
   */
  async over(): Promise<boolean> {
    const { clock } = this.#channel;
    const since = clock.now();
    while (this.#requests > 0) {
      const patienceMs = CLOSE_TIMEOUT_MS + this.#bytes / TRANSFER_BYTES_PER_MS_MIN;
      const leftMs = Math.max(since, this.#channel.servedAt) + patienceMs - clock.now();
      if (leftMs <= 0) return false;
      await new Promise<void>((resolve) => {
        const timer = clock.after(leftMs, resolve);
        this.#whenIdle.push(() => {
          timer.cancel();
          resolve();
        });
      });
    }
    return true;
  }
}
