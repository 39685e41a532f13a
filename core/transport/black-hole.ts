/**
 * Detects a path that silently drops datagrams of the default size (a black hole, RFC 8899 section 4.3), and finds a
 * smaller size that it carries. path-size.ts looks for sizes above the default.
 *
 * Whole messages are not acknowledged, so their sender cannot see that they are lost. After a datagram above
 * BASE_DATAGRAM_BYTES it therefore sends a small check, at most once per CHECK_EVERY_MS, and the receiver reports the
 * largest datagram that has arrived. If that is too small, a search begins: each round trip carries one padded probe
 * and one check, until a size arrives.
 *
 * Invariants:
 * - Only reports lower the size, and only SEARCH_TRIES in a row. An outage delivers no report.
 * - Only a search needs a timer. Otherwise, if a check or a report is lost, later traffic causes the next check.
 */

import { DATAGRAM_BYTES_MAX } from '../base/limits.ts';
import { CHECK_EVERY_MS, SEARCH_EVERY_MS, SEARCH_RETRY_MS } from '../base/timeouts.ts';
import type { PathFrame, PathReport } from '../wire/path-frames.ts';

/** Fits a packet of 576 bytes, which every IP host accepts (RFC 791), with the headers of UDP and IPv4 or IPv6. */
export const BASE_DATAGRAM_BYTES = 528;
const CANDIDATE_SIZES_BYTES: readonly number[] = [DATAGRAM_BYTES_MAX, 1_152, 1_024, 768];
/** At 30 % packet loss, one search in 1,400 loses this many probes by chance, and then settles one size lower. */
const SEARCH_TRIES = 6;

export interface Check {
  /** The size of the padded probe that precedes the check, or null. */
  readonly probeBytes: number | null;
  readonly frame: PathFrame;
}

/** The sending side. */
export class BlackHoleDetector {
  /** The largest datagram to send. */
  bytes: number;
  /** The default size first, and then the smaller ones that are searched. */
  readonly #sizes: readonly number[];
  readonly #defaultBytes: number;
  /** The size of the largest datagram sent since the last check, and the largest size that any check has covered. */
  #sentBytes = 0;
  #checkedBytes = BASE_DATAGRAM_BYTES;
  #checkAt = Number.NEGATIVE_INFINITY;
  #search: { readonly bytes: number; failures: number } | null = null;
  #searchAt = 0;
  #unansweredChecks = 0;

  constructor(defaultBytes: number) {
    this.bytes = defaultBytes;
    this.#defaultBytes = defaultBytes;
    this.#sizes = [defaultBytes, ...CANDIDATE_SIZES_BYTES.filter((bytes) => bytes < defaultBytes)];
  }

  get isReduced(): boolean {
    return this.bytes < this.#defaultBytes;
  }

  get isSearching(): boolean {
    return this.#search !== null;
  }

  /** When `due` must be called even without traffic, to continue a search; otherwise null. */
  get retryAt(): number | null {
    return this.#search !== null && this.#unansweredChecks < SEARCH_TRIES ? this.#checkAt : null;
  }

  /** The smallest datagram size that the path is known to drop; 0 if the size is not reduced. */
  get lostBytes(): number {
    return this.#sizes.findLast((bytes) => bytes > this.bytes) ?? 0;
  }

  sent(datagramBytes: number): void {
    if (datagramBytes > this.#sentBytes) this.#sentBytes = Math.min(datagramBytes, this.bytes);
  }

  /** Returns the check to send after the datagrams of this turn, or null. */
  due(nowMs: number): Check | null {
    if (this.isReduced && nowMs >= this.#searchAt)
      this.#search ??= { bytes: this.#defaultBytes, failures: 0 };
    const probeBytes = this.#search?.bytes ?? null;
    const sentBytes = probeBytes ?? this.#sentBytes;
    if (sentBytes <= BASE_DATAGRAM_BYTES) return null;
    if (nowMs < this.#checkAt && sentBytes <= this.#checkedBytes) return null;
    this.#unansweredChecks++;
    this.#checkAt = nowMs + (this.retryAt === null ? CHECK_EVERY_MS : SEARCH_RETRY_MS);
    this.#checkedBytes = Math.max(this.#checkedBytes, sentBytes);
    this.#sentBytes = 0;
    return { probeBytes, frame: { type: 'check', sentBytes } };
  }

  /** Processes the receiver's report, which may change `bytes`. */
  reported({ sentBytes, receivedBytes }: PathReport, nowMs: number): void {
    const search = this.#search;
    this.#unansweredChecks = 0;
    if (search === null) {
      if (receivedBytes >= Math.min(sentBytes, this.bytes)) return;
      this.#search = { bytes: this.bytes, failures: 0 };
    } else if (receivedBytes >= search.bytes) {
      this.bytes = search.bytes;
      this.#search = null;
    } else if (sentBytes !== search.bytes) {
      return;
    } else if (++search.failures >= SEARCH_TRIES) {
      // Traffic continues at the base size while the search tries the sizes in between.
      if (this.bytes >= search.bytes) this.bytes = BASE_DATAGRAM_BYTES;
      const bytes = this.#sizes.find((size) => size < search.bytes);
      this.#search = bytes === undefined ? null : { bytes, failures: 0 };
    }
    this.#searchAt = nowMs + SEARCH_EVERY_MS;
    if (this.#search !== null) this.#checkAt = nowMs;
  }
}

/** The receiving side. */
export class SizeReporter {
  #receivedBytes = 0;
  /** The size in the check that awaits its report; null if there is none. */
  #sentBytes: number | null = null;

  received(datagramBytes: number): void {
    if (datagramBytes > this.#receivedBytes) this.#receivedBytes = datagramBytes;
  }

  checked(sentBytes: number): void {
    this.#sentBytes = sentBytes;
  }

  /** Returns the report to send, or null. */
  due(): PathReport | null {
    if (this.#sentBytes === null) return null;
    const report = {
      type: 'report',
      sentBytes: this.#sentBytes,
      receivedBytes: this.#receivedBytes,
    } as const;
    this.#sentBytes = null;
    this.#receivedBytes = 0;
    return report;
  }
}
