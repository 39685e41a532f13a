/**
 * One HTTP request and its response.
 *
 * Invariant: a client can always detect a truncated download, even over HTTP/1.0.
 */

import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Clock } from 'bramble';
import { sendReply } from '../../http/messages.ts';
import type { Download, Headers, Reply, Stream } from './messages.ts';
import { Problem } from './problem.ts';
import { type BodyBudget, IncomingRequest } from './request.ts';
import { type SlowReaders, StreamWriter } from './stream-writer.ts';

const REPLY_MS_MAX = 60_000;
/** A download is written in chunks of at least this size. A smaller download is sent as a single reply. */
const CHUNK_BYTES = 65_536;
/**
 * When to probe a half-closed connection. If the client is gone, the first write causes a TCP reset and the second one
 * fails.
 */
const PROBE_DELAYS_MS = [0, 200];

/** State shared by all exchanges of one server. */
export interface SharedState extends BodyBudget {
  readonly clock: Clock;
  readonly slowReaders: SlowReaders;
}

export class Exchange {
  readonly request: IncomingRequest;
  readonly #message: IncomingMessage;
  readonly #response: ServerResponse;
  readonly #shared: SharedState;
  readonly #headers: Headers;

  /** `headers` are added to every response. */
  constructor(message: IncomingMessage, response: ServerResponse, shared: SharedState, headers: Headers) {
    this.request = new IncomingRequest(message, response, shared);
    this.#message = message;
    this.#response = response;
    this.#shared = shared;
    this.#headers = headers;
  }

  get isClosed(): boolean {
    return this.#response.destroyed;
  }

  /**
   * Aborts the request because invalid HTTP follows it, such as a body longer than its Content-Length. Returns false if
   * the handler has already started or responded.
   */
  abortAsMalformed(reason: Problem): boolean {
    if (!this.request.hasHandlerStarted && !this.#response.headersSent) {
      this.request.cancel(reason);
      return true;
    }
    const { socket } = this.#message;
    this.#response.shouldKeepAlive = false;
    this.#response.on('close', () => socket.destroySoon());
    return false;
  }

  /** The common headers disable MIME sniffing and caching. */
  #withCommonHeaders(headers: Headers | undefined): Headers {
    const all: Record<string, Headers[string]> = {
      'x-content-type-options': 'nosniff',
      'cache-control': 'no-store',
    };
    Object.assign(all, this.#headers, headers);
    if (this.#headers.vary && headers?.vary) all.vary = [this.#headers.vary, headers.vary].flat().join(', ');
    return all;
  }

  reply({ status, headers, body = '' }: Reply): void {
    const reply = { status, headers: this.#withCommonHeaders(headers), body };
    sendReply(this.#response, reply, this.#shared.clock, REPLY_MS_MAX);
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
    if (this.#message.httpVersion !== '1.0') return streamWith({}, [first]);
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
    if (this.request.method === 'HEAD') return void response.end();
    response.flushHeaders();
    const writer = new StreamWriter(response, this.#shared.clock, this.#shared.slowReaders, onHolding);
    this.request.onEnd((reason) => writer.end(reason));
    whenAborted(this.request.halfClosed, () => this.#afterHalfClose(stream, writer));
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
