/**
 * The agent's HTTP server: parses requests for the routes, and converts errors to JSON responses.
 *
 * Invariants: requests and responses are bounded in size and time by the limits here. A connection has one request in
 * flight. A new client is served even at the connection limit (http/connections.ts). A failed request gets an error
 * response and never stops the agent.
 */

import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { Logger } from 'bramble';
import { nodeClock } from '../../core/node/clock.ts';
import type { State } from '../../http/connections.ts';
import { readBody, sendReply } from '../../http/messages.ts';
import { HttpServer } from '../../http/server.ts';
import { ApiProblem, badRequest } from './problem.ts';

const BODY_BYTES_MAX = 65_536;
const REQUEST_TIMEOUT_MS = 10_000;
/** How long a client has to read a response. The console's 100 kB page takes seconds on a slow connection. */
const RESPONSE_TIMEOUT_MS = 20_000;
const KEEP_ALIVE_MS = 15_000;

export interface Request {
  readonly method: string;
  /** Path and query as the client sent them. */
  readonly target: string;
  /** The host by which the client reached this agent, or null if the request names none. */
  readonly host: string | null;
  /** The decoded path, without the query. */
  readonly path: string;
  readonly query: URLSearchParams;
  readonly headers: IncomingMessage['headers'];
  /** The sender's address, without its port. */
  readonly remoteAddress: string;
  /** The `host:port` at which this agent received the request. */
  readonly localAddress: string;
  /** The body; throws an ApiProblem if it is too large. */
  bytes(): Promise<Uint8Array>;
  /** The body as JSON; throws an ApiProblem if it is not JSON. */
  json(): Promise<unknown>;
}

export interface HttpResponse {
  readonly status: number;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body: string | Uint8Array;
}

/** A response that the route writes itself, until the client disconnects. */
export interface Stream {
  readonly stream: (response: ServerResponse) => void;
}

export type Route = (request: Request) => Promise<HttpResponse | Stream>;

export function json(status: number, value: unknown): HttpResponse {
  const headers = { 'content-type': 'application/json; charset=utf-8', 'cache-control': 'no-store' };
  return { status, headers, body: `${JSON.stringify(value)}\n` };
}

export class AgentServer extends HttpServer {
  readonly #route: Route;
  readonly #logger: Logger;
  readonly #responseMsMax: number;

  /** A client has `requestMsMax` to send its whole request, and `responseMsMax` to read the response. */
  constructor(
    route: Route,
    logger: Logger,
    { requestMsMax = REQUEST_TIMEOUT_MS, responseMsMax = RESPONSE_TIMEOUT_MS } = {},
  ) {
    super({
      node: { headersTimeout: requestMsMax, requestTimeout: requestMsMax, keepAliveTimeout: KEEP_ALIVE_MS },
    });
    this.#route = route;
    this.#logger = logger;
    this.#responseMsMax = responseMsMax;
  }

  protected async serve(
    request: IncomingMessage,
    response: ServerResponse,
    setState: (state: State) => void,
  ): Promise<void> {
    const result = await this.#dispatch(request);
    if ('stream' in result) return result.stream(response);
    setState('answering');
    sendReply(response, result, nodeClock, this.#responseMsMax);
  }

  protected onClientError({ code }: NodeJS.ErrnoException, socket: Socket): void {
    // Browsers open connections in advance, and would mistake a timeout error for the response to a later request.
    if (code === 'ERR_HTTP_REQUEST_TIMEOUT' || !socket.writable) return void socket.destroy();
    const status = code === 'HPE_HEADER_OVERFLOW' ? '431 Headers Too Large' : '400 Bad Request';
    socket.end(`HTTP/1.1 ${status}\r\nconnection: close\r\n\r\n`);
  }

  async #dispatch(request: IncomingMessage): Promise<HttpResponse | Stream> {
    try {
      const target = request.url ?? '/';
      // Resolved against a base, "//metrics" would be the host "metrics" and its page "/".
      const url = new URL(target.startsWith('/') ? `http://agent${target}` : target, 'http://agent');
      let body: Promise<Buffer> | null = null;
      const bytes = (): Promise<Buffer> => (body ??= readLimited(request));
      return await this.#route({
        method: request.method ?? 'GET',
        target,
        // RFC 9112, section 3.2.2: a host in the request's target overrides the header.
        host: target.startsWith('/') ? (request.headers.host ?? null) : url.host,
        path: decodeURIComponent(url.pathname),
        query: url.searchParams,
        headers: request.headers,
        remoteAddress: request.socket.remoteAddress ?? '',
        localAddress: localAddressOf(request.socket),
        bytes,
        json: async () => parseJson(await bytes()),
      });
    } catch (error) {
      if (error instanceof ApiProblem) {
        const response = json(error.status, error.body);
        return { ...response, headers: { ...response.headers, ...error.headers } };
      }
      if (error instanceof URIError || error instanceof TypeError) {
        return json(400, badRequest(`Cannot read the request: ${error.message}`).body);
      }
      const message = error instanceof Error ? error.message : String(error);
      this.#logger.log('error', `A request failed: ${message}`, { url: request.url?.slice(0, 200) });
      return json(500, { error: { code: 'internal', message } });
    }
  }
}

function localAddressOf({ localAddress = '', localPort }: Socket): string {
  const host = localAddress.replace(/^::ffff:(?=.*\.)/, '');
  return `${host.includes(':') ? `[${host}]` : host}:${localPort}`;
}

async function readLimited(request: IncomingMessage): Promise<Buffer> {
  const tooLarge = new ApiProblem(413, 'too-large', `The body has more than ${BODY_BYTES_MAX} bytes`);
  if (Number(request.headers['content-length'] ?? 0) > BODY_BYTES_MAX) throw tooLarge;
  let size = 0;
  const checkChunk = (partBytes: number): Error | null => {
    size += partBytes;
    return size > BODY_BYTES_MAX ? tooLarge : null;
  };
  return readBody(request, checkChunk, badRequest);
}

function parseJson(bytes: Buffer): unknown {
  try {
    return JSON.parse(bytes.toString('utf8'));
  } catch (error) {
    throw badRequest(`The body is not valid JSON: ${(error as Error).message}`);
  }
}
