/**
 * The simulated network. It drops, duplicates, delays, reorders and corrupts datagrams, and cuts links in one or both
 * directions.
 */

import type { Conditions } from '../../core/base/fault-kinds.ts';
import type { Prng } from '../../core/base/prng.ts';
import type { Address, DatagramSocket } from '../../core/transport/interface.ts';
import { type Events, Life } from './events.ts';
import type { SendQueue } from './send-queue.ts';

export const HEALTHY: Conditions = { loss: 0, duplicate: 0, corrupt: 0, delayMs: 0 };

/** A backlog delays only datagrams of at least this size. Every heartbeat is smaller. */
const BACKLOG_BYTES_MIN = 110;

export interface Backlog {
  readonly untilMs: number;
  /** The delayed datagrams arrive in any order within this time after `untilMs`. With 0, they all arrive at once. */
  readonly clearedMs: number;
}

/** The lasting properties of the path from one host to another, in addition to the network's own. */
export interface Link {
  readonly delayMs: number;
  readonly loss: number;
  readonly bytesPerMs: number;
  /** Defaults to LINK_QUEUE_MS_MAX. */
  readonly queueMs?: number;
}

/** A link drops the datagrams that would wait longer than this for its bandwidth. */
const LINK_QUEUE_MS_MAX = 200;

/** libuv reads up to this many datagrams from a socket before it runs anything else. */
const READ_BATCH_MAX = 32;

/** A datagram's source and destination. */
export interface Route {
  readonly from: Address;
  readonly to: Address;
}

export interface Passing extends Route {
  readonly datagram: Uint8Array;
}

/** A host's name, or a process that runs on it. */
type Host = string | { readonly host: string };

const nameOf = (host: Host): string => (typeof host === 'string' ? host : host.host);

interface Socket {
  address: Address;
  readonly host: string;
  readonly life: Life;
  handler: ((datagram: Uint8Array, from: Address) => void) | null;
  /** The receive queue of a slow process, oldest first. */
  readonly receiveQueue: (() => void)[];
}

export class Network {
  /** The range of normal latency, in milliseconds. */
  latencyMs: readonly [number, number] = [0.1, 1];
  conditions: Conditions = HEALTHY;
  /** Larger datagrams are dropped silently, as in a tunnel that filters ICMP. */
  datagramBytesMax = Number.POSITIVE_INFINITY;
  sent = 0;
  /** Called with every datagram that leaves a host. If it returns false, the datagram is lost. */
  filter: ((passing: Passing) => boolean) | null = null;
  /** Called with every datagram that leaves a host and its arrival time, or null if it is dropped. */
  onSent: ((datagram: Uint8Array, route: Route, arrivesAt: number | null) => void) | null = null;
  #addressChanges = 0;
  readonly #events: Events;
  readonly #prng: Prng;
  readonly #sockets = new Map<Address, Socket>();
  /** How many faults cut each link. The key is `from>to`, with the names of the hosts. */
  readonly #cuts = new Map<string, number>();
  /**
   * By destination host: delays datagrams larger than a heartbeat. A server there receives the leader's heartbeats but
   * no entries.
   */
  readonly backlogs = new Map<string, Backlog>();
  /** By `from>to`, with the names of the hosts. */
  readonly links = new Map<string, Link>();
  /** By host: the queue that all its datagrams pass before they reach a link. Other hosts send without delay. */
  readonly sendQueues = new Map<string, SendQueue>();
  readonly #busyUntil = new WeakMap<Link, number>();

  constructor(events: Events, prng: Prng) {
    this.#events = events;
    this.#prng = prng;
  }

  /** Opens a socket for a process on a host. Throws if a live process holds the address, which is a simulator bug. */
  bind(address: Address, host = address, life = new Life(host)): DatagramSocket {
    const existing = this.#sockets.get(address);
    if (existing !== undefined && !existing.life.dead) throw new Error(`${address} is already in use`);
    const socket: Socket = { address, host, life, handler: null, receiveQueue: [] };
    this.#sockets.set(address, socket);
    return {
      get address() {
        return socket.address;
      },
      send: (datagram, to) => {
        if (!life.dead && this.#sockets.get(socket.address) === socket)
          this.#send(datagram, { host, from: socket.address, to });
      },
      onDatagram: (handler) => {
        socket.handler = handler;
      },
      close: async () => {
        if (this.#sockets.get(socket.address) === socket) this.#sockets.delete(socket.address);
      },
    };
  }

  /** Changes the address of a process's machine. Datagrams in flight to the old address are lost. */
  move(life: Life): void {
    for (const socket of [...this.#sockets.values()]) {
      if (socket.life !== life) continue;
      this.#sockets.delete(socket.address);
      this.#addressChanges += 1;
      socket.address = `10.9.0.${this.#addressChanges}:7700`;
      this.#sockets.set(socket.address, socket);
    }
  }

  /** Adds (1) or removes (-1) one cut on the link from one host to another. */
  cut(from: string, to: string, change: 1 | -1): void {
    const route = `${from}>${to}`;
    const count = (this.#cuts.get(route) ?? 0) + change;
    if (count === 0) this.#cuts.delete(route);
    else this.#cuts.set(route, count);
  }

  isCut(from: string, to: string): boolean {
    return this.#cuts.size > 0 && this.#cuts.has(`${from}>${to}`);
  }

  /** Cuts the links from each of some hosts to each of others. Returns the function that restores them. */
  block(from: readonly Host[], to: readonly Host[]): () => void {
    const cut = (change: 1 | -1): void => {
      for (const source of from) for (const target of to) this.cut(nameOf(source), nameOf(target), change);
    };
    cut(1);
    return () => cut(-1);
  }

  /** Like `block`, in both directions. */
  partition(some: readonly Host[], others: readonly Host[]): () => void {
    const directions = [this.block(some, others), this.block(others, some)];
    return () => {
      for (const heal of directions) heal();
    };
  }

  /** Sends a copy as if from `from`. No socket needs to have that address. */
  send(datagram: Uint8Array, from: Address, to: Address): void {
    this.#send(datagram.slice(), { host: from, from, to });
  }

  #send(datagram: Uint8Array, route: Route & { readonly host: string }): void {
    this.sent += 1;
    if (this.filter?.({ datagram, from: route.from, to: route.to }) === false) return;
    const linkMs = this.links.size + this.sendQueues.size === 0 ? 0 : this.#travel(datagram, route);
    if (linkMs === null || datagram.length > this.datagramBytesMax || this.#shouldDrop(route)) {
      this.onSent?.(datagram, route, null);
      return;
    }
    const { duplicate, corrupt } = this.conditions;
    const isCorrupt = corrupt > 0 && this.#prng.chance(corrupt);
    const second = duplicate > 0 ? datagram.slice() : datagram;
    this.carry(isCorrupt ? this.#corrupted(datagram) : datagram, route, linkMs);
    if (duplicate > 0 && this.#prng.chance(duplicate)) this.carry(second, route, linkMs);
  }

  /** The socket at an address, unless its process is still starting and does not read it yet. */
  #listener(address: Address): Socket | undefined {
    const socket = this.#sockets.get(address);
    return socket?.handler === null ? undefined : socket;
  }

  /** Returns how long the host's queue and the link delay the datagram, or null if either drops it. */
  #travel(datagram: Uint8Array, route: Route & { readonly host: string }): number | null {
    const queue = this.sendQueues.get(route.host);
    const queuedMs = queue === undefined ? 0 : queue.add(datagram.length, this.#events.now);
    if (queuedMs === null) return null;
    const linkMs = this.#crossLink(datagram, route);
    return linkMs === null ? null : queuedMs + linkMs;
  }

  /** Returns how long the link delays the datagram, or null if it drops it. */
  #crossLink({ length }: Uint8Array, { host, to }: Route & { readonly host: string }): number | null {
    const link = this.links.get(`${host}>${this.#listener(to)?.host}`);
    if (link === undefined) return 0;
    const { now } = this.#events;
    const queuedMs = Math.max(0, (this.#busyUntil.get(link) ?? 0) - now) + length / link.bytesPerMs;
    if (queuedMs > (link.queueMs ?? LINK_QUEUE_MS_MAX)) return null;
    this.#busyUntil.set(link, now + queuedMs);
    return this.#prng.chance(link.loss) ? null : queuedMs + link.delayMs;
  }

  #shouldDrop({ host, to }: Route & { readonly host: string }): boolean {
    const target = this.#listener(to);
    if (target === undefined) return true;
    if (this.isCut(host, target.host)) return true;
    const { loss } = this.conditions;
    return loss > 0 && this.#prng.chance(loss);
  }

  #corrupted(datagram: Uint8Array): Uint8Array {
    const copy = datagram.slice();
    const at = this.#prng.between(0, copy.length);
    copy[at] = (copy[at] as number) ^ (1 << this.#prng.between(0, 8));
    return copy;
  }

  #arrivesAt({ length }: Uint8Array, to: Address): number {
    const [low, high] = this.latencyMs;
    const { now } = this.#events;
    const backlog =
      length < BACKLOG_BYTES_MIN ? undefined : this.backlogs.get(this.#sockets.get(to)?.host ?? '');
    if (backlog !== undefined && backlog.untilMs > now)
      return backlog.untilMs + this.#prng.fraction() * backlog.clearedMs;
    return now + low + this.#prng.fraction() * (high - low + this.conditions.delayMs);
  }

  /** Delivers a datagram to the process that has the address when the datagram arrives. */
  carry(datagram: Uint8Array, route: Route, linkMs = 0): void {
    const { from, to } = route;
    const arrivesAt = this.#arrivesAt(datagram, to) + linkMs;
    this.onSent?.(datagram, route, arrivesAt);
    this.#events.at(arrivesAt, null, () => {
      const socket = this.#sockets.get(to);
      if (socket === undefined || socket.life.dead || socket.life.isAsleep || socket.handler === null) return;
      // The end of the authentication tag serves as a hash of the datagram.
      if (datagram.length >= 4)
        this.#events.note(new DataView(datagram.buffer, datagram.byteOffset).getUint32(datagram.length - 4));
      const { life, receiveQueue } = socket;
      const deliver = (): void => socket.handler?.(datagram, from);
      if (life.datagramMs === 0 && receiveQueue.length === 0) this.#events.soon(life, deliver);
      else if (receiveQueue.push(deliver) === 1) this.#readSlowly(socket);
    });
  }

  /** As in Node, timers and other work run between batches of datagrams, regardless of the queue's length. */
  #readSlowly(socket: Socket): void {
    const { life, receiveQueue } = socket;
    this.#events.soon(life, () => {
      const batch = receiveQueue.splice(0, READ_BATCH_MAX);
      life.busyUntil = this.#events.now + batch.length * life.datagramMs;
      for (const deliver of batch) deliver();
      if (receiveQueue.length > 0) this.#readSlowly(socket);
    });
  }
}
