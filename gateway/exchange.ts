/**
 * One HTTP request and its response.
 *
 * Invariants:
 * - A handler runs only after the whole request has arrived, and never after the request was refused as malformed.
 * - A client can always detect a truncated download, even over HTTP/1.0.
 */

import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Clock } from 'bramble';
import { readBody, sendReply } from '../http/messages.ts';
import type { Download, Headers, Reply, Request, Stream } from './messages.ts';
import { badRequest, Problem, problem } from './problem.ts';
import { ClientDisconnected, type SlowReaders, StreamWriter } from './stream-writer.ts';
import { quoteInput } from './validation.ts';

/** The limit on the total size of all request bodies in flight. A request that exceeds it gets 503. */
const BODIES_BYTES_MAX = 64 * 1_048_576;
const REPLY_MS_MAX = 60_000;
/** A download is written in chunks of at least this size. A smaller download is sent as a single reply. */
const CHUNK_BYTES = 65_536;
/**
 * When to probe a half-closed connection. If the client is gone, the first write causes a TCP reset and the second one
 * fails.
 */
const PROBE_DELAYS_MS = [0, 200];
const DISCONNECTED = new ClientDisconnected();

/** Disables MIME sniffing and caching. */
const COMMON_HEADERS = { 'x-content-type-options': 'nosniff', 'cache-control': 'no-store' };

/** State shared by all exchanges of one server. */
export interface SharedState {
  readonly clock: Clock;
  readonly slowReaders: SlowReaders;
  /** The bytes of all request bodies that are being read. */
  bodiesBytes: number;
}

export class Exchange {
  readonly #request: IncomingMessage;
  readonly #response: ServerResponse;
  readonly #shared: SharedState;
  readonly #headers: Headers;
  readonly #closed = new AbortController();
  readonly #halfClosed = new AbortController();
  #hasHandlerStarted = false;

  /** `headers` are added to every response. */
  constructor(request: IncomingMessage, response: ServerResponse, shared: SharedState, headers: Headers) {
    this.#request = request;
    this.#response = response;
    this.#shared = shared;
    this.#headers = headers;
    const { socket } = request;
    const onEnd = (): void => this.#halfClosed.abort(DISCONNECTED);
    if (socket.readableEnded) onEnd();
    socket.once('end', onEnd);
    response.on('close', () => {
      socket.off('end', onEnd);
      const { code = '' } = (socket.errored ?? {}) as NodeJS.ErrnoException;
      this.#closed.abort(/TIMEDOUT|UNREACH/.test(code) ? new ClientDisconnected(true) : DISCONNECTED);
    });
  }

  get isClosed(): boolean {
    return this.#response.destroyed;
  }

  /**
   * Aborts the request because invalid HTTP follows it, such as a body longer than its Content-Length. Returns false if
   * the handler has already started or responded.
   */
  abortAsMalformed(reason: Problem): boolean {
    if (!this.#hasHandlerStarted && !this.#response.headersSent) {
      this.#closed.abort(reason);
      return true;
    }
    const { socket } = this.#request;
    this.#response.shouldKeepAlive = false;
    this.#response.on('close', () => socket.destroySoon());
    return false;
  }

  /** Throws a Problem if the request line or the headers violate HTTP. */
  request(): Request {
    const { method = 'GET', headers, headersDistinct, url = '/', socket } = this.#request;
    checkHead(this.#request);
    // RFC 9112, section 3.2.2: a target may name the host as well, and then overrides the header.
    const absolute = /^https?:\/\/([^/?#]*)(.*)$/i.exec(url);
    const [path, ...query] = (absolute?.[2] ?? url).split('?');
    return {
      method,
      path: path || '/',
      query: query.join('?'),
      headers,
      repeatedHeaders: Object.keys(headersDistinct).filter((name) => headersDistinct[name]?.length !== 1),
      host: absolute?.[1] ?? headers.host ?? null,
      peer: socket.remoteAddress ?? '',
      signal: this.#closed.signal,
      halfClosed: this.#halfClosed.signal,
      cancel: (reason) => this.#closed.abort(reason),
      body: (bytesMax) => this.#readBody(bytesMax),
    };
  }

  async #readBody(bytesMax: number): Promise<Buffer | null> {
    const { headers, httpVersion } = this.#request;
    if (Number(headers['content-length'] ?? 0) > bytesMax) return null;
    // Send 100 Continue only now, so that a client does not upload a body that its headers already rule out.
    if (headers.expect !== undefined && httpVersion !== '1.0') this.#response.writeContinue();
    let size = 0;
    const checkChunk = (partBytes: number): Error | null => {
      size += partBytes;
      this.#shared.bodiesBytes += partBytes;
      const isOverLimit = size > bytesMax || this.#shared.bodiesBytes > BODIES_BYTES_MAX;
      return isOverLimit ? problem('too-busy', 'Too many large requests are in flight') : null;
    };
    try {
      const body = await readBody(this.#request, checkChunk, badRequest);
      this.#closed.signal.throwIfAborted();
      this.#hasHandlerStarted = true;
      return body;
    } catch (error) {
      if (size > bytesMax) return null;
      throw error;
    } finally {
      this.#shared.bodiesBytes -= size;
    }
  }

  #withCommonHeaders(headers: Headers = {}): Headers {
    const vary = [this.#headers.vary ?? [], headers.vary ?? []].flat().join(', ');
    return { ...COMMON_HEADERS, ...this.#headers, ...headers, ...(vary && { vary }) };
  }

  reply(reply: Reply): void {
    const headers = this.#withCommonHeaders(reply.headers);
    sendReply(this.#response, { ...reply, headers }, this.#shared.clock, REPLY_MS_MAX);
  }

  /**
   * Reads the first chunk of a download, so that an early error still gets its status code. HTTP/1.0 has no chunked
   * encoding, so a truncated body would look complete; there, the download is read twice to send a Content-Length.
   */
  async prepare(download: Download): Promise<Reply | Stream> {
    const { headers } = download;
    let chunks = coalesceChunks(download.chunks());
    const first = (await chunks.next()).value ?? Buffer.alloc(0);
    if (first.length < CHUNK_BYTES) return { status: 200, headers, body: first };
    const streamWith = (extraHeaders: Headers, start: readonly Uint8Array[]): Stream => ({
      headers: { ...headers, ...extraHeaders },
      filler: '',
      async stream(writer) {
        for (const chunk of start) await writer.write(chunk);
        for await (const chunk of chunks) await writer.write(chunk);
      },
    });
    if (this.#request.httpVersion !== '1.0') return streamWith({}, [first]);
    let length = first.length;
    for await (const chunk of chunks) length += chunk.length;
    chunks = coalesceChunks(download.chunks());
    return streamWith({ 'content-length': String(length) }, []);
  }

  /** Rejects if the stream fails while the client is still connected. */
  async stream(stream: Stream, onHolding: () => void): Promise<void> {
    const response = this.#response;
    // Disable nginx's response buffering.
    response.writeHead(200, this.#withCommonHeaders({ 'x-accel-buffering': 'no', ...stream.headers }));
    if (this.#request.method === 'HEAD') return void response.end();
    response.flushHeaders();
    const writer = new StreamWriter(response, this.#shared.clock, this.#shared.slowReaders, onHolding);
    whenAborted(this.#closed.signal, () => writer.end(this.#closed.signal.reason));
    whenAborted(this.#halfClosed.signal, () => this.#afterHalfClose(stream, writer));
    try {
      await stream.stream(writer);
      response.end();
    } catch (error) {
      const wasConnected = !writer.signal.aborted;
      writer.destroy();
      if (wasConnected) throw error;
    } finally {
      // A cancelled stream does not wait for a client that has stopped reading.
      if (writer.signal.reason instanceof Problem)
        this.#shared.clock.after(1_000, () => this.#destroyIfUnfinished());
    }
  }

  #destroyIfUnfinished(): void {
    if (!this.#response.writableFinished) this.#response.destroy();
  }

  #afterHalfClose({ filler }: Stream, writer: StreamWriter): void {
    const { clock } = this.#shared;
    if (filler === undefined) writer.end();
    else if (filler !== '')
      for (const ms of PROBE_DELAYS_MS) clock.after(ms, () => writer.pushIfDrained(filler));
  }
}

function whenAborted(signal: AbortSignal, run: () => void): void {
  if (signal.aborted) run();
  else signal.addEventListener('abort', run, { once: true });
}

function checkHead({ headers, httpVersion, url = '' }: IncomingMessage): void {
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

/** Every chunk but the last has at least CHUNK_BYTES. */
async function* coalesceChunks(
  chunks: ReturnType<Download['chunks']>,
): AsyncGenerator<Uint8Array, undefined> {
  let parts: Uint8Array[] = [];
  let bytes = 0;
  for await (const part of chunks) {
    parts.push(part);
    bytes += part.length;
    if (bytes < CHUNK_BYTES) continue;
    yield Buffer.concat(parts);
    parts = [];
    bytes = 0;
  }
  if (bytes > 0) yield Buffer.concat(parts);
}
