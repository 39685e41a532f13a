/**
 * The addresses to which an endpoint initiates traffic. A hello handshake discovers the boot id at each address.
 *
 *   unknown ──send──▶ probing ──reply──▶ known ──suspect──▶ known, probing ──reply──▶ known (perhaps another boot)
 *
 * While the boot id is unknown, messages wait in a bounded queue for at most HANDSHAKE_TIMEOUT_MS. A suspected boot still
 * gets messages, because only a response may have been lost. Hellos to one address are at least HELLO_INTERVAL_MIN_MS
 * apart.
 *
 * Invariants:
 * - Each destination has at most one outstanding challenge, and only during a handshake.
 * - A message never reaches a later boot than the one that it was sent to. The safety of leases rests on that
 *   (server/replica/time/activity.ts).
 * - No timer remains when no handshake is in progress.
 * - A destination with queued messages or an outstanding challenge is never evicted.
 */

import { hex } from '../base/bytes.ts';
import { ChurnMap } from '../base/churn.ts';
import {
  DESTINATIONS_MAX,
  HANDSHAKE_TIMEOUT_MS,
  HELLO_INTERVAL_MIN_MS,
  HELLO_RESEND_MAX_MS,
  HELLO_RESEND_START_MS,
  SEND_QUEUE_BYTES_PER_REMOTE,
  SEND_QUEUE_MESSAGES_PER_REMOTE,
} from '../base/limits.ts';
import type { Clock, Entropy, Timer } from '../base/ports.ts';
import { CHALLENGE_BYTES } from '../wire/hello.ts';
import type { Channel } from './channel.ts';
import { countDropped, type Drop } from './counters.ts';
import type { Address, EndpointCounters, OnFound } from './interface.ts';
import type { Budget } from './reassembly.ts';
import type { Outgoing } from './transfer.ts';

interface Destination {
  readonly address: Address;
  channel: Channel | null;
  challenge: Uint8Array | null;
  resendMs: number;
  lastHelloAt: number;
  /** Until this time the endpoint sends hellos even without queued messages, to detect a changed boot id. */
  suspectedUntil: number;
  timer: Timer | null;
  readonly queue: { readonly outgoing: Outgoing; readonly queuedAt: number }[];
  queuedBytes: number;
}

export interface DestinationsHost {
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly counters: EndpointCounters;
  readonly sendBudget: Budget;
  /** When the first hello to a suspected address is retransmitted. */
  readonly suspectResendMs: number;
  sendHello(challenge: Uint8Array, to: Address): void;
  /** Called when a suspected address replies, or on the first reply from another cluster. */
  readonly found: OnFound;
}

export class Destinations {
  readonly #host: DestinationsHost;
  /** Least recently used first. */
  readonly #byAddress = new ChurnMap<Address, Destination>();
  readonly #byChallenge = new Map<string, Destination>();
  /** The cluster id of the server that replied last; '' before the first reply. */
  #clusterId = '';

  /** The last entry of `#byAddress`, which need not move when it is used again. */
  #lastUsed: Destination | null = null;

  constructor(host: DestinationsHost) {
    this.#host = host;
  }

  get clusterId(): string {
    return this.#clusterId;
  }

  send(outgoing: Outgoing, to: Address): boolean {
    const destination = this.#getOrCreate(to);
    if (destination === null) {
      countDropped(this.#host.counters, 'too-many-destinations');
      return false;
    }
    const { channel } = destination;
    const isKnown = channel !== null && !channel.closed;
    if (!(isKnown ? channel.send(outgoing) : this.#enqueue(destination, outgoing))) {
      countDropped(this.#host.counters, 'send-queue-full');
      return false;
    }
    if (!isKnown && destination.challenge === null) this.#startHandshake(destination);
    return true;
  }

  /** Returns null while the boot at the address is unknown. */
  channelTo(address: Address): Channel | null {
    const channel = this.#byAddress.get(address)?.channel ?? null;
    return channel?.closed === false ? channel : null;
  }

  #getOrCreate(address: Address): Destination | null {
    const existing = this.#byAddress.get(address);
    if (existing === this.#lastUsed) return existing;
    if (existing !== undefined) {
      this.#lastUsed = existing;
      this.#byAddress.delete(address);
      this.#byAddress.set(address, existing);
      return existing;
    }
    if (this.#byAddress.size >= DESTINATIONS_MAX && !this.#evictOne()) return null;
    const destination: Destination = {
      address,
      channel: null,
      challenge: null,
      resendMs: HELLO_RESEND_START_MS,
      lastHelloAt: Number.NEGATIVE_INFINITY,
      suspectedUntil: Number.NEGATIVE_INFINITY,
      timer: null,
      queue: [],
      queuedBytes: 0,
    };
    this.#byAddress.set(address, destination);
    this.#lastUsed = destination;
    return destination;
  }

  #evictOne(): boolean {
    for (const [address, destination] of this.#byAddress) {
      if (destination.queue.length > 0 || destination.challenge !== null) continue;
      this.#byAddress.delete(address);
      return true;
    }
    return false;
  }

  #enqueue(destination: Destination, outgoing: Outgoing): boolean {
    const size = outgoing.message.length;
    if (destination.queue.length >= SEND_QUEUE_MESSAGES_PER_REMOTE) return false;
    if (destination.queuedBytes + size > SEND_QUEUE_BYTES_PER_REMOTE) return false;
    if (!this.#host.sendBudget.take(size)) return false;
    destination.queuedBytes += size;
    destination.queue.push({ outgoing, queuedAt: this.#host.clock.now() });
    return true;
  }

  /** Removes and returns the messages that were queued up to this time. */
  #dequeue(destination: Destination, untilMs = Number.POSITIVE_INFINITY): Outgoing[] {
    const count = destination.queue.findLastIndex(({ queuedAt }) => queuedAt <= untilMs) + 1;
    const taken = destination.queue.splice(0, count).map(({ outgoing }) => outgoing);
    const size = taken.reduce((sum, { message }) => sum + message.length, 0);
    destination.queuedBytes -= size;
    this.#host.sendBudget.release(size);
    return taken;
  }

  suspect(to: Address, lastSeenBoot?: string): void {
    const destination = this.#byAddress.get(to);
    // Nothing was sent to this address, so there is no state that could be stale.
    if (destination === undefined) return;
    if (lastSeenBoot !== undefined && destination.channel?.remote.boot === lastSeenBoot) return;
    if (destination.channel === null && destination.queue.length === 0) return;
    destination.suspectedUntil = this.#host.clock.now() + HANDSHAKE_TIMEOUT_MS;
    this.#startHandshake(destination, this.#host.suspectResendMs);
  }

  /** Sends a hello as soon as the rate limit allows, and retransmits it until a reply arrives or none is needed. */
  #startHandshake(destination: Destination, resendMs = HELLO_RESEND_START_MS): void {
    const { clock, entropy } = this.#host;
    if (destination.challenge === null) {
      destination.challenge = entropy.bytes(CHALLENGE_BYTES);
      this.#byChallenge.set(hex(destination.challenge), destination);
    }
    destination.resendMs = destination.queue.length > 0 ? HELLO_RESEND_START_MS : resendMs;
    const waitMs = destination.lastHelloAt + HELLO_INTERVAL_MIN_MS - clock.now();
    if (waitMs > 0) this.#scheduleHello(destination, waitMs);
    else this.#sendHello(destination);
  }

  #scheduleHello(destination: Destination, delayMs: number): void {
    destination.timer?.cancel();
    destination.timer = this.#host.clock.after(delayMs, () => {
      destination.timer = null;
      this.#drop(this.#dequeue(destination, this.#host.clock.now() - HANDSHAKE_TIMEOUT_MS), 'unreachable');
      const suspected = this.#host.clock.now() < destination.suspectedUntil;
      if (destination.queue.length > 0 || suspected) this.#sendHello(destination);
      else this.#endHandshake(destination);
    });
  }

  #sendHello(destination: Destination): void {
    const { clock, entropy } = this.#host;
    destination.lastHelloAt = clock.now();
    this.#host.sendHello(destination.challenge as Uint8Array, destination.address);
    const backoffMs = destination.resendMs;
    destination.resendMs = Math.min(HELLO_RESEND_MAX_MS, 2 * backoffMs);
    // Jitter keeps the clients of a restarted server from sending their hellos at the same moment.
    this.#scheduleHello(destination, backoffMs * (1 + entropy.fraction() / 4));
  }

  /** Stops sending hellos to the destination, and withdraws its challenge. */
  #endHandshake(destination: Destination): void {
    destination.timer?.cancel();
    destination.timer = null;
    if (destination.challenge !== null) this.#byChallenge.delete(hex(destination.challenge));
    destination.challenge = null;
    destination.suspectedUntil = Number.NEGATIVE_INFINITY;
  }

  /** Returns the address that a challenge was sent to, or null if the challenge is not outstanding. */
  challengeAddress(challenge: Uint8Array): Address | null {
    return this.#byChallenge.get(hex(challenge))?.address ?? null;
  }

  /**
   * True if this server belongs to a different cluster than the last one that replied. A server without a cluster sends
   * zeros, which are ignored.
   */
  #isOtherCluster(clusterId: Uint8Array | null): boolean {
    if (clusterId === null || clusterId.every((byte) => byte === 0)) return false;
    const before = this.#clusterId;
    this.#clusterId = hex(clusterId);
    return before !== '' && before !== this.#clusterId;
  }

  /**
   * Drops all queued messages and forgets all boot ids. The messages were meant for another cluster, where the same
   * session ids denote other sessions.
   */
  #dropAll(): void {
    for (const destination of this.#byAddress.values()) {
      const { channel, address } = destination;
      const dropped = channel === null || channel.closed ? [] : channel.cancel(address);
      destination.channel = null;
      this.#drop([...dropped, ...this.#dequeue(destination)], 'other-cluster');
    }
  }

  #drop(dropped: readonly Outgoing[], reason: Drop): void {
    countDropped(this.#host.counters, reason, dropped.length);
    for (const { onSettled } of dropped) onSettled?.(false);
  }

  /**
   * Handles an authenticated hello reply, which identifies the boot at an address. If `clusterId` is null, any cluster
   * is accepted.
   */
  onHelloReply(address: Address, channel: Channel, clusterId: Uint8Array | null): void {
    const destination = this.#byAddress.get(address);
    if (destination === undefined) return;
    this.#endHandshake(destination);
    const isOtherCluster = this.#isOtherCluster(clusterId);
    if (isOtherCluster) this.#dropAll();
    const before = destination.channel;
    destination.channel = channel;
    // The old boot may have received a complete message and started its request. If the new boot then rejected the same
    // message, the sender would not know whether the request was executed. So notify the sender, which sends a new
    // message.
    if (before !== null && before !== channel && !before.closed) {
      this.#drop(before.cancel(address), 'unreachable');
    }
    for (const outgoing of this.#dequeue(destination)) this.#forward(channel, outgoing);
    if (before !== null || isOtherCluster) this.#host.found(address, before !== channel, isOtherCluster);
  }

  #forward(channel: Channel, outgoing: Outgoing): void {
    if (channel.closed || !channel.send(outgoing)) this.#drop([outgoing], 'send-queue-full');
  }

  close(): void {
    for (const destination of this.#byAddress.values()) {
      this.#endHandshake(destination);
      countDropped(this.#host.counters, 'closed', this.#dequeue(destination).length);
    }
    this.#byAddress.clear();
  }
}
