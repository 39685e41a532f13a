/**
 * Caches the result of each idempotency key. A later request with the same key and content gets the cached result and
 * is not executed, regardless of the client, gateway or leader that it passes through.
 *
 * Expiry uses cluster time, the total time with a leader. Log entries carry it, so it pauses while nothing is written
 * or there is no leader. That can only extend how long results are cached.
 *
 * Invariants:
 * - The time never decreases.
 * - A result is cached for CACHED_RESULT_TTL_MS after its entry's time. If the table is full, new keys are rejected.
 */

import { ChurnMap } from '../base/churn.ts';
import { CODES, type Reason } from '../base/codes.ts';
import {
  CACHED_RESULT_BYTES,
  CACHED_RESULT_BYTES_PER_WRITE,
  CACHED_RESULT_TTL_MS,
  IDEMPOTENCY_TABLE_BYTES_MAX,
} from '../base/limits.ts';
import type { OperationResult, WriteOperation } from './commands.ts';
import { refused } from './effects.ts';
import type { CachedResultImage } from './image.ts';

/**
 * Rejections caused by the fencing token. They are not cached, because they concern only the requester: a later holder
 * of the lock may retry the request. A delayed duplicate is rejected again, because its token never becomes current.
 */
const FENCING_REASONS: readonly Reason[] = [
  'token-required',
  'token-not-current',
  'token-is-shared',
  'not-guarded-by-this-lock',
];

interface KeyedRequest {
  readonly key: string;
  readonly digest: string;
  readonly operation: WriteOperation;
}

/** Whether this result is cached, so that a retry is not executed. */
export function isCacheable({ reason }: OperationResult): boolean {
  return !FENCING_REASONS.includes(reason);
}

export class IdempotencyTable {
  #timeMs = 0;
  #bytes = 0;
  readonly #byKey = new ChurnMap<string, CachedResultImage>();
  /**
   * The cached results in time order, starting at index `#oldest`. This is an array because a Map would scan its
   * deleted entries to find its first one.
   */
  #byTime: (CachedResultImage | null)[] = [];
  #oldest = 0;

  get timeMs(): number {
    return this.#timeMs;
  }

  get size(): number {
    return this.#byKey.size;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** When the next key expires; Infinity if there is none. */
  get dueAtMs(): number {
    return (this.#byTime[this.#oldest]?.timeMs ?? Number.POSITIVE_INFINITY) + CACHED_RESULT_TTL_MS;
  }

  /** The digest of the request that has used this key, or null. */
  digestOf(key: string): string | null {
    return this.#byKey.get(key)?.digest ?? null;
  }

  /** Advances the time to that of a log entry, and evicts expired results. */
  advanceTime(timeMs: number): void {
    if (timeMs <= this.#timeMs) return;
    this.#timeMs = timeMs;
    for (;;) {
      const cached = this.#byTime[this.#oldest] ?? null;
      if (cached === null || timeMs - cached.timeMs < CACHED_RESULT_TTL_MS) break;
      this.#byKey.delete(cached.key);
      this.#bytes -= cachedResultBytes(cached);
      this.#byTime[this.#oldest++] = null;
    }
    if (this.#oldest <= this.#byTime.length / 2) return;
    this.#byTime = this.#byTime.slice(this.#oldest);
    this.#oldest = 0;
  }

  /** Returns the cached result for this key, or executes the request and caches its result. */
  once({ key, digest, operation }: KeyedRequest, execute: () => OperationResult): OperationResult {
    const cached = this.#byKey.get(key);
    if (cached !== undefined)
      return cached.digest === digest ? cached.answer : refused(CODES.badRequest, 'key-of-another-request');
    if (this.#bytes + estimateResultBytes(key, operation) > IDEMPOTENCY_TABLE_BYTES_MAX)
      return refused(CODES.unavailable, 'too-many-idempotency-keys');
    const answer = execute();
    if (isCacheable(answer)) this.#insert({ key, digest, answer, timeMs: this.#timeMs });
    return answer;
  }

  image(): CachedResultImage[] {
    return this.#byTime.slice(this.#oldest) as CachedResultImage[];
  }

  load(timeMs: number, results: readonly CachedResultImage[]): void {
    this.#timeMs = timeMs;
    for (const answer of results) this.#insert(answer);
  }

  #insert(answer: CachedResultImage): void {
    this.#byKey.set(answer.key, answer);
    this.#byTime.push(answer);
    this.#bytes += cachedResultBytes(answer);
  }
}

/** An upper bound on the bytes that this operation's cached result counts against the table's size limit. */
export function estimateResultBytes(key: string, operation: WriteOperation): number {
  if (operation.type === 'if-held') return estimateResultBytes(key, operation.operation);
  return cachedResultBytes({ key, answer: { results: operation.type === 'batch' ? operation.writes : [] } });
}

/** The bytes that a cached result counts against the table's size limit. */
export function cachedResultBytes(cached: {
  readonly key: string;
  readonly answer: { readonly results?: readonly unknown[] };
}): number {
  const { key, answer } = cached;
  return CACHED_RESULT_BYTES + key.length + CACHED_RESULT_BYTES_PER_WRITE * (answer.results?.length ?? 0);
}
