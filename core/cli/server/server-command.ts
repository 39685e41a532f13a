/**
 * Puts one server together from its keys, disk, socket, endpoint and clock, runs it, and ends it again.
 *
 * The order matters. The server reads its disk and finds it sound before it sends anything. A server without others
 * says "listening" only when it serves; a server with others says it when it can take part. A clean end (SIGTERM,
 * SIGINT, SIGHUP, or the parent's pipe closes) seals the log. A disk that has failed for good does not get a sealed
 * log.
 */

import process from 'node:process';
import { hex, unhex } from '../../base/bytes.ts';
import { ClusterVersionError } from '../../base/cluster-version.ts';
import type { Logger } from '../../base/ports.ts';
import { AddressBook, withNames } from '../../node/address-book.ts';
import { nodeClock } from '../../node/clock.ts';
import { nodeCrypto, nodeEntropy } from '../../node/crypto.ts';
import { KeyFileError, readKeyFile } from '../../node/keys-file.ts';
import { createLogger } from '../../node/logger.ts';
import { packetBytesMax } from '../../node/packet-size.ts';
import { resolveAddress } from '../../node/resolve.ts';
import { type Member, votersOf } from '../../raft/configuration.ts';
import type { LogEntry } from '../../raft/types.ts';
import { Discovery } from '../../server/replica/discovery.ts';
import {
  FOUNDING_STATE,
  foundingEntry,
  type Replayed,
  replayBacklog,
  storedConfiguration,
} from '../../server/replica/initial-state.ts';
import { Server } from '../../server/server.ts';
import { FaultyDisk } from '../../storage/fs/faulty-disk.ts';
import { realFileSystem } from '../../storage/fs/real-file-system.ts';
import type { Storage } from '../../storage/interface.ts';
import { isNumeric } from '../../transport/address.ts';
import { createEndpoint } from '../../transport/endpoint.ts';
import type { DatagramSocket, Endpoint } from '../../transport/interface.ts';
import { Shaper } from '../../transport/shaper.ts';
import { openUdpSocket, type UdpSocket } from '../../transport/udp.ts';
import { type KeyRing, serverKeyRing } from '../../wire/keys.ts';
import type { Context } from '../parsing/command.ts';
import { badConfiguration, cannotListen, EXIT } from '../process/exit.ts';
import { ownProcessNumbers } from '../process/own-process.ts';
import { watchParentPipe } from '../process/parent-pipe.ts';
import { writePidFile } from '../process/pid-file.ts';
import { serviceManager } from '../process/service-manager.ts';
import { damagedFolders, forgetDamaged, isAlone, openData, VERSION_MAX } from './data-directory.ts';
import { limitHeapGrowth } from './heap-growth.ts';
import { ownAddress } from './own-address.ts';
import { checkServer } from './self-check.ts';
import type { ServerConfig } from './server-config.ts';

/** Runs the server until it is told to stop or its disk fails. Resolves to the exit code. */
export async function runServer(config: ServerConfig, context: Context): Promise<number> {
  const logger = createLogger({ node: config.node });
  const stopAsked = whenStopAsked();
  const keys = await readKeys(config, logger);
  // Only a server for experiments has a disk that can be made to fail.
  const disk = config.allowFaultInjection ? new FaultyDisk(realFileSystem, nodeClock) : null;
  limitHeapGrowth();
  const storage = await openData(config, logger, disk);
  // This is read only once, at the start. Reading a directory changes its access time on the disk, and an idle server
  // must write nothing.
  const damaged = await damagedFolders(config);
  const socket = await listen(config.listen, storage);
  const names = new AddressBook({ clock: nodeClock, logger, isIPv6: socket.address.startsWith('[') });
  const own = config.peers?.find((peer) => peer.id === config.node);
  if (own !== undefined) await names.lookUp(own.address);
  const surroundings = { config, context, storage, keys, logger, disk, damaged, names };
  const manager = serviceManager(logger);
  // While the server waits for the others of a new cluster, it answers no client.
  let answers = false;
  const removePidFile = await writePidFile(config.dataDir, logger);
  const announce = async (): Promise<void> => {
    const { node } = config;
    context.outliveStdout();
    await context.output.json({ event: 'listening', node, address: socket.address, pid: process.pid });
    manager.ready(async () => (answers ? checkServer(config, socket.address) : null));
  };
  const stored = storedConfiguration(storage.recovered);
  const alone = stored === null ? isAlone(config) : votersOf(stored).length === 1;
  // If there are other servers, "listening" means that this one can take part. A script that starts the servers one by
  // one must not wait for a quorum, which the first server cannot have.
  if (!alone) await announce();
  const cluster = await belong(surroundings, socket, stopAsked);
  if (cluster === null) {
    await storage.close();
    await removePidFile();
    return EXIT.fine;
  }
  let failed: (error: Error) => void = () => {};
  const failure = new Promise<Error>((resolve) => {
    failed = resolve;
  });
  const replayed = await replayBacklog(storage, nodeClock);
  const server = assemble({ ...surroundings, ...cluster, replayed, onFatal: (error) => failed(error) });
  storage.takenOver();
  const serving = server.start().then(() => null);
  answers = true;
  if (alone && (await Promise.race([serving, failure, stopAsked])) === null) {
    // A program that reads "listening" may open the logs' files at once, unless there are so many that this would take
    // long.
    if (!storage.isBehind) await Promise.race([storage.filesWritten(), failure, stopAsked]);
    await announce();
  }
  const watch = damaged.length > 0 ? whenVoting(server, () => forgetDamaged(damaged, logger)) : undefined;
  const end = await Promise.race([failure, stopAsked]);
  clearInterval(watch);
  if (end instanceof ClusterVersionError) throw badConfiguration(end.message);
  if (end instanceof Error) {
    // The state in memory is ahead of the disk, so this process must not go on. The service manager starts a new one,
    // which continues from what is durable.
    logger.log('error', `The disk failed: ${end.message}`, { do: 'check the card or the file system' });
    return EXIT.no;
  }
  logger.log('info', 'stopping', { because: end });
  manager.stopping();
  await server.stop();
  await removePidFile();
  return EXIT.fine;
}

/** Calls `then` once this server is a voter that knows its leader. */
function whenVoting(server: Server, then: () => Promise<void>): NodeJS.Timeout {
  const timer = setInterval(() => {
    if (server.role !== 'leader' && server.role !== 'follower') return;
    clearInterval(timer);
    void then();
  }, 1_000);
  return timer;
}

interface Surroundings {
  readonly config: ServerConfig;
  readonly context: Context;
  readonly storage: Storage;
  readonly keys: KeyRing | null;
  readonly logger: Logger;
  /** Null unless the flags allow faults. */
  readonly disk: FaultyDisk | null;
  /** The folders with damaged data that was set aside, at this start or an earlier one. */
  readonly damaged: readonly string[];
  /** The addresses to which the names in --peers and --join lead. */
  readonly names: AddressBook;
}

interface Belonging {
  readonly socket: UdpSocket;
  readonly clusterId: string;
  /** The log's first entry, if this server has just founded the cluster. */
  readonly founding: LogEntry | null;
}

/**
 * Finds out which cluster this server belongs to, and founds the cluster if this server has to. Null if the server was
 * told to stop meanwhile.
 */
async function belong(
  surroundings: Surroundings,
  socket: UdpSocket,
  stopAsked: Promise<string>,
): Promise<Belonging | null> {
  const { config, storage, logger, damaged } = surroundings;
  const stored = storedConfiguration(storage.recovered);
  if (stored !== null) return { socket, clusterId: stored.clusterId, founding: null };
  const { storageId } = storage.recovered;
  const self = { node: config.node, storageId };
  if (isAlone(config)) {
    const address = advertised(surroundings, socket);
    return { socket, ...(await found(surroundings, [{ ...self, address, voter: true }])) };
  }
  // If data was damaged here, the server once held data. It must not count as empty, so it may only join.
  const hadPast = damaged.length > 0;
  const peers = hadPast ? [] : (config.peers ?? []);
  const endpoint = openEndpoint(surroundings, socket, null);
  const discovery = new Discovery({
    self,
    peers,
    join: hadPast ? othersOf(config) : (config.join ?? []),
    clusterName: config.cluster,
    endpoint,
    clock: nodeClock,
    logger,
  });
  const result = await Promise.race([discovery.result, stopAsked]);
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
  // From now on every key depends on the cluster's id, so the endpoint is made anew, on the same port.
  const again = await listen(address, storage);
  if (result.type === 'join') {
    logger.log('info', 'joining a cluster that exists', { clusterId: result.clusterId });
    return { socket: again, clusterId: result.clusterId, founding: null };
  }
  const members = peers.map((peer) => ({
    node: peer.id,
    storageId: result.storageIds.get(peer.id) as string,
    address: homeOf(surroundings, again, peer.id) ?? peer.address,
    voter: true,
  }));
  return { socket: again, ...(await found(surroundings, members)) };
}

/**
 * Writes the first entry of a new cluster's log. Resolves only when the entry is durable, since no other server could
 * write the same entry again.
 */
async function found(
  { config, storage, logger }: Surroundings,
  members: readonly Member[],
): Promise<{ readonly clusterId: string; readonly founding: LogEntry }> {
  const clusterId = hex(nodeEntropy.bytes(16));
  const founding = foundingEntry({ clusterId, clusterName: config.cluster, version: VERSION_MAX, members });
  const durable = new Promise<void>((resolve, reject) => {
    storage.onDurable(() => resolve());
    storage.onFatal(reject);
  });
  storage.write({ hardState: FOUNDING_STATE, entries: [founding] });
  await durable;
  logger.log('info', 'founded a cluster', { clusterId, members: members.map((one) => one.node).join(',') });
  return { clusterId, founding };
}

/** Resolves to the reason for the end: a signal's name, or that the parent is gone. */
function whenStopAsked(): Promise<string> {
  return new Promise((resolve) => {
    for (const name of ['SIGTERM', 'SIGINT', 'SIGHUP'] as const) process.on(name, () => resolve(name));
    watchParentPipe(() => resolve('parent gone'));
  });
}

async function readKeys(config: ServerConfig, logger: Logger): Promise<KeyRing | null> {
  if (config.keyFile === null) {
    logger.log('warn', 'insecure: anybody who can send a datagram here can do anything', {
      do: 'give --key-file; bramble key new makes one',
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
  { config, keys, logger, names }: Pick<Surroundings, 'config' | 'keys' | 'logger' | 'names'>,
  socket: DatagramSocket,
  clusterId: string | null,
): Endpoint {
  return createEndpoint({
    // With names, every datagram needs a look at the address book. Without names, the book is left out.
    socket: othersOf(config).every(isNumeric) ? socket : withNames(socket, names),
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

interface Parts extends Surroundings, Belonging {
  readonly replayed: Replayed | null;
  readonly onFatal: (error: Error) => void;
}

function assemble(parts: Parts): Server {
  const { config, context, storage, socket, clusterId, founding, logger, disk, onFatal } = parts;
  const shaper = disk === null ? null : new Shaper(socket, nodeClock, nodeEntropy);
  return new Server({
    node: config.node,
    address: advertised(parts, socket),
    version: context.version,
    clusterName: config.cluster,
    clusterId,
    founding,
    contacts: othersOf(config),
    home: (node) => homeOf(parts, socket, node),
    files: config.files,
    versionMax: VERSION_MAX,
    insecure: config.insecure,
    storage,
    replayed: parts.replayed,
    endpoint: openEndpoint(parts, shaper ?? socket, clusterId),
    processNumbers: () => processNumbers(socket),
    faultHands: shaper === null || disk === null ? null : { shaper, disk },
    clock: nodeClock,
    entropy: nodeEntropy,
    crypto: nodeCrypto,
    logger,
    onFatal,
  });
}

function processNumbers({ buffers, errors }: UdpSocket): readonly (readonly [string, number])[] {
  return [
    ...ownProcessNumbers(),
    ['memory_bytes', process.memoryUsage.rss()],
    ['socket_buffer_in', buffers.receiveBytes],
    ['socket_buffer_out', buffers.sendBytes],
    ...Object.entries(errors).map(([code, count]) => [`socket_errors.${code}`, count] as const),
  ];
}

/** Returns the addresses of the other servers that the flags have. */
function othersOf(config: ServerConfig): readonly string[] {
  const peers = (config.peers ?? []).filter((peer) => peer.id !== config.node).map((peer) => peer.address);
  return [...peers, ...(config.join ?? [])];
}

function advertised(
  { config, names }: Pick<Surroundings, 'config' | 'names'>,
  { address }: UdpSocket,
): string {
  const own = config.peers?.find((peer) => peer.id === config.node);
  return ownAddress(config, address, own === undefined ? null : names.at(own.address));
}

/** Returns the address to which a member's name in --peers leads now; null if --peers has no name for it. */
function homeOf(
  parts: Pick<Surroundings, 'config' | 'names'>,
  socket: UdpSocket,
  node: string,
): string | null {
  const { config, names } = parts;
  const peer = config.peers?.find(({ id }) => id === node);
  if (peer === undefined || isNumeric(peer.address) || config.peers?.length === 1) return null;
  return node === config.node ? advertised(parts, socket) : names.at(peer.address);
}
