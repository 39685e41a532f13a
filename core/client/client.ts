/**
 * The client of the service: the calls that users of this library make. It receives its socket, clock and randomness as
 * arguments: from core/index.ts on Node, or from tests and the simulator.
 *
 * The way of `client.lock()` down to the datagram:
 *
 * - locks.ts checks the arguments, waits for the grant and returns a handle (lock.ts), which renews the lease.
 * - sessions.ts finds a session with room for the request, and opens one if there is none.
 * - session.ts numbers the request, so that the servers execute it once, however often it is sent.
 * - channel.ts starts an exchange, and later leads each response to the exchange that it answers.
 * - exchange.ts sends the request, again and to other servers if need be, until the outcome is known.
 * - transport/endpoint.ts seals the message and sends it in datagrams.
 *
 * The answer comes back the same way. Reads, ping and status need no session, so they write nothing on the servers.
 */

import { clientNameOf } from '../base/client-name.ts';
import { UsageError } from '../base/errors.ts';
import { ANSWER_TIMEOUT_MS, SERVERS_MAX } from '../base/limits.ts';
import { type Clock, type Entropy, type Logger, SILENT_LOGGER } from '../base/ports.ts';
import type { Endpoint } from '../transport/interface.ts';
import type { LockIncident, LockInfo } from '../wire/client-messages.ts';
import type { RaftNotes } from '../wire/raft-trace.ts';
import { readRecords, readState } from './admin/backups.ts';
import { ServerFaults } from './admin/faults.ts';
import { Members } from './admin/members.ts';
import { fetchRaftNotes } from './admin/raft-trace.ts';
import { type ClusterStatus, type Pinged, pingAll, type StatusOptions, statusOfAll } from './admin/status.ts';
import { shown } from './arguments.ts';
import {
  AppendLogs,
  type CreateLogOptions,
  type KeepOptions,
  type ListedLog,
  type ListOptions,
  type ReadOptions,
  type ReadResult,
  type TailOptions,
} from './data/append-log.ts';
import type { WriteOptions } from './data/fence.ts';
import { newClientId, type OnceOptions, type SenderOptions } from './data/idempotent-writes.ts';
import { KeyValues } from './data/kv.ts';
import type { LogRecord } from './data/log-record.ts';
import { type Write, writeAll } from './data/transaction.ts';
import { Leases } from './lock/leases.ts';
import type { LockHandle } from './lock/lock.ts';
import { listIncidents, listLocks } from './lock/lock-list.ts';
import { type LockOptions, Locks } from './lock/locks.ts';
import { Channel } from './request/channel.ts';
import { LeaderTracker, type ServerAddresses } from './request/leader-tracker.ts';
import { Reader } from './request/reader.ts';
import { followNames, type LookUp } from './request/server-names.ts';
import { checkClientName, Introductions } from './session/name-announcer.ts';
import { Sessions } from './session/sessions.ts';

export interface ClientOptions {
  readonly endpoint: Endpoint;
  readonly clock: Clock;
  readonly entropy: Entropy;
  readonly logger?: Logger | undefined;
  /** The servers' numeric addresses; at least one server. */
  readonly servers: readonly ServerAddresses[];
  /** Looks up the servers' addresses again. Given if the servers are known by name. */
  readonly lookUp?: LookUp | undefined;
  /**
   * How long a request may go unanswered, in milliseconds; 10,000 by default. It does not bound the wait for a lock,
   * nor the time that a request waits for its turn while servers answer earlier ones.
   */
  readonly timeoutMs?: number | undefined;
  /** What this client calls itself when it asks for a lock; '' or absent: nothing. */
  readonly name?: string | undefined;
}

export class Client {
  /** Reads, writes and watches keys and their values. */
  readonly kv: KeyValues;
  /** Lists, creates, deletes and trims logs. */
  readonly logs: {
    /** All logs, in the order of their names. */
    list(options?: ListOptions): Promise<ListedLog[]>;
    /**
     * Creates a log. With a `guard`, which is the name of a lock, the log takes appends only with the token of that
     * lock's current exclusive holder.
     *
     * @throws RefusedError code 6 if a log of this name exists
     */
    create(log: string, options?: CreateLogOptions): Promise<{ readonly id: number }>;
    /**
     * Sets a log's retention by size and by age; with {} it keeps everything. Records keep their ages if the log had an
     * age limit before. Otherwise, and below cluster version 5, they count as new.
     *
     * @throws RefusedError code 1 if there is no such log
     */
    keep(log: string, keep: KeepOptions, options?: OnceOptions): Promise<void>;
    /** @throws RefusedError code 1 if there is no such log */
    delete(log: string, options?: OnceOptions): Promise<void>;
    /**
     * Deletes the records whose offsets are below `before`. The other records keep their offsets.
     *
     * @throws RefusedError code 1 (no such log) or 4 (`before` is beyond the end of the log)
     */
    trim(log: string, before: number, options?: OnceOptions): Promise<void>;
  };
  readonly locks: {
    /** The locks that clients hold or wait for, in the order of their names; at most `limit` of them. */
    list(limit?: number): Promise<LockInfo[]>;
    /**
     * Which clients were late, as the first of the given servers has seen it while it led, after its incident `since`.
     * The server keeps the newest hundred.
     *
     * @throws RefusedError with reason malformed if the server is of an earlier release
     */
    incidents(since?: number): Promise<readonly LockIncident[]>;
    /**
     * Takes a lock away from its holders and passes it to the next client at once. A holder learns of its loss from its
     * next renewal, or from a write under the lock that is refused. Until then only the fencing token protects the
     * data.
     *
     * @throws RefusedError code 1 if no client holds the lock or waits for it
     */
    forceRelease(name: string): Promise<void>;
  };
  /** Locks for programs that keep no connection: any client can renew and release them by name. */
  readonly leases: Leases;
  /** The clock of all deadlines: milliseconds, monotonic. */
  readonly clock: Clock;
  /** Adds and removes servers, and hands the leadership over. */
  readonly members: Members;
  /** Injects faults, for experiments, into the first of the given servers. */
  readonly faults: ServerFaults;
  readonly #channel: Channel;
  readonly #sessions: Sessions;
  readonly #reader: Reader;
  readonly #appendLogs: AppendLogs;
  readonly #locks: Locks;
  readonly #introductions: Introductions;
  readonly #timeoutMs: number;
  #closing: Promise<void> | null = null;

  constructor(options: ClientOptions) {
    const { endpoint, clock, entropy, servers, timeoutMs = ANSWER_TIMEOUT_MS } = options;
    if (servers.length === 0 || servers.length > SERVERS_MAX) {
      throw new UsageError(`Cannot connect: ${servers.length} servers, not 1 to ${SERVERS_MAX}`);
    }
    if (!(timeoutMs > 0) || !Number.isFinite(timeoutMs)) {
      throw new UsageError(
        `Cannot connect: timeoutMs is ${shown(timeoutMs)}, not a number of milliseconds above 0`,
      );
    }
    checkClientName(options.name, 'name', 'Cannot connect');
    const tracker = new LeaderTracker(servers);
    if (options.lookUp !== undefined) followNames(tracker, clock, options.lookUp);
    const logger = options.logger ?? SILENT_LOGGER;
    this.clock = clock;
    this.#timeoutMs = timeoutMs;
    this.#channel = new Channel({ endpoint, clock, entropy, tracker, logger, learnsMembers: true });
    this.#sessions = new Sessions(this.#channel, { timeoutMs, profile: 'default' });
    this.#reader = new Reader(this.#channel, timeoutMs);
    const logs = new AppendLogs(this.#sessions, this.#reader);
    this.#introductions = new Introductions(this.#channel, clientNameOf(options.name ?? ''));
    const locks = new Locks(this.#channel, this.#sessions, this.#introductions, timeoutMs);
    this.#appendLogs = logs;
    this.#locks = locks;
    this.members = new Members(this.#channel, this.#sessions, this.#timeoutMs);
    this.faults = new ServerFaults(this.#channel, this.#timeoutMs);
    this.leases = new Leases(this.#channel, this.#introductions, timeoutMs);
    this.kv = new KeyValues(this.#sessions, this.#reader);
    this.logs = logs;
    this.locks = {
      list: (limit) => listLocks(this.#reader, limit),
      incidents: (since) => listIncidents(this.#channel, timeoutMs, since),
      forceRelease: (name) => locks.forceRelease(name),
    };
  }

  /**
   * Measures the round trip to each given server. The results are in the order in which the servers were given.
   *
   * @throws UnreachableError if no server answers
   */
  ping(): Promise<Pinged[]> {
    return pingAll(this.#channel, this.#timeoutMs);
  }

  /**
   * The state of the cluster, as its servers see it.
   *
   * @throws UnreachableError if none of the given servers answers
   */
  status(options: StatusOptions = {}): Promise<ClusterStatus> {
    return statusOfAll(this.#channel, this.#timeoutMs, options);
  }

  /**
   * What the first of the given servers has noted of its part in Raft in the last seconds, from its note `since` on:
   * changes of role and term, votes, and samples of heartbeats and entries. The console replays elections from these.
   *
   * @throws RefusedError with reason malformed if the server is of an earlier release
   */
  raftNotes(since = 0): Promise<RaftNotes> {
    return fetchRaftNotes(this.#channel, this.#timeoutMs, since);
  }

  /**
   * Waits for a lock and resolves to a handle that holds it until the caller releases it or the lock is lost. Clients
   * get the lock in the order in which their requests came.
   *
   * One client can hold and wait for 10,000 locks at a time, or for about 1,900 below cluster version 3. For more, open
   * another client.
   *
   * @throws RefusedError code 2 with reason lock-is-held (with `try`) or wait-cancelled (`waitMs` is over)
   * @throws UnreachableError if the client could reach no server
   * @throws UnknownOutcomeError if a server may have the request, but no answer came. The client takes the request back
   *   as soon as it reaches a server
   */
  lock(name: string, options: LockOptions = {}): Promise<LockHandle> {
    return this.#locks.acquire(name, options);
  }

  /**
   * Appends one record of 1 byte to 1 MiB. A string is stored as UTF-8. Resolves when a majority of the servers has the
   * record on disk.
   *
   * @throws LockLostError if the given lock is no longer held: nothing was sent, or the servers refused the record
   * @throws RefusedError code 1 (no such log) or 2 (the log is guarded, and the token is not that of the current
   *   exclusive holder)
   * @throws UnknownOutcomeError if no answer came: the record may have been appended
   */
  append(
    log: string,
    data: string | Uint8Array,
    options: WriteOptions = {},
  ): Promise<{ readonly offset: number }> {
    return this.#appendLogs.append(log, data, options);
  }

  /**
   * Carries out several writes at once, in their order, or none of them. `results` has one number for each: the offset
   * of an `append`, the sum of an `add`, the revision of any other.
   *
   * There may be 128 writes, of 1 MiB together.
   *
   * @throws LockLostError as `append`
   * @throws RefusedError with the code and reason of the first write that fails; then nothing was written
   * @throws UnknownOutcomeError if no answer came: all may have been written, or nothing
   */
  async write(
    writes: readonly Write[],
    options: WriteOptions = {},
  ): Promise<{ readonly results: readonly number[] }> {
    return { results: await writeAll(this.#sessions, writes, options) };
  }

  /**
   * Gets a client id, under which a program numbers its writes (`clientId` and `sequence`) to retry them safely through
   * any connection. The id expires after ten minutes without a write. Needs cluster version 5.
   *
   * @throws RefusedError with reason version-too-low or too-many-client-ids
   */
  newClientId(options: SenderOptions = {}): Promise<string> {
    return newClientId(this.#sessions, this.#channel.entropy, options);
  }

  /**
   * Reads records in the order of their offsets.
   *
   * @throws RefusedError code 1 (no such log) or 8 (the records were trimmed away)
   */
  read(log: string, options: ReadOptions = {}): Promise<ReadResult> {
    return this.#appendLogs.read(log, options);
  }

  /**
   * Iterates over the records of a log. With `follow` the iteration then waits for new records, until the caller stops
   * it. Throws the same errors as `read`.
   */
  tail(log: string, options: TailOptions = {}): AsyncGenerator<LogRecord, void, undefined> {
    return this.#appendLogs.tail(log, options);
  }

  /**
   * The cluster's state at one moment, for a backup. It does not contain the records: `recordsOf` and `read` give
   * those.
   *
   * @returns the payload of a snapshot (wire/peer-codec.ts)
   */
  state(): Promise<Uint8Array> {
    return readState(this.#reader);
  }

  /**
   * The next records of a log, as the state at `index` has them, even if they were trimmed or deleted since.
   *
   * @throws RefusedError with reason history-trimmed if the leader no longer keeps them: another server leads by now,
   *   the disk is full, or no client has asked for half a minute
   */
  recordsOf(
    index: number,
    log: { readonly id: number; readonly from: number },
  ): Promise<readonly Uint8Array[]> {
    return readRecords(this.#reader, index, log);
  }

  /**
   * Waits for the requests that are under way, releases every lock, and closes the sessions and the socket. Never
   * rejects.
   *
   * If servers are silent, the client waits only a few seconds. The requests under way then fail, with an
   * UnknownOutcomeError if they were sent. Iterations of `tail` and `watch` reject with a UsageError.
   */
  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    this.#locks.close();
    this.#introductions.close();
    await this.#sessions.close();
    await this.#channel.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }
}
