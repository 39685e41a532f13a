/**
 * The calls that the lock service coursework prescribes: init, acquire, append, release and close. They run one at a
 * time, and each returns a numeric code.
 *
 * There are two profiles. 'coursework' uses the prescribed timing: the client retransmits every 2 s, fails after five
 * unanswered attempts, and waits 1 s after an ACK. Its 2 s lease is not renewed. It has no client-side deadline, so
 * only a response with code 2 reveals that the lock is lost. 'default' is a thin layer over Client, with adaptive
 * backoff and lease renewal.
 *
 * Invariant: a call starts when the previous one has ended, so at most one request is in flight.
 */

import { utf8 } from '../base/bytes.ts';
import { toClientName } from '../base/client-name.ts';
import { CODES, type Code } from '../base/codes.ts';
import { BrambleError, LockLostError, UsageError } from '../base/errors.ts';
import { COURSEWORK_RESEND_MS, COURSEWORK_TTL_MS, FILES_LOCK, RECORD_BYTES_MAX } from '../base/limits.ts';
import { type Clock, type Entropy, type Logger, SILENT_LOGGER } from '../base/ports.ts';
import type { Operation } from '../state-machine/commands.ts';
import type { Endpoint } from '../transport/interface.ts';
import { Client } from './client.ts';
import type { LockHandle } from './lock/lock.ts';
import { COURSEWORK_BACKOFF } from './request/backoff.ts';
import { Channel } from './request/channel.ts';
import { LeaderTracker, type ServerAddresses } from './request/leader-tracker.ts';
import { failure, type RequestContext, refusal } from './request/outcome.ts';
import { type LookUp, refreshAddresses } from './request/server-names.ts';
import { NameAnnouncer } from './session/name-announcer.ts';
import { type Admission, Sessions } from './session/sessions.ts';

/** The timing of an RpcConnection; see `RpcOptions.profile`. */
export type RpcProfile = 'coursework' | 'default';

/** The host of one server, or the hosts of several. */
export type ServerHost = string | readonly string[];

/** What a connection needs from the system: a socket and the servers' addresses. */
export interface RpcTransport {
  readonly endpoint: Endpoint;
  readonly servers: readonly ServerAddresses[];
  readonly lookUp?: LookUp;
}

export interface RpcPorts {
  readonly clock: Clock;
  readonly entropy: Entropy;
  /** The name shown as the lock's holder. If it is empty or absent, the client is anonymous. */
  readonly name?: string;
  readonly logger?: Logger;
  /** Binds `sourcePort` (0: any free port) and resolves the servers' addresses. */
  open(sourcePort: number, serverPort: number, serverHost: ServerHost): Promise<RpcTransport>;
}

/** Implements the calls for one profile. A refused call throws, and `RpcCalls` converts the error to its code. */
interface Engine {
  init(): Promise<void>;
  acquire(): Promise<void>;
  append(name: string, data: Uint8Array): Promise<void>;
  release(): Promise<void>;
  close(): Promise<void>;
}

export class RpcCalls {
  readonly #ports: RpcPorts;
  readonly #profile: RpcProfile;
  #engine: Engine | null = null;
  #queue: Promise<unknown> = Promise.resolve();
  #message = '';

  constructor(ports: RpcPorts, profile: RpcProfile) {
    this.#ports = ports;
    this.#profile = profile;
  }

  /** Describes the result of the last call: "Connected!", "Disconnected!", or why the call was refused. */
  get message(): string {
    return this.#message;
  }

  init(sourcePort: number, serverPort: number, serverHost: ServerHost): Promise<Code> {
    return this.#call('Connected!', async () => {
      if (this.#engine !== null) throw new UsageError('Cannot connect: this connection is already open');
      const transport = await this.#ports.open(sourcePort, serverPort, serverHost);
      const engine =
        this.#profile === 'coursework'
          ? new CourseworkEngine(transport, this.#ports)
          : new AdaptiveEngine(transport, this.#ports);
      try {
        await engine.init();
      } catch (error) {
        await engine.close();
        throw error;
      }
      this.#engine = engine;
    });
  }

  acquire(): Promise<Code> {
    return this.#call('', () => this.#openEngine.acquire());
  }

  append(name: string, data: string | Uint8Array): Promise<Code> {
    return this.#call('', async () => {
      if (typeof data === 'string' && !data.isWellFormed()) {
        throw new UsageError(`Cannot append to "${name}": the string has a lone surrogate`, 'bad-value');
      }
      const bytes = typeof data === 'string' ? utf8(data) : data;
      if (typeof name !== 'string' || !(bytes instanceof Uint8Array)) {
        throw new UsageError(
          'Cannot append: the name must be a string, and the data a string or a Uint8Array',
        );
      }
      if (bytes.length > RECORD_BYTES_MAX) {
        const message = `Cannot append to "${name}": ${bytes.length} bytes, more than ${RECORD_BYTES_MAX}`;
        throw new UsageError(message, 'bad-size');
      }
      await this.#openEngine.append(name, bytes);
    });
  }

  release(): Promise<Code> {
    return this.#call('', () => this.#openEngine.release());
  }

  close(): Promise<Code> {
    return this.#call('Disconnected!', async () => {
      const engine = this.#openEngine;
      this.#engine = null;
      await engine.close();
    });
  }

  get #openEngine(): Engine {
    if (this.#engine === null) {
      throw new Error('Cannot call the server: this connection is not open; call RPC_init first');
    }
    return this.#engine;
  }

  /**
   * Runs a call after the earlier ones, and resolves to its code. Rejects if there is no code because the outcome is
   * unknown.
   */
  #call(message: string, run: () => Promise<void>): Promise<Code> {
    const result = this.#queue.then(async (): Promise<Code> => {
      try {
        await run();
        this.#message = message;
        return CODES.done;
      } catch (error) {
        this.#message = error instanceof Error ? error.message : String(error);
        if (error instanceof BrambleError && error.code !== null && error.definite) return error.code;
        throw error;
      }
    });
    this.#queue = result.catch(() => {});
    return result;
  }
}

/** The connection's only owner id. Acquiring the lock again while holding it is a reentrant acquire. */
const OWNER = 1;

class CourseworkEngine implements Engine {
  readonly #channel: Channel;
  readonly #sessions: Sessions;
  readonly #announcer: NameAnnouncer;
  /**
   * The token of the last grant, until it is released or a release is refused. The server decides whether it is still
   * valid, not this client.
   */
  #token: number | null = null;
  /** The reentrancy count: acquires confirmed to the caller and not yet released. */
  #depth = 0;

  constructor(
    { endpoint, servers, lookUp }: RpcTransport,
    { clock, entropy, name = '', logger = SILENT_LOGGER }: RpcPorts,
  ) {
    const tracker = new LeaderTracker(servers);
    if (lookUp !== undefined) refreshAddresses(tracker, clock, lookUp);
    this.#channel = new Channel({ endpoint, clock, entropy, tracker, logger, discoversMembers: true });
    const timeoutMs = Number.POSITIVE_INFINITY;
    this.#sessions = new Sessions(this.#channel, {
      timeoutMs,
      profile: 'coursework',
      backoff: COURSEWORK_BACKOFF,
    });
    this.#announcer = new NameAnnouncer(this.#channel, toClientName(name));
    // In another cluster the same token may belong to another client.
    this.#sessions.onSessionEnd = ({ id }) => {
      this.#announcer.onSessionEnd(id);
      this.#token = null;
    };
  }

  async init(): Promise<void> {
    await this.#sessions.open({ action: 'Cannot connect' });
    this.#channel.followMembers();
  }

  async #perform(errorContext: RequestContext, operation: Operation): Promise<number> {
    const result = await this.#sessions.perform(errorContext, operation);
    if (result.code === CODES.done) return result.value;
    throw refusal({ ...errorContext, currentToken: result.value }, result.code, result.reason);
  }

  async acquire(): Promise<void> {
    const errorContext: RequestContext = { action: `Cannot acquire lock "${FILES_LOCK}"`, lock: FILES_LOCK };
    const operation = {
      type: 'acquire',
      lock: FILES_LOCK,
      owner: OWNER,
      mode: 'exclusive',
      ttlMs: COURSEWORK_TTL_MS,
      resendMs: COURSEWORK_RESEND_MS,
      wait: true,
    } as const;
    const admission: Admission = { kind: 'ordinary', largeUnits: 0, session: null, errorContext };
    this.#sessions.admitNow(admission, ({ id }) => this.#announcer.onAcquire(id, OWNER, undefined));
    for (;;) {
      try {
        const token = await this.#perform(errorContext, operation);
        this.#depth = token === this.#token ? this.#depth + 1 : 1;
        this.#token = token;
        return;
      } catch (error) {
        const reason = error instanceof BrambleError ? error.reason : null;
        // An earlier call stopped waiting, but is still in the lock's queue on the servers. Cancel it and queue again.
        if (reason === 'already-waiting')
          await this.#sessions.perform(errorContext, { type: 'cancel', lock: FILES_LOCK, owner: OWNER });
        // This client was paused and was removed from the queue. Queue again.
        else if (reason !== 'waiter-not-heard') throw error;
      }
    }
  }

  async append(name: string, data: Uint8Array): Promise<void> {
    const fence = this.#token === null ? null : { lock: FILES_LOCK, token: this.#token };
    const errorContext: RequestContext = {
      action: `Cannot append to "${name}"`,
      log: name,
      ...(fence ?? {}),
    };
    await this.#perform(errorContext, { type: 'append', log: name, data, fence });
  }

  async release(): Promise<void> {
    const token = this.#token ?? 0;
    const errorContext: RequestContext = {
      action: `Cannot release lock "${FILES_LOCK}"`,
      lock: FILES_LOCK,
      token,
    };
    const operation = { type: 'release', lock: FILES_LOCK, owner: OWNER, token } as const;
    try {
      let depth = await this.#perform(errorContext, operation);
      this.#depth--;
      // The server also counts an acquire whose response was lost. Release that as well, or other clients would have to
      // wait for the lease to expire.
      while (this.#depth <= 0 && depth > 0) depth = await this.#perform(errorContext, operation);
      if (depth === 0) this.#token = null;
    } catch (error) {
      if (error instanceof BrambleError && error.code === CODES.notHolder) this.#token = null;
      throw error;
    }
  }

  async close(): Promise<void> {
    this.#announcer.close();
    const failed = await this.#sessions.close(Number.POSITIVE_INFINITY);
    await this.#channel.close();
    if (failed !== null) throw failure({ action: 'Cannot disconnect' }, failed, Number.POSITIVE_INFINITY);
  }
}

class AdaptiveEngine implements Engine {
  readonly #client: Client;
  #handle: LockHandle | null = null;

  constructor({ endpoint, servers, lookUp }: RpcTransport, ports: RpcPorts) {
    const { clock, entropy, name, logger = SILENT_LOGGER } = ports;
    this.#client = new Client({ endpoint, clock, entropy, name, logger, servers, lookUp });
  }

  async init(): Promise<void> {
    await this.#client.ping();
  }

  async acquire(): Promise<void> {
    if (this.#handle?.held === true) {
      await this.#handle.reenter();
      return;
    }
    this.#handle = await this.#client.lock(FILES_LOCK);
  }

  async append(name: string, data: Uint8Array): Promise<void> {
    const lock = this.#handle === null ? {} : { lock: this.#handle };
    await this.#client.append(name, data, lock);
  }

  async release(): Promise<void> {
    const handle = this.#handle;
    if (handle?.held !== true) {
      this.#handle = null;
      throw new LockLostError(`Cannot release lock "${FILES_LOCK}": this connection does not hold it`);
    }
    try {
      await handle.release();
    } finally {
      if (!handle.held) this.#handle = null;
    }
  }

  async close(): Promise<void> {
    await this.#client.close();
  }
}
