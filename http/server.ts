/**
 * The HTTP server that the agent and the gateway extend. It listens, bounds the size and duration of requests and the
 * number of connections, and serves one request at a time on each connection. Subclasses add routing and an error format.
 */

import {
  createServer,
  type IncomingMessage,
  type Server,
  type ServerOptions,
  type ServerResponse,
} from 'node:http';
import { createServer as createSecureServer, type Server as SecureServer } from 'node:https';
import type { AddressInfo, Socket } from 'node:net';
import { Connections, type State } from './connections.ts';
import { abortResponse } from './messages.ts';

export const HEADER_BYTES_MAX = 16_384;

export interface Certificate {
  readonly cert: string;
  readonly key: string;
}

export interface HttpServerOptions {
  /** Node's options, including the timeouts. `headersTimeout` also bounds the TLS handshake. */
  readonly node: ServerOptions;
  /** Without a certificate, the server uses plain HTTP. */
  readonly certificate?: Certificate | null;
  readonly connectionsMax?: number;
  /** How many requests may be queued on a connection behind the current one. Defaults to 0. */
  readonly pipelinedMax?: number;
  /** Called when a connection is evicted at the connection limit. */
  readonly onEvicted?: () => void;
}

/** The requests in flight on one connection. */
interface Pipeline {
  /** The TCP socket. */
  readonly socket: Socket;
  /** The response that is being produced, followed by those of the pipelined requests. */
  readonly responses: ServerResponse[];
  readonly setState: (state: State) => void;
}

const ignore = (): void => {};

const endpointsOf = ({ localAddress, remoteAddress, remotePort }: Socket): string =>
  `${localAddress} ${remoteAddress} ${remotePort}`;

export abstract class HttpServer {
  protected readonly server: Server | SecureServer;
  readonly #options: HttpServerOptions;
  /** TCP sockets, so that a connection counts before its TLS handshake too. */
  readonly #connections: Connections<Socket>;
  /** Keyed by their endpoints, which a TLS socket shares with its TCP socket. */
  readonly #pipelines = new Map<string, Pipeline>();
  /** Keyed by the TCP socket and, from its first request on, by the TLS socket. */
  readonly #pipelinesBySocket = new WeakMap<Socket, Pipeline>();

  constructor(options: HttpServerOptions) {
    const { certificate, connectionsMax } = options;
    const node = { maxHeaderSize: HEADER_BYTES_MAX, connectionsCheckingInterval: 1_000, ...options.node };
    this.server = certificate
      ? createSecureServer({ ...node, ...certificate, handshakeTimeout: node.headersTimeout })
      : createServer(node);
    this.#options = options;
    this.#connections = new Connections(connectionsMax);
    this.server.on('connection', (socket: Socket) => this.#onConnection(socket));
    this.server.on('request', (request, response) => this.#enqueue(request, response));
    this.server.on('clientError', (error, socket) => this.onClientError(error, socket as Socket));
  }

  /** Responds to a request. `setState` updates the connection's eviction priority. */
  protected abstract serve(
    request: IncomingMessage,
    response: ServerResponse,
    setState: (state: State) => void,
  ): Promise<void>;

  /** Handles a request that is malformed or did not arrive in time. */
  protected abstract onClientError(error: NodeJS.ErrnoException, socket: Socket): void;

  get connectionCount(): number {
    return this.#connections.size;
  }

  /** Resolves to the address on which the server listens. */
  async listen(host: string, port: number): Promise<AddressInfo> {
    await new Promise<void>((resolve, reject) => {
      this.server.once('error', reject);
      this.server.listen({ host, port, backlog: 1_024 }, () => {
        this.server.off('error', reject);
        resolve();
      });
    });
    return this.server.address() as AddressInfo;
  }

  async close(): Promise<void> {
    const closed = new Promise<void>((resolve) => this.server.close(() => resolve()));
    for (const { socket } of this.#pipelines.values()) this.#drop(socket);
    await closed;
  }

  #onConnection(socket: Socket): void {
    socket.on('error', ignore);
    const victim = this.#connections.add(socket, socket.remoteAddress ?? '');
    const endpoints = endpointsOf(socket);
    const setState = (state: State): void => this.#connections.setState(socket, state);
    const pipeline: Pipeline = { socket, responses: [], setState };
    this.#pipelines.set(endpoints, pipeline);
    this.#pipelinesBySocket.set(socket, pipeline);
    socket.on('close', () => {
      this.#connections.remove(socket);
      if (this.#pipelines.get(endpoints) === pipeline) this.#pipelines.delete(endpoints);
    });
    if (victim === null) return;
    // Remove the victim now: its `close` event comes later, and until then it could be chosen for eviction again.
    this.#connections.remove(victim);
    this.#options.onEvicted?.();
    this.#drop(victim);
  }

  #drop(socket: Socket): void {
    const response = this.#pipelinesBySocket.get(socket)?.responses[0];
    if (response) abortResponse(response);
    socket.destroy();
  }

  #pipelineOf(socket: Socket): Pipeline | undefined {
    let pipeline = this.#pipelinesBySocket.get(socket);
    if (pipeline !== undefined) return pipeline;
    pipeline = this.#pipelines.get(endpointsOf(socket));
    if (pipeline !== undefined) this.#pipelinesBySocket.set(socket, pipeline);
    return pipeline;
  }

  #enqueue(request: IncomingMessage, response: ServerResponse): void {
    const pipeline = this.#pipelineOf(request.socket);
    if (pipeline === undefined || pipeline.socket.destroyed) return void request.socket.destroy();
    const { socket, responses } = pipeline;
    // Bound the memory of queued requests.
    if (responses.length > (this.#options.pipelinedMax ?? 0)) return void socket.destroy();
    response.on('error', ignore);
    response.on('close', () => {
      responses.shift();
      pipeline.setState('idle');
      // RFC 9112, section 9.3.2: pipelined writes run in order. The other listeners of this response run first.
      if (responses.length > 0) queueMicrotask(() => this.#serveFirst(pipeline));
    });
    if (responses.push(response) === 1) this.#serveFirst(pipeline);
  }

  #serveFirst({ responses: [response], setState }: Pipeline): void {
    if (!response?.req.socket.writable) return;
    setState('working');
    void this.serve(response.req, response, setState);
  }
}
