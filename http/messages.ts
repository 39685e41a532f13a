/** Reads request bodies and writes responses, within limits on size and time. */

import type { IncomingMessage, ServerResponse } from 'node:http';
import { TLSSocket } from 'node:tls';
import type { Clock } from 'bramble';

export type Headers = Readonly<Record<string, string | string[]>>;

/** A complete response. */
export interface Reply {
  readonly status: number;
  readonly headers?: Headers;
  readonly body?: string | Uint8Array;
}

/** Sends a response, and closes the connection if the client has not read it within `timeoutMs`. */
export function sendReply(response: ServerResponse, reply: Reply, clock: Clock, timeoutMs: number): void {
  if (response.destroyed) return;
  const { status, headers, body = '' } = reply;
  const { complete, method } = response.req;
  const isEmpty = status === 204 || status === 304;
  const length = isEmpty ? {} : { 'content-length': String(Buffer.byteLength(body)) };
  // If a body was refused before its end, the remainder would be parsed as the next request.
  const close = complete ? {} : { connection: 'close' };
  response.writeHead(status, { 'x-content-type-options': 'nosniff', ...headers, ...length, ...close });
  const timer = clock.after(timeoutMs, () => response.destroy());
  response.on('close', () => timer.cancel());
  response.end(method === 'HEAD' || isEmpty ? undefined : body);
}

/**
 * Reads a request's body. `refuse` is called with the size of each chunk before it is buffered, and returns an error if
 * a limit is exceeded. `truncated` creates the error for an incomplete body.
 */
export async function readBody(
  request: IncomingMessage,
  checkChunk: (partBytes: number) => Error | null,
  truncationError: (why: string) => Error,
): Promise<Buffer> {
  const parts: Buffer[] = [];
  let refusal: Error | null = null;
  try {
    for await (const part of request.iterator({ destroyOnReturn: false })) {
      refusal = checkChunk((part as Buffer).length);
      if (refusal !== null) break;
      parts.push(part as Buffer);
    }
  } catch (error) {
    throw truncationError(`The body is incomplete: ${(error as Error).message}`);
  }
  if (refusal !== null) throw refusal;
  return Buffer.concat(parts);
}

/**
 * Aborts a response so that the client sees an error. Over HTTP/1.0, an orderly close would look like the end of a body
 * of unknown length, so the connection is reset. Over TLS, the missing closure alert signals the error.
 */
export function abortResponse(response: ServerResponse): void {
  const { socket, req: request } = response;
  const canReset = socket?.writable && !(socket instanceof TLSSocket) && !response.writableEnded;
  if (canReset && request.httpVersion === '1.0') socket.resetAndDestroy();
  response.destroy();
}
