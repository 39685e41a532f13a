/**
 * The gateway's HTTP server: limits the resources of each connection, and converts errors to problem responses.
 *
 * Invariants:
 * - At most CONNECTIONS_MAX connections are open, including TLS handshakes (connections.ts chooses which to evict).
 * - A client that sends or reads slowly delays only itself.
 */

import { type IncomingMessage, type ServerResponse, STATUS_CODES } from 'node:http';
import type { Server as SecureServer } from 'node:https';
import type { Socket } from 'node:net';
import type { Clock, Logger } from 'bramble';
import type { State } from '../http/connections.ts';
import { type Certificate, HEADER_BYTES_MAX, HttpServer } from '../http/server.ts';
import { Exchange, type SharedState } from './http/exchange.ts';
import { jsonText, type Reply, type Stream } from './http/messages.ts';
import type { GatewayMetrics } from './http/metrics.ts';
import { badRequest, type Problem, problem, problemOf } from './http/problem.ts';
import { SlowReaders } from './http/stream-writer.ts';
import type { Dispatcher } from './routing/dispatch.ts';

/** The maximum number of open connections, including TLS handshakes. */
export const CONNECTIONS_MAX = 2_048;
/** The maximum number of pipelined requests on one connection. A connection that exceeds it is closed. */
const PIPELINED_MAX = 32;
/** The timeout of the TLS handshake, and of receiving a request's headers. */
const HEADERS_MS_MAX = 10_000;
/** The timeout of receiving a whole request. It allows a small board to upload a 1 MiB record over slow Wi-Fi. */
const REQUEST_MS_MAX = 60_000;
const KEEP_ALIVE_MS = 30_000;
/** After this idle time, TCP keepalive probes whether the client is still there. */
const TCP_KEEP_ALIVE_MS = 10_000;
/** How long a client has to read the error response to a malformed request. */
const LINGER_MS = 2_000;

const COUNTER_NAMES = [
  'requests.ok',
  'requests.refused',
  'requests.unknown',
  'streams',
  'connections_refused',
];

export interface ServerOptions {
  readonly dispatcher: Pick<Dispatcher, 'run' | 'headersFor'>;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly metrics: GatewayMetrics;
  /** Null for plain HTTP. */
  readonly certificate: Certificate | null;
}

export class GatewayServer extends HttpServer {
  readonly #options: ServerOptions;
  readonly #shared: SharedState;
  /** The current exchange of each connection. */
  readonly #exchanges = new WeakMap<Socket, Exchange>();

  constructor(options: ServerOptions) {
    const { certificate, metrics, clock } = options;
    super({
      node: {
        headersTimeout: HEADERS_MS_MAX,
        requestTimeout: REQUEST_MS_MAX,
        keepAliveTimeout: KEEP_ALIVE_MS,
        keepAlive: true,
        keepAliveInitialDelay: TCP_KEEP_ALIVE_MS,
        noDelay: true,
        requireHostHeader: false,
      },
      certificate,
      connectionsMax: CONNECTIONS_MAX,
      pipelinedMax: PIPELINED_MAX,
      onEvicted: () => metrics.count('connections_refused'),
    });
    this.#options = options;
    this.#shared = { clock, slowReaders: new SlowReaders(), bodiesBytes: 0 };
    const { server } = this;
    // A client that half-closes after its request still gets the response (RFC 9112, section 9.6). With TLS, this starts
    // only after the handshake, because until then nothing would close the other half.
    Object.assign(server, { httpAllowHalfOpen: true });
    server.on('secureConnection', (socket: Socket) => Object.assign(socket, { allowHalfOpen: true }));
    // exchange.ts handles Expect. Node would send 100 Continue for every body, and refuse other values without details.
    for (const event of ['checkContinue', 'checkExpectation']) {
      server.on(event, (request, response) => server.emit('request', request, response));
    }
    // Initialize the counters, so that Prometheus sees their first increment.
    for (const name of COUNTER_NAMES) metrics.add(name, 0);
    metrics.registerGauge('connections', () => this.connectionCount);
    metrics.registerGauge('readers_cut', () => this.#shared.slowReaders.disconnectedCount);
  }

  /** Replaces the certificate for new connections. Open connections are not affected. */
  replaceCertificate(certificate: Certificate): void {
    (this.server as SecureServer).setSecureContext(certificate);
  }

  protected async serve(
    request: IncomingMessage,
    response: ServerResponse,
    setState: (state: State) => void,
  ): Promise<void> {
    const { dispatcher, metrics, logger } = this.#options;
    const { socket } = request;
    const exchange = new Exchange(request, response, this.#shared, dispatcher.headersFor(request.headers));
    this.#exchanges.set(socket, exchange);
    response.on('close', () => this.#exchanges.delete(socket));
    const outcome = await this.#outcomeOf(exchange);
    if (!('stream' in outcome)) {
      setState('answering');
      return exchange.reply(outcome);
    }
    metrics.add('streams', 1);
    try {
      await exchange.stream(outcome, () => setState('holding'));
    } catch (error) {
      logger.log('warn', `A stream ended early: ${(error as Error).message}`);
    } finally {
      metrics.add('streams', -1);
    }
  }

  async #outcomeOf(exchange: Exchange): Promise<Reply | Stream> {
    const { dispatcher, metrics, logger } = this.#options;
    try {
      exchange.request.checkHead();
      const outcome = await dispatcher.run(exchange.request);
      const prepared = 'chunks' in outcome ? await exchange.prepare(outcome) : outcome;
      metrics.count('requests.ok');
      return prepared;
    } catch (error) {
      const { body, headers } = problemOf(error);
      if (!exchange.isClosed) {
        metrics.count(body.mayHaveHappened ? 'requests.unknown' : 'requests.refused');
        if (body.reason === 'internal') logger.log('error', `A request failed: ${(error as Error).stack}`);
      }
      const type = { 'content-type': 'application/problem+json' };
      return { status: body.status, headers: { ...type, ...headers }, body: `${jsonText(body)}\n` };
    }
  }

  protected onClientError(error: NodeJS.ErrnoException, socket: Socket): void {
    // The parser reports an error for each further chunk of a request that it has rejected.
    if (socket.writableEnded) return;
    const isTimeout = error.code === 'ERR_HTTP_REQUEST_TIMEOUT';
    const isHttpError = isTimeout || error.code?.startsWith('HPE_') === true;
    // A client that opened its connection in advance would mistake an error for the response to its first request.
    if (!isHttpError || !socket.writable || (isTimeout && socket.bytesRead === 0))
      return void socket.destroy();
    const refusal = problemOfClientError(error);
    if (this.#exchanges.get(socket)?.abortAsMalformed(refusal) === false) return;
    const { body } = refusal;
    endWithProblem(socket, body.status, `${jsonText(body)}\n`);
    const linger = this.#options.clock.after(LINGER_MS, () => socket.destroy());
    socket.on('close', () => linger.cancel());
  }
}

/** Responds on a connection whose request could not be parsed, and closes its sending half. */
function endWithProblem(socket: Socket, status: number, body: string): void {
  const head = [
    `HTTP/1.1 ${status} ${STATUS_CODES[status]}`,
    `date: ${new Date().toUTCString()}`,
    'content-type: application/problem+json',
    `content-length: ${Buffer.byteLength(body)}`,
    'connection: close',
  ];
  socket.end(`${head.join('\r\n')}\r\n\r\n${body}`);
}

function problemOfClientError({ code, message }: NodeJS.ErrnoException): Problem {
  if (code === 'ERR_HTTP_REQUEST_TIMEOUT') return problem('too-slow', 'The request did not arrive in time');
  if (code === 'HPE_HEADER_OVERFLOW') {
    return problem('head-too-large', `The head of the request has more than ${HEADER_BYTES_MAX} bytes`);
  }
  const advice = 'Content-Length must count the bytes of the body, and the URL must be percent-encoded';
  return badRequest(`This is not a valid HTTP request (${message}). ${advice}`);
}
