/**
 * Fans out new items to the followers of one log or key prefix, so that a thousand followers do not each fetch every
 * item from the servers.
 *
 * A follower starts with its own iterator. Once that reaches an item that the feed has buffered, the follower switches
 * to the feed. If it falls behind the buffer, it switches back.
 *
 * Invariants:
 * - A follower receives every item after its starting position exactly once, in order.
 * - The feed buffers at most BUFFER_BYTES_MAX, but at least one item. A slow follower retains at most one item.
 */

const BUFFER_BYTES_MAX = 1_048_576;
/** What an item counts besides its payload, for its objects and its cached encoding. */
const ITEM_OVERHEAD_BYTES = 256;

export interface Source<Item> {
  /** The item's offset or revision. It must increase strictly from item to item. */
  position(item: Item): number;
  /** The size of the item's payload. */
  bytes(item: Item): number;
  /** Iterates over new items until the signal aborts. An error ends the feed. Calls `onGap` if items were missed. */
  newItems(signal: AbortSignal, onGap: () => void): AsyncIterable<Item>;
}

export class Feed<Item> {
  readonly #source: Source<Item>;
  readonly #stopped = new AbortController();
  readonly #gap = new AbortController();
  readonly #waiters = new Set<() => void>();
  /** The buffer begins at `#oldest`. The places before it are empty. */
  #items: (Item | undefined)[] = [];
  #oldest = 0;
  #bytes = 0;
  #followerCount = 0;
  #hasEnded = false;

  constructor(source: Source<Item>) {
    this.#source = source;
  }

  /** `iterate` creates the follower's own iterator, after the given item or, for null, from its starting position. */
  async *follow(
    iterate: (after: Item | null) => AsyncIterable<Item>,
    signal: AbortSignal,
  ): AsyncGenerator<Item, void, undefined> {
    if (this.#followerCount++ === 0 && !this.#hasEnded) void this.#run();
    try {
      for (let last: Item | null = null; ;) {
        for await (const item of iterate(last)) {
          yield item;
          last = item;
          if (this.#isBuffered(item)) break;
        }
        if (last === null) return;
        while (this.#isBuffered(last)) {
          signal.throwIfAborted();
          const next = this.#after(last);
          if (next === null) await this.#nextChange(signal);
          else {
            yield next;
            last = next;
          }
        }
      }
    } finally {
      if (--this.#followerCount === 0) this.#stopped.abort();
    }
  }

  /** Aborts if the source has missed items. Its followers may have missed them too. */
  get gap(): AbortSignal {
    return this.#gap.signal;
  }

  /** True once the feed has stopped. The next follower then needs a new feed. */
  get isStopped(): boolean {
    return this.#stopped.signal.aborted || this.#hasEnded;
  }

  async #run(): Promise<void> {
    try {
      const onGap = (): void => {
        this.#stopped.abort();
        this.#gap.abort();
      };
      for await (const item of this.#source.newItems(this.#stopped.signal, onGap)) this.#add(item);
    } catch {
      // The error can be ignored: each follower falls back to its own iterator, which then reports it.
    }
    this.#hasEnded = true;
    this.#items = [];
    this.#oldest = 0;
    this.#wake();
  }

  #add(item: Item): void {
    this.#items.push(item);
    this.#bytes += this.#source.bytes(item) + ITEM_OVERHEAD_BYTES;
    while (this.#bytes > BUFFER_BYTES_MAX && this.#oldest < this.#items.length - 1) {
      this.#bytes -= this.#source.bytes(this.#items[this.#oldest] as Item) + ITEM_OVERHEAD_BYTES;
      this.#items[this.#oldest++] = undefined;
    }
    // The items move only once half of the places are empty, so that each costs constant time.
    if (2 * this.#oldest >= this.#items.length) {
      this.#items = this.#items.slice(this.#oldest);
      this.#oldest = 0;
    }
    this.#wake();
  }

  #wake(): void {
    for (const wake of [...this.#waiters]) wake();
  }

  /** Whether the buffer reaches back to this item, and therefore contains all later ones. */
  #isBuffered(item: Item): boolean {
    const oldest = this.#items[this.#oldest];
    return oldest !== undefined && this.#source.position(oldest) <= this.#source.position(item);
  }

  #after(item: Item): Item | null {
    const position = this.#source.position(item);
    // Binary search for the first item after the position.
    for (let low = this.#oldest, high = this.#items.length; ;) {
      if (low === high) return this.#items[low] ?? null;
      const middle = (low + high) >>> 1;
      if (this.#source.position(this.#items[middle] as Item) > position) high = middle;
      else low = middle + 1;
    }
  }

  #nextChange(signal: AbortSignal): Promise<void> {
    return new Promise((resolve) => {
      const wake = (): void => {
        this.#waiters.delete(wake);
        signal.removeEventListener('abort', wake);
        resolve();
      };
      this.#waiters.add(wake);
      signal.addEventListener('abort', wake);
    });
  }
}

/** Caches the encoding of each item, so that all followers share it. */
export function memoize<Item extends object>(
  bytesOf: (item: Item) => Uint8Array,
): (item: Item) => Uint8Array {
  const cached = new WeakMap<Item, Uint8Array>();
  return (item) => {
    const bytes = cached.get(item) ?? bytesOf(item);
    cached.set(item, bytes);
    return bytes;
  };
}

/** A gateway's feeds, by log or key prefix. */
export class Feeds {
  readonly #feeds = new Map<string, Feed<unknown>>();

  /** Returns the feed with this name, creating it from `source` if necessary. */
  getOrCreate<Item>(name: string, source: Source<Item>): Feed<Item> {
    for (const [other, feed] of this.#feeds) if (feed.isStopped) this.#feeds.delete(other);
    const cached = this.#feeds.get(name) as Feed<Item> | undefined;
    if (cached !== undefined) return cached;
    const feed = new Feed(source);
    this.#feeds.set(name, feed as Feed<unknown>);
    return feed;
  }
}
