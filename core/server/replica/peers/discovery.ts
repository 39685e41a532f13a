/**
 * Cluster discovery, for a server with an empty data directory.
 *
 * The server queries all its peers. If one belongs to a cluster, the server joins that cluster with an empty log, and
 * receives the log and the configuration from the leader. If all peers report empty directories, the first by name
 * bootstraps the cluster. It writes the initial configuration, with each peer's reported storage id, as the first log
 * entry before it notifies the others.
 *
 * Only one server may bootstrap, or there would be two clusters. It needs replies from all peers, so that new servers
 * cannot outvote a peer that has data.
 */

import { CODES } from '../../../base/codes.ts';
import type { Logger, Timer } from '../../../base/ports.ts';
import { PROBE_EVERY_MS } from '../../../base/timeouts.ts';
import type { ServerId } from '../../../raft/types.ts';
import type { Endpoint, Remote } from '../../../transport/interface.ts';
import { encodeResponse, requestHead } from '../../../wire/client-codec.ts';
import { decodePeerMessage, encodePeerMessage } from '../../../wire/peer-codec.ts';
import type { PeerMessage } from '../../../wire/peer-messages.ts';
import type { RealTime } from '../../pause-aware-clock.ts';

const WARN_EVERY_MS = 10_000;

export interface Peer {
  readonly id: string;
  readonly address: string;
}

export interface DiscoveryOptions {
  readonly self: ServerId;
  /** All servers of the new cluster, including this one; empty for a server that only joins. */
  readonly peers: readonly Peer[];
  /** Addresses of servers of an existing cluster. */
  readonly join: readonly string[];
  readonly clusterName: string;
  readonly endpoint: Endpoint;
  readonly clock: RealTime;
  readonly logger: Logger;
}

export type DiscoveryResult =
  /** All peers are empty and this server is first by name: it bootstraps the cluster with these storage ids. */
  | { readonly type: 'found'; readonly storageIds: ReadonlyMap<string, string> }
  | { readonly type: 'join'; readonly clusterId: string }
  | { readonly type: 'wrong-cluster'; readonly clusterName: string; readonly node: string };

type IdentityReply = Extract<PeerMessage, { type: 'am' }>;

export class Discovery {
  readonly result: Promise<DiscoveryResult>;
  readonly #options: DiscoveryOptions;
  readonly #peerList: readonly string[];
  readonly #replies = new Map<string, IdentityReply>();
  #resolve: (result: DiscoveryResult) => void = () => {};
  #timer: Timer | null = null;
  #nextWarningAt: number;
  /** The address of another server that has this one's name. */
  #duplicateAddress: string | null = null;
  #isDone = false;

  constructor(options: DiscoveryOptions) {
    this.#options = options;
    this.#peerList = peerList(options.peers);
    this.result = new Promise((resolve) => {
      this.#resolve = resolve;
    });
    this.#nextWarningAt = options.clock.now() + WARN_EVERY_MS;
    options.endpoint.onMessage((remote, message) => this.#onMessage(remote, message));
    this.#query();
  }

  stop(): void {
    this.#isDone = true;
    this.#timer?.cancel();
  }

  #finish(result: DiscoveryResult): void {
    if (this.#isDone) return;
    this.stop();
    this.#resolve(result);
  }

  #query(): void {
    const { self, peers, join, endpoint, clock } = this.#options;
    const identityQuery = encodePeerMessage({ type: 'who', from: self, peers: this.#peerList });
    const others = peers.filter((peer) => peer.id !== self.node).map((peer) => peer.address);
    for (const address of new Set([...others, ...join])) {
      endpoint.send(address, identityQuery);
      endpoint.suspect(address);
    }
    this.#warnIfDue();
    this.#timer = clock.after(PROBE_EVERY_MS, () => this.#query());
  }

  #warnIfDue(): void {
    const { clock, logger, peers, self, join } = this.#options;
    if (clock.now() < this.#nextWarningAt) return;
    this.#nextWarningAt = clock.now() + WARN_EVERY_MS;
    if (this.#duplicateAddress !== null) {
      logger.log('error', `another server is also named ${self.node}, so the cluster cannot form`, {
        at: this.#duplicateAddress,
        do: 'give each server a --node of its own',
      });
      return;
    }
    const unresponsive = peers.filter((peer) => peer.id !== self.node && !this.#replies.has(peer.id));
    const waitsFor =
      unresponsive.length > 0 ? unresponsive.map((peer) => `${peer.id}=${peer.address}`) : join;
    logger.log('warn', 'waiting for all peers before the cluster can form', {
      waitsFor: waitsFor.join(',') || 'the server that bootstraps the cluster',
      do: 'start them, and check addresses, keys and firewalls',
    });
  }

  #onMessage(remote: Remote, message: Uint8Array): void {
    const request = requestHead(message);
    if (request !== null) return this.#refuseClient(remote, request);
    if (remote.keyClass !== 'peer' && remote.keyClass !== 'insecure') return;
    const decoded = decodePeerMessage(message);
    if (!decoded.ok || this.#isDone) return;
    const { self, clusterName, endpoint } = this.#options;
    if (decoded.value.type === 'who') {
      this.#checkDuplicateName(decoded.value.from, remote);
      const identityReply = {
        type: 'am',
        from: self,
        clusterName,
        clusterId: '',
        peers: this.#peerList,
      } as const;
      endpoint.reply(remote, encodePeerMessage(identityReply));
    }
    if (decoded.value.type === 'am') this.#onReply(decoded.value);
  }

  /** Refuses a client's request. Without a response, the client would conclude that its key is wrong. */
  #refuseClient(remote: Remote, head: { readonly request: number; readonly attempt: number }): void {
    if (this.#isDone) return;
    const body = { type: 'refused', code: CODES.unavailable, reason: 'no-cluster', leader: '' } as const;
    this.#options.endpoint.reply(remote, encodeResponse({ ...head, body }));
  }

  /** If the sender has this server's name but another storage id, logs an error at once and then periodically. */
  #checkDuplicateName(sender: ServerId, remote: Remote): void {
    const { self, clock } = this.#options;
    if (sender.node !== self.node || sender.storageId === self.storageId) return;
    if (this.#duplicateAddress === null) this.#nextWarningAt = clock.now();
    this.#duplicateAddress = remote.address;
    this.#warnIfDue();
  }

  #onReply(reply: IdentityReply): void {
    const { clusterName, logger, self } = this.#options;
    if (reply.clusterName !== clusterName) {
      return this.#finish({ type: 'wrong-cluster', clusterName: reply.clusterName, node: reply.from.node });
    }
    if (reply.clusterId !== '') return this.#finish({ type: 'join', clusterId: reply.clusterId });
    if (!this.#replies.has(reply.from.node) && !sameList(reply.peers, this.#peerList)) {
      logger.log('warn', `${reply.from.node} was started with a different --peers list`, {
        here: this.#peerList.join(','),
        there: reply.peers.join(','),
        do: 'give all servers of a new cluster the same list',
      });
    }
    this.#replies.set(reply.from.node, reply);
    this.#bootstrapIfFirst(self.node);
  }

  #bootstrapIfFirst(node: string): void {
    const ids = this.#options.peers.map((peer) => peer.id).sort();
    if (ids[0] !== node) return;
    const storageIds = new Map([[node, this.#options.self.storageId]]);
    for (const id of ids.slice(1)) {
      const reply = this.#replies.get(id);
      if (reply === undefined || !sameList(reply.peers, this.#peerList)) return;
      storageIds.set(id, reply.from.storageId);
    }
    this.#finish({ type: 'found', storageIds });
  }
}

/** The peers as sorted strings, so that servers can compare their lists. */
export function peerList(peers: readonly Peer[]): readonly string[] {
  return peers.map((peer) => `${peer.id}=${peer.address}`).sort();
}

function sameList(a: readonly string[], b: readonly string[]): boolean {
  return a.length === b.length && a.every((item, index) => item === b[index]);
}
