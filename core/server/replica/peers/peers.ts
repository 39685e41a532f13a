/**
 * Tracks the other servers' addresses, sends messages to them, and reports what it observes to the health model.
 *
 * Addresses come from the configuration. A server that is not in it yet (it has an empty log or is about to join) is
 * reached at the source address of its messages. An unresponsive member may have restarted with a new boot id, so the
 * endpoint must repeat the handshake.
 *
 * Followers exchange no Raft messages, so every server probes every other one. That reveals a broken or slow link
 * before an election needs it.
 */

import { canonicalAddress } from '../../../base/addresses.ts';
import { discard } from '../../../base/bytes.ts';
import { DATAGRAM_BYTES_ACCEPTED, DATAGRAM_BYTES_MAX, PEERS_KNOWN_MAX } from '../../../base/limits.ts';
import { MOVED_AFTER_MS, PROBE_EVERY_MS } from '../../../base/timeouts.ts';
import { type Configuration, findMember, type Member } from '../../../raft/configuration.ts';
import type { Health } from '../../../raft/health.ts';
import type { RaftMessage } from '../../../raft/messages.ts';
import { quorumMs } from '../../../raft/quorum.ts';
import type { ServerId } from '../../../raft/types.ts';
import type { Endpoint, OnSettled, Remote } from '../../../transport/interface.ts';
import { encodePeerMessage } from '../../../wire/peer-codec.ts';
import { encodeRaftMessage } from '../../../wire/raft-codec.ts';
import type { Counters } from '../../counters.ts';
import type { PauseAwareTime, RealTime } from '../../pause-aware-clock.ts';
import type { MetricSample } from '../../telemetry.ts';

/** A peer without a connection repeats its hello several times in this time. */
const OTHER_KEY_REMEMBERED_MS = 5_000;
/** Only replies to this many recent probes count: those of two to three minutes. */
const PROBES_KEPT = 512;
/** A send queue of this size holds bulk data, which may be what delays the round trips. */
const BULK_QUEUED_BYTES = 65_536;

export interface PeersOptions {
  readonly self: ServerId;
  readonly endpoint: Endpoint;
  readonly clock: RealTime;
  /** The clock for deciding whether a member has moved. */
  readonly pauseAwareClock: PauseAwareTime;
  readonly health: Health;
  readonly counters: Counters;
  readonly configuration: () => Configuration;
  /** The address that a member's host name currently resolves to; null if it has no host name. */
  readonly resolveHost: (node: string) => string | null;
  /** Called when a server has a new boot id, before its first message is handled. */
  readonly onRestart?: (node: string) => void;
}

export class Peers {
  readonly #options: PeersOptions;
  readonly #remotes = new Map<string, Remote>();
  /** The last contact with each member at its configured address, and its boot id. */
  readonly #lastAtConfiguredAddress = new Map<string, { readonly at: number; readonly boot: string }>();
  /** The first join request of each member from a different address, and its boot id. */
  readonly #foreignJoinRequests = new Map<string, { readonly at: number; readonly boot: string }>();
  /** Members that are reached at an address other than the configured one, with the last contact there. */
  readonly #movedTo = new Map<string, { readonly address: string; lastContactAt: number }>();
  /** The last unexpected source address of each member. */
  readonly #unexpectedAddresses = new Map<string, string>();
  /** By number. A reply may arrive after the next probe was sent. */
  readonly #probesSentAt = new Map<number, number>();
  #nextProbeAt = Number.NEGATIVE_INFINITY;
  #nextProbeNumber = 1;

  constructor(options: PeersOptions) {
    this.#options = { ...options, configuration: withCanonicalAddresses(options.configuration) };
  }

  /** Records a message from this node. */
  recordContact(node: string, remote: Remote): void {
    if (!this.#remotes.has(node) && this.#remotes.size >= PEERS_KNOWN_MAX) {
      this.#options.counters.add('dropped.too-many-peers');
      return;
    }
    // The node has restarted. Messages to its previous boot id are lost, so repeat the handshake now instead of waiting
    // for a timeout.
    const { boot } = this.#remotes.get(node) ?? {};
    if (boot !== remote.boot) this.#suspect(node, remote);
    if (boot !== remote.boot && boot !== undefined) this.#options.onRestart?.(node);
    this.#remotes.set(node, remote);
    this.#options.health.recordContact(node, this.#options.clock.now());
    const now = this.#options.pauseAwareClock.now();
    const moved = this.#movedTo.get(node);
    if (moved?.address === remote.address) moved.lastContactAt = now;
    if (findMember(this.#options.configuration(), node)?.address !== remote.address) return;
    this.#lastAtConfiguredAddress.set(node, { at: now, boot: remote.boot });
    // If two servers run on clones of one disk, keep using the current one: it has entries that the other lacks.
    if (
      moved !== undefined &&
      (moved.address === remote.address || now - moved.lastContactAt >= MOVED_AFTER_MS)
    )
      this.#movedTo.delete(node);
  }

  /** Whether this remote is known to be a server other than `node`. */
  isOtherServer(node: string, { boot, address }: Remote): boolean {
    for (const [other, remote] of this.#remotes) if (other !== node && remote.boot === boot) return true;
    const { self, endpoint, configuration, resolveHost } = this.#options;
    if (boot === endpoint.boot) return node !== self.node;
    // After a swap, the member is at this server's former address.
    const others = configuration().members.filter((member) => ![node, self.node].includes(member.node));
    if (!others.some((member) => member.address === address)) return false;
    // A container may get the address that a stopped member had.
    return resolveHost(node) !== address;
  }

  /**
   * Handles a message from a member at an unexpected address. If its configured address is unresponsive, it may have
   * moved, for example after a DHCP change.
   *
   * This server switches to the new address only if the member's host name resolves to it, or if `isCutOff`, when no
   * leader can give it a new configuration. Otherwise the sender may run on a clone of the member's disk, whose votes
   * and acknowledgements would be void once the original returns.
   *
   * Returns the configured address the first time that a new address is seen, else null.
   */
  handleAddressChange({ node, storageId }: ServerId, { address }: Remote, isCutOff: boolean): string | null {
    const member = findMember(this.#options.configuration(), node);
    if (member?.storageId !== storageId || member.address === address) return null;
    const now = this.#options.pauseAwareClock.now();
    if (now - (this.#lastAtConfiguredAddress.get(node)?.at ?? Number.NEGATIVE_INFINITY) < MOVED_AFTER_MS)
      return null;
    if (isCutOff || this.#options.resolveHost(node) === address)
      this.#movedTo.set(node, { address, lastContactAt: now });
    if (this.#unexpectedAddresses.get(node) === address) return null;
    this.#unexpectedAddresses.set(node, address);
    return member.address;
  }

  /**
   * Whether a member that sends from `remote` is evidently not at the address where this server looks for it: probes get
   * no reply there, or it sends from another member's address, as after a swap. A different source address alone proves
   * nothing, since a server may have several.
   */
  isElsewhere(node: string, { address }: Remote): boolean {
    if (this.addressOf(node) === address) return false;
    return (
      this.#options.health.peer(node).ignoresProbes ||
      this.#options.configuration().members.some((other) => other.node !== node && other.address === address)
    );
  }

  /**
   * Detects a cloned disk, such as a copied SD card, from a join request. If the member's configured address stays
   * active after the request, two processes share one storage id; a member that merely moved would send nothing from
   * there. Returns the configured address if there is a clone, else null.
   */
  detectClone({ node, storageId }: ServerId, { boot, address }: Remote): string | null {
    const { self, endpoint, pauseAwareClock, configuration } = this.#options;
    const member = findMember(configuration(), node);
    if (member?.storageId !== storageId || member.address === address) return null;
    if (node === self.node) return boot === endpoint.boot ? null : member.address;
    const joinRequest = this.#foreignJoinRequests.get(node);
    if (joinRequest?.boot !== boot) {
      this.#foreignJoinRequests.set(node, { at: pauseAwareClock.now(), boot });
      return null;
    }
    const original = this.#lastAtConfiguredAddress.get(node);
    // A delayed datagram from a process that has exited does not prove a clone.
    const isAlive =
      original !== undefined && original.boot !== boot && original.at - joinRequest.at >= MOVED_AFTER_MS;
    return isAlive ? member.address : null;
  }

  /** The address at which a member is reached, or undefined. */
  addressOf(node: string): string | undefined {
    return this.#movedTo.get(node)?.address ?? findMember(this.#options.configuration(), node)?.address;
  }

  /**
   * The source address of a member's datagrams, unless it is a configured address. For a server that listens on a
   * wildcard address, its kernel chooses the source.
   */
  sourceOf(node: string): string | undefined {
    const source = this.#remotes.get(node)?.address;
    const { members } = this.#options.configuration();
    return members.some(({ address }) => address === source) ? undefined : source;
  }

  /** Returns a member whose host name resolves to its new address, with that address; null if there is none. */
  relocatedMember(): Member | null {
    const { self, configuration, resolveHost } = this.#options;
    for (const member of configuration().members) {
      const isSelf = member.node === self.node;
      if (!isSelf && !this.#movedTo.has(member.node)) continue;
      const address = resolveHost(member.node);
      const isAtNewAddress = isSelf || this.#movedTo.get(member.node)?.address === address;
      if (address !== null && isAtNewAddress && address !== member.address) return { ...member, address };
    }
    return null;
  }

  /** The other members, each with the address at which it is reached. */
  #others(): Member[] {
    const { self, configuration } = this.#options;
    return configuration()
      .members.filter(({ node }) => node !== self.node)
      .map((member) => ({ ...member, address: this.#movedTo.get(member.node)?.address ?? member.address }));
  }

  /**
   * Makes the endpoint repeat its handshake with a node. A server without a configuration uses the node's source
   * address.
   */
  #suspect(node: string, remote: Remote): void {
    this.#options.endpoint.suspect(this.addressOf(node) ?? remote.address);
  }

  /** Probes every other member, if it is time to. */
  probe(): void {
    const { clock, endpoint, self, health } = this.#options;
    const now = clock.now();
    if (now < this.#nextProbeAt) return;
    this.#nextProbeAt = now + PROBE_EVERY_MS;
    const number = this.#nextProbeNumber++;
    const message = encodePeerMessage({ type: 'probe', from: self, number });
    this.#probesSentAt.set(number, now).delete(number - PROBES_KEPT);
    for (const { node, address } of this.#others()) {
      endpoint.watch(address, this.sourceOf(node));
      health.peer(node).recordProbe();
      endpoint.send(address, message);
    }
  }

  recordProbeReply(node: string, number: number): void {
    const { clock, endpoint, health } = this.#options;
    const sentAt = this.#probesSentAt.get(number);
    if (sentAt === undefined || !this.#remotes.has(node)) return;
    health.peer(node).recordProbeReply(number, sentAt, clock.now());
    health.recordLoad((endpoint.queuedBytes ?? 0) >= BULK_QUEUED_BYTES, sentAt, clock.now());
  }

  /** The distance to the nearest majority; 0 if there is none. */
  get linkMs(): number {
    const { self, health, configuration, clock } = this.#options;
    const now = clock.now();
    const linkMs = quorumMs(configuration(), (node) =>
      node === self.node ? 0 : health.distanceMs(node, now),
    );
    return Number.isFinite(linkMs) ? linkMs : 0;
  }

  /** The worst values of the working links to voters, any of which a failover may need. */
  get worstLink(): { readonly roundTripMs: number; readonly loss: number } {
    const { clock, health, configuration } = this.#options;
    const links = health.linked(configuration(), clock.now()).map((node) => health.peer(node));
    return {
      roundTripMs: Math.max(0, ...links.map(({ typicalMs }) => typicalMs)),
      loss: Math.max(0, ...links.map(({ loss }) => loss)),
    };
  }

  /** The metrics of each member's link, and of the worst link. */
  metrics(): MetricSample[] {
    const { endpoint, clock, health } = this.#options;
    const now = clock.now();
    const { worstLink } = this;
    const samples: [string, number | null | undefined][] = [
      ['slowest_link_ms', worstLink.roundTripMs],
      ['worst_link_loss', worstLink.loss],
    ];
    for (const { node, address } of this.#others()) {
      const source = this.sourceOf(node);
      const link = endpoint.watch(address, source);
      const path = endpoint.pathInfo(address);
      const { contactAt, roundTripMs, ignoresProbes } = health.peer(node);
      const isOneWay = ignoresProbes && health.liveness(contactAt, now) !== 'down';
      samples.push(
        [`peer_silent_ms.${node}`, this.#remotes.has(node) ? health.since(contactAt, now) : null],
        [`peer_round_trip_ms.${node}`, isOneWay ? null : roundTripMs],
        [`peer_other_key.${node}`, now - (link.otherKeyAt ?? -Infinity) < OTHER_KEY_REMEMBERED_MS ? 1 : null],
        [`peer_datagram_bytes.${node}`, path?.datagramBytes],
        [`peer_datagram_lost_bytes.${node}`, path?.lostBytes],
        // The address is part of the name, because a metric's value is a number.
        [`peer_source.${node}.${source}`, source === undefined ? null : 1],
        [`peer_sent.${node}`, link.datagramsSent],
        [`peer_received.${node}`, link.datagramsReceived],
        [`peer_lost.${node}`, link.datagramsLost],
        [`peer_duplicated.${node}`, link.datagramsDuplicated],
        [`peer_reordered.${node}`, link.datagramsReordered],
        [`peer_resent.${node}`, link.fragmentsResent],
      );
    }
    return samples.filter((sample): sample is [string, number] => typeof sample[1] === 'number');
  }

  /** Calls `onFragmented` if the message exceeds a datagram, and reports its delivery to the function that it returns. */
  sendRaft(message: RaftMessage, onFragmented: (message: RaftMessage) => OnSettled): void {
    const bytes = encodeRaftMessage(message);
    if (bytes.length <= DATAGRAM_BYTES_MAX) return this.send(message.to, bytes);
    const onSettled = onFragmented(message);
    this.send(message.to, bytes, (isDelivered) => {
      onSettled(isDelivered);
      // A message of this size is fragmented on every path. Once it is delivered, its buffer is never read again.
      if (isDelivered && bytes.length > DATAGRAM_BYTES_ACCEPTED) discard(bytes);
    });
  }

  /**
   * Sends a message to a node, or drops it if it cannot be sent. The callback runs as for `Endpoint.send`, and also
   * after a drop.
   */
  send(node: string, message: Uint8Array, onSendSettled?: OnSettled): void {
    const { endpoint, counters } = this.#options;
    const address = this.addressOf(node);
    const remote = this.#remotes.get(node);
    const sent =
      address !== undefined
        ? endpoint.send(address, message, onSendSettled)
        : remote !== undefined && endpoint.reply(remote, message);
    if (!sent) counters.add('dropped.peer-message');
    // The endpoint does not report the delivery of a reply.
    if (!sent || address === undefined) onSendSettled?.(false);
  }

  /**
   * Reports the members that may have restarted to the endpoint. This includes responsive members: a delayed handshake
   * reply can carry the previous boot id, and messages sent to that id would be lost forever.
   */
  suspectRestarts(): void {
    const { endpoint, clock, health } = this.#options;
    for (const { node, address } of this.#others()) {
      const isResponsive = health.liveness(health.peer(node).contactAt, clock.now()) === 'responsive';
      endpoint.suspect(address, isResponsive ? this.#remotes.get(node)?.boot : undefined);
    }
  }
}

/** A stored configuration may spell an IPv6 address as the operator typed it. */
function withCanonicalAddresses(read: () => Configuration): () => Configuration {
  let last: Configuration | null = null;
  let canonical: Configuration | null = null;
  return () => {
    const configuration = read();
    if (configuration !== last || canonical === null) {
      last = configuration;
      const members = configuration.members.map((member) => ({
        ...member,
        address: canonicalAddress(member.address),
      }));
      canonical = { ...configuration, members };
    }
    return canonical;
  };
}
