/**
 * One server of a simulated cluster. Its disk and address persist while the production server starts, crashes and
 * restarts.
 */

import { CLUSTER_VERSION, ClusterVersionError } from '../../core/base/cluster-version.ts';
import { SEGMENT_BYTES } from '../../core/base/limits.ts';
import type { Logger } from '../../core/base/ports.ts';
import type { Prng } from '../../core/base/prng.ts';
import type { Raft } from '../../core/raft/raft.ts';
import { openServer, type ServerPorts } from '../../core/server/open-server.ts';
import type { Peer } from '../../core/server/replica/peers/discovery.ts';
import type { Server } from '../../core/server/server.ts';
import { openStorage } from '../../core/storage/disk-storage.ts';
import { FaultyDisk } from '../../core/storage/fs/faulty-disk.ts';
import { type FileSystem, isNoSpace } from '../../core/storage/fs/file-system.ts';
import type { Storage } from '../../core/storage/interface.ts';
import { RESERVE_FILE_NAME } from '../../core/storage/space.ts';
import type { Endpoint } from '../../core/transport/interface.ts';
import { type Key, type KeyRing, serverKeyRing } from '../../core/wire/keys.ts';
import { checkFreedEntries } from '../checks/freed-entries.ts';
import type { ClientLibrary } from './client-library.ts';
import { DriftingClock } from './clock.ts';
import { simulatedCrypto } from './crypto.ts';
import { Disk, type PowerCutSurvival } from './disk.ts';
import { type Events, Life } from './events.ts';
import { mount } from './mounted.ts';
import type { Network } from './network.ts';

export const DATA = '/data';
/** The true wall-clock time at the start of a run. */
export const EPOCH_MS = 1_800_000_000_000;
/**
 * The number of client boot ids that a server remembers. It is enough for all concurrent clients, but low enough that
 * every run evicts some.
 */
const BOOTS_MAX = 12;
/** The smallest reserve file that a server accepts. Simulated disks are small, and writing the file takes time. */
const RESERVE_BYTES = 16_384;

/** What the servers of a cluster share: their surroundings, their settings, and the hooks that observe them. */
export interface World {
  readonly events: Events;
  readonly network: Network;
  readonly key: Key;
  /** The default is so high that only long runs take a snapshot. */
  readonly snapshotAfterEntries?: number;
  /** The WAL segment size. */
  readonly segmentBytes?: number;
  /** The number of logs created at bootstrap. Defaults to 1. */
  readonly files?: number;
  /** The number of client boot ids that a server remembers. Defaults to BOOTS_MAX. */
  readonly bootsMax?: number;
  /** The size of each server's reserve file. Defaults to RESERVE_BYTES. */
  readonly reserveBytes?: number;
  /** Run the servers as with --allow-fault-injection. */
  readonly allowsFaults?: boolean;
  /** Stream the snapshot and the WAL from disk at startup, as a real server does. */
  readonly streams?: boolean;
  /** Replaces the simulated disk at each start, for a test that intercepts file system calls. */
  readonly fileSystem?: () => FileSystem;
  readonly log?: (who: string, message: string) => void;
  /** Called at each start with the recovered storage. */
  readonly onRecovered?: (server: ServerProcess, storage: Storage) => void;
  /** Receives the endpoint before the server uses it. */
  readonly onEndpoint?: (server: ServerProcess, endpoint: Endpoint) => void;
  /** Called just before the server starts. */
  readonly onOpened?: (server: ServerProcess, raft: Raft) => void;
  /** Called after each event of the server's process. */
  readonly afterEvent?: (server: ServerProcess) => void;
  /** Called on a fatal error, which includes corruption that the simulator did not inject. */
  readonly onFailure: (server: ServerProcess, error: Error) => void;
}

export interface ServerProcessOptions {
  readonly world: World;
  readonly node: string;
  readonly address: string;
  /** The initial members of the cluster. Empty for a server that joins later. */
  readonly peers: readonly Peer[];
  readonly join: readonly string[];
  readonly prng: Prng;
  /** The rate of the server's clock (clock.ts). */
  readonly rate: number;
}

/** The previous release's server and client library (earlier-release.ts). */
export interface Release {
  readonly name: string;
  readonly library: ClientLibrary;
  /** Starts one process in place of `owner`, which keeps the disk and receives the world's hooks. */
  start(owner: ServerProcess, options: ServerProcessOptions): Life;
}

export class ServerProcess {
  readonly node: string;
  readonly address: string;
  readonly disk: Disk;
  /** Null while the server is down or recovering. */
  server: Server | null = null;
  storage: Storage | null = null;
  /** A change takes effect at the next start. */
  snapshotAfterEntries: number;
  starts = 0;
  /** When the server last went down, in simulated time. */
  downAt = 0;
  /** The newest cluster version that the installed program supports. A change takes effect at the next start. */
  versionMax = CLUSTER_VERSION;
  /** The installed release, which runs from the next start, and the one that ran last. Null is today's code. */
  release: Release | null = null;
  runningRelease: Release | null = null;
  /** The initial cluster version, if this server bootstraps the cluster. */
  foundingVersion = CLUSTER_VERSION;
  /** The storage id while the disk is known to be intact; null if the disk is new or corrupt. */
  diskId: string | null = null;
  /** Observes the messages that today's server receives. A change takes effect at the next start. */
  onMessage: ((message: Uint8Array) => void) | null = null;
  /** How wrong the wall clock is at each reading, and its last reading. */
  wallClockErrorMs = (): number => 0;
  lastWallMs = 0;
  readonly #options: ServerProcessOptions;
  readonly #keys: KeyRing;
  #life: Life | null = null;
  #stoppingLife: Life | null = null;

  constructor(options: ServerProcessOptions) {
    this.#options = options;
    this.snapshotAfterEntries = options.world.snapshotAfterEntries ?? 100_000;
    this.node = options.node;
    this.address = options.address;
    this.disk = new Disk(options.world.events, options.prng.fork());
    this.#keys = serverKeyRing(simulatedCrypto, options.world.key);
  }

  get life(): Life | null {
    return this.#life;
  }

  /** The server's host name on the simulated network. */
  get host(): string {
    return this.node;
  }

  /** Undefined while the server is down or recovering. */
  get raft(): Raft | undefined {
    return this.server?.inside.raft;
  }

  get isUp(): boolean {
    return this.#life !== null;
  }

  /** Whether free space is below the server's minimum: RESERVE_BYTES plus a reserve file of the same size. */
  get isDiskFull(): boolean {
    const { capacityBytes, usedBytes } = this.disk;
    const reserveFileBytes = this.disk.read(`${DATA}/${RESERVE_FILE_NAME}`)?.length ?? 0;
    return capacityBytes - usedBytes + reserveFileBytes < 2 * RESERVE_BYTES;
  }

  start(): void {
    if (this.#life !== null) return;
    this.runningRelease = this.release;
    if (this.release !== null) {
      this.#life = this.release.start(this, this.#options);
      this.starts += 1;
      return;
    }
    const life = new Life(this.node);
    const { world } = this.#options;
    life.afterEvent = () => world.afterEvent?.(this);
    this.#life = life;
    this.starts += 1;
    world.events.soon(life, () => {
      this.#run(life).catch((error: unknown) => {
        if (life.dead) return;
        if (!isNoSpace(error)) return world.onFailure(this, error as Error);
        // The disk has no space for the data directory. The server exits, and the service manager restarts it.
        this.kill();
        world.events.after(1_000, null, () => this.start());
      });
    });
  }

  /** Kills the process like kill -9. Its unsynced writes survive until a power cut. */
  kill(): void {
    if (this.#life === null) return;
    this.#life.dead = true;
    this.#life = null;
    this.downAt = this.#options.world.events.now;
    this.server = null;
    this.storage = null;
  }

  powerCut(survival: PowerCutSurvival): void {
    this.kill();
    this.disk.powerCut(survival);
  }

  /** Gives the server a new, empty disk. */
  wipe(): void {
    this.kill();
    this.disk.wipe();
    this.diskId = null;
  }

  get isStopping(): boolean {
    return this.#life !== null && this.#life === this.#stoppingLife;
  }

  /** Stops the process gracefully, like SIGTERM. */
  stop(): void {
    const life = this.#life;
    const server = this.server;
    if (life === null || server === null) return this.kill();
    this.#stoppingLife = life;
    void server.stop().then(() => {
      if (this.#life === life) this.kill();
    });
  }

  async #run(life: Life): Promise<void> {
    const { world, prng, rate, node, peers, join } = this.#options;
    const { events } = world;
    const clock = new DriftingClock(events, life, { rate, origin: 1_000 * this.starts });
    const entropy = prng.fork();
    const logger: Logger = {
      log: (level, message, fields = {}) => {
        if (level !== 'debug') world.log?.(node, `${message} ${JSON.stringify(fields)}`);
      },
    };
    const ports = { clock, entropy, logger };
    const opened = await openServer(
      {
        ...ports,
        ...(await this.#openStorage(life, ports)),
        crypto: simulatedCrypto,
        wallClock: () => (this.lastWallMs = EPOCH_MS + events.now + this.wallClockErrorMs()),
        network: {
          listen: async () => world.network.bind(this.address, node, life),
          ownAddress: () => this.address,
        },
        onEndpoint: (endpoint) => this.#onEndpoint(endpoint),
        onFatal: (error) => this.#onFatal(error),
      },
      {
        node,
        peers,
        join,
        version: 'simulated',
        clusterName: 'bramble',
        insecure: false,
        files: world.files ?? 1,
        snapshotAfterEntries: this.snapshotAfterEntries,
        foundingVersion: this.foundingVersion,
        versionMax: this.versionMax,
        transport: {
          keys: this.#keys,
          isLocal: () => true,
          bootsMax: { others: world.bootsMax ?? BOOTS_MAX },
        },
      },
    );
    if (opened.type !== 'opened') throw new Error(`${node} did not start: ${JSON.stringify(opened)}`);
    this.server = opened.server;
    world.onOpened?.(this, opened.server.inside.raft);
    await opened.server.start();
  }

  #onEndpoint(endpoint: Endpoint): void {
    this.#options.world.onEndpoint?.(this, endpoint);
    const observe = this.onMessage;
    if (observe === null) return;
    const onMessage = endpoint.onMessage.bind(endpoint);
    endpoint.onMessage = (handler) =>
      onMessage((from, message) => {
        observe(message);
        handler(from, message);
      });
  }

  #onFatal(error: Error): void {
    if (!(error instanceof ClusterVersionError)) return this.#options.world.onFailure(this, error);
    // The server joined after the cluster version was raised. Simulate an administrator who installs the version that
    // the error message requires.
    this.kill();
    this.versionMax = CLUSTER_VERSION;
    this.#options.world.events.after(1_000, null, () => this.start());
  }

  async #openStorage(
    life: Life,
    ports: Pick<ServerPorts, 'clock' | 'entropy' | 'logger'>,
  ): Promise<Pick<ServerPorts, 'storage' | 'faultyDisk'>> {
    const { world } = this.#options;
    const mounted = world.fileSystem?.() ?? mount(this.disk, life);
    const faultyDisk = world.allowsFaults === true ? new FaultyDisk(mounted, ports.clock) : null;
    const storage = await openStorage({
      ...ports,
      directory: DATA,
      reserveBytes: world.reserveBytes ?? RESERVE_BYTES,
      segmentBytes: world.segmentBytes ?? SEGMENT_BYTES,
      streams: world.streams ?? false,
      // Every second start defers the repair of log files, as a start with thousands of logs does.
      ...(this.starts % 2 === 0 ? { logsCheckedMax: 0 } : {}),
      fileSystem: faultyDisk?.fileSystem ?? mounted,
      // Corruption is expected only after an injected bit flip. In any other case the server refuses to start, and the
      // run fails.
      setsDamageAside: this.disk.isDamaged,
    });
    checkFreedEntries(storage, (error) => world.onFailure(this, error));
    this.storage = storage;
    this.diskId = storage.recovered.storageId;
    if (storage.recovered.fresh) this.disk.isDamaged = false;
    world.onRecovered?.(this, storage);
    return { storage, faultyDisk };
  }
}
