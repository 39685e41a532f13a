/**
 * Tracks a fragmented response that is still arriving.
 *
 * On a slow link the response takes longer than the retransmission timeout, so the client does not retransmit while
 * fragments arrive. If it has already sent the request twice, it declines the second response, which would slow down
 * the first.
 */

import { ANSWER_SILENT_MS } from '../../base/limits.ts';
import type { Clock } from '../../base/ports.ts';
import type { Address, Endpoint } from '../../transport/interface.ts';

export class PartialResponse {
  readonly #ports: { readonly clock: Clock; readonly endpoint: Endpoint };
  /** The id of the message that carries the response, and its sender. */
  #message = '';
  #from: Address | null = null;

  constructor(ports: { readonly clock: Clock; readonly endpoint: Endpoint }) {
    this.#ports = ports;
  }

  /** The deadline for the next fragment; null if no response is arriving. */
  get until(): number | null {
    const progressAt =
      this.#from === null ? null : (this.#ports.endpoint.way(this.#from)?.progressAt ?? null);
    const until = (progressAt ?? Number.NEGATIVE_INFINITY) + ANSWER_SILENT_MS;
    return until > this.#ports.clock.now() ? until : null;
  }

  /** Records the first fragment of a response. Returns false if another response is still arriving. */
  begin(message: string, from: Address): boolean {
    if (message !== this.#message && this.until !== null) return false;
    this.#message = message;
    this.#from = from;
    return true;
  }
}
