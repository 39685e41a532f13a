/** Read-only requests. They need no session, are always safe to retry, and fail only with definite errors. */

import { assert } from '../../base/assert.ts';
import { RefusedError } from '../../base/errors.ts';
import { PARKED_RESEND_MS } from '../../base/limits.ts';
import type { RequestBody, ResponseBody } from '../../wire/client-messages.ts';
import { adaptivePace } from './backoff.ts';
import type { Channel } from './channel.ts';
import { type About, readFailure } from './outcome.ts';

type Request<R extends RequestBody['type']> = Extract<RequestBody, { type: R }>;
type Answer<T extends ResponseBody['type']> = Extract<ResponseBody, { type: T }>;

/**
 * How long the client omits newer fields after an older server has refused them. By then the server may have been
 * upgraded.
 */
const OLDER_MS = 30_000;

export class Reader {
  readonly #channel: Channel;
  readonly #timeoutMs: number;
  /** For each request type that an older server has refused: the variant to send instead, and until when. */
  readonly #older = new Map<RequestBody['type'], { readonly form: number; readonly until: number }>();
  #listings = 0;

  constructor(channel: Channel, timeoutMs: number) {
    this.#channel = channel;
    this.#timeoutMs = timeoutMs;
  }

  /** Increases when a different cluster responds, which invalidates earlier reads. */
  get clusters(): number {
    return this.#channel.clusters;
  }

  /**
   * Retries until a server responds. For a long poll, `waitMs` is added to the timeout.
   *
   * @throws RefusedError if a server refuses the request
   * @throws UnreachableError if no server responds within the timeout
   * @throws the signal's reason if the signal is aborted
   */
  async ask<T extends ResponseBody['type']>(
    about: About,
    body: RequestBody,
    type: T,
    signal?: AbortSignal,
  ): Promise<Answer<T>> {
    signal?.throwIfAborted();
    const waitMs = 'waitMs' in body ? body.waitMs : 0;
    const timeoutMs = this.#timeoutMs + waitMs;
    const exchange = this.#channel.start({
      body,
      pace: adaptivePace(this.#channel.entropy, waitMs > 0 ? PARKED_RESEND_MS : null),
      timeoutMs,
    });
    const aborted = (): void => exchange.withdraw();
    signal?.addEventListener('abort', aborted, { once: true });
    const outcome = await exchange.outcome;
    signal?.removeEventListener('abort', aborted);
    signal?.throwIfAborted();
    if (outcome.type !== 'response') throw readFailure(about, outcome, timeoutMs);
    assert(outcome.body.type === type, () => `${body.type} got a response of type ${outcome.body.type}`);
    return outcome.body as Answer<T>;
  }

  /** Sends `body` with the `extensions` fields, or without them if the server is too old to know them. */
  readWithExtensions<T extends ResponseBody['type'], R extends RequestBody['type']>(
    about: About,
    body: Request<R>,
    more: Partial<Request<R>>,
    type: T,
    signal?: AbortSignal,
  ): Promise<Answer<T>> {
    return this.readNewestVariant(about, [{ ...body, ...more } as RequestBody, body], type, signal);
  }

  /**
   * Sends the first of several variants of a request that the server understands. `variants` starts with the newest.
   */
  async readNewestVariant<T extends ResponseBody['type']>(
    about: About,
    forms: readonly [RequestBody, ...RequestBody[]],
    type: T,
    signal?: AbortSignal,
  ): Promise<Answer<T>> {
    const { clock } = this.#channel;
    const older = this.#older.get(forms[0].type);
    for (let form = older !== undefined && clock.now() < older.until ? older.form : 0; ; form++) {
      try {
        return await this.ask(about, forms[form] as RequestBody, type, signal);
      } catch (error) {
        const isUnknown = error instanceof RefusedError && error.reason === 'malformed';
        if (!isUnknown || form === forms.length - 1) throw error;
        this.#older.set(forms[0].type, { form: form + 1, until: clock.now() + OLDER_MS });
      }
    }
  }

  /** Returns a listing id that this client has not used before. */
  nextListing(): number {
    return ++this.#listings;
  }
}
