/** What a server is started with: its name and cluster, its disk, network and clock, and settings for experiments. */

import type { Entropy, Logger } from '../base/ports.ts';
import type { Configuration } from '../raft/configuration.ts';
import type { LogEntry } from '../raft/types.ts';
import type { Machine } from '../state-machine/machine.ts';
import type { Storage } from '../storage/interface.ts';
import type { Endpoint } from '../transport/interface.ts';
import type { Crypto } from '../wire/seal.ts';
import type { RealTime } from './pause-aware-clock.ts';
import type { FaultInjectors } from './service/admin/faults.ts';
import type { MetricSample } from './telemetry.ts';

/** The state after loading the snapshot and applying the backlog: the older part of a long Raft log. */
export interface Replayed {
  /** Returns the machine only once, so that the long-lived server options do not pin a state that was replaced. */
  takeMachine(): Machine | undefined;
  readonly index: number;
  readonly term: number;
  readonly configuration: Configuration | null;
}

export interface ServerOptions {
  readonly node: string;
  /** The address at which clients and other servers reach this server. */
  readonly address: string;
  readonly version: string;
  readonly clusterName: string;
  readonly clusterId: string;
  /** The Raft log's first entry, already durable, if this server has just bootstrapped the cluster; otherwise null. */
  readonly founding: LogEntry | null;
  /** Addresses to send join requests to while this server is not in the configuration. */
  readonly contacts: readonly string[];
  /** The address that a member's host name currently resolves to. Null, the default, if it has no host name. */
  readonly resolveHost?: (node: string) => string | null;
  /** The number of logs (file_0, file_1, …) that a new cluster starts with. */
  readonly files: number;
  readonly insecure: boolean;
  readonly storage: Storage;
  /** The result of `replayBacklog`, if the storage has a backlog. */
  readonly replayed?: Replayed | null;
  readonly endpoint: Endpoint;
  readonly clock: RealTime;
  /** Milliseconds since 1970, by a clock that may be wrong and may jump. It gives records their time, and decides nothing. */
  readonly wallClock: () => number;
  readonly entropy: Entropy;
  readonly crypto: Pick<Crypto, 'digest'>;
  readonly logger: Logger;
  /** The server takes a snapshot of a small state after this many log entries; SNAPSHOT_AFTER_ENTRIES by default. */
  readonly snapshotAfterEntries?: number;
  /** Process, memory and socket metrics, which only the host process can measure. */
  readonly processMetrics?: () => readonly MetricSample[];
  /** The fault injectors. Without them the server refuses fault injection. */
  readonly faultInjectors?: FaultInjectors | null;
  /** The highest cluster version that this release supports; CLUSTER_VERSION by default. */
  readonly versionMax?: number;
  /**
   * Called on a fatal error, such as a permanent disk failure or an unsupported cluster version. The process must exit.
   */
  readonly onFatal: (error: Error) => void;
}
