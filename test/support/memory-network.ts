// Datagram sockets on an unreliable in-memory network with seeded loss, duplication, delay (and hence reordering) and
// corruption. Like a real socket, it delivers copies.

import type { Clock } from '#core/base/ports.ts';
import { Prng } from '#core/base/prng.ts';
import type { Address, DatagramSocket } from '#core/transport/interface.ts';

export interface Conditions {
  /** Probabilities, per direction. */
  loss: number;
  duplicate: number;
  corrupt: number;
  /** Each datagram takes a random time in [low, high] milliseconds. */
  delayMs: readonly [number, number];
  /** The bandwidth of one direction, and how long a datagram may wait in its queue before it is dropped. */
  line: { readonly bytesPerMs: number; readonly queueMs: number };
}

export interface Passing {
  readonly datagram: Uint8Array;
  readonly from: Address;
  readonly to: Address;
}

const PERFECT: Conditions = {
  loss: 0,
  duplicate: 0,
  corrupt: 0,
  delayMs: [0, 0],
  line: { bytesPerMs: Infinity, queueMs: Infinity },
};

export class MemoryNetwork {
  readonly conditions: Conditions;
  /** Sees every datagram as it is sent. If it returns false, the datagram is lost. */
  filter: (passing: Passing) => boolean = () => true;
  readonly #clock: Clock;
  readonly #prng: Prng;
  readonly #sockets = new Map<Address, MemorySocket>();
  /** When the link to an address is free again. */
  readonly #freeAt = new Map<Address, number>();

  constructor(options: { clock: Clock; seed: number } & Partial<Conditions>) {
    this.#clock = options.clock;
    this.#prng = new Prng(options.seed);
    const { loss, duplicate, corrupt, delayMs, line } = { ...PERFECT, ...options };
    this.conditions = { loss, duplicate, corrupt, delayMs, line };
  }

  /** A socket at an address, which must be free. */
  socket(address: Address): MemorySocket {
    if (this.#sockets.has(address)) throw new Error(`${address} is taken`);
    const socket = new MemorySocket(this, address);
    this.#sockets.set(address, socket);
    return socket;
  }

  remove(address: Address): void {
    this.#sockets.delete(address);
  }

  /** Sends as if from `from`. No socket needs to have that address. */
  send(datagram: Uint8Array, from: Address, to: Address): void {
    if (!this.filter({ datagram, from, to })) return;
    const copies = this.#prng.chance(this.conditions.duplicate) ? 2 : 1;
    for (let copy = 0; copy < copies; copy++) this.#carry(datagram.slice(), from, to);
  }

  #carry(datagram: Uint8Array, from: Address, to: Address): void {
    const { loss, corrupt, delayMs, line } = this.conditions;
    if (this.#prng.chance(loss)) return;
    const now = this.#clock.now();
    const waitsMs = Math.max(0, (this.#freeAt.get(to) ?? now) - now);
    if (waitsMs > line.queueMs) return;
    const onLineMs = waitsMs + datagram.length / line.bytesPerMs;
    this.#freeAt.set(to, now + onLineMs);
    if (this.#prng.chance(corrupt) && datagram.length > 0) {
      const at = this.#prng.between(0, datagram.length);
      datagram[at] = (datagram[at] as number) ^ (1 << this.#prng.between(0, 8));
    }
    const [low, high] = delayMs;
    this.#clock.after(onLineMs + low + this.#prng.fraction() * (high - low), () =>
      this.#sockets.get(to)?.handler?.(datagram, from),
    );
  }
}

export class MemorySocket implements DatagramSocket {
  readonly address: Address;
  handler: ((datagram: Uint8Array, from: Address) => void) | null = null;
  readonly #network: MemoryNetwork;
  #closed = false;

  constructor(network: MemoryNetwork, address: Address) {
    this.#network = network;
    this.address = address;
  }

  send(datagram: Uint8Array, to: Address): void {
    if (!this.#closed) this.#network.send(datagram, this.address, to);
  }

  onDatagram(handler: (datagram: Uint8Array, from: Address) => void): void {
    this.handler = handler;
  }

  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    this.#network.remove(this.address);
  }
}
