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

import { equalBytes, hex } from '../base/bytes.ts';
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
  /** Known to be the last of its group already. A client hears from the same server nearly every time. */
  #lastTouched: Channel | null = null;
  /**
   * Called when a remote boot is evicted, with the local boot id that it used. Its replay window is lost, so a recorded
   * datagram could be accepted again. A server therefore changes its own boot id.
   */
  onEvict: (ownBoot: Uint8Array) => void = () => {};
  /**
   * Open channels with their keys, by the first 28 bits of their boot. Building and hashing a key for each datagram is
   * slow. Of two boots with the same prefix, the older one is found only by its key.
   */
  readonly #byPrefix = new ChurnMap<number, { readonly channel: Channel; readonly key: string }>();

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

  get queuedBytes(): number {
    return [...new Set(Object.values(this.#budgets))].reduce((sum, { sending }) => sum + sending.used, 0);
  }

  budgets(keyClass: KeyClass): Budgets {
    return this.#budgets[keyClass];
  }

  get(keyClass: KeyClass, boot: string): Channel | null {
    const cached = this.#byPrefix.get(prefixOfHex(boot))?.channel;
    if (cached?.remote.keyClass === keyClass && cached.remote.boot === boot) return cached;
    return this.#group(keyClass).channels.get(channelKey(keyClass, boot)) ?? null;
  }

  /** Like `get`, for the boot in a datagram's header. */
  getByBytes(keyClass: KeyClass, boot: Uint8Array): Channel | null {
    const cached = this.#byPrefix.get(prefixOfBytes(boot))?.channel;
    if (cached?.remote.keyClass === keyClass && equalBytes(cached.bootBytes, boot)) return cached;
    return this.get(keyClass, hex(boot));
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
    channel.usedAt = this.#clock.now();
    if (channel === this.#lastTouched) return;
    const { keyClass, boot } = channel.remote;
    const { channels } = this.#group(keyClass);
    const cached = this.#byPrefix.get(prefixOfBytes(channel.bootBytes));
    const key = cached?.channel === channel ? cached.key : channelKey(keyClass, boot);
    if (!channels.delete(key)) return;
    channels.set(key, channel);
    this.#lastTouched = channel;
  }

  add(channel: Channel): void {
    const { keyClass, boot } = channel.remote;
    const group = this.#group(keyClass);
    const key = channelKey(keyClass, boot);
    channel.usedAt = this.#clock.now();
    this.#dormant.delete(key);
    const before = group.channels.get(key);
    if (before !== undefined) this.#closeChannel(before);
    group.channels.set(key, channel);
    this.#lastTouched = null;
    this.#byPrefix.set(prefixOfHex(boot), { channel, key });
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
    const prefix = prefixOfHex(channel.remote.boot);
    if (this.#byPrefix.get(prefix)?.channel === channel) this.#byPrefix.delete(prefix);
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
    this.#byPrefix.clear();
    this.#dormant.clear();
  }
}

function newGroup(max: number): Group {
  return { max, channels: new ChurnMap() };
}

const prefixOfHex = (boot: string): number => Number.parseInt(boot.slice(0, 7), 16);

function prefixOfBytes(boot: Uint8Array): number {
  let prefix = 0;
  for (let at = 0; at < 4; at++) prefix = (prefix << 8) | (boot[at] as number);
  return prefix >>> 4;
}

function channelKey(keyClass: KeyClass, boot: string): string {
  return `${keyClass} ${boot}`;
}
