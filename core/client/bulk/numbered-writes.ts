/**
 * Commits the bulk writer's transactions exactly once, one at a time, under a client id and sequence numbers.
 *
 * Invariant: a number changes only when the state machine has decided its transaction, or has forgotten the id.
 */

import type { Reason } from '../../base/codes.ts';
import { UnknownOutcomeError } from '../../base/errors.ts';
import { CLIENT_ID_KEPT_MS } from '../../base/limits.ts';
import { monotonicNow } from '../../base/ports.ts';
import type { TransactionWrite } from '../../state-machine/commands.ts';
import { performTransaction } from '../data/transaction.ts';
import type { FenceOptions } from '../options/types.ts';
import { isRefusal } from '../request/outcome.ts';
import { OuterTokenError } from '../session/outer-token-error.ts';
import type { BulkContext } from './context.ts';

export interface WriteNumber {
  readonly clientId: string;
  readonly sequence: number;
}

/** The state machine looks for a cached result first, so these refusals show that no attempt took effect. */
const DECIDED_REASONS: readonly Reason[] = [
  ...(['no-such-log', 'revision-differs', 'too-many-keys', 'values-full', 'bad-time'] as const),
  ...(['token-required', 'token-not-current', 'token-is-shared', 'not-guarded-by-this-lock'] as const),
];

/** An id that expired while idle would leave the next batch in doubt if its first response were lost. */
const IDLE_MS_MAX = CLIENT_ID_KEPT_MS / 2;

/** Whether the servers can no longer tell if an earlier attempt took effect. */
export const isForgotten = (error: unknown): boolean =>
  isRefusal(error, 'client-id-unknown', 'sequence-too-old');

export class NumberedWrites {
  readonly #context: BulkContext;
  #latest: WriteNumber | null = null;
  #usedAt = 0;
  /** The number of the transaction that is not decided yet. */
  #open: WriteNumber | null = null;
  #isInFlight = false;
  #isIndefinite = false;

  constructor(context: BulkContext) {
    this.#context = context;
  }

  /** Whether the last transaction may have taken effect, although it is not confirmed. */
  get isInDoubt(): boolean {
    return this.#isInFlight || this.#isIndefinite;
  }

  /** Returns an unused number. */
  async reserve(): Promise<WriteNumber> {
    const { client, outlast } = this.#context;
    if (this.#latest === null || this.#now() - this.#usedAt > IDLE_MS_MAX) {
      this.#latest = { clientId: await outlast(() => client.newClientId()), sequence: 0 };
      this.#usedAt = this.#now();
    }
    this.#latest = { ...this.#latest, sequence: this.#latest.sequence + 1 };
    return this.#latest;
  }

  /** Resolves to the result of each step. After an error for which `isForgotten` holds, call `startOver`. */
  async commit(
    steps: readonly TransactionWrite[],
    fence: FenceOptions = {},
    reserved?: WriteNumber,
  ): Promise<readonly number[]> {
    this.#open = reserved ?? this.#open ?? (await this.reserve());
    const number = this.#open;
    try {
      const results = await this.#context.outlast(() => this.#attempt(steps, fence, number));
      this.#close();
      return results;
    } catch (error) {
      // An outer token may have been checked by a read, which says nothing about an earlier attempt.
      if (isRefusal(error, ...DECIDED_REASONS) && !(error instanceof OuterTokenError)) this.#close();
      throw error;
    }
  }

  startOver(): void {
    this.#latest = null;
    this.#close();
  }

  async #attempt(
    steps: readonly TransactionWrite[],
    fence: FenceOptions,
    number: WriteNumber,
  ): Promise<readonly number[]> {
    const { sessions, action, log } = this.#context;
    const { lock } = fence;
    // A lost handle would refuse to send, but only the servers know what became of the earlier attempt.
    const options = lock && this.#isIndefinite ? { token: { lock: lock.name, token: lock.token } } : fence;
    const startedAt = this.#now();
    this.#isInFlight = true;
    try {
      const { results = [] } = await performTransaction(sessions, { action, log }, steps, {
        ...options,
        ...number,
      });
      this.#usedAt = startedAt;
      return results;
    } catch (error) {
      this.#isIndefinite ||= error instanceof UnknownOutcomeError;
      throw error;
    } finally {
      this.#isInFlight = false;
    }
  }

  #close(): void {
    this.#open = null;
    this.#isIndefinite = false;
  }

  #now(): number {
    return monotonicNow(this.#context.client.clock);
  }
}
