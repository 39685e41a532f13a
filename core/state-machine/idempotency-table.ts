/**
 * Caches the result of each idempotency key. A later request with the same key and content gets the cached result and
 * is not executed, regardless of the client, gateway or leader that it passes through.
 *
 * Expiry uses cluster time, the total time with a leader. Log entries carry it, so it pauses while nothing is written
 * or there is no leader. That can only extend how long results are cached.
 *
 * Invariants:
 * - The time never decreases.
 * - A result is cached for FIRST_ANSWER_KEPT_MS after its entry's time. If the table is full, new keys are rejected.
 */

import { ChurnMap } from '../base/churn.ts';
import { CODES, type Reason } from '../base/codes.ts';
import {
  FIRST_ANSWER_BYTES,
  FIRST_ANSWER_KEPT_MS,
  FIRST_ANSWERS_BYTES_MAX,
  FIRST_RESULT_BYTES,
} from '../base/limits.ts';
import type { Answer, WriteOperation } from './commands.ts';
import type { FirstAnswerImage } from './image.ts';
import { refused } from './results.ts';

/**
 * Rejections caused by the fencing token. They are not cached, because they concern only the requester: a later holder
 * of the lock may retry the request. A delayed duplicate is rejected again, because its token never becomes current.
 */
const FOR_ITS_TOKEN: readonly Reason[] = [
  'token-required',
  'token-not-current',
  'token-is-shared',
  'not-guarded-by-this-lock',
];

interface Keyed {
  readonly key: string;
  readonly digest: string;
  readonly operation: WriteOperation;
}

/** Whether this result is cached, so that a retry is not executed. */
export function isKept({ reason }: Answer): boolean {
  return !FOR_ITS_TOKEN.includes(reason);
}

export class FirstAnswers {
  #timeMs = 0;
  #bytes = 0;
  readonly #answers = new ChurnMap<string, FirstAnswerImage>();
  /**
   * The cached results in time order, starting at #oldest. A Map would scan its deleted entries to find the first one.
   */
  #inOrder: (FirstAnswerImage | null)[] = [];
  #oldest = 0;

  get timeMs(): number {
    return this.#timeMs;
  }

  get size(): number {
    return this.#answers.size;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** When the next key expires; Infinity if there is none. */
  get dueAtMs(): number {
    return (this.#inOrder[this.#oldest]?.timeMs ?? Number.POSITIVE_INFINITY) + FIRST_ANSWER_KEPT_MS;
  }

  /** The digest of the request that has used this key, or null. */
  digestOf(key: string): string | null {
    return this.#answers.get(key)?.digest ?? null;
  }

  /** Advances the time to that of a log entry, and evicts expired results. */
  tell(timeMs: number): void {
    if (timeMs <= this.#timeMs) return;
    this.#timeMs = timeMs;
    for (;;) {
      const kept = this.#inOrder[this.#oldest] ?? null;
      if (kept === null || timeMs - kept.timeMs < FIRST_ANSWER_KEPT_MS) break;
      this.#answers.delete(kept.key);
      this.#bytes -= sizeOf(kept);
      this.#inOrder[this.#oldest++] = null;
    }
    if (this.#oldest <= this.#inOrder.length / 2) return;
    this.#inOrder = this.#inOrder.slice(this.#oldest);
    this.#oldest = 0;
  }

  /** Returns the cached result for this key, or executes the request and caches its result. */
  once({ key, digest, operation }: Keyed, execute: () => Answer): Answer {
    const known = this.#answers.get(key);
    if (known !== undefined)
      return known.digest === digest ? known.answer : refused(CODES.badRequest, 'key-of-another-request');
    if (this.#bytes + sizeFor(key, operation) > FIRST_ANSWERS_BYTES_MAX)
      return refused(CODES.unavailable, 'too-many-idempotency-keys');
    const answer = execute();
    if (isKept(answer)) this.#keep({ key, digest, answer, timeMs: this.#timeMs });
    return answer;
  }

  image(): FirstAnswerImage[] {
    return this.#inOrder.slice(this.#oldest) as FirstAnswerImage[];
  }

  load(timeMs: number, answers: readonly FirstAnswerImage[]): void {
    this.#timeMs = timeMs;
    for (const answer of answers) this.#keep(answer);
  }

  #keep(answer: FirstAnswerImage): void {
    this.#answers.set(answer.key, answer);
    this.#inOrder.push(answer);
    this.#bytes += sizeOf(answer);
  }
}

/** An upper bound for the memory that this operation's cached result is charged. */
export function sizeFor(key: string, operation: WriteOperation): number {
  return sizeOf({ key, answer: { results: operation.type === 'batch' ? operation.writes : [] } });
}

/** The memory that a cached result is charged. */
export function sizeOf(kept: {
  readonly key: string;
  readonly answer: { readonly results?: readonly unknown[] };
}): number {
  const { key, answer } = kept;
  return FIRST_ANSWER_BYTES + key.length + FIRST_RESULT_BYTES * (answer.results?.length ?? 0);
}
