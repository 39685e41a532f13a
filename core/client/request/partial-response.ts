/**
 * A large answer that is on its way to one request.
 *
 * Over a slow line the answer takes longer than the pause before a repetition. So the client does not send the request
 * again while parts of the answer arrive. If it has sent the request twice, it turns the second answer down, because
 * that would slow down the first.
 */

import { ANSWER_SILENT_MS } from '../../base/limits.ts';
import type { Clock } from '../../base/ports.ts';
import type { Address, Endpoint } from '../../transport/interface.ts';

export class Arrival {
  readonly #ports: { readonly clock: Clock; readonly endpoint: Endpoint };
  /** The message that carries the answer, and the server that sends it. */
  #message = '';
  #from: Address | null = null;

  constructor(ports: { readonly clock: Clock; readonly endpoint: Endpoint }) {
    this.#ports = ports;
  }

  /** The time by which the next part must arrive, on the clock; null if no answer is on its way. */
  get until(): number | null {
    const progressAt =
      this.#from === null ? null : (this.#ports.endpoint.way(this.#from)?.progressAt ?? null);
    const until = (progressAt ?? Number.NEGATIVE_INFINITY) + ANSWER_SILENT_MS;
    return until > this.#ports.clock.now() ? until : null;
  }

  /** Notes that an answer has begun to arrive. Returns false if another one is still arriving. */
  begin(message: string, from: Address): boolean {
    if (message !== this.#message && this.until !== null) return false;
    this.#message = message;
    this.#from = from;
    return true;
  }
}
