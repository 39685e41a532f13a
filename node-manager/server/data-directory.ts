/**
 * Opens a server's data directory, and refuses to start if it belongs to another server or cannot be recovered.
 *
 * A server without peers refuses to start on a corrupt WAL, snapshot or identity, since there is no other replica. A
 * server with peers quarantines its data, starts empty and recovers from them. It deletes the quarantined data once it
 * is a voter again and lacks no record. Until then it may only join a cluster: it once held data, so it must not help
 * bootstrap a new one.
 */

import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import {
  CLUSTER_VERSION,
  CLUSTER_VERSION_MIN,
  ClusterVersionError,
} from '../../core/base/cluster-version.ts';
import type { Logger } from '../../core/base/ports.ts';
import { nodeClock } from '../../core/node/clock.ts';
import { nodeEntropy } from '../../core/node/crypto.ts';
import { storedConfiguration } from '../../core/server/replica/initial-state.ts';
import { peerList } from '../../core/server/replica/peers/discovery.ts';
import { DirectoryInUseError } from '../../core/storage/directory/directory-lock.ts';
import { ForeignFilesError } from '../../core/storage/directory/ownership.ts';
import { isQuarantineDirectory } from '../../core/storage/directory/quarantine.ts';
import { openStorage } from '../../core/storage/disk-storage.ts';
import type { FaultyDisk } from '../../core/storage/fs/faulty-disk.ts';
import { realFileSystem } from '../../core/storage/fs/real-file-system.ts';
import { DamageError, type Storage } from '../../core/storage/interface.ts';
import { isNumeric } from '../../core/transport/address.ts';
import { badConfiguration, CommandError, EXIT } from '../../host/process/exit.ts';
import { sendReadOnlyNotice } from '../../host/process/read-only-notice.ts';
import { nameUnknownError } from './own-name.ts';
import { isDiskFailure } from './read-only-disk.ts';
import type { ServerConfig } from './server-config.ts';

/**
 * The highest cluster version that this program supports. A bundler may inline the variable to build a program with a
 * different fixed maximum.
 */
export const SUPPORTED_VERSION_MAX = Number(process.env.BRAMBLE_CLUSTER_VERSION_MAX ?? CLUSTER_VERSION);

/**
 * A marker file that exists while `bramble restore` fills a directory, so that no server bootstraps a cluster on a
 * partial restore.
 */
export const RESTORE_MARKER = 'restoring';

/** Whether the configuration lists no other server. */
export function isSingleServer(config: ServerConfig): boolean {
  return (config.peers?.length ?? 1) === 1 && (config.join?.length ?? 0) === 0;
}

/** The folders in which this server has quarantined corrupt data. */
export async function quarantinedFolders(config: ServerConfig): Promise<string[]> {
  return (await readdir(config.dataDir))
    .filter(isQuarantineDirectory)
    .map((name) => join(config.dataDir, name));
}

/**
 * Deletes quarantined data. Call this once the server is a voter again and has all records intact. The cluster then has
 * everything that this server ever acknowledged.
 */
export async function removeQuarantined(folders: readonly string[], logger: Logger): Promise<void> {
  try {
    for (const folder of folders) {
      await rm(folder, { recursive: true, force: true });
      logger.log('info', 'removed quarantined data: this server has fully recovered', { folder });
    }
  } catch (error) {
    logger.log('warn', 'cannot remove quarantined data', { problem: (error as Error).message });
  }
}

export async function openDataDirectory(
  config: ServerConfig,
  logger: Logger,
  disk: FaultyDisk | null,
): Promise<Storage> {
  if (!Number.isInteger(SUPPORTED_VERSION_MAX) || SUPPORTED_VERSION_MAX < CLUSTER_VERSION_MIN)
    throw badConfiguration(
      `BRAMBLE_CLUSTER_VERSION_MAX is "${process.env.BRAMBLE_CLUSTER_VERSION_MAX}", but a server needs at least cluster version ${CLUSTER_VERSION_MIN}: unset the variable, or set it to ${CLUSTER_VERSION_MIN}`,
    );
  try {
    const storage = await openStorage({
      directory: config.dataDir,
      clock: nodeClock,
      entropy: nodeEntropy,
      logger,
      fileSystem: disk?.fileSystem ?? realFileSystem,
      setsDamageAside: !isSingleServer(config),
      streams: true,
    });
    await checkIdentity(config, storage, logger);
    return storage;
  } catch (error) {
    if (error instanceof DirectoryInUseError) throw new CommandError(error.message, EXIT.no);
    if (error instanceof ForeignFilesError) {
      throw badConfiguration(
        `Cannot start server ${config.node}: ${error.message}; set --data to an empty directory`,
      );
    }
    if (error instanceof DamageError) {
      throw new CommandError(
        `Cannot start server ${config.node}: ${error.message}. ${corruptionRemedy(config)}`,
        EXIT.refused,
      );
    }
    const { code, message } = error as NodeJS.ErrnoException;
    if (code !== undefined) {
      if (isDiskFailure(error as Error)) await sendReadOnlyNotice(config.node, config.listen);
      // Running a server manually as root in the service's directory leaves files that the service's user cannot open.
      const advice =
        code === 'EACCES'
          ? '. Make the server’s user the owner of all its files (chown -R)'
          : isDiskFailure(error as Error)
            ? '. The disk is read-only or has failed: run sudo bramble doctor'
            : '';
      throw new CommandError(`Cannot use data directory ${config.dataDir}: ${message}${advice}`, EXIT.no);
    }
    throw error;
  }
}

/** Rejects a directory that belongs to a different server or cluster than the configured one. */
async function checkIdentity(config: ServerConfig, storage: Storage, logger: Logger): Promise<void> {
  const stored = storedConfiguration(storage.recovered);
  if (stored === null) {
    if ((await readdir(config.dataDir)).includes(RESTORE_MARKER)) {
      await storage.close();
      throw badConfiguration(
        `${config.dataDir} contains a partial restore, because bramble restore was interrupted: remove the directory and restore again. Nothing is lost, since the backup file has all of its data`,
      );
    }
    const [folder] = isSingleServer(config) ? await quarantinedFolders(config) : [];
    if (folder === undefined) return;
    await storage.close();
    throw badConfiguration(
      `${config.dataDir} was corrupt, and its data is quarantined in ${folder}: pass --join host:port of the other servers to recover the data, or restore a backup. To start empty instead, move that folder elsewhere; deleting it loses whatever no other server or backup has`,
    );
  }
  const member = stored.members.find((entry) => entry.storageId === storage.recovered.storageId);
  const problem =
    stored.version > SUPPORTED_VERSION_MAX
      ? new ClusterVersionError(stored.version, SUPPORTED_VERSION_MAX).message
      : member !== undefined && member.node !== config.node
        ? `--node is ${config.node}, but ${config.dataDir} belongs to server ${member.node}`
        : stored.clusterName !== config.cluster
          ? `--cluster is ${config.cluster}, but ${config.dataDir} belongs to cluster ${stored.clusterName}`
          : null;
  if (problem !== null) {
    await storage.close();
    const lacksOnlyName =
      config.possibleNames?.includes(member?.node ?? '') &&
      stored.version <= SUPPORTED_VERSION_MAX &&
      stored.clusterName === config.cluster;
    throw (lacksOnlyName ? nameUnknownError : badConfiguration)(problem);
  }
  if (config.peers === null) return;
  // A host name in --peers may now resolve differently, so substitute the stored address before comparing.
  const storedAddresses = new Map(stored.members.map((entry) => [entry.node, entry.address]));
  const configuredPeers = peerList(
    config.peers.map(({ id, address }) => ({
      id,
      address: isNumeric(address) ? address : (storedAddresses.get(id) ?? address),
    })),
  );
  const storedPeers = peerList(stored.members.map((entry) => ({ id: entry.node, address: entry.address })));
  if (configuredPeers.join() === storedPeers.join()) return;
  logger.log('warn', 'ignoring --peers: the directory already belongs to a cluster with other members', {
    peers: configuredPeers.join(','),
    members: storedPeers.join(','),
    do: 'change members with bramble members',
  });
}

function corruptionRemedy(config: ServerConfig): string {
  if (!isSingleServer(config))
    return 'The data was corrupted repeatedly: replace the disk, and start with an empty directory, which the other servers fill again. Keep the old disk until then, since it may have writes that they lack';
  return `If there are other servers, pass --join host:port of one to recover from them. Otherwise this is the only replica: move ${config.dataDir} aside, and restore a backup, which lacks the writes after it`;
}
