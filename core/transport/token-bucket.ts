/**
 * Rate limiters. A `TokenBucket` allows a number of events per second, and an equal burst. `FairBuckets` limits the
 * total and, within it, the share of each source and each host, so that a flood from one cannot starve the others.
 *
 * Invariants:
 * - Sources share a fixed number of buckets by a salted hash. So their number costs no memory, and no sender can choose
 *   whose bucket it empties.
 * - If an attacker forges many sources, only the limit on the total protects the server.
 */

export class TokenBucket {
  readonly #perSecond: number;
  #tokens: number;
  #filledAt: number;

  constructor(perSecond: number, nowMs: number) {
    this.#perSecond = perSecond;
    this.#tokens = perSecond;
    this.#filledAt = nowMs;
  }

  /** Returns true if the rate allows one more event. */
  has(nowMs: number): boolean {
    const newTokens = ((nowMs - this.#filledAt) / 1_000) * this.#perSecond;
    this.#tokens = Math.min(this.#perSecond, this.#tokens + newTokens);
    this.#filledAt = nowMs;
    return this.#tokens >= 1;
  }

  /** Like `has`, but also consumes a token. */
  take(nowMs: number): boolean {
    if (!this.has(nowMs)) return false;
    this.#tokens--;
    return true;
  }
}

const SOURCE_BUCKETS = 64;
/** The share of the total that one source may take. */
const SOURCE_SHARE = 1 / 8;
/**
 * The share of the total for all ports of one host, of which there are 65,535. It is large because thousands of clients
 * may share one address, and after a leader change each must complete a handshake before its lease expires. The rest is
 * enough for servers, which need only a few hellos.
 */
const HOST_SHARE = 7 / 8;

export class FairBuckets {
  readonly #total: TokenBucket;
  readonly #hosts: readonly TokenBucket[];
  readonly #sources: readonly TokenBucket[];
  readonly #salt: number;

  constructor(options: { perSecond: number; nowMs: number; salt: number }) {
    const { perSecond, nowMs } = options;
    this.#salt = options.salt;
    this.#total = new TokenBucket(perSecond, nowMs);
    const buckets = (share: number): TokenBucket[] =>
      Array.from({ length: SOURCE_BUCKETS }, () => new TokenBucket(perSecond * share, nowMs));
    this.#hosts = buckets(HOST_SHARE);
    this.#sources = buckets(SOURCE_SHARE);
  }

  /** `source`: `host:port`. */
  take(source: string, nowMs: number): boolean {
    const host = source.slice(0, source.lastIndexOf(':'));
    const bucketFor = (buckets: readonly TokenBucket[], name: string): TokenBucket =>
      buckets[hash(name, this.#salt) % SOURCE_BUCKETS] as TokenBucket;
    const applicable = [bucketFor(this.#hosts, host), bucketFor(this.#sources, source), this.#total];
    // If one bucket refuses, take from none of them, so that the others keep their tokens.
    if (!applicable.every((bucket) => bucket.has(nowMs))) return false;
    for (const bucket of applicable) bucket.take(nowMs);
    return true;
  }
}

/** FNV-1a with a salt. The result is an unsigned number of 32 bits. */
function hash(text: string, salt: number): number {
  let value = (0x811c9dc5 ^ salt) >>> 0;
  for (let at = 0; at < text.length; at++) value = Math.imul(value ^ text.charCodeAt(at), 0x01000193) >>> 0;
  // Only the low bits choose the bucket, so mix the high bits into them.
  return (value ^ (value >>> 15)) >>> 0;
}
