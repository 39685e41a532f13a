// A UDP relay between clients and one server. It drops, duplicates, reorders and delays datagrams, by seed or on
// demand. Each client gets its own upstream socket, as behind a NAT.

import { createSocket, type Socket } from 'node:dgram';
import { once } from 'node:events';
import { Prng } from '#core/base/prng.ts';
import type { Teardown } from './processes.ts';

export type Direction = 'up' | 'down';

export interface NetworkFaults {
  /** Fractions of datagrams, in each direction. */
  readonly loss: number;
  readonly duplicate: number;
  /** The share of datagrams that is delayed, so that later ones overtake them. */
  readonly delayed: number;
  readonly delayMs: number;
}

export const NO_FAULTS: NetworkFaults = { loss: 0, duplicate: 0, delayed: 0, delayMs: 0 };

interface Passing {
  readonly direction: Direction;
  /** The client's `host:port`. */
  readonly client: string;
  readonly datagram: Buffer;
  deliver(): void;
}

export class Relay {
  readonly address: string;
  weather: NetworkFaults = NO_FAULTS;
  readonly passed = { up: 0, down: 0 };
  readonly dropped = { up: 0, down: 0 };
  readonly #outside: Socket;
  readonly #server: { readonly host: string; readonly port: number };
  readonly #prng: Prng;
  readonly #upstream = new Map<string, Socket>();
  readonly #timers = new Set<NodeJS.Timeout>();
  #tap: ((passing: Passing) => 'pass' | 'drop') | null = null;
  #closed = false;

  private constructor(outside: Socket, server: string, seed: number) {
    const colon = server.lastIndexOf(':');
    this.#server = { host: server.slice(0, colon), port: Number(server.slice(colon + 1)) };
    this.#outside = outside;
    this.address = `127.0.0.1:${outside.address().port}`;
    this.#prng = new Prng(seed);
    outside.on('message', (datagram, from) => {
      const key = `${from.address}:${from.port}`;
      const socket = this.#upstreamOf(key, from);
      const deliver = () => this.#send(socket, datagram, this.#server);
      this.#pass({ direction: 'up', client: key, datagram, deliver });
    });
    outside.on('error', () => {});
  }

  static async open(t: Teardown, server: string, seed = 1): Promise<Relay> {
    const outside = createSocket('udp4');
    outside.bind(0, '127.0.0.1');
    await once(outside, 'listening');
    outside.setRecvBufferSize(4_194_304);
    const relay = new Relay(outside, server, seed);
    t.teardown(() => relay.close());
    return relay;
  }

  #upstreamOf(key: string, client: { readonly address: string; readonly port: number }): Socket {
    const known = this.#upstream.get(key);
    if (known !== undefined) return known;
    const socket = createSocket('udp4');
    this.#upstream.set(key, socket);
    socket.on('error', () => {});
    socket.on('message', (datagram) => {
      const back = { host: client.address, port: client.port };
      const deliver = () => this.#send(this.#outside, datagram, back);
      this.#pass({ direction: 'down', client: key, datagram, deliver });
    });
    return socket;
  }

  #send(socket: Socket, datagram: Buffer, to: { readonly host: string; readonly port: number }): void {
    if (this.#closed) return;
    try {
      socket.send(datagram, to.port, to.host, () => {});
    } catch {
      // The socket was closed meanwhile. The datagram is lost, as it may be on a network.
    }
  }

  #pass(passing: Passing): void {
    if (this.#closed) return;
    if (this.#tap?.(passing) === 'drop') {
      this.dropped[passing.direction] += 1;
      return;
    }
    const { loss, duplicate, delayed, delayMs } = this.weather;
    if (this.#prng.chance(loss)) {
      this.dropped[passing.direction] += 1;
      return;
    }
    const copies = this.#prng.chance(duplicate) ? 2 : 1;
    for (let copy = 0; copy < copies; copy++) {
      this.passed[passing.direction] += 1;
      if (!this.#prng.chance(delayed)) passing.deliver();
      else this.#later(this.#prng.fraction() * delayMs, () => passing.deliver());
    }
  }

  #later(milliseconds: number, work: () => void): void {
    const timer = setTimeout(() => {
      this.#timers.delete(timer);
      work();
    }, milliseconds);
    this.#timers.add(timer);
  }

  /** `tap` sees every datagram before the random faults apply, and decides whether it passes. Null removes the tap. */
  tap(tap: ((passing: Passing) => 'pass' | 'drop') | null): void {
    this.#tap = tap;
  }

  /** Drops the first request that contains `text` in plaintext. */
  loseRequest(text: string): void {
    let lost = false;
    this.tap(({ direction, datagram }) => {
      if (lost || direction !== 'up' || !datagram.includes(text)) return 'pass';
      lost = true;
      return 'drop';
    });
  }

  /** Once a request that contains `text` has passed, drops all responses until it is retransmitted. */
  loseAnswer(text: string): void {
    let passed = 0;
    this.tap(({ direction, datagram }) => {
      if (direction === 'down') return passed === 1 ? 'drop' : 'pass';
      if (datagram.includes(text)) passed += 1;
      return 'pass';
    });
  }

  /** Everything is dropped until `tap(null)`. */
  cut(): void {
    this.tap(() => 'drop');
  }

  /** Passes all datagrams, and records the matching ones for replay. */
  record(direction: Direction): (() => void)[] {
    const copies: (() => void)[] = [];
    this.tap((passing) => {
      if (passing.direction === direction) copies.push(() => passing.deliver());
      return 'pass';
    });
    return copies;
  }

  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    for (const timer of this.#timers) clearTimeout(timer);
    this.#outside.close();
    for (const socket of this.#upstream.values()) socket.close();
  }
}
