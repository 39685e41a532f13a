/**
 * Assembles a server from its keys, disk, socket, endpoint and clock, runs it, and shuts it down.
 *
 * The order matters. The server reads and verifies its disk before it sends anything. A single server reports
 * "listening" once it serves requests; a server with peers does so once it has recovered its state and can
 * participate. systemd gets READY=1 at the same moment. A graceful shutdown (SIGTERM, SIGINT, SIGHUP, or the parent's
 * pipe closing) seals the WAL. A fatal disk error does not.
 */

import process from 'node:process';
import { hex, unhex } from '../../core/base/bytes.ts';
import { ClusterVersionError } from '../../core/base/cluster-version.ts';
import type { Logger } from '../../core/base/ports.ts';
import { AddressBook, withNames } from '../../core/node/address-book.ts';
import { nodeClock } from '../../core/node/clock.ts';
import { logCipherChange, nodeCrypto, nodeEntropy } from '../../core/node/crypto.ts';
import { KeyFileError, readKeyFile } from '../../core/node/keys-file.ts';
import { createLogger } from '../../core/node/logger.ts';
import { packetBytesMax } from '../../core/node/packet-size.ts';
import { resolveAddress } from '../../core/node/resolve.ts';
import { type Member, votersOf } from '../../core/raft/configuration.ts';
import type { LogEntry } from '../../core/raft/types.ts';
import {
  FOUNDING_STATE,
  foundingEntry,
  type Replayed,
  replayBacklog,
  storedConfiguration,
} from '../../core/server/replica/initial-state.ts';
import { Discovery } from '../../core/server/replica/peers/discovery.ts';
import { Server } from '../../core/server/server.ts';
import { FaultyDisk } from '../../core/storage/fs/faulty-disk.ts';
import { realFileSystem } from '../../core/storage/fs/real-file-system.ts';
import type { Storage } from '../../core/storage/interface.ts';
import { isNumeric } from '../../core/transport/address.ts';
import { createEndpoint } from '../../core/transport/endpoint.ts';
import type { DatagramSocket, Endpoint } from '../../core/transport/interface.ts';
import { Shaper } from '../../core/transport/shaper.ts';
import { openUdpSocket, type UdpSocket } from '../../core/transport/udp.ts';
import { type KeyRing, serverKeyRing } from '../../core/wire/keys.ts';
import type { Context } from '../parsing/command.ts';
import { badConfiguration, cannotListen, EXIT } from '../process/exit.ts';
import { processMetrics } from '../process/own-process.ts';
import { watchParentPipe } from '../process/parent-pipe.ts';
import { writePidFile } from '../process/pid-file.ts';
import { serviceManager } from '../process/service-manager.ts';
import {
  isSingleServer,
  openDataDirectory,
  quarantinedFolders,
  removeQuarantined,
  SUPPORTED_VERSION_MAX,
} from './data-directory.ts';
import { limitHeapGrowth } from './heap-growth.ts';
import { OwnAddress, peerAddresses, warnIfUnreachable } from './own-address.ts';
import { checkServer } from './self-check.ts';
import type { ServerConfig } from './server-config.ts';

/** Runs the server until shutdown is requested or its disk fails. Resolves to the exit code. */
export async function runServer(config: ServerConfig, context: Context): Promise<number> {
  const logger = createLogger({ node: config.node });
  const shutdownRequested = waitForShutdown();
  const keys = await readKeys(config, logger);
  const disk = config.allowFaultInjection ? new FaultyDisk(realFileSystem, nodeClock) : null;
  const onStateLoaded = limitHeapGrowth();
  logCipherChange(logger);
  const storage = await openDataDirectory(config, logger, disk);
  // Read this only at startup: listing a directory updates its access time, and an idle server must not write to disk.
  const quarantined = await quarantinedFolders(config);
  const socket = await listen(config.listen, storage);
  const addressBook = new AddressBook({ clock: nodeClock, logger, isIPv6: socket.address.startsWith('[') });
  const ownAddress = new OwnAddress(config, socket.address, addressBook);
  warnIfUnreachable(config, socket.address, logger);
  const dependencies = { config, context, storage, keys, logger, disk, quarantined, addressBook, ownAddress };
  const manager = serviceManager(logger);
  // The server does not respond to clients while it waits for peers to bootstrap a cluster.
  let isServing = false;
  const removePidFile = await writePidFile(config.dataDir, logger);
  const announceListening = async (): Promise<void> => {
    const { node } = config;
    context.outliveStdout();
    await context.output.json({ event: 'listening', node, address: socket.address, pid: process.pid });
    manager.ready(async () => (isServing ? checkServer(config, socket.address) : null));
  };
  const stored = storedConfiguration(storage.recovered);
  const isSingle = stored === null ? isSingleServer(config) : votersOf(stored).length === 1;
  // With peers, "listening" means only that this server can participate. A script that starts servers one at a time
  // must not wait for a quorum, which the first server cannot have. A new server has nothing to recover.
  if (!isSingle && stored === null) await announceListening();
  const cluster = await joinOrBootstrap(dependencies, socket, shutdownRequested);
  if (cluster === null) {
    await storage.close();
    await removePidFile();
    return EXIT.fine;
  }
  let reportFailure: (error: Error) => void = () => {};
  const failure = new Promise<Error>((resolve) => {
    reportFailure = resolve;
  });
  const replayed = await replayBacklog(storage, nodeClock);
  const server = assembleServer({
    ...dependencies,
    ...cluster,
    replayed,
    onFatal: (error) => reportFailure(error),
  });
  storage.releaseRecovered();
  onStateLoaded();
  const serving = server.start().then(() => null);
  isServing = true;
  if (!isSingle && stored !== null) {
    // The first turn applies the newest committed entries, which the replay leaves to Raft.
    server.turn();
    logger.log('info', 'recovered', { index: server.inside.appliedIndex });
    await announceListening();
  }
  if (isSingle && (await Promise.race([serving, failure, shutdownRequested])) === null) {
    // Write the logs' record files first, so that a program can open them as soon as it reads "listening". Skip this if
    // so many records are unwritten that it would delay the startup.
    if (!storage.isRepairDeferred) await Promise.race([storage.filesWritten(), failure, shutdownRequested]);
    await announceListening();
  }
  const voterPollTimer =
    quarantined.length > 0 ? whenVoting(server, () => removeQuarantined(quarantined, logger)) : undefined;
  const end = await Promise.race([failure, shutdownRequested]);
  clearInterval(voterPollTimer);
  if (end instanceof ClusterVersionError) throw badConfiguration(end.message);
  if (end instanceof Error) {
    // The in-memory state is ahead of the disk, so this process must exit. The service manager restarts it from the
    // durable state.
    logger.log('error', `The disk failed: ${end.message}`, { do: 'check the disk and the file system' });
    return EXIT.no;
  }
  logger.log('info', 'stopping', { because: end });
  manager.stopping();
  await server.stop();
  await removePidFile();
  return EXIT.fine;
}

/** Calls `callback` once this server is a voter that knows its leader. */
function whenVoting(server: Server, callback: () => Promise<void>): NodeJS.Timeout {
  const timer = setInterval(() => {
    if (server.role !== 'leader' && server.role !== 'follower') return;
    clearInterval(timer);
    void callback();
  }, 1_000);
  return timer;
}

interface Dependencies {
  readonly config: ServerConfig;
  readonly context: Context;
  readonly storage: Storage;
  readonly keys: KeyRing | null;
  readonly logger: Logger;
  /** Null unless fault injection is enabled. */
  readonly disk: FaultyDisk | null;
  /** The folders with corrupt data, quarantined at this start or an earlier one. */
  readonly quarantined: readonly string[];
  /** Resolves the host names in --peers and --join. */
  readonly addressBook: AddressBook;
  readonly ownAddress: OwnAddress;
}

interface ClusterMembership {
  readonly socket: UdpSocket;
  readonly clusterId: string;
  /** The first Raft log entry, if this server has just bootstrapped the cluster. */
  readonly founding: LogEntry | null;
}

/**
 * Determines which cluster this server belongs to, bootstrapping one if necessary. Null if shutdown was requested
 * meanwhile.
 */
async function joinOrBootstrap(
  dependencies: Dependencies,
  socket: UdpSocket,
  shutdownRequested: Promise<string>,
): Promise<ClusterMembership | null> {
  const { config, storage, logger, quarantined, ownAddress } = dependencies;
  await ownAddress.refresh();
  const stored = storedConfiguration(storage.recovered);
  if (stored !== null) return { socket, clusterId: stored.clusterId, founding: null };
  const { storageId } = storage.recovered;
  const self = { node: config.node, storageId };
  if (isSingleServer(config)) {
    const address = ownAddress.best();
    return { socket, ...(await bootstrap(dependencies, [{ ...self, address, voter: true }])) };
  }
  // A server with quarantined data is not really empty, so it may join a cluster but not bootstrap one.
  const hadData = quarantined.length > 0;
  const peers = hadData ? [] : (config.peers ?? []);
  const endpoint = openEndpoint(dependencies, socket, null);
  const discovery = new Discovery({
    self,
    peers,
    join: hadData ? peerAddresses(config) : (config.join ?? []),
    clusterName: config.cluster,
    endpoint,
    clock: nodeClock,
    logger,
  });
  const result = await Promise.race([discovery.result, shutdownRequested]);
  discovery.stop();
  const { address } = socket;
  await endpoint.close();
  if (typeof result === 'string') return null;
  if (result.type === 'wrong-cluster') {
    await storage.close();
    throw badConfiguration(
      `--cluster is ${config.cluster}, but ${result.node} belongs to cluster ${result.clusterName}`,
    );
  }
  // The peers have responded, so their names now resolve.
  await ownAddress.refresh();
  // From here on, encryption keys depend on the cluster id, so recreate the endpoint on the same port.
  const newSocket = await listen(address, storage);
  if (result.type === 'join') {
    logger.log('info', 'joining an existing cluster', { clusterId: result.clusterId });
    return { socket: newSocket, clusterId: result.clusterId, founding: null };
  }
  const members = peers.map((peer) => ({
    node: peer.id,
    storageId: result.storageIds.get(peer.id) as string,
    address:
      peer.id === config.node && !isNumeric(peer.address)
        ? ownAddress.best()
        : (resolvedPeerAddress(dependencies, peer.id) ?? peer.address),
    voter: true,
  }));
  return { socket: newSocket, ...(await bootstrap(dependencies, members)) };
}

/**
 * Writes the first entry of a new cluster's Raft log. Resolves only when it is durable, since no other server could
 * recreate that entry.
 */
async function bootstrap(
  { config, storage, logger }: Dependencies,
  members: readonly Member[],
): Promise<{ readonly clusterId: string; readonly founding: LogEntry }> {
  const clusterId = hex(nodeEntropy.bytes(16));
  const founding = foundingEntry({
    clusterId,
    clusterName: config.cluster,
    version: SUPPORTED_VERSION_MAX,
    members,
  });
  const durable = new Promise<void>((resolve, reject) => {
    storage.onDurable(() => resolve());
    storage.onFatal(reject);
  });
  storage.write({ hardState: FOUNDING_STATE, entries: [founding] });
  await durable;
  logger.log('info', 'founded a cluster', {
    clusterId,
    members: members.map((member) => member.node).join(','),
  });
  return { clusterId, founding };
}

/** Resolves to the reason for shutdown: a signal's name, or the parent's exit. */
function waitForShutdown(): Promise<string> {
  return new Promise((resolve) => {
    for (const name of ['SIGTERM', 'SIGINT', 'SIGHUP'] as const) process.on(name, () => resolve(name));
    watchParentPipe(() => resolve('parent gone'));
  });
}

async function readKeys(config: ServerConfig, logger: Logger): Promise<KeyRing | null> {
  if (config.keyFile === null) {
    logger.log('warn', 'insecure: anyone who can send a datagram to this server has full access', {
      do: 'pass --key-file; create a key with bramble key new',
    });
    return null;
  }
  try {
    const current = await readKeyFile(config.keyFile, ['cluster']);
    const previous =
      config.previousKeyFile === null ? null : await readKeyFile(config.previousKeyFile, ['cluster']);
    for (const warning of [...current.warnings, ...(previous?.warnings ?? [])]) logger.log('warn', warning);
    return serverKeyRing(nodeCrypto, current.key, previous?.key ?? null);
  } catch (error) {
    if (error instanceof KeyFileError) throw badConfiguration(error.message);
    throw error;
  }
}

async function listen(address: string, storage: Storage): Promise<UdpSocket> {
  try {
    return await openUdpSocket(await resolveAddress(address));
  } catch (error) {
    await storage.close();
    throw cannotListen(address, error);
  }
}

/** `clusterId` is null while the server belongs to no cluster. */
function openEndpoint(
  { config, keys, logger, addressBook }: Pick<Dependencies, 'config' | 'keys' | 'logger' | 'addressBook'>,
  socket: DatagramSocket,
  clusterId: string | null,
): Endpoint {
  return createEndpoint({
    // Host names cost an address book lookup per datagram, so bypass it if all addresses are numeric.
    socket: peerAddresses(config).every(isNumeric) ? socket : withNames(socket, addressBook),
    clock: nodeClock,
    entropy: nodeEntropy,
    crypto: nodeCrypto,
    logger,
    keys,
    role: 'server',
    clusterId: clusterId === null ? null : (unhex(clusterId) as Uint8Array),
    packetBytesMax: packetBytesMax(),
  });
}

interface ServerParts extends Dependencies, ClusterMembership {
  readonly replayed: Replayed | null;
  readonly onFatal: (error: Error) => void;
}

function assembleServer(parts: ServerParts): Server {
  const { config, context, storage, socket, clusterId, founding, logger, disk, onFatal } = parts;
  const shaper = disk === null ? null : new Shaper(socket, nodeClock, nodeEntropy);
  return new Server({
    node: config.node,
    address: parts.ownAddress.best(),
    version: context.version,
    clusterName: config.cluster,
    clusterId,
    founding,
    contacts: peerAddresses(config),
    resolveHost: (node) => resolvedPeerAddress(parts, node),
    files: config.files,
    versionMax: SUPPORTED_VERSION_MAX,
    insecure: config.insecure,
    storage,
    replayed: parts.replayed,
    endpoint: openEndpoint(parts, shaper ?? socket, clusterId),
    processMetrics: () => processAndSocketMetrics(socket),
    faultInjectors: shaper === null || disk === null ? null : { shaper, disk },
    clock: nodeClock,
    entropy: nodeEntropy,
    crypto: nodeCrypto,
    logger,
    onFatal,
  });
}

function processAndSocketMetrics({ buffers, errors }: UdpSocket): readonly (readonly [string, number])[] {
  return [
    ...processMetrics(),
    ['memory_bytes', process.memoryUsage.rss()],
    ['socket_buffer_in', buffers.receiveBytes],
    ['socket_buffer_out', buffers.sendBytes],
    ...Object.entries(errors).map(([code, count]) => [`socket_errors.${code}`, count] as const),
  ];
}

/** Returns the current address of a member's host name in --peers; null if --peers has no host name for it. */
function resolvedPeerAddress({ config, addressBook, ownAddress }: Dependencies, node: string): string | null {
  const peer = config.peers?.find(({ id }) => id === node);
  if (peer === undefined || isNumeric(peer.address) || config.peers?.length === 1) return null;
  return node === config.node ? ownAddress.known() : addressBook.at(peer.address);
}
