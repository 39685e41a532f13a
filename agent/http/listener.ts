/**
 * What the HTTP servers of the agent and of the gateway have in common: they listen, limit their connections, serve one
 * request at a time on each, and read bodies.
 */

import { type IncomingMessage, type Server, type ServerResponse, STATUS_CODES } from 'node:http';
import type { Server as SecureServer } from 'node:https';
import type { AddressInfo, Socket } from 'node:net';
import { TLSSocket } from 'node:tls';
import { Connections, type State } from './connections.ts';

export interface ListenerOptions {
  /** By default as many as connections.ts has. */
  readonly connectionsMax?: number;
  /** How many requests may wait on a connection behind the one that is served; by default none. */
  readonly pipelinedMax?: number;
  /** Responds to a request. Calls `turn` when the response is ready, or with another state of the connection. */
  readonly serve: (
    request: IncomingMessage,
    response: ServerResponse,
    turn: (state?: State) => void,
  ) => Promise<void>;
  /** Called when a connection is closed for want of room. */
  readonly onRefused?: () => void;
}

/** The requests of one connection that have no response yet. */
interface Pipeline {
  count: number;
  /** Resolves when the newest of them has its response. */
  last: Promise<void>;
  /** The one that is being served. */
  current: ServerResponse | null;
}

const endpointsOf = ({ localAddress, remoteAddress, remotePort }: Socket): string =>
  `${localAddress} ${remoteAddress} ${remotePort}`;

export class Listener {
  readonly #server: Server | SecureServer;
  readonly #options: ListenerOptions;
  /** TCP sockets, so that a connection counts before its TLS handshake too. */
  readonly #connections: Connections<Socket>;
  /** By their endpoints, which a TLS socket shares with its TCP socket. */
  readonly #sockets = new Map<string, Socket>();
  readonly #pipelines = new WeakMap<Socket, Pipeline>();

  constructor(server: Server | SecureServer, options: ListenerOptions) {
    this.#server = server;
    this.#options = options;
    this.#connections = new Connections(options.connectionsMax);
    server.on('connection', (socket: Socket) => this.#connected(socket));
    server.on('request', (request, response) => void this.#serve(request, response));
  }

  /** How many connections there are. */
  get size(): number {
    return this.#connections.size;
  }

  /** Resolves to the address on which the server listens. */
  async listen(host: string, port: number): Promise<AddressInfo> {
    await new Promise<void>((resolve, reject) => {
      this.#server.once('error', reject);
      this.#server.listen({ host, port, backlog: 1_024 }, () => {
        this.#server.off('error', reject);
        resolve();
      });
    });
    return this.#server.address() as AddressInfo;
  }

  async close(): Promise<void> {
    const closed = new Promise<void>((resolve) => this.#server.close(() => resolve()));
    for (const socket of this.#sockets.values()) this.#drop(socket);
    await closed;
  }

  #connected(socket: Socket): void {
    socket.on('error', () => {});
    const victim = this.#connections.add(socket, socket.remoteAddress ?? '');
    const endpoints = endpointsOf(socket);
    this.#sockets.set(endpoints, socket);
    socket.on('close', () => {
      this.#connections.remove(socket);
      if (this.#sockets.get(endpoints) === socket) this.#sockets.delete(endpoints);
    });
    if (victim === null) return;
    // Its `close` comes later, and the next connection must not choose it again.
    this.#connections.remove(victim);
    this.#options.onRefused?.();
    this.#drop(victim);
  }

  #drop(socket: Socket): void {
    const response = this.#pipelines.get(socket)?.current;
    if (response) breakOff(response);
    socket.destroy();
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const socket = this.#sockets.get(endpointsOf(request.socket));
    if (socket === undefined) return void request.socket.destroy();
    const pipeline = this.#pipelines.get(socket) ?? { count: 0, last: Promise.resolve(), current: null };
    this.#pipelines.set(socket, pipeline);
    // Each request that waits takes memory.
    if (pipeline.count > (this.#options.pipelinedMax ?? 0)) return void socket.destroy();
    const before = pipeline.count++ === 0 ? null : pipeline.last;
    pipeline.last = new Promise((resolve) => {
      response.on('close', () => {
        pipeline.count -= 1;
        pipeline.current = null;
        this.#connections.turn(socket, 'idle');
        resolve();
      });
    });
    response.on('error', () => {});
    // RFC 9112, section 9.3.2: pipelined writes run in their order.
    if (before !== null) await before;
    if (!request.socket.writable) return;
    pipeline.current = response;
    this.#connections.turn(socket, 'working');
    await this.#options.serve(request, response, (state = 'answering') =>
      this.#connections.turn(socket, state),
    );
  }
}

/**
 * Reads a request's body. `refuse` gets the size of each part before it is kept, and returns an error if the body is too
 * much. `broken` makes the error for a body that did not come whole.
 */
export async function readBody(
  request: IncomingMessage,
  refuse: (partBytes: number) => Error | null,
  broken: (why: string) => Error,
): Promise<Buffer> {
  const parts: Buffer[] = [];
  let refusal: Error | null = null;
  try {
    for await (const part of request.iterator({ destroyOnReturn: false })) {
      refusal = refuse((part as Buffer).length);
      if (refusal !== null) break;
      parts.push(part as Buffer);
    }
  } catch (error) {
    throw broken(`The body did not come whole: ${(error as Error).message}`);
  }
  if (refusal !== null) throw refusal;
  return Buffer.concat(parts);
}

/** Responds on a connection whose request could not be parsed, and closes its sending half. */
export function endWithProblem(socket: Socket, status: number, body: string): void {
  const head = [
    `HTTP/1.1 ${status} ${STATUS_CODES[status]}`,
    `date: ${new Date().toUTCString()}`,
    'content-type: application/problem+json',
    `content-length: ${Buffer.byteLength(body)}`,
    'connection: close',
  ];
  socket.end(`${head.join('\r\n')}\r\n\r\n${body}`);
}

/**
 * Ends a response so that its client sees an error. Over HTTP/1.0 an orderly close would look like the end of a body of
 * unknown length, so the connection is reset. Over TLS the missing closure alert shows it.
 */
export function breakOff(response: ServerResponse): void {
  const { socket, req: request } = response;
  const canReset = socket?.writable && !(socket instanceof TLSSocket) && !response.writableEnded;
  if (canReset && request.httpVersion === '1.0') socket.resetAndDestroy();
  response.destroy();
}
