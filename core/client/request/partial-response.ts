/**
 * Tracks a fragmented response that is still arriving.
 *
 * On a slow link the response takes longer than the retransmission timeout, so the client does not retransmit while
 * fragments arrive. If it has already sent the request twice, it declines the second response, which would slow down
 * the first.
 */

import { RESPONSE_STALL_MS } from '../../base/limits.ts';
import type { Clock } from '../../base/ports.ts';
import type { Address, Endpoint } from '../../transport/interface.ts';

export class PartialResponse {
  readonly #ports: { readonly clock: Clock; readonly endpoint: Endpoint };
  /** The id of the message that carries the response, and its sender. */
  #messageId = '';
  #from: Address | null = null;

  constructor(ports: { readonly clock: Clock; readonly endpoint: Endpoint }) {
    this.#ports = ports;
  }

  /** The deadline for the next fragment; null if no response is arriving. */
  get nextFragmentBy(): number | null {
    const progressAt =
      this.#from === null ? null : (this.#ports.endpoint.pathInfo(this.#from)?.progressAt ?? null);
    const nextFragmentBy = (progressAt ?? Number.NEGATIVE_INFINITY) + RESPONSE_STALL_MS;
    return nextFragmentBy > this.#ports.clock.now() ? nextFragmentBy : null;
  }

  /** Records the first fragment of a response. Returns false if another response is still arriving. */
  begin(messageId: string, from: Address): boolean {
    if (messageId !== this.#messageId && this.nextFragmentBy !== null) return false;
    this.#messageId = messageId;
    this.#from = from;
    return true;
  }
}
