/**
 * Long answers, which travel to a client in fragments.
 *
 * Over a slow line such an answer takes longer than some clients wait before they repeat the request. A second answer
 * would take the first one's place on the line, and neither would ever arrive. So while the answer is on its way, the
 * server only acknowledges a repeated request, and the client keeps waiting.
 *
 * Invariant: an answer is remembered until its endpoint has delivered it or given it up.
 */

import { DATAGRAM_BYTES_MAX } from '../../base/limits.ts';
import type { Endpoint, Remote } from '../../transport/interface.ts';
import { encodeResponse } from '../../wire/client-codec.ts';
import { requestHead, responseHead } from '../../wire/message-head.ts';
import type { Counters } from '../counters.ts';

export class LongAnswers {
  readonly #endpoint: Endpoint;
  readonly #counters: Counters;
  /** The answers on their way, each by its client's boot and request number. */
  readonly #underWay = new Set<string>();

  constructor(endpoint: Endpoint, counters: Counters) {
    this.#endpoint = endpoint;
    this.#counters = counters;
  }

  reply(to: Remote, message: Uint8Array): void {
    const head = message.length > DATAGRAM_BYTES_MAX ? responseHead(message) : null;
    const key = head === null ? null : `${to.boot} ${head.request}`;
    if (key !== null) this.#underWay.add(key);
    const over = (): void => void (key === null || this.#underWay.delete(key));
    if (this.#endpoint.reply(to, message, over)) return;
    over();
    this.#counters.add('dropped.reply');
  }

  /** If the message repeats a request whose answer is on its way, acknowledges it and returns true. */
  holdsOff(from: Remote, message: Uint8Array): boolean {
    const head = this.#underWay.size === 0 ? null : requestHead(message);
    if (head === null || !this.#underWay.has(`${from.boot} ${head.request}`)) return false;
    this.#endpoint.reply(from, encodeResponse({ ...head, body: { type: 'ack' } }));
    return true;
  }
}
