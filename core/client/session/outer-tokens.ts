/**
 * Makes all writes of a client depend on the locks under which its whole program runs, as inside `bramble lock`. A write
 * has only one fence of its own, which may belong to another lock, such as that of a guarded log or a recipe.
 *
 * From cluster version 7 on, the write's own entry checks these *outer* tokens. Below that, a read checks them just before.
 *
 * Invariant: writes are sent in the order of their calls.
 */

import { CODES } from '../../base/codes.ts';
import { UnknownOutcomeError, UnreachableError, UsageError } from '../../base/errors.ts';
import type { Fence, Operation, OperationResult, PlainWrite } from '../../state-machine/commands.ts';
import { OUTER_TOKENS_MAX } from '../../wire/operation-codec.ts';
import { fenceOf, isPlainWrite } from '../../wire/traits.ts';
import { checkLockName, checkNonNegativeInteger } from '../options/arguments.ts';
import type { Channel } from '../request/channel.ts';
import { needsNextVersion, type RequestContext } from '../request/outcome.ts';
import { OuterTokenError } from './outer-token-error.ts';
import { type PerformOptions, Sessions, type SessionsOptions } from './sessions.ts';

/** Changes nothing, so a full disk allows it. */
const VERSION_TEST: PlainWrite = {
  type: 'batch',
  fence: null,
  writes: [{ type: 'kv-check', key: '_bramble/token-test', revision: 0 }],
};

export interface OuterTokens {
  /** The id of the cluster that has responded last, or '' before any has. */
  readonly clusterId: string;
  readonly tokens: readonly Fence[];
  /** From now on, a write throws OuterTokenError unless each of these grants, exclusive or shared, is current. */
  require(tokens: readonly Fence[]): void;
  /** Throws OuterTokenError unless each of these grants is current now. */
  check(tokens: readonly Fence[], action: string): Promise<void>;
}

type FindLock = (name: string) => Promise<{ readonly grants: readonly { readonly token: number }[] } | null>;

export class SessionsWithOuterTokens extends Sessions implements OuterTokens {
  readonly #channel: Channel;
  readonly #findLock: FindLock;
  #tokens: readonly Fence[] = [];
  /** Whether the cluster has version 7; null until a write needs to know. */
  #checksInEntry: boolean | null = null;
  #lastPreparation: Promise<unknown> = Promise.resolve();

  constructor(channel: Channel, options: SessionsOptions, findLock: FindLock) {
    super(channel, options);
    this.#channel = channel;
    this.#findLock = findLock;
  }

  get clusterId(): string {
    return this.#channel.endpoint.clusterId;
  }

  get tokens(): readonly Fence[] {
    return this.#tokens;
  }

  require(tokens: readonly Fence[]): void {
    const action = 'Cannot write under the enclosing locks';
    if (tokens.length > OUTER_TOKENS_MAX)
      throw new UsageError(
        `${action}: there are ${tokens.length}, but at most ${OUTER_TOKENS_MAX} may be nested`,
      );
    for (const { lock, token } of tokens) {
      checkLockName(lock, action);
      checkNonNegativeInteger(token, `the token of lock "${lock}"`, action);
    }
    this.#tokens = tokens.map(({ lock, token }) => ({ lock, token }));
  }

  async check(tokens: readonly Fence[], action: string): Promise<void> {
    const locks = await Promise.all(tokens.map(({ lock }) => this.#findLock(lock)));
    const stale = tokens.find(({ token }, at) => !locks[at]?.grants.some((grant) => grant.token === token));
    if (stale !== undefined) throw new OuterTokenError(action, stale);
  }

  override perform(
    errorContext: RequestContext,
    operation: Operation,
    options?: PerformOptions,
  ): Promise<OperationResult> {
    const write = operation.type === 'once' ? operation.operation : operation;
    if (this.#tokens.length === 0 || !isPlainWrite(write))
      return super.perform(errorContext, operation, options);
    const own = fenceOf(write);
    const tokens = this.#tokens.filter(({ lock, token }) => lock !== own?.lock || token !== own.token);
    const prepared = this.#lastPreparation.then(() => this.#prepare(tokens, errorContext));
    this.#lastPreparation = Promise.allSettled([prepared]);
    return prepared.then(async (isCheckedInEntry) => {
      if (!isCheckedInEntry) return super.perform(errorContext, operation, options);
      const checked = { type: 'if-held', tokens, operation: write } as const;
      const request = operation.type === 'once' ? { ...operation, operation: checked } : checked;
      const result = await super.perform(errorContext, request, options);
      if (result.code !== CODES.comparisonFailed || result.reason !== 'token-not-current') return result;
      throw new OuterTokenError(errorContext.action, tokens[result.value - 1] as Fence);
    });
  }

  /** Resolves to true if the write's entry must check the tokens. */
  async #prepare(tokens: readonly Fence[], errorContext: RequestContext): Promise<boolean> {
    if (tokens.length === 0) return false;
    this.#checksInEntry ??= await this.#testVersion(errorContext);
    if (!this.#checksInEntry) await this.check(tokens, errorContext.action);
    return this.#checksInEntry;
  }

  /** A request of its own, because the refusal of a real write would leave that in doubt after a lost datagram. */
  async #testVersion(errorContext: RequestContext): Promise<boolean> {
    try {
      await super.perform(errorContext, { type: 'if-held', tokens: [], operation: VERSION_TEST });
      return true;
    } catch (error) {
      const isIndefinite = error instanceof UnknownOutcomeError;
      if (needsNextVersion(isIndefinite ? error.cause : error)) return false;
      throw isIndefinite
        ? new UnreachableError(`${errorContext.action}: no response in time; nothing was changed`)
        : error;
    }
  }
}
