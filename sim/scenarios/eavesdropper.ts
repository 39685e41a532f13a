/**
 * Scenario: an eavesdropper records the sealed datagrams that clients send to servers. It sends them once more after
 * the clients have left. No server may accept them then; client-guarantees.ts checks this.
 */

import type { QuietTime, Steps } from '../run.ts';
import type { Network } from '../world/network.ts';

/** The eavesdropper records the first datagrams of a run, since the servers forget their senders first. */
const RECORDED_MAX = 1_000;
/** Time for the last of the datagrams to arrive. */
const WAY_MS = 50;

export class Eavesdropper {
  readonly #network: Network;
  readonly #recorded: { readonly datagram: Uint8Array; readonly from: string; readonly to: string }[] = [];

  constructor(network: Network) {
    this.#network = network;
    network.overheard = (datagram, from, to) => {
      const isForServer = from.startsWith('10.1.') && to.endsWith(':7700');
      if (isForServer && this.#recorded.length < RECORDED_MAX)
        this.#recorded.push({ datagram: datagram.slice(), from, to });
    };
  }

  *replay({ pass }: QuietTime): Steps {
    this.#network.overheard = () => {};
    for (const { datagram, from, to } of this.#recorded) this.#network.carry(datagram, { from, to });
    yield* pass(WAY_MS, () => false);
  }
}
