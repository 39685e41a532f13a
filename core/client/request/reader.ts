/** Read-only requests. They need no session, are always safe to retry, and fail only with definite errors. */

import { assert } from '../../base/assert.ts';
import { RefusedError } from '../../base/errors.ts';
import { LONG_POLL_RESEND_MS } from '../../base/limits.ts';
import type { RequestBody, ResponseBody } from '../../wire/client-messages.ts';
import { adaptiveBackoff } from './backoff.ts';
import type { Channel } from './channel.ts';
import { type RequestContext, readFailure } from './outcome.ts';

type Request<R extends RequestBody['type']> = Extract<RequestBody, { type: R }>;
type Response<T extends ResponseBody['type']> = Extract<ResponseBody, { type: T }>;

/**
 * How long the client omits newer fields after an older server has refused them. By then the server may have been
 * upgraded.
 */
const FALLBACK_TTL_MS = 30_000;

export class Reader {
  readonly #channel: Channel;
  readonly #timeoutMs: number;
  /** For each request type that an older server has refused: the variant to send instead, and until when. */
  readonly #fallbacks = new Map<RequestBody['type'], { readonly variant: number; readonly until: number }>();
  #lastListingId = 0;

  constructor(channel: Channel, timeoutMs: number) {
    this.#channel = channel;
    this.#timeoutMs = timeoutMs;
  }

  /** Increases when a different cluster responds, which invalidates earlier reads. */
  get clusterEpoch(): number {
    return this.#channel.clusterEpoch;
  }

  /**
   * Retries until a server responds. For a long poll, `waitMs` is added to the timeout.
   *
   * @throws RefusedError if a server refuses the request
   * @throws UnreachableError if no server responds within the timeout
   * @throws the signal's reason if the signal is aborted
   */
  async read<T extends ResponseBody['type']>(
    errorContext: RequestContext,
    body: RequestBody,
    type: T,
    signal?: AbortSignal,
  ): Promise<Response<T>> {
    signal?.throwIfAborted();
    const waitMs = 'waitMs' in body ? body.waitMs : 0;
    const timeoutMs = this.#timeoutMs + waitMs;
    const exchange = this.#channel.start({
      body,
      backoff: adaptiveBackoff(this.#channel.entropy, waitMs > 0 ? LONG_POLL_RESEND_MS : null),
      timeoutMs,
    });
    const onAbort = (): void => exchange.withdraw();
    signal?.addEventListener('abort', onAbort, { once: true });
    const outcome = await exchange.outcome;
    signal?.removeEventListener('abort', onAbort);
    signal?.throwIfAborted();
    if (outcome.type !== 'response') throw readFailure(errorContext, outcome, timeoutMs);
    assert(outcome.body.type === type, () => `${body.type} got a response of type ${outcome.body.type}`);
    return outcome.body as Response<T>;
  }

  /** Sends `body` with the `extensions` fields, or without them if the server is too old to know them. */
  readWithExtensions<T extends ResponseBody['type'], R extends RequestBody['type']>(
    errorContext: RequestContext,
    body: Request<R>,
    extensions: Partial<Request<R>>,
    type: T,
    signal?: AbortSignal,
  ): Promise<Response<T>> {
    return this.readNewestVariant(
      errorContext,
      [{ ...body, ...extensions } as RequestBody, body],
      type,
      signal,
    );
  }

  /**
   * Sends the first of several variants of a request that the server understands. `variants` starts with the newest.
   */
  async readNewestVariant<T extends ResponseBody['type']>(
    errorContext: RequestContext,
    variants: readonly [RequestBody, ...RequestBody[]],
    type: T,
    signal?: AbortSignal,
  ): Promise<Response<T>> {
    const { clock } = this.#channel;
    const fallback = this.#fallbacks.get(variants[0].type);
    for (
      let variant = fallback !== undefined && clock.now() < fallback.until ? fallback.variant : 0;
      ;
      variant++
    ) {
      try {
        return await this.read(errorContext, variants[variant] as RequestBody, type, signal);
      } catch (error) {
        const isUnknown = error instanceof RefusedError && error.reason === 'malformed';
        if (!isUnknown || variant === variants.length - 1) throw error;
        this.#fallbacks.set(variants[0].type, { variant: variant + 1, until: clock.now() + FALLBACK_TTL_MS });
      }
    }
  }

  /** Returns a listing id that this client has not used before. */
  nextListingId(): number {
    return ++this.#lastListingId;
  }
}
