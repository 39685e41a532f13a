/**
 * Starts up a server on recovered storage: finds or bootstraps its cluster, loads its state, and builds its transport.
 * The program, the simulator and the tests all call `openServer`, and differ only in the ports that they pass.
 */

import { hex, unhex } from '../base/bytes.ts';
import type { Clock, Entropy, Logger } from '../base/ports.ts';
import type { Member } from '../raft/configuration.ts';
import type { FaultyDisk } from '../storage/fs/faulty-disk.ts';
import type { Storage } from '../storage/interface.ts';
import { isNumeric } from '../transport/address.ts';
import { createEndpoint, type EndpointOptions } from '../transport/endpoint.ts';
import type { Address, DatagramSocket, Endpoint } from '../transport/interface.ts';
import { Shaper } from '../transport/shaper.ts';
import type { Crypto } from '../wire/seal.ts';
import {
  FOUNDING_STATE,
  foundingEntry,
  replayBacklog,
  storedConfiguration,
} from './replica/initial-state.ts';
import { Callers, type CallingMember } from './replica/peers/callers.ts';
import { Discovery, type DiscoveryResult, type Peer } from './replica/peers/discovery.ts';
import { Server } from './server.ts';
import type { ServerOptions } from './server-options.ts';

/** A server's access to the network. The optional methods are for networks that have host names. */
export interface ServerNetwork {
  /** Opens the server's socket. It is called again after discovery has closed the first one. */
  listen(): Promise<DatagramSocket>;
  /** The address at which clients and other servers reach this server. */
  ownAddress(): Address;
  refreshOwnAddress?(): Promise<void>;
  /** The address that a member's host name currently resolves to, or null if it has no host name. */
  resolveHost?(node: string): Address | null;
  /** Wraps a socket so that it can send to host names. */
  withNames?(socket: DatagramSocket): DatagramSocket;
}

export interface ServerPorts extends Pick<ServerOptions, 'wallClock' | 'processMetrics' | 'onFatal'> {
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly crypto: Crypto;
  readonly logger: Logger;
  readonly storage: Storage;
  readonly network: ServerNetwork;
  /** The fault injector beneath the storage. Without it the server refuses fault injection. */
  readonly faultyDisk?: FaultyDisk | null;
  /** Ends the wait for peers. */
  readonly shutdownRequested?: Promise<unknown>;
  /** Receives the endpoint before the server uses it, so that the simulator can observe its messages. */
  readonly onEndpoint?: (endpoint: Endpoint) => void;
}

export interface ServerSettings
  extends Pick<
    ServerOptions,
    'node' | 'version' | 'clusterName' | 'files' | 'insecure' | 'snapshotAfterEntries' | 'versionMax'
  > {
  /** All servers of a new cluster, including this one. Empty for a server that only joins, or that is alone. */
  readonly peers: readonly Peer[];
  /** Addresses of servers of an existing cluster. */
  readonly join: readonly Address[];
  /** Whether a server that is alone first checks that no member of an existing cluster calls its address. */
  readonly listensBeforeFounding?: boolean;
  /** The initial cluster version, if this server bootstraps the cluster. */
  readonly foundingVersion: number;
  readonly transport: Pick<EndpointOptions, 'keys' | 'packetBytesMax' | 'isLocal' | 'bootsMax' | 'onHello'>;
}

/** Why there is no server. The storage and the socket are closed. */
export type NotOpened =
  | Extract<DiscoveryResult, { type: 'wrong-cluster' }>
  | { readonly type: 'called'; readonly member: CallingMember }
  | { readonly type: 'shut-down' };

type Membership = Pick<ServerOptions, 'clusterId' | 'founding'>;

/** The caller starts the server. Its `stop` closes the storage and the socket. */
export async function openServer(
  ports: ServerPorts,
  config: ServerSettings,
): Promise<{ readonly type: 'opened'; readonly server: Server } | NotOpened> {
  const { storage, network, clock, entropy, faultyDisk = null } = ports;
  const cluster = await joinOrBootstrap(ports, config);
  if (cluster.type !== 'member') {
    await storage.close();
    return cluster;
  }
  const { socket, clusterId, founding } = cluster;
  const replayed = await replayBacklog(storage, clock);
  const faultInjectors = faultyDisk && { disk: faultyDisk, shaper: new Shaper(socket, clock, entropy) };
  const endpoint = openEndpoint(ports, config, faultInjectors?.shaper ?? socket, clusterId);
  ports.onEndpoint?.(endpoint);
  const others = config.peers.filter(({ id }) => id !== config.node);
  const server = new Server({
    ...ports,
    ...config,
    address: network.ownAddress(),
    contacts: [...others.map(({ address }) => address), ...config.join],
    resolveHost: (node) => network.resolveHost?.(node) ?? null,
    clusterId,
    founding,
    replayed,
    endpoint,
    faultInjectors,
  });
  storage.releaseRecovered();
  return { type: 'opened', server };
}

/** Determines which cluster this server belongs to, bootstrapping one if necessary. */
async function joinOrBootstrap(
  ports: ServerPorts,
  config: ServerSettings,
): Promise<({ readonly type: 'member'; readonly socket: DatagramSocket } & Membership) | NotOpened> {
  const { storage, network, logger } = ports;
  const { node, peers, join } = config;
  let socket = await network.listen();
  await network.refreshOwnAddress?.();
  const stored = storedConfiguration(storage.recovered);
  if (stored !== null) return { type: 'member', socket, clusterId: stored.clusterId, founding: null };
  if (peers.length <= 1 && join.length === 0) {
    if (config.listensBeforeFounding) {
      const refusal = await listenForMembers(ports, config, socket);
      if (refusal !== null) return refusal;
      socket = await network.listen();
    }
    const self = { node, storageId: storage.recovered.storageId, address: network.ownAddress(), voter: true };
    return { type: 'member', socket, ...(await bootstrap(ports, config, [self])) };
  }
  const result = await discover(ports, config, socket);
  if (result.type !== 'join' && result.type !== 'found') return result;
  // The peers have responded, so their names now resolve.
  await network.refreshOwnAddress?.();
  // From here on, encryption keys depend on the cluster id, so the server needs a new endpoint on the same port.
  socket = await network.listen();
  if (result.type === 'join') {
    logger.log('info', 'joining an existing cluster', { clusterId: result.clusterId });
    return { type: 'member', socket, clusterId: result.clusterId, founding: null };
  }
  const members = peers.map(({ id, address }) => ({
    node: id,
    storageId: result.storageIds.get(id) as string,
    address:
      id === node && !isNumeric(address) ? network.ownAddress() : (network.resolveHost?.(id) ?? address),
    voter: true,
  }));
  return { type: 'member', socket, ...(await bootstrap(ports, config, members)) };
}

/** Resolves to null if this server may found a cluster. Closes the socket. */
async function listenForMembers(
  ports: ServerPorts,
  config: ServerSettings,
  socket: DatagramSocket,
): Promise<NotOpened | null> {
  const { storage, clock, shutdownRequested = new Promise(() => {}) } = ports;
  const callers = new Callers({
    self: { node: config.node, storageId: storage.recovered.storageId },
    socket,
    openEndpoint: (filtered) => openEndpoint(ports, config, filtered, null),
    clock,
  });
  const result = await Promise.race([
    callers.result.then((member): NotOpened | null => member && { type: 'called', member }),
    shutdownRequested.then((): NotOpened => ({ type: 'shut-down' })),
  ]);
  await callers.close();
  return result;
}

/** Queries the peers, and then closes the socket. */
async function discover(
  ports: ServerPorts,
  config: ServerSettings,
  socket: DatagramSocket,
): Promise<DiscoveryResult | NotOpened> {
  const { storage, clock, logger, shutdownRequested = new Promise(() => {}) } = ports;
  const { node, peers, join, clusterName } = config;
  const endpoint = openEndpoint(ports, config, socket, null);
  const self = { node, storageId: storage.recovered.storageId };
  const discovery = new Discovery({ self, peers, join, clusterName, endpoint, clock, logger });
  const shutDown = shutdownRequested.then((): NotOpened => ({ type: 'shut-down' }));
  const result = await Promise.race([discovery.result, shutDown]);
  discovery.stop();
  await endpoint.close();
  return result;
}

/**
 * Writes the first entry of a new cluster's Raft log. Resolves only when it is durable, since no other server could
 * recreate that entry.
 */
async function bootstrap(
  { storage, entropy, logger }: ServerPorts,
  { clusterName, foundingVersion }: ServerSettings,
  members: readonly Member[],
): Promise<Membership> {
  const clusterId = hex(entropy.bytes(16));
  const founding = foundingEntry({ clusterId, clusterName, version: foundingVersion, members });
  const durable = new Promise<void>((resolve, reject) => {
    storage.onDurable(() => resolve());
    storage.onFatal(reject);
  });
  storage.write({ hardState: FOUNDING_STATE, entries: [founding] });
  await durable;
  logger.log('info', 'founded a cluster', { clusterId, members: members.map(({ node }) => node).join(',') });
  return { clusterId, founding };
}

/** `clusterId` is null while the server belongs to no cluster. */
function openEndpoint(
  { network, clock, entropy, crypto, logger }: ServerPorts,
  config: ServerSettings,
  socket: DatagramSocket,
  clusterId: string | null,
): Endpoint {
  return createEndpoint({
    ...config.transport,
    socket: network.withNames?.(socket) ?? socket,
    clock,
    entropy,
    crypto,
    logger,
    role: 'server',
    clusterId: clusterId === null ? null : unhex(clusterId),
  });
}
