/**
 * The channels of an endpoint, by the remote's key class and boot id. Their number is limited, with LRU eviction.
 *
 * Idle clients become dormant: the endpoint closes the channel and keeps only the highest counter received.
 *
 * Invariants:
 * - Peers have their own group, so that clients can never evict a peer.
 * - Each key class has its own memory budgets for messages; gateways share those of the clients. Clients therefore
 *   cannot block traffic between servers, and observers cannot block clients.
 * - The endpoint never reuses a counter that a closed channel used (`counterFloor`).
 * - A datagram received before a channel became dormant is not accepted again.
 */

import { ChurnMap } from '../base/churn.ts';
import {
  CLIENT_BOOTS_MAX,
  CLIENT_DORMANT_AFTER_MS,
  IDLE_CLIENT_CHANNELS_MAX,
  PEER_BOOTS_MAX,
  REASSEMBLY_BYTES_PER_SENDER,
  REASSEMBLY_BYTES_TOTAL,
  SEND_QUEUE_BYTES_PER_REMOTE,
  SEND_QUEUE_BYTES_TOTAL,
} from '../base/limits.ts';
import type { Clock } from '../base/ports.ts';
import type { Channel } from './channel.ts';
import type { KeyClass } from './interface.ts';
import { Budget, type Budgets } from './reassembly.ts';

interface Group {
  readonly max: number;
  /** Least recently used first. */
  readonly channels: ChurnMap<string, Channel>;
}

export interface BootsMax {
  readonly peers?: number;
  readonly others?: number;
  /** How many non-peer channels stay open, however long they are idle. */
  readonly awake?: number;
}

export class Channels {
  readonly #peers: Group;
  readonly #others: Group;
  readonly #budgets: Readonly<Record<KeyClass, Budgets>>;
  readonly #clock: Clock;
  readonly #idleOpenMax: number;
  /** The highest counter received from each dormant boot, longest idle first. */
  readonly #dormant = new ChurnMap<string, { readonly seenUpTo: number; readonly ownBoot: Uint8Array }>();
  #counterFloor = 0;
  /**
   * Called when a remote boot is evicted, with the local boot id that it used. Its replay window is lost, so a recorded
   * datagram could be accepted again. A server therefore changes its own boot id.
   */
  onEvict: (ownBoot: Uint8Array) => void = () => {};
  /** The last result of `get`. Many messages in a row usually go to one remote, and building its key string is slow. */
  #lastLookup: Channel | null = null;

  constructor(clock: Clock, limits: BootsMax = {}) {
    this.#clock = clock;
    this.#idleOpenMax = limits.awake ?? IDLE_CLIENT_CHANNELS_MAX;
    this.#peers = newGroup(limits.peers ?? PEER_BOOTS_MAX);
    this.#others = newGroup(limits.others ?? CLIENT_BOOTS_MAX);
    const budgets = (): Budgets => ({
      reassembly: new Budget(REASSEMBLY_BYTES_TOTAL),
      sending: new Budget(SEND_QUEUE_BYTES_TOTAL),
    });
    // All observers share the memory of one client: their requests and responses are small.
    const observer = {
      reassembly: new Budget(REASSEMBLY_BYTES_PER_SENDER),
      sending: new Budget(SEND_QUEUE_BYTES_PER_REMOTE),
    };
    const client = budgets();
    this.#budgets = { peer: budgets(), client, gateway: client, insecure: budgets(), observer };
  }

  /** The initial send counter of a new channel. No closed channel used a higher counter. */
  get counterFloor(): number {
    return this.#counterFloor;
  }

  #group(keyClass: KeyClass): Group {
    return keyClass === 'peer' ? this.#peers : this.#others;
  }

  budgets(keyClass: KeyClass): Budgets {
    return this.#budgets[keyClass];
  }

  get(keyClass: KeyClass, boot: string): Channel | null {
    const last = this.#lastLookup;
    if (last?.closed === false && last.remote.boot === boot && last.remote.keyClass === keyClass) return last;
    this.#lastLookup = this.#group(keyClass).channels.get(channelKey(keyClass, boot)) ?? null;
    return this.#lastLookup;
  }

  /** The highest counter received from a dormant boot, or 0. Its datagrams up to this counter are replays. */
  seenUpTo(keyClass: KeyClass, boot: string): number {
    return this.#dormant.get(channelKey(keyClass, boot))?.seenUpTo ?? 0;
  }

  /** Call this when the local boot id changes. Without a channel, datagrams for the old id are rejected anyway. */
  clearDormant(): void {
    this.#dormant.clear();
  }

  /** Marks a channel as just used. Call it only for authentic datagrams. */
  touch(channel: Channel): void {
    const { keyClass, boot } = channel.remote;
    const { channels } = this.#group(keyClass);
    const key = channelKey(keyClass, boot);
    if (!channels.delete(key)) return;
    channel.usedAt = this.#clock.now();
    channels.set(key, channel);
  }

  add(channel: Channel): void {
    const { keyClass, boot } = channel.remote;
    const group = this.#group(keyClass);
    const key = channelKey(keyClass, boot);
    this.#lastLookup = null;
    channel.usedAt = this.#clock.now();
    this.#dormant.delete(key);
    const before = group.channels.get(key);
    if (before !== undefined) this.#closeChannel(before);
    group.channels.set(key, channel);
    if (group.channels.size > group.max) this.onEvict(this.#evictOldest(group).ownBoot);
    if (group === this.#others) this.#closeIdle();
  }

  #evictOldest({ channels }: Group): Channel {
    const [key, oldest] = channels[Symbol.iterator]().next().value as [string, Channel];
    channels.delete(key);
    this.#closeChannel(oldest);
    return oldest;
  }

  #closeChannel(channel: Channel): void {
    // Close first: closing flushes the queued messages, which uses counters.
    channel.close();
    this.#counterFloor = Math.max(this.#counterFloor, channel.counter);
  }

  #closeIdle(): void {
    const { channels, max } = this.#others;
    const before = this.#clock.now() - CLIENT_DORMANT_AFTER_MS;
    while (channels.size > this.#idleOpenMax) {
      const oldest = channels.values().next().value as Channel;
      if (oldest.usedAt > before) return;
      this.#evictOldest(this.#others);
      const { remote, seenUpTo, ownBoot } = oldest;
      this.#dormant.set(channelKey(remote.keyClass, remote.boot), { seenUpTo, ownBoot });
      if (this.#dormant.size <= max) continue;
      const [[key, evicted]] = this.#dormant as unknown as [[string, { readonly ownBoot: Uint8Array }]];
      this.#dormant.delete(key);
      this.onEvict(evicted.ownBoot);
    }
  }

  close(): void {
    for (const group of [this.#peers, this.#others]) {
      for (const channel of group.channels.values()) channel.close();
      group.channels.clear();
    }
    this.#dormant.clear();
  }
}

function newGroup(max: number): Group {
  return { max, channels: new ChurnMap() };
}

function channelKey(keyClass: KeyClass, boot: string): string {
  return `${keyClass} ${boot}`;
}
