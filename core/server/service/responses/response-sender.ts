/**
 * Sends responses, and tracks the large ones that need several fragments.
 *
 * On a slow link, a large response can take longer than the client's retry interval. A second response would displace
 * the first, and neither would arrive. So while a response is in flight, the server only acknowledges retries.
 *
 * Invariant: a response is tracked until the endpoint has delivered or abandoned it.
 */

import { discard } from '../../../base/bytes.ts';
import { CODES, type Code, type Reason } from '../../../base/codes.ts';
import type { DamagedRecordsError } from '../../../base/errors.ts';
import { DATAGRAM_BYTES_ACCEPTED, DATAGRAM_BYTES_MAX } from '../../../base/limits.ts';
import type { Endpoint, Remote } from '../../../transport/interface.ts';
import { encodeResponse, requestHead, responseHead } from '../../../wire/client-codec.ts';
import type { ResponseBody } from '../../../wire/client-messages.ts';
import type { Counters } from '../../counters.ts';

/** The client's address, its request number, and the attempt that the response refers to. */
export interface Caller {
  readonly remote: Remote;
  readonly request: number;
  readonly attempt: number;
}

/** A refusal that names no leader. */
export const refusal = (code: Code, reason: Reason): ResponseBody => ({
  type: 'refused',
  code,
  reason,
  leader: '',
});

/** The client retries while the storage repairs the records. */
export function damageRefusal({ from, to, isLost }: DamagedRecordsError): ResponseBody {
  if (!isLost) return refusal(CODES.unavailable, 'damaged');
  return { type: 'refused', code: CODES.trimmed, reason: 'records-lost', leader: '', lost: { from, to } };
}

export class ResponseSender {
  readonly #endpoint: Endpoint;
  readonly #counters: Counters;
  /** Responses in flight, keyed by the client's boot id and request number. */
  readonly #inFlight = new Set<string>();

  constructor(endpoint: Endpoint, counters: Counters) {
    this.#endpoint = endpoint;
    this.#counters = counters;
  }

  reply(to: Remote, message: Uint8Array): void {
    const head = message.length > DATAGRAM_BYTES_MAX ? responseHead(message) : null;
    const key = head === null ? null : `${to.boot} ${head.request}`;
    if (key !== null) this.#inFlight.add(key);
    const settle = (isDelivered: boolean): void => {
      if (key !== null) this.#inFlight.delete(key);
      // A message of this size is fragmented on every path. Once it is delivered, its buffer is never read again.
      if (isDelivered && message.length > DATAGRAM_BYTES_ACCEPTED) discard(message);
    };
    if (this.#endpoint.reply(to, message, settle)) return;
    settle(false);
    this.#counters.add('dropped.reply');
  }

  /** If the message is a retry whose response is in flight, acknowledges it and returns true. */
  acknowledgeIfInFlight(from: Remote, message: Uint8Array): boolean {
    const head = this.#inFlight.size === 0 ? null : requestHead(message);
    if (head === null || !this.#inFlight.has(`${from.boot} ${head.request}`)) return false;
    this.#endpoint.reply(from, encodeResponse({ ...head, body: { type: 'ack' } }));
    return true;
  }
}
