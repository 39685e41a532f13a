/**
 * Opens a server on this machine's keys, disk, network and clock, runs it, and shuts it down.
 *
 * The order matters. The server reads and verifies its WAL and snapshot before it sends anything. A single server reports
 * "listening" once it serves requests; a server with peers does so once it has recovered its state and can
 * participate. systemd gets READY=1 at the same moment. A graceful shutdown (SIGTERM, SIGINT, SIGHUP, or the parent's
 * pipe closing) seals the WAL. A fatal disk error does not.
 */

import process from 'node:process';
import { ClusterVersionError } from '../../core/base/cluster-version.ts';
import type { Logger } from '../../core/base/ports.ts';
import { nodeClock } from '../../core/node/clock.ts';
import { logCipherChange, nodeCrypto, nodeEntropy } from '../../core/node/crypto.ts';
import { KeyFileError, readKeyFile } from '../../core/node/keys-file.ts';
import { isLocalAddress } from '../../core/node/local-network.ts';
import { createLogger } from '../../core/node/logger.ts';
import { currentPacketBytesMax } from '../../core/node/packet-size.ts';
import { votersOf } from '../../core/raft/configuration.ts';
import { type NotOpened, openServer, type ServerSettings } from '../../core/server/open-server.ts';
import { storedConfiguration } from '../../core/server/replica/initial-state.ts';
import type { Server } from '../../core/server/server.ts';
import { FaultyDisk } from '../../core/storage/fs/faulty-disk.ts';
import { realFileSystem } from '../../core/storage/fs/real-file-system.ts';
import type { Storage } from '../../core/storage/interface.ts';
import type { UdpSocket } from '../../core/transport/udp.ts';
import { type KeyRing, serverKeyRing } from '../../core/wire/keys.ts';
import type { Context } from '../../host/parsing/command.ts';
import { badConfiguration, CommandError, EXIT } from '../../host/process/exit.ts';
import { limitHeapGrowth } from '../../host/process/heap-growth.ts';
import { processMetrics as ownProcessMetrics } from '../../host/process/own-process.ts';
import { watchParentPipe } from '../../host/process/parent-pipe.ts';
import { hasPidFile, writePidFile } from '../../host/process/pid-file.ts';
import { serviceManager } from '../../host/process/systemd-notify.ts';
import {
  isSingleServer,
  openDataDirectory,
  quarantinedFolders,
  removeQuarantined,
  SUPPORTED_VERSION_MAX,
} from './data-directory.ts';
import { watchAddress } from './lost-address.ts';
import { mayBeEmptiedMember, OneFounder } from './one-founder.ts';
import { peerAddresses, warnIfUnreachable } from './own-address.ts';
import { watchDisk } from './read-only-disk.ts';
import { checkServer } from './self-check.ts';
import type { ServerConfig } from './server-config.ts';
import { listen, UdpNetwork } from './udp-network.ts';

const NODE_PORTS = { clock: nodeClock, wallClock: Date.now, entropy: nodeEntropy, crypto: nodeCrypto };

/** Runs the server until shutdown is requested or its disk fails. Resolves to the exit code. */
export async function runServer(config: ServerConfig, context: Context): Promise<number> {
  const logger = createLogger({ node: config.node });
  const shutdownRequested = waitForShutdown();
  const keys = await readKeys(config, logger);
  const faultyDisk = config.allowFaultInjection ? new FaultyDisk(realFileSystem, nodeClock) : null;
  const onStateLoaded = limitHeapGrowth();
  logCipherChange(logger);
  const storage = await openDataDirectory(config, logger, faultyDisk);
  // Read this only at startup: listing a directory updates its access time, and an idle server must not write to disk.
  const quarantined = await quarantinedFolders(config);
  const socket = await listen(config, storage);
  const oneFounder = await OneFounder.open(config, socket, storage, logger);
  watchAddress(config, logger);
  const network = new UdpNetwork(config, socket, storage, logger);
  warnIfUnreachable(config, socket.address, logger);
  const manager = serviceManager(logger);
  // The server does not respond to clients while it waits for peers to bootstrap a cluster.
  let isServing = false;
  const followsUncleanExit = hasPidFile(config.dataDir);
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
  const { promise: failure, resolve: onFatal } = Promise.withResolvers<Error>();
  const disk = watchDisk(config.dataDir, logger);
  const processMetrics = () =>
    processAndSocketMetrics(network.socket, disk.isReadOnly, followsUncleanExit).concat(oneFounder.metrics());
  const opened = await openServer(
    { ...NODE_PORTS, logger, storage, network, faultyDisk, shutdownRequested, onFatal, processMetrics },
    settingsOf(config, context, { keys, onHello: oneFounder.onHello }, quarantined.length > 0),
  );
  if (opened.type !== 'opened') {
    await removePidFile();
    if (opened.type === 'shut-down') return EXIT.fine;
    throw badConfiguration(describeRefusal(config, opened));
  }
  const { server } = opened;
  onStateLoaded();
  oneFounder.watch(server);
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
  const quarantineTimer =
    quarantined.length > 0
      ? whenWhole(server, storage, () => removeQuarantined(quarantined, logger))
      : undefined;
  const end = await Promise.race([failure, shutdownRequested, oneFounder.refusal]);
  clearInterval(quarantineTimer);
  if (end instanceof Error && !(end instanceof CommandError)) return exitAfterFailure(end, logger);
  logger.log('info', 'stopping', { because: end instanceof CommandError ? 'another cluster calls' : end });
  manager.stopping();
  await server.stop();
  await removePidFile();
  if (end instanceof CommandError) throw end;
  return EXIT.fine;
}

function exitAfterFailure(error: Error, logger: Logger): number {
  if (error instanceof ClusterVersionError) throw badConfiguration(error.message);
  // The in-memory state is ahead of the disk, so this process must exit. The service manager restarts it from the
  // durable state.
  logger.log('error', `The disk failed: ${error.message}`, { do: 'check the disk and the file system' });
  return EXIT.no;
}

function describeRefusal(config: ServerConfig, refusal: Exclude<NotOpened, { type: 'shut-down' }>): string {
  if (refusal.type === 'wrong-cluster')
    return `--cluster is ${config.cluster}, but ${refusal.node} belongs to cluster ${refusal.clusterName}`;
  const { node, address, clusterName } = refusal.member;
  return `Cannot form a new cluster in the empty directory ${config.dataDir}: ${node} at ${address} still calls this server as a member of cluster ${clusterName}. To rejoin that cluster and fetch its data, start this server with --join ${address} and without --peers; on a node with the Debian package, run sudo bramble join. To start an empty cluster instead, stop the other servers first, or pass --new-cluster`;
}

/** Calls `callback` once this server is a voter that knows its leader, and has checked that it lacks no record. */
function whenWhole(server: Server, { integrity }: Storage, callback: () => Promise<void>): NodeJS.Timeout {
  let hasChecked = false;
  const timer = setInterval(() => {
    if (server.role !== 'leader' && server.role !== 'follower') return;
    if (!hasChecked) integrity.check();
    hasChecked = true;
    if (integrity.report.isChecking || integrity.damage.length > 0) return;
    clearInterval(timer);
    void callback();
  }, 1_000);
  return timer;
}

/** `hadData`: the directory has quarantined data, from this start or an earlier one. */
function settingsOf(
  config: ServerConfig,
  context: Context,
  transport: Pick<ServerSettings['transport'], 'keys' | 'onHello'>,
  hadData: boolean,
): ServerSettings {
  return {
    node: config.node,
    version: context.version,
    clusterName: config.cluster,
    files: config.files,
    insecure: config.insecure,
    // A server with quarantined data is not really empty, so it may join a cluster but not bootstrap one.
    peers: hadData ? [] : (config.peers ?? []),
    join: hadData ? peerAddresses(config) : (config.join ?? []),
    listensBeforeFounding: mayBeEmptiedMember(config),
    foundingVersion: SUPPORTED_VERSION_MAX,
    versionMax: SUPPORTED_VERSION_MAX,
    transport: {
      ...transport,
      isLocal: config.usesIpFragments ? isLocalAddress : undefined,
      packetBytesMax: currentPacketBytesMax(),
    },
  };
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

function processAndSocketMetrics(
  { buffers, errors }: UdpSocket,
  isDiskReadOnly: boolean,
  followsUncleanExit: boolean,
): readonly (readonly [string, number])[] {
  return [
    ...ownProcessMetrics(),
    ['disk_read_only', Number(isDiskReadOnly)],
    ['follows_unclean_exit', Number(followsUncleanExit)],
    ['memory_bytes', process.memoryUsage.rss()],
    ['socket_buffer_in', buffers.receiveBytes],
    ['socket_buffer_out', buffers.sendBytes],
    ...Object.entries(errors).map(([code, count]) => [`socket_errors.${code}`, count] as const),
  ];
}
