// The page's own clock. A browser's clock stands still while its machine sleeps, and everything from before the
// sleep would seem too recent. Each view contains the agent's clock, which shows how long the sleep was. Neither
// clock is the time of day, which may jump.

export class PageClock {
  readonly #read: () => number;
  /** The time that the browser's clock has missed so far. */
  #missedMs = 0;
  /**
   * How far the agent's clock is ahead of this one, measured by the view that came fastest; null before the first
   * view.
   */
  #aheadMs: number | null = null;

  /** `read`: the browser's clock, in milliseconds. */
  constructor(read: () => number) {
    this.#read = read;
  }

  now(): number {
    return this.#read() + this.#missedMs;
  }

  /**
   * Takes in a view that the agent sent at `agentMs` on its own clock. `isFresh`: the page has just asked for it.
   * An older view may have been held up, so it proves nothing if it is behind. If a fresh view is behind, the
   * agent's clock began anew.
   */
  heard(agentMs: number, isFresh: boolean): void {
    const aheadMs = agentMs - this.now();
    if (this.#aheadMs === null || (isFresh && aheadMs < this.#aheadMs)) this.#aheadMs = aheadMs;
    else if (aheadMs > this.#aheadMs) this.#missedMs += aheadMs - this.#aheadMs;
  }
}
