/**
 * Handles messages from other servers, and sends join requests. A server requests to join while the configuration does
 * not contain its node and storage id, and when it may have been removed without noticing.
 *
 * Invariants: a message encrypted with a client or observer key is refused before it is decoded; nothing is appended
 * while a snapshot is being installed.
 */

import { canonicalAddress } from '../../../base/addresses.ts';
import { countReferences } from '../../../base/counted-buffers.ts';
import type { Logger } from '../../../base/ports.ts';
import { JOIN_EVERY_MS, LEADERLESS_MS_MAX } from '../../../base/timeouts.ts';
import { findMember, withMember } from '../../../raft/configuration.ts';
import type { Raft } from '../../../raft/raft.ts';
import type { ServerId } from '../../../raft/types.ts';
import type { Endpoint, Remote } from '../../../transport/interface.ts';
import { MESSAGE_FAMILIES } from '../../../wire/client-codec.ts';
import { decodePeerMessage, encodePeerMessage } from '../../../wire/peer-codec.ts';
import type { PeerMessage } from '../../../wire/peer-messages.ts';
import { decodeRaftMessage } from '../../../wire/raft-codec.ts';
import type { Counters } from '../../counters.ts';
import type { RealTime } from '../../pause-aware-clock.ts';
import type { DiskAdmission } from '../disk-admission.ts';
import type { Policy } from '../policy.ts';
import type { Repair } from '../repair.ts';
import type { Snapshots } from '../snapshots/snapshots.ts';
import type { Succession } from '../succession.ts';
import type { Activity } from '../time/activity.ts';
import type { TraceBuffer } from '../trace-buffer.ts';
import type { Peers } from './peers.ts';

export interface PeerServiceOptions {
  readonly self: ServerId;
  /** The address at which the other servers reach this one. */
  readonly address: string;
  readonly clusterName: string;
  readonly clusterId: string;
  /** Addresses to send join requests to, in addition to the known members. */
  readonly contacts: readonly string[];
  readonly raft: Raft;
  readonly peers: Peers;
  readonly policy: Policy;
  readonly diskAdmission: DiskAdmission;
  readonly snapshots: Snapshots;
  readonly repair: Pick<Repair, 'receive'>;
  readonly activity: Activity;
  readonly succession: Succession;
  readonly trace: TraceBuffer;
  readonly endpoint: Endpoint;
  readonly clock: RealTime;
  readonly logger: Logger;
  readonly counters: Counters;
}

export class PeerService {
  readonly #options: PeerServiceOptions;
  #nextJoinAt = 0;
  #leaderSeenAt: number;
  /** The cloned disks already warned about: the clone's address, by member. */
  readonly #warnedClones = new Map<string, string>();
  /** Join replies received since the last leader was known. */
  #joinReplies = 0;

  constructor(options: PeerServiceOptions) {
    this.#options = options;
    this.#leaderSeenAt = options.clock.now();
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
    const { raft, peers, snapshots, trace, clock, counters } = this.#options;
    const decoded = decodeRaftMessage(message);
    if (!decoded.ok) return counters.add('malformed');
    const { from, body } = decoded.value;
    peers.recordContact(from.node, remote);
    // Without a leader, this server must be able to reply to a member whose address has changed.
    if (this.#isLeaderless) this.#checkAddress(from, remote);
    const now = clock.now();
    trace.record('received', decoded.value, now);
    // No entry may be appended while a snapshot replaces the state. The leader will send these entries again.
    if (body.type === 'append' && snapshots.installing) return;
    // A message that was not fragmented shares its buffer with the rest of its datagram.
    if (body.type === 'append' && message.byteOffset === 0) countReferences(message);
    const accepted = body.type === 'append' ? this.#options.diskAdmission.limitToFreeSpace(body) : body;
    raft.step(accepted === body ? decoded.value : { ...decoded.value, body: accepted }, now);
    if (body.type === 'heartbeat' && decoded.value.term === raft.term && raft.leader === from.node) {
      this.#options.activity.recordHeartbeat(body.round);
      // If the leader moved while this server was down, the entry with its new address arrives only after a reply. A
      // majority has elected the sender, so replying cannot help a clone. This server's log may end before the
      // leader got a new disk, so the storage id does not count either.
      const known = findMember(raft.configuration, from.node) ?? from;
      if (peers.isElsewhere(from.node, remote)) peers.handleAddressChange(known, remote, true);
    }
    trace.observeState(now);
  }

  #receivePeer(remote: Remote, message: Uint8Array): void {
    const { self, clusterName, clusterId, peers, policy, snapshots, endpoint, clock, counters } =
      this.#options;
    const decoded = decodePeerMessage(message);
    if (!decoded.ok) return counters.add('malformed');
    const { value } = decoded;
    switch (value.type) {
      case 'who': {
        const identityReply = { type: 'am', from: self, clusterName, clusterId, peers: [] } as const;
        endpoint.reply(remote, encodePeerMessage(identityReply));
        return;
      }
      case 'probe':
        peers.recordContact(value.from.node, remote);
        endpoint.reply(remote, encodePeerMessage({ type: 'probed', from: self, number: value.number }));
        return;
      case 'probed':
        peers.recordContact(value.from.node, remote);
        peers.recordProbeReply(value.from.node, value.number);
        return;
      case 'join':
        policy.recordJoinRequest({
          ...value.from,
          address: canonicalAddress(value.address),
          heardAt: clock.now(),
        });
        return this.#onJoinRequest(remote, value.from, message);
      case 'activity':
      case 'activity-fetch':
        peers.recordContact(value.from.node, remote);
        return this.#options.activity.receive(value);
      case 'links':
      case 'successors':
        peers.recordContact(value.from.node, remote);
        return this.#options.succession.receive(value);
      case 'copy-fetch':
      case 'copy':
      case 'no-copy':
        return this.#options.repair.receive(value);
      case 'room':
        return this.#options.diskAdmission.recordSpaceReport(value);
      case 'no-member':
        return this.#logNotMember(value);
      default:
        return snapshots.receive(value);
    }
  }

  /**
   * Handles a join request. The leader replies if the sender is not a member. A follower forwards the request to the
   * leader, since an outside server may know only one follower. A forwarded request gets no reply.
   *
   * An isolated member also sends join requests. Its address may have changed, so the source address is checked.
   */
  #onJoinRequest(remote: Remote, from: ServerId, join: Uint8Array): void {
    const { self, raft, peers, endpoint } = this.#options;
    if (peers.isOtherServer(from.node, remote)) return;
    const originalAddress = peers.detectClone(from, remote);
    if (originalAddress !== null) return this.#warnClonedDisk(from.node, remote.address, originalAddress);
    this.#checkAddress(from, remote);
    if (raft.role !== 'leader') {
      if (raft.leader !== null) peers.send(raft.leader, join);
      return;
    }
    const isConfigurationCommitted = raft.serving && raft.log.configurationIndex <= raft.commitIndex;
    if (!isConfigurationCommitted || findMember(raft.configuration, from.node) !== null) return;
    endpoint.reply(remote, encodePeerMessage({ type: 'no-member', from: self, seenAt: remote.address }));
  }

  /** Whether this server has had no leader for LEADERLESS_MS_MAX, which is longer than a normal election. */
  get #isLeaderless(): boolean {
    return (
      this.#options.raft.health.since(this.#leaderSeenAt, this.#options.clock.now()) >= LEADERLESS_MS_MAX
    );
  }

  /** Warns once, with the remedy, if a member's source address differs from the configured one. */
  #checkAddress(member: ServerId, remote: Remote): void {
    const { peers, logger } = this.#options;
    const configuredAddress = peers.handleAddressChange(member, remote, this.#isLeaderless);
    if (configuredAddress === null) return;
    const problem = `${member.node} is at ${remote.address}, and the cluster has it at ${configuredAddress}`;
    logger.log('warn', problem, { do: `bramble members add ${member.node}=${remote.address}` });
  }

  /**
   * Warns once that a second server runs on a clone of a member's disk. The cluster ignores the clone: it lacks
   * everything that the member has acknowledged since the disk was copied.
   */
  #warnClonedDisk(node: string, cloneAddress: string, originalAddress: string): void {
    if (this.#warnedClones.get(node) === cloneAddress) return;
    this.#warnedClones.set(node, cloneAddress);
    const problem = `${node} is running twice: at ${originalAddress}, and at ${cloneAddress} on a clone of its disk`;
    const remedy = `stop the server at ${cloneAddress}; with an empty --data and another --node it can join`;
    this.#options.logger.log('warn', problem, { do: remedy });
  }

  /** Logs that this server is not a member, which explains to the operator why it has no leader. */
  #logNotMember({ from, seenAt }: Extract<PeerMessage, { type: 'no-member' }>): void {
    const { self, raft, logger } = this.#options;
    if (raft.leader !== null) return;
    this.#joinReplies += 1;
    // Wait for the second reply: at the first one, a heartbeat from the leader may still be in flight.
    if (this.#joinReplies !== 2) return;
    const leader = from.node;
    const addCommand = `bramble members add ${self.node}=${seenAt}`;
    if (raft.configuration.members.length === 0)
      return logger.log('info', 'waiting to be added to the cluster', { leader, do: addCommand });
    const remedy = `stop it, or add it again: ${addCommand}`;
    logger.log('warn', 'this server was removed from the cluster', { leader, do: remedy });
  }

  /** Called periodically. A leader also updates the configuration if a member's host name resolves to its new address. */
  tick(): void {
    const { raft, peers } = this.#options;
    peers.probe();
    peers.suspectRestarts();
    this.#requestJoin();
    const moved = raft.serving ? peers.relocatedMember() : null;
    // Raft refuses this while another change is in progress, and the next call retries.
    if (moved !== null) raft.proposeConfiguration(withMember(raft.configuration, moved));
  }

  /**
   * Sends join requests if the configuration lacks this node and storage id, or may be stale: replication to a removed
   * member stops before it receives the entry that removes it.
   */
  #requestJoin(): void {
    const { self, address, contacts, raft, peers, endpoint, clock } = this.#options;
    const now = clock.now();
    if (raft.leader !== null) {
      this.#leaderSeenAt = now;
      this.#joinReplies = 0;
    }
    const isMember = findMember(raft.configuration, self.node)?.storageId === self.storageId;
    if ((isMember && !this.#isLeaderless) || now < this.#nextJoinAt) return;
    this.#nextJoinAt = now + JOIN_EVERY_MS;
    const join = encodePeerMessage({ type: 'join', from: self, address });
    const members = raft.configuration.members.map((member) => member.address);
    for (const contact of new Set([...contacts, ...members])) {
      if (contact !== address) endpoint.send(contact, join);
    }
    if (raft.leader !== null) peers.send(raft.leader, join);
  }
}
