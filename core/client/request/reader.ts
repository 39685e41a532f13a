/**
 * Requests that change nothing. They need no session, the client may repeat them freely, and their failures are always
 * definite.
 */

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
 * How long the client leaves out the newer fields after an older server has refused them, in milliseconds. By then the
 * server may have been upgraded.
 */
const OLDER_MS = 30_000;

export class Reader {
  readonly #channel: Channel;
  readonly #timeoutMs: number;
  /** For each type of request that an older server has refused: the form to send instead, and until when. */
  readonly #older = new Map<RequestBody['type'], { readonly form: number; readonly until: number }>();
  #listings = 0;

  constructor(channel: Channel, timeoutMs: number) {
    this.#channel = channel;
    this.#timeoutMs = timeoutMs;
  }

  /** Grows when another cluster answers. What was read before came from the cluster before. */
  get clusters(): number {
    return this.#channel.clusters;
  }

  /**
   * Asks until a server answers. If the request waits for news (`waitMs`), that time is added to the timeout.
   *
   * @throws RefusedError if a server refuses the request
   * @throws UnreachableError if no server answers within the timeout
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
    assert(outcome.body.type === type, () => `${body.type} answered with ${outcome.body.type}`);
    return outcome.body as Answer<T>;
  }

  /** Sends `body` with the additional fields in `more`, or without them if the server is too old to know them. */
  askMore<T extends ResponseBody['type'], R extends RequestBody['type']>(
    about: About,
    body: Request<R>,
    more: Partial<Request<R>>,
    type: T,
    signal?: AbortSignal,
  ): Promise<Answer<T>> {
    return this.askNewest(about, [{ ...body, ...more } as RequestBody, body], type, signal);
  }

  /** Sends the first of several forms of one request that the server understands. `forms` begins with the newest. */
  async askNewest<T extends ResponseBody['type']>(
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

  /** A number for a listing that this client has not used before. */
  nextListing(): number {
    return ++this.#listings;
  }
}
