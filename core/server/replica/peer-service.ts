/**
 * What the server does with the messages of other servers, and how it asks to join the cluster. It asks while the
 * configuration does not name it with its disk, and when it may have been removed without its knowledge.
 *
 * Invariants: a message that is sealed with a client's or an observer's key is refused before it is decoded; nothing is
 * appended while the leader's snapshot replaces the state.
 */

import { canonicalAddress } from '../../base/addresses.ts';
import type { Clock, Logger } from '../../base/ports.ts';
import { findMember } from '../../raft/configuration.ts';
import type { Raft } from '../../raft/raft.ts';
import type { ServerId } from '../../raft/types.ts';
import type { Endpoint, Remote } from '../../transport/interface.ts';
import { MESSAGE_FAMILIES } from '../../wire/client-codec.ts';
import { decodePeerMessage, encodePeerMessage } from '../../wire/peer-codec.ts';
import type { PeerMessage } from '../../wire/peer-messages.ts';
import { decodeRaftMessage } from '../../wire/raft-codec.ts';
import type { Counters } from '../counters.ts';
import type { Patience } from '../pause-aware-clock.ts';
import type { Room } from './disk-admission.ts';
import type { Peers } from './peers.ts';
import { type Policy, withMember } from './policy.ts';
import type { Snapshots } from './snapshots.ts';
import type { Notebook } from './trace-buffer.ts';

/** How often a server asks to join. */
const JOIN_EVERY_MS = 1_000;
/**
 * A member that has known no leader for this long may have been removed: the others stop sending to it before it gets
 * the entry that removes it. So it asks to join. If it is still a member, that changes nothing.
 */
const LEADERLESS_MS_MAX = 3_000;

export interface PeerServiceOptions {
  readonly self: ServerId;
  /** The address at which the other servers reach this one. */
  readonly address: string;
  readonly clusterName: string;
  readonly clusterId: string;
  /** Addresses of servers that this server asks to let it join, besides the members that it knows. */
  readonly contacts: readonly string[];
  readonly raft: Raft;
  readonly peers: Peers;
  readonly policy: Policy;
  readonly room: Room;
  readonly snapshots: Snapshots;
  readonly notebook: Notebook;
  readonly endpoint: Endpoint;
  readonly clock: Clock;
  readonly patience: Patience;
  readonly logger: Logger;
  readonly counters: Counters;
}

export class PeerService {
  readonly #options: PeerServiceOptions;
  #joinAt = 0;
  #ledAt: number;
  /** Copies of members' disks that this server has warned of: the copy's address, by member. */
  readonly #copies = new Map<string, string>();
  /** Join replies received since the last leader was known. */
  #answers = 0;

  constructor(options: PeerServiceOptions) {
    this.#options = options;
    this.#ledAt = options.clock.now();
  }

  receive(remote: Remote, message: Uint8Array): void {
    const { counters } = this.#options;
    if (remote.keyClass !== 'peer' && remote.keyClass !== 'insecure')
      return counters.add('refused.not-a-peer');
    const family = message[0];
    if (family === MESSAGE_FAMILIES.raft) return this.#receiveRaft(remote, message);
    if (family === MESSAGE_FAMILIES.peer) return this.#receivePeer(remote, message);
    counters.add('malformed');
  }

  #receiveRaft(remote: Remote, message: Uint8Array): void {
    const { raft, peers, snapshots, notebook, clock, counters } = this.#options;
    const decoded = decodeRaftMessage(message);
    if (!decoded.ok) return counters.add('malformed');
    const { from, body } = decoded.value;
    peers.heard(from.node, remote);
    // While this server hears no leader, it must be able to answer a member that speaks from a new address.
    if (this.#isLost) this.#lookFor(from, remote);
    const now = clock.now();
    notebook.note('received', decoded.value, now);
    // No entry may be appended while a snapshot replaces the state. The leader will send these entries again.
    if (body.type === 'append' && snapshots.installing) return;
    const accepted = body.type === 'append' ? this.#options.room.accepted(body) : body;
    raft.step(accepted === body ? decoded.value : { ...decoded.value, body: accepted }, now);
    notebook.look(now);
  }

  #receivePeer(remote: Remote, message: Uint8Array): void {
    const { self, clusterName, clusterId, peers, policy, snapshots, endpoint, clock, counters } =
      this.#options;
    const decoded = decodePeerMessage(message);
    if (!decoded.ok) return counters.add('malformed');
    const { value } = decoded;
    switch (value.type) {
      case 'who': {
        const am = { type: 'am', from: self, clusterName, clusterId, peers: [] } as const;
        endpoint.reply(remote, encodePeerMessage(am));
        return;
      }
      case 'probe':
        peers.heard(value.from.node, remote);
        endpoint.reply(remote, encodePeerMessage({ type: 'probed', from: self, number: value.number }));
        return;
      case 'probed':
        peers.heard(value.from.node, remote);
        peers.probed(value.from.node, value.number);
        return;
      case 'join':
        policy.joinAsked({ ...value.from, address: canonicalAddress(value.address), heardAt: clock.now() });
        return this.#answerJoin(remote, value.from, message);
      case 'room':
        return this.#options.room.reported(value);
      case 'no-member':
        return this.#sayOutside(value);
      default:
        return snapshots.receive(value);
    }
  }

  /**
   * Answers a server that asks to join. The leader tells the server if it is no member. A follower passes the request
   * on to the leader, since a server outside the cluster may know only one follower. A request that was passed on gets
   * no answer.
   *
   * A member also asks when it hears no other server. Its address may then have changed, so the server looks at where
   * the request came from.
   */
  #answerJoin(remote: Remote, from: ServerId, join: Uint8Array): void {
    const { self, raft, peers, endpoint } = this.#options;
    if (peers.isAnother(from.node, remote)) return;
    const original = peers.copied(from, remote);
    if (original !== null) return this.#sayCopied(from.node, remote.address, original);
    this.#lookFor(from, remote);
    if (raft.role !== 'leader') {
      if (raft.leader !== null) peers.send(raft.leader, join);
      return;
    }
    const isSettled = raft.serving && raft.log.configurationIndex <= raft.commitIndex;
    if (!isSettled || findMember(raft.configuration, from.node) !== null) return;
    endpoint.reply(remote, encodePeerMessage({ type: 'no-member', from: self, seenAt: remote.address }));
  }

  /** Whether this server has known no leader for so long that something must be wrong. */
  get #isLost(): boolean {
    return this.#options.patience.since(this.#ledAt) >= LEADERLESS_MS_MAX;
  }

  /** If a member speaks from another address than the configuration has, warns its owner once and says what to do. */
  #lookFor(member: ServerId, remote: Remote): void {
    const { peers, logger } = this.#options;
    const before = peers.moved(member, remote, this.#isLost);
    if (before === null) return;
    logger.log('warn', `${member.node} is at ${remote.address}, and the cluster has it at ${before}`, {
      do: `bramble members add ${member.node}=${remote.address}`,
    });
  }

  /**
   * Warns once that a member runs twice, the second time on a copy of its disk. The other servers do not talk to the
   * copy. If the copy ever took the member's place, it would lack what the member has acknowledged since the copy was
   * made.
   */
  #sayCopied(node: string, copy: string, original: string): void {
    if (this.#copies.get(node) === copy) return;
    this.#copies.set(node, copy);
    this.#options.logger.log(
      'warn',
      `${node} runs twice: at ${original}, and at ${copy} on a copy of its disk`,
      {
        do: `stop the one at ${copy}; with an empty --data and another --node it can join`,
      },
    );
  }

  /**
   * Reports that this server is no member. Its owner would otherwise look for a fault, since this server hears no
   * leader and cannot serve clients.
   */
  #sayOutside({ from, seenAt }: Extract<PeerMessage, { type: 'no-member' }>): void {
    const { self, raft, logger } = this.#options;
    if (raft.leader !== null) return;
    this.#answers += 1;
    // When the first reply comes, a heartbeat may still be on its way.
    if (this.#answers !== 2) return;
    const leader = from.node;
    const add = `bramble members add ${self.node}=${seenAt}`;
    if (raft.configuration.members.length === 0)
      return logger.log('info', 'waiting to be let into the cluster', { leader, do: add });
    const remedy = `stop it, or let it in again: ${add}`;
    logger.log('warn', 'this server was removed from the cluster', { leader, do: remedy });
  }

  /** If a member has moved together with its host name, the leader writes its new address into the configuration. */
  noteMoves(): void {
    const { raft, peers } = this.#options;
    if (raft.role !== 'leader' || !raft.serving) return;
    const moved = peers.movedHome();
    // If another change is under way, Raft refuses this one, and the leader tries again later.
    if (moved !== null) raft.proposeConfiguration(withMember(raft.configuration, moved));
  }

  /**
   * Asks to join, once every JOIN_EVERY_MS, if the configuration does not name this server with its disk or may be out
   * of date.
   */
  askToJoin(): void {
    const { self, address, contacts, raft, peers, endpoint, clock } = this.#options;
    const now = clock.now();
    if (raft.leader !== null) {
      this.#ledAt = now;
      this.#answers = 0;
    }
    const isNamed = findMember(raft.configuration, self.node)?.storageId === self.storageId;
    if ((isNamed && !this.#isLost) || now < this.#joinAt) return;
    this.#joinAt = now + JOIN_EVERY_MS;
    const join = encodePeerMessage({ type: 'join', from: self, address });
    const members = raft.configuration.members.map((one) => one.address);
    for (const contact of new Set([...contacts, ...members])) {
      if (contact !== address) endpoint.send(contact, join);
    }
    if (raft.leader !== null) peers.send(raft.leader, join);
  }
}
