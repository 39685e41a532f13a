/** What a server is started with: its name and cluster, its disk, network and clock, and settings for experiments. */

import type { Clock, Entropy, Logger } from '../base/ports.ts';
import type { LogEntry } from '../raft/types.ts';
import type { Storage } from '../storage/interface.ts';
import type { Endpoint } from '../transport/interface.ts';
import type { Crypto } from '../wire/seal.ts';
import type { Replayed } from './replica/initial-state.ts';
import type { FaultHands } from './service/faults.ts';
import type { NamedNumber } from './telemetry.ts';

export interface ServerOptions {
  readonly node: string;
  /** The address at which clients and other servers reach this server. */
  readonly address: string;
  readonly version: string;
  readonly clusterName: string;
  readonly clusterId: string;
  /** The log's first entry if this server has just founded the cluster, else null. The entry is already durable. */
  readonly founding: LogEntry | null;
  /** Addresses of servers that this server asks to let it join, while the configuration does not name it. */
  readonly contacts: readonly string[];
  /**
   * The address that a member's host name leads to now. Null for a member that is known by its address alone, as all
   * are by default.
   */
  readonly home?: (node: string) => string | null;
  readonly files: number;
  readonly insecure: boolean;
  readonly storage: Storage;
  /** The result of `replayBacklog`, if the storage has a backlog. */
  readonly replayed?: Replayed | null;
  readonly endpoint: Endpoint;
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly crypto: Pick<Crypto, 'digest'>;
  readonly logger: Logger;
  /** The server takes a snapshot of a small state after this many log entries; SNAPSHOT_AFTER_ENTRIES by default. */
  readonly snapshotAfterEntries?: number;
  /** Numbers that only the program's edge can measure: of its process, its memory and its socket. */
  readonly processNumbers?: () => readonly NamedNumber[];
  /** For experiments: what injected faults act on. Without it the server accepts no faults. */
  readonly faultHands?: FaultHands | null;
  /** The highest cluster version that this program supports; CLUSTER_VERSION by default. */
  readonly versionMax?: number;
  /** A disk operation that takes longer than this counts as stalled; STALL_LIMIT_MS by default. */
  readonly stallLimitMs?: number;
  /**
   * Called when the server cannot go on, as when its disk has failed for good or the cluster's version is too new for
   * this program. The program must then end.
   */
  readonly onFatal: (error: Error) => void;
}
