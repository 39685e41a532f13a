/** What an endpoint provides to each of its channels. */

import type { Clock, Entropy } from '../base/ports.ts';
import type { Address, EndpointCounters, Remote } from './interface.ts';
import type { Links } from './links.ts';
import type { Packer } from './packer.ts';
import type { Flushable, Uplink } from './uplink.ts';

/** Generates the ids of fragmented messages. An id is unique within its sender's boot. */
export class MessageIds {
  readonly #entropy: Entropy;
  #lastId = 0;

  constructor(entropy: Entropy) {
    this.#entropy = entropy;
  }

  next(): number {
    return ++this.#lastId;
  }

  /** Returns an id that cannot be guessed and that `next` never reaches. Only the message's receiver learns it. */
  secret(): number {
    const word = (bits: number): number => Math.floor(this.#entropy.fraction() * 2 ** bits);
    return 2 ** 52 + word(20) * 2 ** 32 + word(32);
  }
}

export interface ChannelHost {
  readonly boot: Uint8Array;
  readonly clock: Clock;
  readonly counters: EndpointCounters;
  readonly links: Links;
  /** The largest datagram that the path to an address carries. Null if unknown: the channel then probes for it. */
  datagramBytes(to: Address): number | null;
  /** The smallest MTU of this machine's network interfaces. */
  packetBytesMax(): number;
  /** Whether IP fragments may be sent to an address. */
  isLocal(address: Address): boolean;
  /** Shared by all channels: each channel finishes packing before the next one starts. */
  readonly packer: Packer;
  readonly uplink: Uplink;
  /** Calls the channel's `flush` at the end of this event loop turn, or earlier. */
  flushSoon(channel: Flushable): void;
  transmit(datagram: Uint8Array, to: Address): void;
  /** See Endpoint.onFirstFragment. */
  isWanted(from: Remote, id: number, start: Uint8Array): boolean;
  deliver(from: Remote, message: Uint8Array): void;
  readonly messageIds: MessageIds;
}
