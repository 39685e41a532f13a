/** Requests and responses as the HTTP server and the handlers pass them to each other. */

import type { IncomingMessage } from 'node:http';
import { escapeControls } from '../core/cli/index.ts';
import type { Outlet } from './outlet.ts';

export type Headers = Readonly<Record<string, string | string[]>>;

export interface Request {
  readonly method: string;
  /** Percent-encoded, without the query. */
  readonly path: string;
  /** Percent-encoded, without the question mark. */
  readonly query: string;
  readonly headers: IncomingMessage['headers'];
  /** The names of the headers that have several lines. */
  readonly repeated: readonly string[];
  /** The name or address by which the client reached this gateway; null: the client did not say. */
  readonly host: string | null;
  /** The address of the client, or of its proxy. */
  readonly peer: string;
  /** Aborts when the connection is closed or the request is cancelled. */
  readonly signal: AbortSignal;
  /** Aborts when the client has closed its sending half. It may be gone, or may still read. */
  readonly halfClosed: AbortSignal;
  /** Ends a wait or a stream with this error. */
  cancel(reason: Error): void;
  /** Resolves to null if the body has more bytes than that. Throws if the request's framing is wrong. */
  body(bytesMax: number): Promise<Buffer | null>;
}

export interface Reply {
  readonly status: number;
  readonly headers?: Headers;
  readonly body?: string | Uint8Array;
}

/** A response of finite length that may be too large to keep in memory. */
export interface Download {
  readonly headers: Headers;
  /** Yields the same bytes at each call. */
  pieces(): AsyncIterable<Uint8Array> | Iterable<Uint8Array>;
}

/** A response that continues for as long as its reader stays. */
export interface Stream {
  readonly headers: Headers;
  /**
   * Bytes that mean nothing to the reader. After a half-close the server writes them to learn whether the client still
   * reads. Without them a half-close ends the stream.
   */
  readonly filler?: string;
  stream(outlet: Outlet): Promise<void>;
}

export type Outcome = Reply | Download | Stream;

/** JSON that is safe to print: control and bidirectional characters in names cannot act on a terminal. */
export const jsonText = (value: unknown): string => escapeControls(JSON.stringify(value));
