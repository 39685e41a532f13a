/**
 * Tracks the other servers' addresses and last contact, and sends messages to them.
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
import {
  DATAGRAM_BYTES_ACCEPTED,
  DATAGRAM_BYTES_MAX,
  PEERS_KNOWN_MAX,
  PROBE_EVERY_MS,
} from '../../../base/limits.ts';
import type { Clock } from '../../../base/ports.ts';
import { type Configuration, findMember, type Member, votersOf } from '../../../raft/configuration.ts';
import type { RaftMessage } from '../../../raft/messages.ts';
import { majority } from '../../../raft/quorum.ts';
import type { ServerId } from '../../../raft/types.ts';
import type { Endpoint, OnSettled, PathInfo, Remote } from '../../../transport/interface.ts';
import { encodePeerMessage } from '../../../wire/peer-codec.ts';
import { encodeRaftMessage } from '../../../wire/raft-codec.ts';
import type { Counters } from '../../counters.ts';
import type { MetricSample } from '../../telemetry.ts';

/** A member that has sent nothing for this long may have restarted. */
const SUSPECT_AFTER_MS = 400;
/**
 * If nothing arrives from a member's configured address for this long, several probe intervals, the member may have
 * moved.
 */
const MOVED_AFTER_MS = 2_000;

/** A longer gap between a member's messages means that one side was paused or partitioned. */
const OUTAGE_MS = 2 * PROBE_EVERY_MS;

interface Probe {
  /** Send times of recent probes, by number. A reply may arrive after the next probe was sent. */
  readonly sentAt: Map<number, number>;
  /** Smoothed as in RFC 6298; null before the first reply. */
  roundTripMs: number | null;
  /** The most recent round-trip times. */
  readonly recentMs: number[];
  /** The same, without those that a pause or a partition has delayed. */
  readonly steadyMs: number[];
  /** The smoothed fraction of probes without a reply. */
  loss: number;
  /** The number of probes sent since the last reply. */
  unanswered: number;
  repliedNumber?: number;
  repliedAt?: number;
}

/** Only replies to this many recent probes count: those of two to three minutes. */
const PROBES_KEPT = 512;
/** A member that has sent nothing for this long cannot help with an election, however near it was. */
const DOWN_AFTER_MS = 4 * PROBE_EVERY_MS;
const ROUND_TRIP_SMOOTHING = 1 / 8;
/** The number of round-trip times kept for each member: those of two to three seconds. */
const RECENT_PROBES = 8;
/** The packet loss is that of about this many probes: those of half a minute. */
const LOSS_PROBES = 100;
/** More missing replies in a row are an outage, and no packet loss. */
const LOST_IN_A_ROW_MAX = 2;

export interface PeersOptions {
  readonly self: ServerId;
  readonly endpoint: Endpoint;
  readonly clock: Clock;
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
  readonly #lastContactAt = new Map<string, number>();
  /** When each member became responsive again after a gap. */
  readonly #resumedAt = new Map<string, number>();
  /** The last contact with each member at its configured address, and its boot id. */
  readonly #lastAtConfiguredAddress = new Map<string, { readonly at: number; readonly boot: string }>();
  /** The first join request of each member from a different address, and its boot id. */
  readonly #foreignJoinRequests = new Map<string, { readonly at: number; readonly boot: string }>();
  /** Members that are reached at an address other than the configured one, with the last contact there. */
  readonly #movedTo = new Map<string, { readonly address: string; lastContactAt: number }>();
  /** The last unexpected source address of each member. */
  readonly #unexpectedAddresses = new Map<string, string>();
  readonly #probes = new Map<string, Probe>();
  #nextProbeAt = Number.NEGATIVE_INFINITY;
  #nextProbeNumber = 1;

  constructor(options: PeersOptions) {
    this.#options = { ...options, configuration: withCanonicalAddresses(options.configuration) };
  }

  /** Records a message from this node. */
  recordContact(node: string, remote: Remote): void {
    if (!this.#lastContactAt.has(node) && this.#lastContactAt.size >= PEERS_KNOWN_MAX) {
      this.#options.counters.add('dropped.too-many-peers');
      return;
    }
    // The node has restarted. Messages to its previous boot id are lost, so repeat the handshake now instead of waiting
    // for a timeout.
    const { boot } = this.#remotes.get(node) ?? {};
    if (boot !== remote.boot) this.#suspect(node, remote);
    if (boot !== remote.boot && boot !== undefined) this.#options.onRestart?.(node);
    const now = this.#options.clock.now();
    this.#remotes.set(node, remote);
    if (now - (this.#lastContactAt.get(node) ?? Number.NEGATIVE_INFINITY) > OUTAGE_MS)
      this.#resumedAt.set(node, now);
    this.#lastContactAt.set(node, now);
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
    const now = this.#options.clock.now();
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
      (this.#probes.get(node)?.unanswered ?? 0) > MOVED_AFTER_MS / PROBE_EVERY_MS ||
      this.#options.configuration().members.some((other) => other.node !== node && other.address === address)
    );
  }

  /**
   * Detects a cloned disk, such as a copied SD card, from a join request. If the member's configured address stays
   * active after the request, two processes share one storage id; a member that merely moved would send nothing from
   * there. Returns the configured address if there is a clone, else null.
   */
  detectClone({ node, storageId }: ServerId, { boot, address }: Remote): string | null {
    const { self, endpoint, clock, configuration } = this.#options;
    const member = findMember(configuration(), node);
    if (member?.storageId !== storageId || member.address === address) return null;
    if (node === self.node) return boot === endpoint.boot ? null : member.address;
    const joinRequest = this.#foreignJoinRequests.get(node);
    if (joinRequest?.boot !== boot) {
      this.#foreignJoinRequests.set(node, { at: clock.now(), boot });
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
    const { clock, endpoint, self } = this.#options;
    const now = clock.now();
    if (now < this.#nextProbeAt) return;
    this.#nextProbeAt = now + PROBE_EVERY_MS;
    const number = this.#nextProbeNumber++;
    const message = encodePeerMessage({ type: 'probe', from: self, number });
    const members = this.#others();
    for (const { node, address } of members) {
      endpoint.watch(address, this.sourceOf(node));
      const probe = this.#probes.get(node) ?? newProbe();
      this.#probes.set(node, probe);
      probe.unanswered += 1;
      probe.sentAt.set(number, now);
      probe.sentAt.delete(number - PROBES_KEPT);
      endpoint.send(address, message);
    }
    const memberNames = new Set(members.map(({ node }) => node));
    for (const node of this.#probes.keys()) if (!memberNames.has(node)) this.#probes.delete(node);
  }

  /** Records the reply to a probe. */
  recordProbeReply(node: string, number: number): void {
    const probe = this.#probes.get(node);
    const sentAt = probe?.sentAt.get(number);
    if (probe === undefined || sentAt === undefined) return;
    probe.sentAt.delete(number);
    probe.unanswered = 0;
    probe.repliedAt = this.#options.clock.now();
    const sample = probe.repliedAt - sentAt;
    probe.recentMs.push(sample);
    if (probe.recentMs.length > RECENT_PROBES) probe.recentMs.shift();
    recordLoss(probe, number);
    // The replies that a pause or partition has delayed arrive together, and do not measure the link. Those on a slow
    // link keep arriving late.
    const resumedAt = this.#resumedAt.get(node) ?? Number.NEGATIVE_INFINITY;
    if (sentAt < resumedAt && probe.repliedAt < resumedAt + DOWN_AFTER_MS) return;
    if (probe.steadyMs.push(sample) > RECENT_PROBES) probe.steadyMs.shift();
    probe.roundTripMs =
      probe.roundTripMs === null
        ? sample
        : probe.roundTripMs + ROUND_TRIP_SMOOTHING * (sample - probe.roundTripMs);
  }

  /** The probes of the other voters that are responsive. */
  #responsiveProbes(): [string, Probe][] {
    const { configuration, clock } = this.#options;
    const since = clock.now() - DOWN_AFTER_MS;
    return votersOf(configuration()).flatMap(({ node }): [string, Probe][] => {
      const probe = this.#probes.get(node);
      const isResponsive = (this.#lastContactAt.get(node) ?? since) > since;
      return isResponsive && probe !== undefined && probe.recentMs.length > 0 ? [[node, probe]] : [];
    });
  }

  /** Whether a member is heard but does not reply, so that the last measurement no longer describes the link. */
  #isOneWay(node: string): boolean {
    const repliedAt = this.#probes.get(node)?.repliedAt ?? 0;
    return (this.#lastContactAt.get(node) ?? 0) - repliedAt > RECENT_PROBES * PROBE_EVERY_MS;
  }

  /**
   * The round-trip times to the other voters that reply. Only each one's fastest recent probe counts, since slower ones
   * may indicate a pause.
   */
  get linksMs(): Map<string, number> {
    const probes = this.#responsiveProbes().filter(([node]) => !this.#isOneWay(node));
    return new Map(probes.map(([node, { recentMs }]) => [node, Math.min(...recentMs)]));
  }

  /** The round-trip time to the nearest responsive majority; 0 if there is none. */
  get linkMs(): number {
    const { self, configuration } = this.#options;
    const voters = votersOf(configuration());
    const timesMs = this.#responsiveProbes().map(([, { recentMs }]) => Math.min(...recentMs));
    if (voters.some(({ node }) => node === self.node)) timesMs.push(0);
    return voters.length === 0 ? 0 : (timesMs.sort((a, b) => a - b)[majority(voters.length) - 1] ?? 0);
  }

  /** The median round-trip time to the most distant responsive voter, which a failover may need. */
  get slowestLinkMs(): number {
    const mediansMs = this.#responsiveProbes().map(([, { recentMs, steadyMs }]) =>
      Math.max(Math.min(...recentMs), steadyMs.toSorted((a, b) => a - b)[(steadyMs.length - 1) >> 1] ?? 0),
    );
    return Math.max(0, ...mediansMs);
  }

  /** The highest fraction of lost round trips to any responsive voter. */
  get worstLoss(): number {
    return Math.max(0, ...this.#responsiveProbes().map(([, { loss }]) => loss));
  }

  /** Link metrics for each member. */
  metrics(): MetricSample[] {
    const { endpoint, clock } = this.#options;
    return this.#others().flatMap(({ node, address }): MetricSample[] => {
      const source = this.sourceOf(node);
      const link = endpoint.watch(address, source);
      const path = endpoint.pathInfo(address);
      const lastContactAt = this.#lastContactAt.get(node);
      const { roundTripMs = null } = this.#probes.get(node) ?? {};
      const isStale = this.#isOneWay(node);
      return [
        ...(lastContactAt === undefined
          ? []
          : [[`peer_silent_ms.${node}`, clock.now() - lastContactAt] as const]),
        ...(roundTripMs === null || isStale ? [] : [[`peer_round_trip_ms.${node}`, roundTripMs] as const]),
        ...(path === null ? [] : pathMetrics(node, path)),
        // The address is part of the name, because older clients could not decode a new status field.
        ...(source === undefined ? [] : [[`peer_source.${node}.${source}`, 1] as const]),
        [`peer_sent.${node}`, link.datagramsSent],
        [`peer_received.${node}`, link.datagramsReceived],
        [`peer_lost.${node}`, link.datagramsLost],
        [`peer_duplicated.${node}`, link.datagramsDuplicated],
        [`peer_reordered.${node}`, link.datagramsReordered],
        [`peer_resent.${node}`, link.fragmentsResent],
      ];
    });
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
    const { endpoint, clock } = this.#options;
    const now = clock.now();
    for (const member of this.#others()) {
      const isSilent =
        now - (this.#lastContactAt.get(member.node) ?? Number.NEGATIVE_INFINITY) > SUSPECT_AFTER_MS;
      endpoint.suspect(member.address, isSilent ? undefined : this.#remotes.get(member.node)?.boot);
    }
  }
}

function newProbe(): Probe {
  return { sentAt: new Map(), roundTripMs: null, recentMs: [], steadyMs: [], loss: 0, unanswered: 0 };
}

function recordLoss(probe: Probe, number: number): void {
  const missed = number - (probe.repliedNumber ?? number - 1) - 1;
  // A reply that another one has overtaken was counted as lost.
  if (missed < 0) probe.loss = Math.max(0, probe.loss - 1 / LOSS_PROBES);
  else if (missed <= LOST_IN_A_ROW_MAX) probe.loss += (missed - (missed + 1) * probe.loss) / LOSS_PROBES;
  probe.repliedNumber = Math.max(number, probe.repliedNumber ?? 0);
}

function pathMetrics(node: string, { datagramBytes, lostBytes }: PathInfo): readonly MetricSample[] {
  return [
    [`peer_datagram_bytes.${node}`, datagramBytes],
    [`peer_datagram_lost_bytes.${node}`, lostBytes],
  ];
}

/** Older releases stored IPv6 addresses as the operator typed them. */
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
