/**
 * The first answer to each idempotency key. If another request has the same key and the same content, it gets this
 * answer and is not executed, whatever client, gateway or leader it comes through.
 *
 * The time is how long the cluster has had leaders. It comes with the entries, so it stands still while nothing is
 * written or no server leads. Answers are then kept longer, never shorter.
 *
 * Invariants:
 * - The time never goes back.
 * - An answer is kept for FIRST_ANSWER_KEPT_MS after its entry's time. If there is no room for another one, its request
 *   is refused.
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
 * Refusals for the fencing token. They are not kept, since they concern the one who asked: a later holder of the lock
 * may repeat the request. A late copy of the refused request is refused again, because its token never becomes current.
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

/** Whether a retry gets this response, and is not executed. */
export function isKept({ reason }: Answer): boolean {
  return !FOR_ITS_TOKEN.includes(reason);
}

export class FirstAnswers {
  #timeMs = 0;
  #bytes = 0;
  readonly #answers = new ChurnMap<string, FirstAnswerImage>();
  /**
   * The same in the order of their times, from #oldest on. A Map would look through all that it has deleted to find its
   * first entry.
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

  /** An entry tells the time. Forgets the answers that are old enough. */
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

  /** Returns the first answer to this key. If there is none, executes the request and keeps its answer. */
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

/** What the first answer to this operation will count at most. */
export function sizeFor(key: string, operation: WriteOperation): number {
  return sizeOf({ key, answer: { results: operation.type === 'batch' ? operation.writes : [] } });
}

/** What a first answer counts in memory. */
export function sizeOf(kept: {
  readonly key: string;
  readonly answer: { readonly results?: readonly unknown[] };
}): number {
  const { key, answer } = kept;
  return FIRST_ANSWER_BYTES + key.length + FIRST_RESULT_BYTES * (answer.results?.length ?? 0);
}
