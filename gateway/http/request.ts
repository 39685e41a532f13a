/**
 * The request of an exchange, as its handler sees it.
 *
 * Invariant: a handler runs only after the whole request has arrived, and never after the request was cancelled.
 *
 * The abort signals are created on first use. Most requests need none, and an AbortSignal costs more than routing and
 * validation together.
 */

import type { IncomingMessage, ServerResponse } from 'node:http';
import { readBody } from '../../http/messages.ts';
import type { Request } from './messages.ts';
import { badRequest, problem } from './problem.ts';
import { ClientDisconnected } from './stream-writer.ts';
import { quoteInput } from './validation.ts';

/** The limit on the total size of all request bodies in flight. A request that exceeds it gets 503. */
const BODIES_BYTES_MAX = 64 * 1_048_576;
const DISCONNECTED = new ClientDisconnected();
const NO_BODY = Buffer.alloc(0);

/** State shared by all requests of one server. */
export interface BodyBudget {
  /** The bytes of all request bodies that are being read. */
  bodiesBytes: number;
}

export class IncomingRequest implements Request {
  readonly method: string;
  readonly path: string;
  readonly query: string;
  readonly headers: Request['headers'];
  readonly host: string | null;
  readonly peer: string;
  readonly #message: IncomingMessage;
  readonly #response: ServerResponse;
  readonly #budget: BodyBudget;
  #endReason: Error | null = null;
  readonly #endListeners: ((reason: Error) => void)[] = [];
  #signal: AbortSignal | null = null;
  #halfClosed: AbortSignal | null = null;
  #hasHandlerStarted = false;

  constructor(message: IncomingMessage, response: ServerResponse, budget: BodyBudget) {
    const { method = 'GET', headers, url = '/', socket } = message;
    // RFC 9112, section 3.2.2: a target may name the host as well, and then overrides the header.
    const absolute = /^https?:\/\/([^/?#]*)(.*)$/i.exec(url);
    const target = absolute?.[2] ?? url;
    const queryAt = target.indexOf('?');
    this.method = method;
    this.path = (queryAt < 0 ? target : target.slice(0, queryAt)) || '/';
    this.query = queryAt < 0 ? '' : target.slice(queryAt + 1);
    this.headers = headers;
    this.host = absolute?.[1] ?? headers.host ?? null;
    this.peer = socket.remoteAddress ?? '';
    this.#message = message;
    this.#response = response;
    this.#budget = budget;
    response.on('close', () => {
      const code = (socket.errored as NodeJS.ErrnoException | null)?.code;
      this.cancel(code && /TIMEDOUT|UNREACH/.test(code) ? new ClientDisconnected(true) : DISCONNECTED);
    });
  }

  get hasHandlerStarted(): boolean {
    return this.#hasHandlerStarted;
  }

  get repeatedHeaders(): readonly string[] {
    if (this.#message.rawHeaders.length === 2 * Object.keys(this.headers).length) return [];
    const { headersDistinct } = this.#message;
    return Object.keys(headersDistinct).filter((name) => new Set(headersDistinct[name]).size > 1);
  }

  get signal(): AbortSignal {
    if (this.#signal === null) {
      const controller = new AbortController();
      this.#signal = controller.signal;
      this.onEnd((reason) => controller.abort(reason));
    }
    return this.#signal;
  }

  get halfClosed(): AbortSignal {
    if (this.#halfClosed === null) {
      const controller = new AbortController();
      this.#halfClosed = controller.signal;
      const { socket } = this.#message;
      const abort = (): void => controller.abort(DISCONNECTED);
      if (socket.readableEnded) abort();
      else if (!this.#response.closed) {
        socket.once('end', abort);
        this.#response.on('close', () => socket.off('end', abort));
      }
    }
    return this.#halfClosed;
  }

  onEnd(listener: (reason: Error) => void): void {
    if (this.#endReason === null) this.#endListeners.push(listener);
    else listener(this.#endReason);
  }

  cancel(reason: Error): void {
    if (this.#endReason !== null) return;
    this.#endReason = reason;
    for (const listener of this.#endListeners) listener(reason);
  }

  /** Throws a Problem if the request line or the headers violate HTTP. */
  checkHead(): void {
    const { headers, httpVersion, url = '' } = this.#message;
    const { host, expect, 'transfer-encoding': coding } = headers;
    if (host === undefined && httpVersion === '1.1')
      throw badRequest('An HTTP/1.1 request needs a Host header');
    if (url.includes('#')) throw badRequest('The request target has a fragment; write # as %23');
    if (expect !== undefined && expect.toLowerCase() !== '100-continue') {
      throw problem('expectation-failed', `Expect is ${quoteInput(expect)}; only 100-continue is supported`);
    }
    if (coding !== undefined && coding.toLowerCase() !== 'chunked') {
      throw problem('not-supported', `Transfer-Encoding is ${quoteInput(coding)}; only chunked is supported`);
    }
  }

  async body(bytesMax: number): Promise<Buffer | null> {
    const { expect, 'content-length': length, 'transfer-encoding': coding } = this.headers;
    const declaredBytes = Number(length ?? 0);
    if (declaredBytes > bytesMax) return null;
    // Send 100 Continue only now, so that a client does not upload a body that its headers already rule out.
    if (expect !== undefined && this.#message.httpVersion !== '1.0') this.#response.writeContinue();
    // Yield even without a body: the parser then finishes the received bytes, and cancels a malformed request.
    const body = await (declaredBytes === 0 && coding === undefined ? NO_BODY : this.#readBody(bytesMax));
    if (body === null) return null;
    if (this.#endReason !== null) throw this.#endReason;
    this.#hasHandlerStarted = true;
    return body;
  }

  async #readBody(bytesMax: number): Promise<Buffer | null> {
    let size = 0;
    const checkChunk = (partBytes: number): Error | null => {
      size += partBytes;
      this.#budget.bodiesBytes += partBytes;
      const isOverLimit = size > bytesMax || this.#budget.bodiesBytes > BODIES_BYTES_MAX;
      return isOverLimit ? problem('too-busy', 'Too many large requests are in flight') : null;
    };
    try {
      return await readBody(this.#message, checkChunk, badRequest);
    } catch (error) {
      if (size > bytesMax) return null;
      throw error;
    } finally {
      this.#budget.bodiesBytes -= size;
    }
  }
}
