/**
 * Opens a server's data directory. The server refuses to start if the directory is damaged or belongs to another
 * server, and says why.
 *
 * If the server is the only one, it refuses to start on damaged data, since there is no other copy. If there are other
 * servers, it moves the damaged data aside and comes back with an empty disk. It then gets everything from the others,
 * and removes the damaged data once it votes again. Until then it may only join a cluster. It once held data, so it
 * must not count as empty when a new cluster forms.
 */

import { readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import process from 'node:process';
import { CLUSTER_VERSION, ClusterVersionError } from '../../base/cluster-version.ts';
import type { Logger } from '../../base/ports.ts';
import { nodeClock } from '../../node/clock.ts';
import { nodeEntropy } from '../../node/crypto.ts';
import { peerList } from '../../server/replica/discovery.ts';
import { storedConfiguration } from '../../server/replica/initial-state.ts';
import { DirectoryInUseError } from '../../storage/directory/directory-lock.ts';
import { OtherThingsError } from '../../storage/directory/ownership.ts';
import { isSetAside } from '../../storage/directory/quarantine.ts';
import { openStorage } from '../../storage/disk-storage.ts';
import type { FaultyDisk } from '../../storage/fs/faulty-disk.ts';
import { realFileSystem } from '../../storage/fs/real-file-system.ts';
import { DamageError, type Storage } from '../../storage/interface.ts';
import { isNumeric } from '../../transport/address.ts';
import { badConfiguration, CommandError, EXIT } from '../process/exit.ts';
import type { ServerConfig } from './server-config.ts';

/**
 * The highest cluster version that this program supports. A bundler may replace the variable by its value, and so build
 * a program that always supports another version.
 */
export const VERSION_MAX = Number(process.env.BRAMBLE_CLUSTER_VERSION_MAX ?? CLUSTER_VERSION);

/**
 * While `bramble restore` copies a backup into a directory, the directory has a file of this name. So no server starts
 * a new cluster on half a copy.
 */
export const HALF_RESTORED = 'restoring';

/** Whether the flags name no other server that a new server would have to wait for. */
export function isAlone(config: ServerConfig): boolean {
  return (config.peers?.length ?? 1) === 1 && (config.join?.length ?? 0) === 0;
}

/** The folders with damaged data that this server has set aside. */
export async function damagedFolders(config: ServerConfig): Promise<string[]> {
  return (await readdir(config.dataDir)).filter(isSetAside).map((name) => join(config.dataDir, name));
}

/**
 * Removes the damaged data. Call this once the server votes again: the others then have everything that it ever
 * acknowledged.
 */
export async function forgetDamaged(folders: readonly string[], logger: Logger): Promise<void> {
  try {
    for (const folder of folders) {
      await rm(folder, { recursive: true, force: true });
      logger.log('info', 'removed what was damaged: this server has everything again', { folder });
    }
  } catch (error) {
    logger.log('warn', 'what was damaged is still there', { problem: (error as Error).message });
  }
}

export async function openData(
  config: ServerConfig,
  logger: Logger,
  disk: FaultyDisk | null,
): Promise<Storage> {
  try {
    const storage = await openStorage({
      directory: config.dataDir,
      clock: nodeClock,
      entropy: nodeEntropy,
      logger,
      fileSystem: disk?.fileSystem ?? realFileSystem,
      setsDamageAside: !isAlone(config),
      streams: true,
    });
    await checkIdentity(config, storage, logger);
    return storage;
  } catch (error) {
    if (error instanceof DirectoryInUseError) throw new CommandError(error.message, EXIT.no);
    if (error instanceof OtherThingsError) {
      throw badConfiguration(
        `Cannot start server ${config.node}: ${error.message}; give --data an empty directory`,
      );
    }
    if (error instanceof DamageError) {
      throw new CommandError(
        `Cannot start server ${config.node}: ${error.message}. ${remedy(config)}`,
        EXIT.refused,
      );
    }
    const { code, message } = error as NodeJS.ErrnoException;
    if (code !== undefined) {
      // If root started a server by hand in the service's directory, it left files that the service's user cannot open.
      const advice = code === 'EACCES' ? '. Give everything in it to this server’s user (chown -R)' : '';
      throw new CommandError(`Cannot use data directory ${config.dataDir}: ${message}${advice}`, EXIT.no);
    }
    throw error;
  }
}

/** Refuses a directory that belongs to another server or another cluster than the flags say. */
async function checkIdentity(config: ServerConfig, storage: Storage, logger: Logger): Promise<void> {
  const stored = storedConfiguration(storage.recovered);
  if (stored === null) {
    if ((await readdir(config.dataDir)).includes(HALF_RESTORED)) {
      await storage.close();
      throw badConfiguration(
        `${config.dataDir} holds half of a copy, since bramble restore was stopped on the way: remove the directory, and restore again`,
      );
    }
    const [folder] = isAlone(config) ? await damagedFolders(config) : [];
    if (folder === undefined) return;
    await storage.close();
    throw badConfiguration(
      `${config.dataDir} was damaged, and what it held is in ${folder}: give --join host:port of the other servers, or remove that folder to begin with nothing`,
    );
  }
  const member = stored.members.find((one) => one.storageId === storage.recovered.storageId);
  const problem =
    stored.version > VERSION_MAX
      ? new ClusterVersionError(stored.version, VERSION_MAX).message
      : member !== undefined && member.node !== config.node
        ? `--node is ${config.node}, but ${config.dataDir} belongs to server ${member.node}`
        : stored.clusterName !== config.cluster
          ? `--cluster is ${config.cluster}, but ${config.dataDir} belongs to cluster ${stored.clusterName}`
          : null;
  if (problem !== null) {
    await storage.close();
    throw badConfiguration(problem);
  }
  if (config.peers === null) return;
  // A name in --peers may lead to another address by now, so the address that the cluster knows is compared instead.
  const addressOf = new Map(stored.members.map((one) => [one.node, one.address]));
  const told = peerList(
    config.peers.map(({ id, address }) => ({
      id,
      address: isNumeric(address) ? address : (addressOf.get(id) ?? address),
    })),
  );
  const known = peerList(stored.members.map((one) => ({ id: one.node, address: one.address })));
  if (told.join() === known.join()) return;
  logger.log('warn', '--peers is not read: the directory already belongs to a cluster with other members', {
    peers: told.join(','),
    members: known.join(','),
    do: 'change members with bramble members',
  });
}

function remedy(config: ServerConfig): string {
  if (!isAlone(config))
    return 'It was damaged again and again: replace the disk, and start with an empty directory';
  return `If there are other servers, give --join host:port of one, and it gets everything from them. Else this is the only copy: restore ${config.dataDir} from a backup`;
}
