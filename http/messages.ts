/** Reads request bodies and writes responses, within limits on size and time. */

import type { IncomingMessage, OutgoingHttpHeaders, ServerResponse } from 'node:http';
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
  const head: OutgoingHttpHeaders = Object.assign({ 'x-content-type-options': 'nosniff' }, headers);
  if (!isEmpty) head['content-length'] = String(Buffer.byteLength(body));
  // If a body was refused before its end, the remainder would be parsed as the next request.
  if (!complete) head.connection = 'close';
  response.writeHead(status, head);
  response.end(method === 'HEAD' || isEmpty ? undefined : body);
  // The kernel usually takes the whole response at once.
  if (response.writableFinished) return;
  const timer = clock.after(timeoutMs, () => response.destroy());
  response.on('close', () => timer.cancel());
}

/**
 * Reads a request's body. `checkChunk` is called with the size of each chunk before it is buffered, and returns an error
 * if a limit is exceeded. `truncationError` creates the error for an incomplete body.
 */
export function readBody(
  request: IncomingMessage,
  checkChunk: (partBytes: number) => Error | null,
  truncationError: (why: string) => Error,
): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    // One buffer that doubles, because a list of chunks of one byte would take a hundred times the body's size.
    let body: Buffer = Buffer.alloc(0);
    let size = 0;
    const onData = (part: Buffer): void => {
      const refusal = checkChunk(part.length);
      if (refusal !== null) {
        request.off('data', onData).pause();
        body = Buffer.alloc(0);
        return reject(refusal);
      }
      if (size + part.length > body.length)
        body = Buffer.concat([body], Math.max(2 * size, size + part.length));
      size += part.copy(body, size);
    };
    const onClose = (): void => {
      if (request.readableEnded) return;
      reject(truncationError(`The body is incomplete: ${request.errored?.message ?? 'aborted'}`));
    };
    if (request.destroyed) return onClose();
    request.on('data', onData).on('close', onClose);
    request.on('end', () => {
      resolve(body.subarray(0, size));
      body = Buffer.alloc(0);
    });
  });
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
