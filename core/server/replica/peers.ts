/**
 * The other servers: where each one is, when it was last heard, and how a message gets there.
 *
 * Addresses come from the configuration. A server that is in no configuration yet has an empty log or is about to join.
 * It is answered at the address from which it spoke. A silent member may have restarted as another boot, so the
 * endpoint is told to ask the address who is there.
 *
 * Followers have nothing to say to each other. So every server probes every other one: only then does a cut or slow
 * link show before it is needed.
 */

import { canonicalAddress } from '../../base/addresses.ts';
import { discard } from '../../base/bytes.ts';
import {
  DATAGRAM_BYTES_ACCEPTED,
  DATAGRAM_BYTES_MAX,
  PEERS_KNOWN_MAX,
  PROBE_EVERY_MS,
} from '../../base/limits.ts';
import type { Clock } from '../../base/ports.ts';
import { type Configuration, findMember, type Member, votersOf } from '../../raft/configuration.ts';
import type { RaftMessage } from '../../raft/messages.ts';
import { majority } from '../../raft/quorum.ts';
import type { ServerId } from '../../raft/types.ts';
import type { Endpoint, OnOver, Remote, Way } from '../../transport/interface.ts';
import { encodePeerMessage } from '../../wire/peer-codec.ts';
import { encodeRaftMessage } from '../../wire/raft-codec.ts';
import type { Counters } from '../counters.ts';
import type { NamedNumber } from '../telemetry.ts';
import { EntriesUnderWay } from './entries-in-flight.ts';

const SUSPECT_AFTER_MS = 400;
/** A member that is not heard at its configured address for this long is not there: it would have sent many probes. */
const MOVED_AFTER_MS = 2_000;

/** A member that runs is heard far more often. After a longer silence, it or this server stood still or was cut off. */
const AWAY_MS = 2 * PROBE_EVERY_MS;

interface Probe {
  /** When the newest probes were sent, by number. An answer may come after the next probe has left. */
  readonly sentAt: Map<number, number>;
  /** Smoothed as in RFC 6298; null before the first answer. */
  roundTripMs: number | null;
  /** The round trips of the newest answers. */
  readonly recentMs: number[];
}

/** The answers to this many newest probes count. A link that takes longer than that is as good as none. */
const PROBES_KEPT = 16;
const SMOOTHING = 1 / 8;
/** As many as are sent in two seconds. */
const RECENT_PROBES = 8;

export interface PeersOptions {
  readonly self: ServerId;
  readonly endpoint: Endpoint;
  readonly clock: Clock;
  readonly counters: Counters;
  readonly configuration: () => Configuration;
  /** The address that a member's host name leads to now; null if it has none. */
  readonly home: (node: string) => string | null;
}

export class Peers {
  readonly #options: PeersOptions;
  readonly #remotes = new Map<string, Remote>();
  readonly #heardAt = new Map<string, number>();
  /** When each member was heard again after a silence. */
  readonly #backAt = new Map<string, number>();
  /** When each member was last heard at its configured address, and from which boot. */
  readonly #heardAtHome = new Map<string, { readonly at: number; readonly boot: string }>();
  /** When each member first asked from another address to join, and from which boot. */
  readonly #askedAway = new Map<string, { readonly at: number; readonly boot: string }>();
  /**
   * Members that this server reaches at another address than the configured one, and when each was last heard there.
   */
  readonly #movedTo = new Map<string, { readonly address: string; heardAt: number }>();
  /** The last other address from which each member spoke. */
  readonly #strays = new Map<string, string>();
  readonly #probes = new Map<string, Probe>();
  readonly #underWay = new EntriesUnderWay();
  #probeAt = Number.NEGATIVE_INFINITY;
  #nextProbe = 1;

  constructor(options: PeersOptions) {
    this.#options = { ...options, configuration: inCanonicalForm(options.configuration) };
  }

  /** Notes that a message came from this node. */
  heard(node: string, remote: Remote): void {
    if (!this.#heardAt.has(node) && this.#heardAt.size >= PEERS_KNOWN_MAX) {
      this.#options.counters.add('dropped.too-many-peers');
      return;
    }
    // The node has restarted. Messages to its previous boot are lost, so the endpoint must look for the new boot now,
    // and not only when the node falls silent.
    if (this.#remotes.get(node)?.boot !== remote.boot) this.#suspect(node, remote);
    const now = this.#options.clock.now();
    this.#remotes.set(node, remote);
    if (now - (this.#heardAt.get(node) ?? Number.NEGATIVE_INFINITY) > AWAY_MS) this.#backAt.set(node, now);
    this.#heardAt.set(node, now);
    const moved = this.#movedTo.get(node);
    if (moved?.address === remote.address) moved.heardAt = now;
    if (findMember(this.#options.configuration(), node)?.address !== remote.address) return;
    this.#heardAtHome.set(node, { at: now, boot: remote.boot });
    // If two servers run on copies of one disk, this server stays with the one that it talks to: that one has what the
    // other lacks.
    if (moved !== undefined && (moved.address === remote.address || now - moved.heardAt >= MOVED_AFTER_MS))
      this.#movedTo.delete(node);
  }

  /** Whether this remote is known to be another server than `node`. */
  isAnother(node: string, { boot, address }: Remote): boolean {
    for (const [other, remote] of this.#remotes) if (other !== node && remote.boot === boot) return true;
    return this.#options.configuration().members.some((one) => one.node !== node && one.address === address);
  }

  /**
   * A member speaks from `remote`. If it is not heard at its configured address, it may have moved, as when a router
   * has given out new addresses.
   *
   * From now on this server reaches it at the new address in two cases: if the member's host name leads there, or if
   * `isLost`, when there is no leader that could change the configuration. In any other case the sender may be a copy
   * of the member's disk. The copy's votes and acknowledgements would not hold once the member itself is back.
   *
   * Returns the configured address, or null if there is nothing new.
   */
  moved({ node, storageId }: ServerId, { address }: Remote, isLost: boolean): string | null {
    const member = findMember(this.#options.configuration(), node);
    if (member?.storageId !== storageId || member.address === address) return null;
    const now = this.#options.clock.now();
    if (now - (this.#heardAtHome.get(node)?.at ?? Number.NEGATIVE_INFINITY) < MOVED_AFTER_MS) return null;
    if (isLost || this.#options.home(node) === address) this.#movedTo.set(node, { address, heardAt: now });
    if (this.#strays.get(node) === address) return null;
    this.#strays.set(node, address);
    return member.address;
  }

  /**
   * A member asks from `remote` to join. If it is still heard at its configured address, another process has a copy of
   * its disk, as when a memory card was copied. A member that has moved is no longer heard there after it has asked.
   * Returns the configured address if there is a copy, else null.
   */
  copied({ node, storageId }: ServerId, { boot, address }: Remote): string | null {
    const { self, endpoint, clock, configuration } = this.#options;
    const member = findMember(configuration(), node);
    if (member?.storageId !== storageId || member.address === address) return null;
    if (node === self.node) return boot === endpoint.boot ? null : member.address;
    const asked = this.#askedAway.get(node);
    if (asked?.boot !== boot) {
      this.#askedAway.set(node, { at: clock.now(), boot });
      return null;
    }
    const home = this.#heardAtHome.get(node);
    // A late datagram of a process that has ended does not prove that there are two.
    const isAlive = home !== undefined && home.boot !== boot && home.at - asked.at >= MOVED_AFTER_MS;
    return isAlive ? member.address : null;
  }

  /** The address at which a member is reached, or undefined. */
  addressOf(node: string): string | undefined {
    return this.#movedTo.get(node)?.address ?? findMember(this.#options.configuration(), node)?.address;
  }

  /** A member that has moved together with its host name, with its new address; null if there is none. */
  movedHome(): Member | null {
    const { self, configuration, home } = this.#options;
    for (const member of configuration().members) {
      const isSelf = member.node === self.node;
      if (!isSelf && !this.#movedTo.has(member.node)) continue;
      const address = home(member.node);
      const isThere = isSelf || this.#movedTo.get(member.node)?.address === address;
      if (address !== null && isThere && address !== member.address) return { ...member, address };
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

  /** A server whose log has no configuration yet knows the others only by the addresses from which they speak. */
  #suspect(node: string, remote: Remote): void {
    this.#options.endpoint.suspect(this.addressOf(node) ?? remote.address);
  }

  /** Probes every other member, if it is time to. */
  probe(): void {
    const { clock, endpoint, self } = this.#options;
    const now = clock.now();
    if (now < this.#probeAt) return;
    this.#probeAt = now + PROBE_EVERY_MS;
    const number = this.#nextProbe++;
    const message = encodePeerMessage({ type: 'probe', from: self, number });
    const members = this.#others();
    for (const { node, address } of members) {
      endpoint.watch(address);
      const probe = this.#probes.get(node) ?? { sentAt: new Map(), roundTripMs: null, recentMs: [] };
      this.#probes.set(node, probe);
      probe.sentAt.set(number, now);
      probe.sentAt.delete(number - PROBES_KEPT);
      endpoint.send(address, message);
    }
    const named = new Set(members.map(({ node }) => node));
    for (const node of this.#probes.keys()) if (!named.has(node)) this.#probes.delete(node);
  }

  /** Notes the answer to a probe. */
  probed(node: string, number: number): void {
    const probe = this.#probes.get(node);
    const sentAt = probe?.sentAt.get(number);
    if (probe === undefined || sentAt === undefined) return;
    probe.sentAt.delete(number);
    const sample = this.#options.clock.now() - sentAt;
    probe.recentMs.push(sample);
    if (probe.recentMs.length > RECENT_PROBES) probe.recentMs.shift();
    // The probe or its answer waited until the member was back. That says nothing about the link.
    if (sentAt < (this.#backAt.get(node) ?? Number.NEGATIVE_INFINITY)) return;
    probe.roundTripMs =
      probe.roundTripMs === null ? sample : probe.roundTripMs + SMOOTHING * (sample - probe.roundTripMs);
  }

  /**
   * The least round trip that the election timeout is computed from. It matters while no leader has measured how soon a
   * majority answers. It is a third of the probes' round trip: the timeout is ten round trips for comfort, and three
   * are enough to elect a leader. Of each member's newest probes only the fastest counts, since a slower one tells of a
   * server that was held up. 0 while nothing is known.
   */
  get roundTripFloorMs(): number {
    const { self, configuration } = this.#options;
    const voters = votersOf(configuration());
    // This server has yet to hear who is in the cluster.
    if (voters.length === 0) return 0;
    const trips = voters.map(({ node }) =>
      node === self.node ? 0 : Math.min(...(this.#probes.get(node)?.recentMs ?? [])),
    );
    const trip = trips.sort((a, b) => a - b)[majority(voters.length) - 1] as number;
    return Number.isFinite(trip) ? trip / 3 : 0;
  }

  /** What is known of the link to each member, for the status. */
  numbers(): NamedNumber[] {
    const { endpoint, clock } = this.#options;
    return this.#others().flatMap(({ node, address }): NamedNumber[] => {
      const link = endpoint.watch(address);
      const way = endpoint.way(address);
      const heardAt = this.#heardAt.get(node);
      const roundTripMs = this.#probes.get(node)?.roundTripMs ?? null;
      return [
        ...(heardAt === undefined ? [] : [[`peer_silent_ms.${node}`, clock.now() - heardAt] as const]),
        ...(roundTripMs === null ? [] : [[`peer_round_trip_ms.${node}`, roundTripMs] as const]),
        ...(way === null ? [] : wayNumbers(node, way)),
        [`peer_sent.${node}`, link.datagramsSent],
        [`peer_received.${node}`, link.datagramsReceived],
        [`peer_lost.${node}`, link.datagramsLost],
        [`peer_duplicated.${node}`, link.datagramsDuplicated],
        [`peer_reordered.${node}`, link.datagramsReordered],
        [`peer_resent.${node}`, link.fragmentsResent],
      ];
    });
  }

  sendRaft(message: RaftMessage): void {
    if (this.#underWay.has(message)) return;
    const bytes = encodeRaftMessage(message);
    if (bytes.length <= DATAGRAM_BYTES_MAX) return this.send(message.to, bytes);
    const over = this.#underWay.add(message);
    this.send(message.to, bytes, (isDelivered) => {
      over();
      // A message of this size needs fragments on every path. Once all of them have arrived, its bytes are not read
      // again.
      if (isDelivered && bytes.length > DATAGRAM_BYTES_ACCEPTED) discard(bytes);
    });
  }

  /**
   * Sends a message to a node by name. A message that cannot be sent is lost, as on a network. `onOver` is called as by
   * an endpoint, and also if the message could not be sent.
   */
  send(node: string, message: Uint8Array, onOver?: OnOver): void {
    const { endpoint, counters } = this.#options;
    const address = this.addressOf(node);
    const remote = this.#remotes.get(node);
    const sent =
      address !== undefined
        ? endpoint.send(address, message, onOver)
        : remote !== undefined && endpoint.reply(remote, message);
    if (!sent) counters.add('dropped.peer-message');
    // The endpoint does not report what became of a reply.
    if (!sent || address === undefined) onOver?.(false);
  }

  /**
   * Tells the endpoint which members may have another boot by now: those that have been silent for a while, and also
   * those that are heard. A late answer to a hello can name the previous boot, and what is sent to that one is lost for
   * ever.
   */
  suspectLost(): void {
    const { endpoint, clock } = this.#options;
    const now = clock.now();
    for (const member of this.#others()) {
      const isSilent = now - (this.#heardAt.get(member.node) ?? Number.NEGATIVE_INFINITY) > SUSPECT_AFTER_MS;
      endpoint.suspect(member.address, isSilent ? undefined : this.#remotes.get(member.node)?.boot);
    }
  }
}

function wayNumbers(node: string, { datagramBytes, lostBytes }: Way): readonly NamedNumber[] {
  return [
    [`peer_datagram_bytes.${node}`, datagramBytes],
    [`peer_datagram_lost_bytes.${node}`, lostBytes],
  ];
}

/** Earlier versions have stored IPv6 addresses as they were typed. */
function inCanonicalForm(read: () => Configuration): () => Configuration {
  let last: Configuration | null = null;
  let canonical: Configuration | null = null;
  return () => {
    const configuration = read();
    if (configuration !== last || canonical === null) {
      last = configuration;
      const members = configuration.members.map((one) => ({
        ...one,
        address: canonicalAddress(one.address),
      }));
      canonical = { ...configuration, members };
    }
    return canonical;
  };
}
