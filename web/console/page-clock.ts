// The console's clock. A browser's monotonic clock stops while the machine is suspended, which would make earlier
// events appear too recent. Each view carries the agent's clock, which reveals the length of the suspension. Neither
// clock is wall-clock time.

export class PageClock {
  readonly #read: () => number;
  /** The time that the browser's clock has missed so far. */
  #missedMs = 0;
  /**
   * The agent clock's offset from this clock, measured on the view with the lowest latency. Null before the first view.
   */
  #offsetMs: number | null = null;

  /** `read`: the browser's clock, in milliseconds. */
  constructor(read: () => number) {
    this.#read = read;
  }

  now(): number {
    return this.#read() + this.#missedMs;
  }

  /**
   * Adjusts the clock for a view that the agent sent at `agentMs`. `isFresh`: it is the first view on a new connection.
   * Any other view may have been delayed, so a smaller offset means nothing. A smaller offset in a fresh view means
   * that the agent's clock was reset.
   */
  observe(agentMs: number, isFresh: boolean): void {
    const offsetMs = agentMs - this.now();
    if (this.#offsetMs === null || (isFresh && offsetMs < this.#offsetMs)) this.#offsetMs = offsetMs;
    else if (offsetMs > this.#offsetMs) this.#missedMs += offsetMs - this.#offsetMs;
  }
}
