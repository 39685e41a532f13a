/** Service discovery. Each instance holds the service's lock in shared mode, with its address in an ephemeral key. */

import { UsageError } from '../../base/errors.ts';
import { type Logger, sleep } from '../../base/ports.ts';
import type { KvEntry } from '../../wire/client-messages.ts';
import { cancellableIterator } from '../data/cancellable-iterator.ts';
import { checkFunction, checkValue } from '../options/arguments.ts';
import type { LockHandle } from '../options/lock-handle.ts';
import type { LockOptions } from '../options/types.ts';
import { checkNoOptions, knownOptions } from '../options/validate-names.ts';
import type { Reader } from '../request/reader.ts';
import { RETRY_DELAY_MS, type Startup } from '../request/retry.ts';
import { fullTableWarning, isTableFull, publishLater } from './full-tables.ts';
import { lockName, parseValue, SERVICES_PREFIX } from './layout.ts';
import { checkObserveOptions, type ObserveOptions, Observer } from './observer.ts';
import { type Primitives, releaseQuietly, writeWithRetry } from './steps.ts';

/** The options of `services.register`, as for `client.lock`. The signal has no effect once the call has returned. */
export interface RegisterOptions extends Pick<LockOptions, 'ttlMs' | 'signal' | 'holder'> {
  /**
   * Called once if the cluster is unreachable at the start; by default the client logs a warning. The call waits for
   * the cluster, unless `timeoutMs` was passed to `connect`.
   */
  readonly onOutage?: ((error: Error) => void) | undefined;
}

/** A registered instance of a service. */
export interface ServiceInstance {
  /** The name of the service. */
  readonly name: string;
  /** The string that the instance registered, such as `10.0.0.11:8080`. */
  readonly address: string;
  /** Identifies the registration. It changes when the instance registers again. */
  readonly token: number;
}

/** What a watcher knows. The state is `unknown` while the watcher cannot reach the cluster. */
export type ServiceState =
  | { readonly type: 'instances'; readonly instances: readonly ServiceInstance[] }
  | { readonly type: 'unknown' };

/** An address that this client keeps registered. */
export interface Registration {
  /** False after `deregister`, on a full table, and between the loss of the lease and the next registration. */
  readonly registered: boolean;
  /** Removes the address. If no server responds, it disappears after the TTL. Never rejects. */
  deregister(): Promise<void>;
  /** Calls `deregister`, for `await using`. */
  [Symbol.asyncDispose](): Promise<void>;
}

const checkOptions = knownOptions<RegisterOptions>('{ ttlMs: 10_000 }', {
  ttlMs: 'value',
  signal: 'value',
  holder: 'value',
  onOutage: 'value',
});

const serviceLock = (name: string, action: string): string => lockName(name, action, { suffix: '.service' });

function parseInstances(entries: readonly KvEntry[]): ServiceInstance[] {
  const instances = entries.flatMap((entry) => {
    const [, name, token] = /^(.+)@(\d+)$/.exec(entry.key.slice(SERVICES_PREFIX.length)) ?? [];
    const stored = parseValue<ServiceInstance>(entry, { address: 'string' });
    return name === undefined || stored === null
      ? []
      : { name, address: stored.address, token: Number(token) };
  });
  return instances.sort((a, b) => (a.name === b.name ? a.token - b.token : a.name < b.name ? -1 : 1));
}

/** Service discovery, available as `client.services`. */
export class Services {
  readonly #client: Primitives;
  readonly #reader: Reader;
  readonly #logger: Logger;
  readonly #startup: Startup;

  constructor(client: Primitives, reader: Reader, logger: Logger, startup: Startup) {
    this.#client = client;
    this.#reader = reader;
    this.#logger = logger;
    this.#startup = startup;
  }

  /**
   * Registers an address until `deregister` or until the client closes. If the process dies, the address disappears
   * within the TTL, or twice that across a failover. After a pause or an outage, the client registers it again.
   */
  async register(name: string, address: string, options: RegisterOptions = {}): Promise<Registration> {
    const action = `Cannot register with service "${name}"`;
    const sharedLock = serviceLock(name, action);
    checkValue(address, action);
    if (address === '') throw new UsageError(`${action}: the address is empty`, 'bad-value');
    checkOptions(options, action);
    checkFunction(options.onOutage, 'onOutage', action);
    const client = this.#client;
    const { ttlMs, holder } = options;
    const unpublished = new Set<LockHandle>();
    const publish = async (signal: AbortSignal | undefined): Promise<LockHandle> => {
      const lock = await client.lock(sharedLock, { shared: true, ttlMs, holder, signal });
      const write = {
        put: `${SERVICES_PREFIX}${name}@${lock.token}`,
        value: JSON.stringify({ address }),
        bound: true,
      };
      try {
        await writeWithRetry(client, [write], { action, lock, signal }).catch((error: unknown) => {
          if (!isTableFull(error)) throw error;
          fullTableWarning(
            this.#logger,
            `service "${name}" lists this instance only when there is room`,
          )(error);
          unpublished.add(lock);
          void publishLater(client, write, lock).then(() => unpublished.delete(lock));
        });
        signal?.throwIfAborted();
        return lock;
      } catch (error) {
        await releaseQuietly(lock);
        throw error;
      }
    };
    const stop = new AbortController();
    let current = await this.#startup.run(() => publish(options.signal), options);
    const keepRegistered = async (): Promise<void> => {
      while (!current.held && !stop.signal.aborted) {
        try {
          current = await publish(stop.signal);
        } catch (error) {
          // The arguments were valid the first time, so a UsageError means that the client is closed.
          if (error instanceof UsageError || stop.signal.aborted) return;
          this.#logger.log('warn', `${action}; retrying: ${(error as Error).message}`);
          await sleep(client.clock, RETRY_DELAY_MS);
        }
      }
      if (stop.signal.aborted) return releaseQuietly(current);
      current.signal.addEventListener('abort', () => void keepRegistered());
    };
    await keepRegistered();
    const deregister = (): Promise<void> => {
      stop.abort();
      return releaseQuietly(current);
    };
    return {
      get registered() {
        return current.held && !unpublished.has(current);
      },
      deregister,
      [Symbol.asyncDispose]: deregister,
    };
  }

  /** Lists the instances of one service or of all, sorted by service and then oldest first. */
  async list(name?: string): Promise<ServiceInstance[]> {
    checkNoOptions(arguments[1], 'Cannot list the services');
    if (name !== undefined) serviceLock(name, `Cannot list service "${name}"`);
    const { entries } = await this.#client.kv.snapshot(
      name === undefined ? SERVICES_PREFIX : `${SERVICES_PREFIX}${name}@`,
    );
    return parseInstances(entries);
  }

  /** Yields all instances of a service, at first and after each change. It continues through outages. */
  watch(name: string, options: ObserveOptions = {}): AsyncGenerator<ServiceState, void, undefined> {
    return cancellableIterator(options?.signal, (signal) => this.#watch(name, options, signal));
  }

  async *#watch(
    name: string,
    options: ObserveOptions,
    signal: AbortSignal,
  ): AsyncGenerator<ServiceState, void, undefined> {
    const action = `Cannot watch service "${name}"`;
    serviceLock(name, action);
    checkObserveOptions(options, action);
    const observer = new Observer(
      this.#reader,
      this.#client.clock,
      `${SERVICES_PREFIX}${name}@`,
      options.timeoutMs,
    );
    yield* observer.states(
      (entries) => ({ type: 'instances', instances: parseInstances(entries) }) as const,
      signal,
    );
  }
}
