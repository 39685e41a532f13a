/**
 * The package `bramble`: the client of the lock, log and key-value service. `connect` builds it with Node's sockets,
 * clock and randomness.
 *
 *   const client = await connect({ servers: ['10.0.0.11:7700'], keyFile: '…' });
 *   await using lock = await client.lock('files', { waitMs: 10_000 });
 *   const { offset } = await client.append('file_7', 'hello\n', { lock });
 *   await client.close();
 */

import process from 'node:process';
import { UsageError } from './base/errors.ts';
import { FULL_TABLE_CODE, type Logger, UNTIMED_CODE, WORKER_CODE } from './base/ports.ts';
import { Client } from './client/client.ts';
import { knownOptions } from './client/options/validate-names.ts';
import { openClientEndpoint } from './node/client-endpoint.ts';
import { nodeHost, withEnvironment } from './node/client-environment.ts';
import { nodeClock } from './node/clock.ts';
import { nodeEntropy } from './node/crypto.ts';
import { keepAlive } from './node/host-lookup.ts';
import { ownProgramName } from './node/program-name.ts';
import { ServerList } from './node/resolve.ts';

export { CODE_TABLE, CODES, type Code, type CodeRow, codeRow, REASONS, type Reason } from './base/codes.ts';
export {
  BrambleError,
  LockLostError,
  type LostRecords,
  RefusedError,
  UnavailableError,
  UnknownOutcomeError,
  UnreachableError,
  UsageError,
} from './base/errors.ts';
export {
  FAULT_TTL_MS_MAX,
  faultProblem,
  isDiskFault,
  isNetworkFault,
  REORDER_DELAY_MS,
  type ServerFault,
  type StandingFault,
} from './base/faults.ts';
export type { OtherServer } from './base/other-cluster.ts';
export type { Clock, LogFields, Logger, LogLevel, Timer } from './base/ports.ts';
export type { TimedRecord } from './base/record-page.ts';
export type { DiskCheck } from './client/admin/disk-check.ts';
export type { ClusterStatus, Pinged, ServerView } from './client/admin/status.ts';
export type {
  AppendAllOptions,
  AppendAllResult,
  AppendedBatch,
  NewRecord,
  RecordSource,
  RecordsInDoubt,
} from './client/bulk/types.ts';
export { Client } from './client/client.ts';
export type { ListedLog, ReadResult } from './client/data/append-log.ts';
export type { KeyValues } from './client/data/kv.ts';
export type { KvHistory } from './client/data/kv-history.ts';
export type { WatchedChange } from './client/data/kv-watch.ts';
export type { KvPage, KvSnapshot, ScannedKey } from './client/data/listing.ts';
export { LogRecord, type RecordJson } from './client/data/log-record.ts';
export type { Lease, Leases } from './client/lock/leases.ts';
export type { LockHandle } from './client/lock/lock.ts';
export type { ReleaseOptions } from './client/options/lock-handle.ts';
export type {
  AppendOptions,
  CreateLogOptions,
  FenceOptions,
  HolderOptions,
  KeepOptions,
  LeaseOptions,
  ListLogsOptions,
  LockOptions,
  OnceOptions,
  PeriodOptions,
  PutOptions,
  ReadOptions,
  RenewOptions,
  ReplaceOptions,
  RetentionChange,
  RevisionOptions,
  SenderOptions,
  SnapshotOptions,
  StatusOptions,
  TailOptions,
  TimeOptions,
  Write,
  WriteOptions,
} from './client/options/types.ts';
export type {
  BatchHandler,
  ConsumeOptions,
  ConsumerContext,
  RecordHandler,
} from './client/recipes/consumer-run.ts';
export type { ConsumerInfo, Consumers, SeekOptions } from './client/recipes/consumers.ts';
export type {
  CampaignOptions,
  ElectionState,
  Elections,
  Leader,
  Leadership,
} from './client/recipes/elections.ts';
export type { JobOptions } from './client/recipes/job-options.ts';
export type { JobInfo, JobRun } from './client/recipes/job-record.ts';
export type { JobContext, JobResult, Jobs } from './client/recipes/jobs.ts';
export type { ObserveOptions } from './client/recipes/observer.ts';
export { ClockError } from './client/recipes/periods.ts';
export type { BatchOptions, BatchProgress } from './client/recipes/queue/batch.ts';
export type { QueueInfo, QueueWorker } from './client/recipes/queue/describe.ts';
export type { ClaimResult } from './client/recipes/queue/dispatcher.ts';
export type { ParkedJob } from './client/recipes/queue/parked-log.ts';
export type { QueueListOptions, Queues } from './client/recipes/queue/queues.ts';
export type {
  ClaimOptions,
  FailOptions,
  FailResult,
  JoinOptions,
  QueueSteps,
} from './client/recipes/queue/steps.ts';
export type { WorkContext, WorkFailure, WorkHandler, WorkOptions } from './client/recipes/queue/worker.ts';
export type {
  RegisterOptions,
  Registration,
  ServiceInstance,
  ServiceState,
  Services,
} from './client/recipes/services.ts';
export { TimeLimitError } from './client/recipes/time-limit.ts';
export { afterDoubt } from './client/request/indefinite-errors.ts';
export { KeyFileError } from './node/keys-file.ts';
export type { KvChange, LockMode, LogInfo } from './state-machine/commands.ts';
export type { KvEntry, LockIncident, LockInfo, MemberStatus, ServerStatus } from './wire/client-messages.ts';
export type { RaftNote, RaftNotes } from './wire/raft-trace.ts';

/** The options of `connect`. */
export interface ConnectOptions {
  /**
   * The seed servers of one cluster, each as `host:port`, or as a host alone for port 7700. Put an IPv6 address in
   * brackets: `[fd00::1]:7700`. After its first second, the client discovers the other members and follows their changes.
   *
   * If a name has several addresses, the client uses one that responds. A name that cannot be resolved counts as a server
   * that is down, and the client resolves the names again when the servers time out. If a server of a different cluster
   * responds, the client loses its locks and sessions.
   *
   * Without `servers`, the client reads BRAMBLE_SERVERS (127.0.0.1:7700 if unset), as the command line does. Unless the
   * options have a key or `insecure`, it then also reads BRAMBLE_KEY_FILE and BRAMBLE_INSECURE.
   */
  readonly servers?: readonly string[] | undefined;
  /**
   * The path of a key file with the role client, observer, gateway or cluster. Set exactly one of `keyFile`, `key` and
   * `insecure`.
   */
  readonly keyFile?: string | undefined;
  /** The contents of a key file. */
  readonly key?: string | undefined;
  /** If true, a cluster key is used with the observer role. It has no effect on a client key. */
  readonly observer?: boolean | undefined;
  /**
   * If true, a cluster key is used with the gateway role, which cannot change the cluster. It has no effect on a client
   * key.
   */
  readonly gateway?: boolean | undefined;
  /**
   * If true, disables encryption and authentication, for inspecting packets. The servers must also run in insecure
   * mode.
   */
  readonly insecure?: boolean | undefined;
  /**
   * The request timeout in milliseconds; 10,000 by default. It does not limit the wait for a lock, nor the time that a
   * request is queued while the servers respond promptly to earlier ones. If it is set, the recipes also fail after this
   * time when the cluster is unreachable at their start, instead of waiting for it.
   */
  readonly timeoutMs?: number | undefined;
  /**
   * The name shown as the holder of this client's locks, up to 64 characters. Defaults to the program's name; '' is
   * anonymous.
   */
  readonly name?: string | undefined;
  /**
   * Receives a line for each lost lock, each ended session, each recipe that finds a table full, and each failure or
   * outage of a queue's worker. By default only the last two are reported, as process warnings.
   */
  readonly logger?: Logger | undefined;
  /** The local address to bind, as a numeric `host:port`. By default the system chooses. */
  readonly localAddress?: string | undefined;
  /** For packet loss experiments: called for each incoming datagram, which is dropped if the function returns true. */
  readonly loseArriving?: (() => boolean) | undefined;
}

const checkOptions = knownOptions<ConnectOptions>('{ servers: ["10.0.0.11:7700"], keyFile: "client.key" }', {
  servers: 'value',
  keyFile: 'value',
  key: 'value',
  observer: 'value',
  gateway: 'value',
  insecure: 'value',
  timeoutMs: 'value',
  name: 'value',
  logger: 'value',
  localAddress: 'value',
  loseArriving: 'value',
});

const DEFAULT_LOGGER: Logger = {
  log(_level, message, fields) {
    const code = fields?.code;
    if (code === FULL_TABLE_CODE || code === UNTIMED_CODE || code === WORKER_CODE)
      process.emitWarning(message, { code });
  },
};

/**
 * Opens a socket and returns a client. It does not wait for the servers: the first request shows whether they respond,
 * and names those that cannot be resolved. The open client keeps the process running until it is closed.
 *
 * @throws UsageError if an option is invalid
 * @throws KeyFileError if the key file cannot be used
 */
export async function connect(options: ConnectOptions = {}): Promise<Client> {
  checkOptions(options, 'Cannot connect');
  return openClient(withEnvironment(options));
}

async function openClient(
  options: ConnectOptions & { readonly servers: readonly string[] },
): Promise<Client> {
  if (!Array.isArray(options.servers)) {
    throw new UsageError('Cannot connect: servers must be a list, such as ["10.0.0.11:7700"]');
  }
  if (options.servers.length === 0) {
    throw new UsageError('Cannot connect: servers is empty; give at least one host:port');
  }
  const logger = options.logger ?? DEFAULT_LOGGER;
  if (typeof logger.log !== 'function') {
    throw new UsageError('Cannot connect: logger has no method log(level, message, fields)');
  }
  const warn = (problem: string): void => logger.log('warn', problem);
  const list = new ServerList(options.servers);
  const servers = await keepAlive(list.resolve(warn));
  const lookUp = list.lookUp((all) => all);
  const endpoint = await openClientEndpoint({ ...options, logger, towards: servers.flat() });
  try {
    const { timeoutMs, name = ownProgramName() } = options;
    const timeout = timeoutMs === undefined ? {} : { timeoutMs };
    return new Client({
      endpoint,
      clock: nodeClock,
      entropy: nodeEntropy,
      logger,
      servers,
      lookUp,
      host: nodeHost,
      name,
      ...timeout,
    });
  } catch (error) {
    await endpoint.close();
    throw error;
  }
}
