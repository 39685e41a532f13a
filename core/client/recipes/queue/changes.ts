/** Waits for a queue's keys or its log to change, with long polls. */

import type { Timer } from '../../../base/ports.ts';
import { RETRY_DELAY_MS } from '../../request/retry.ts';
import type { Queue, QueueView } from './layout.ts';

export class QueueChanges {
  readonly #queue: Queue;
  #isWoken = false;
  #resume = (): void => {};
  /** Outlives one wait, because a server keeps a cancelled long poll until its log changes. */
  #logPoll: { readonly cursor: string; readonly stop: AbortController } | null = null;
  #retryTimer: Timer | null = null;

  constructor(queue: Queue) {
    this.#queue = queue;
  }

  /** Ends the current wait, or else the next one. */
  readonly wake = (): void => {
    this.#isWoken = true;
    this.#resume();
  };

  /** Call this before a read, which sees whatever caused an earlier `wake`. */
  reset(): void {
    this.#isWoken = false;
  }

  /**
   * Resolves when a key differs from `view`, when the log has a record at `cursor`, or at `untilMs`. It also does after
   * an error, which the caller then gets from its own read.
   */
  async wait(
    { snapshot }: QueueView,
    cursor: string | null,
    untilMs = Number.POSITIVE_INFINITY,
  ): Promise<void> {
    const { client, log, prefix } = this.#queue;
    const stopWatch = new AbortController();
    if (!this.#isWoken) {
      const keys = snapshot.entries.map(({ key }) => key);
      const { signal } = stopWatch;
      void this.#wakeAfter(client.kv.watch(prefix, { since: snapshot.cursor, keys, signal }), stopWatch);
      if (cursor !== null && (cursor !== this.#logPoll?.cursor || this.#logPoll.stop.signal.aborted)) {
        this.#logPoll?.stop.abort();
        const stop = new AbortController();
        this.#logPoll = { cursor, stop };
        void this.#wakeAfter(client.tail(log, { from: cursor, follow: true, signal: stop.signal }), stop);
      }
      const waitMs = Math.max(1, untilMs - client.clock.now());
      const timer = Number.isFinite(waitMs) ? client.clock.after(waitMs, this.wake) : null;
      await new Promise<void>((resolve) => {
        this.#resume = resolve;
      });
      timer?.cancel();
    }
    stopWatch.abort();
    this.#isWoken = false;
  }

  close(): void {
    this.#logPoll?.stop.abort();
    this.#retryTimer?.cancel();
  }

  async #wakeAfter(changes: AsyncGenerator<unknown, void, undefined>, stop: AbortController): Promise<void> {
    try {
      for await (const _change of changes) break;
      if (!stop.signal.aborted) this.wake();
    } catch {
      if (stop.signal.aborted) return;
      this.#retryTimer?.cancel();
      this.#retryTimer = this.#queue.client.clock.after(RETRY_DELAY_MS, this.wake);
    } finally {
      stop.abort();
    }
  }
}
