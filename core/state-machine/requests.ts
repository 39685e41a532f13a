/**
 * The interface of a session's request deduplication, which executes each request at most once. A session uses a slot
 * table (request-table.ts), or a sliding window (request-window.ts) if it was opened below cluster version 3.
 */

import type { OperationResult, RequestNumber, RequestState } from './commands.ts';

export interface StoredRequest {
  readonly slot?: number;
  readonly sequence: number;
  /** Null if the request is pending. Only a waiting acquire can be. */
  readonly answer: OperationResult | null;
}

export interface RequestDeduplicator {
  state(request: RequestNumber): RequestState;
  /** Records a new request as pending, and discards the results that the client has acknowledged. */
  begin(request: RequestNumber): void;
  /** Caches the result of a pending request. */
  settle(sequence: number, answer: OperationResult): void;
  /** A table is sorted by slot, and has no `answeredBelow`. A window is sorted by sequence number. */
  image(): { readonly answeredBelow: number | null; readonly requests: readonly StoredRequest[] };
}
