/**
 * The package `bramble`: a client of the lock and log service. `connect` builds it with Node's sockets, clock and
 * randomness.
 *
 *   const client = await connect({ servers: ['10.0.0.11:7700'], keyFile: '…' });
 *   await using lock = await client.lock('files', { waitMs: 10_000 });
 *   const { offset } = await client.append('file_7', 'hello\n', { lock });
 *   await client.close();
 */

import { UsageError } from './base/errors.ts';
import { type Logger, SILENT_LOGGER } from './base/ports.ts';
import { Client } from './client/client.ts';
import { knownOptions } from './client/options.ts';
import { openClientEndpoint } from './node/client-endpoint.ts';
import { nodeClock } from './node/clock.ts';
import { nodeEntropy } from './node/crypto.ts';
import { ownProgramName } from './node/program-name.ts';
import { resolveServers } from './node/resolve.ts';

export { CODE_TABLE, CODES, type Code, type CodeRow, codeRow, REASONS, type Reason } from './base/codes.ts';
export {
  BrambleError,
  LockLostError,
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
export type { Clock, LogFields, Logger, LogLevel, Timer } from './base/ports.ts';
export type { ClusterStatus, Pinged, ServerView, StatusOptions } from './client/admin/status.ts';
export { Client } from './client/client.ts';
export type {
  CreateLogOptions,
  KeepOptions,
  ListedLog,
  ReadOptions,
  ReadResult,
  TailOptions,
} from './client/data/append-log.ts';
export type { FenceOptions, WriteOptions } from './client/data/fence.ts';
export type { OnceOptions, SenderOptions } from './client/data/idempotent-writes.ts';
export type { KeyValues } from './client/data/kv.ts';
export type { KvSnapshot, SnapshotOptions } from './client/data/listing.ts';
export { LogRecord } from './client/data/log-record.ts';
export type { PutOptions, RevisionOptions, Write } from './client/data/transaction.ts';
export type { HolderOptions, Lease, LeaseOptions, Leases, RenewOptions } from './client/lock/leases.ts';
export type { LockHandle } from './client/lock/lock.ts';
export type { ReleaseOptions } from './client/lock/lock-handle.ts';
export type { LockOptions } from './client/lock/locks.ts';
export { afterDoubt } from './client/request/indefinite-errors.ts';
export { KeyFileError } from './node/keys-file.ts';
export type { KvChange, LockMode, LogInfo } from './state-machine/commands.ts';
export type { KvEntry, LockIncident, LockInfo, MemberStatus, ServerStatus } from './wire/client-messages.ts';
export type { RaftNote, RaftNotes } from './wire/raft-trace.ts';

export interface ConnectOptions {
  /**
   * The servers of one cluster, each as `host:port`, or as a host alone for port 7700. An IPv6 address stands in
   * brackets: `[fd00::1]:7700`.
   *
   * If a name has several addresses, the client uses one that answers. A name that cannot be resolved is left out. The
   * client looks names up again when servers are silent. If a server of another cluster answers, the client's locks and
   * sessions in the first cluster are lost.
   */
  readonly servers: readonly string[];
  /**
   * The path of a key file of role client, observer, gateway or cluster. Give exactly one of `keyFile`, `key` and `insecure`.
   */
  readonly keyFile?: string | undefined;
  /** The text of a key file. */
  readonly key?: string | undefined;
  /** True: with a cluster's key, the client does only what an observer may do. It does not restrict a client's key. */
  readonly observer?: boolean | undefined;
  /** True: with a cluster's key, the client cannot change the cluster. It does not restrict a client's key. */
  readonly gateway?: boolean | undefined;
  /**
   * True: no encryption and no authentication. Use it to look at packets. The servers must be started insecure, too.
   */
  readonly insecure?: boolean | undefined;
  /**
   * How long a request may go unanswered, in milliseconds; 10,000 by default. It does not bound the wait for a lock,
   * nor the time that a request waits for its turn while servers answer earlier ones.
   */
  readonly timeoutMs?: number | undefined;
  /**
   * What people see as the holder of this client's locks, up to 64 characters; by default the name of the program. With
   * '' the client stays nameless.
   */
  readonly name?: string | undefined;
  /** Receives a line for each lost lock and each ended session. By default nothing is logged. */
  readonly logger?: Logger | undefined;
  /** The local address to bind, as a numeric `host:port`. By default the system chooses. */
  readonly localAddress?: string | undefined;
  /** For experiments: called for each datagram that arrives. If it returns true, the datagram is dropped. */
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

/**
 * Opens a socket and returns a client. Nothing is sent yet: the first request shows whether servers answer. The open
 * client keeps the process running until it is closed.
 *
 * @throws UsageError if an option is wrong
 * @throws KeyFileError if the key file cannot be used
 * @throws UnreachableError if no server's name can be resolved
 */
export async function connect(options: ConnectOptions): Promise<Client> {
  checkOptions(options, 'Cannot connect');
  if (!Array.isArray(options.servers)) {
    throw new UsageError('Cannot connect: servers must be a list, such as ["10.0.0.11:7700"]');
  }
  if (options.servers.length === 0) {
    throw new UsageError('Cannot connect: servers is empty; give at least one host:port');
  }
  const logger = options.logger ?? SILENT_LOGGER;
  if (typeof logger.log !== 'function') {
    throw new UsageError('Cannot connect: logger has no method log(level, message, fields)');
  }
  const tell = (problem: string): void => logger.log('warn', problem);
  const servers = await resolveServers(options.servers, tell);
  const lookUp = () => resolveServers(options.servers, () => {});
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
      name,
      ...timeout,
    });
  } catch (error) {
    await endpoint.close();
    throw error;
  }
}
