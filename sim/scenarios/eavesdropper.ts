/**
 * Scenario: a replay attack. An eavesdropper records encrypted client datagrams and resends them after the clients have
 * disconnected. No server may accept them; client-guarantees.ts checks this.
 */

import type { Network, Passing } from '../world/network.ts';
import type { ScenarioContext, Steps } from './context.ts';

/**
 * Only the first datagrams of a run are recorded, because their senders are the first that servers evict from their
 * replay protection.
 */
const RECORDED_MAX = 1_000;
/** Time for the last of the datagrams to arrive. */
const DELIVERY_MS = 50;

export class Eavesdropper {
  readonly #network: Network;
  readonly #recorded: Passing[] = [];

  constructor(network: Network) {
    this.#network = network;
    network.filter = ({ datagram, from, to }) => {
      const isForServer = from.startsWith('10.1.') && to.endsWith(':7700');
      if (isForServer && this.#recorded.length < RECORDED_MAX)
        this.#recorded.push({ datagram: datagram.slice(), from, to });
      return true;
    };
  }

  *replay({ advance }: ScenarioContext): Steps {
    this.#network.filter = null;
    for (const { datagram, from, to } of this.#recorded) this.#network.carry(datagram, { from, to });
    yield* advance(DELIVERY_MS);
  }
}
