/**
 * Leader election. The leader is the holder of the lock with the election's name, and publishes its value in an
 * ephemeral key. A client that takes only the lock is therefore a valid candidate.
 */

import { sleep } from '../../base/ports.ts';
import type { KvEntry } from '../../wire/client-messages.ts';
import { cancellableIterator } from '../data/cancellable-iterator.ts';
import { findLock } from '../lock/lock-list.ts';
import { checkFunction, checkValue } from '../options/arguments.ts';
import type { LockHandle } from '../options/lock-handle.ts';
import type { LockOptions } from '../options/types.ts';
import { checkNoOptions, knownOptions } from '../options/validate-names.ts';
import { isRefusal } from '../request/outcome.ts';
import type { Reader } from '../request/reader.ts';
import type { Startup } from '../request/retry.ts';
import { fullTableWarning, isTableFull, publishLater } from './full-tables.ts';
import { ELECTIONS_PREFIX, lockName, parseValue } from './layout.ts';
import { checkObserveOptions, type ObserveOptions, Observer, POLL_MS } from './observer.ts';
import { type Primitives, releaseQuietly, writeWithRetry } from './steps.ts';

/** The options of `elections.campaign`, as for `client.lock`. */
export interface CampaignOptions
  extends Pick<LockOptions, 'ttlMs' | 'waitMs' | 'try' | 'signal' | 'onQueued' | 'holder'> {
  /**
   * Called once if the cluster is unreachable at the start; by default the client logs a warning. The call waits for
   * the cluster, unless `timeoutMs` was passed to `connect`.
   */
  readonly onOutage?: ((error: Error) => void) | undefined;
}

/** The leader of an election. */
export interface Leader {
  /** The name of the election. */
  readonly name: string;
  /** The leader's value, such as its address. Null if it holds the election's lock without publishing a value. */
  readonly value: string | null;
  /** The leader's fencing token, which increases with every new leader. */
  readonly token: number;
}

/** What an observer knows. The state is `unknown` while the observer cannot reach the cluster. */
export type ElectionState =
  | { readonly type: 'leader'; readonly leader: Leader }
  | { readonly type: 'none' }
  | { readonly type: 'unknown' };

/** An election that this client has won. */
export interface Leadership {
  /** The election's lock. Pass it to writes that only the leader may make. */
  readonly lock: LockHandle;
  /** The fencing token of this leader. */
  readonly token: number;
  /** Aborted when leadership is lost; see `LockHandle.signal`. */
  readonly signal: AbortSignal;
  /** Publishes a new value without a new election. */
  proclaim(value: string): Promise<void>;
  /** Passes leadership to the next candidate. Throws as `LockHandle.release` does. */
  resign(): Promise<void>;
  /** Resigns, for `await using`. */
  [Symbol.asyncDispose](): Promise<void>;
}

const checkOptions = knownOptions<CampaignOptions>('{ ttlMs: 10_000 }', {
  ttlMs: 'value',
  waitMs: 'value',
  try: 'switch',
  signal: 'value',
  onQueued: 'value',
  onOutage: 'value',
  holder: 'value',
});

function parseLeader(entry: KvEntry): Leader | null {
  const stored = parseValue<Leader>(entry, { value: 'string', token: 'number' });
  return (
    stored && { name: entry.key.slice(ELECTIONS_PREFIX.length), value: stored.value, token: stored.token }
  );
}

/** Leader election, available as `client.elections`. */
export class Elections {
  readonly #client: Primitives;
  readonly #reader: Reader;
  readonly #startup: Startup;
  /** The last write that each leader has begun. It supersedes one that waits for room in a full table. */
  readonly #latest = new WeakMap<LockHandle, object>();

  constructor(client: Primitives, reader: Reader, startup: Startup) {
    this.#client = client;
    this.#reader = reader;
    this.#startup = startup;
  }

  /**
   * Waits in FIFO order to become the leader, and then publishes `value` to observers. Throws as `client.lock` and
   * `proclaim` do.
   */
  async campaign(name: string, value: string, options: CampaignOptions = {}): Promise<Leadership> {
    const action = `Cannot campaign in election "${name}"`;
    checkValue(value, action);
    checkOptions(options, action);
    checkFunction(options.onOutage, 'onOutage', action);
    const { ttlMs, signal, onQueued, holder } = options;
    const acquire = (waitMs: number | undefined): Promise<LockHandle> =>
      this.#client.lock(lockName(name, action), {
        ttlMs,
        waitMs,
        signal,
        onQueued,
        holder,
        try: options.try,
      });
    const lock = await (options.try ? acquire(options.waitMs) : this.#startup.run(acquire, options));
    try {
      await this.proclaim(lock, value);
      signal?.throwIfAborted();
    } catch (error) {
      await releaseQuietly(lock);
      throw error;
    }
    return {
      lock,
      token: lock.token,
      signal: lock.signal,
      proclaim: (next, surplus?: unknown) => this.#proclaim(lock, next, surplus),
      async resign(surplus?: unknown) {
        checkNoOptions(surplus, `Cannot resign from election "${name}"`);
        return lock.release();
      },
      [Symbol.asyncDispose]: () => lock[Symbol.asyncDispose](),
    };
  }

  /**
   * Publishes the value of a leader that acquired the election's lock with `client.lock`. If the table of keys or
   * values is full, it warns, and the leader has no value until there is room.
   *
   * @throws LockLostError if the lock is no longer held
   */
  proclaim(lock: LockHandle, value: string): Promise<void> {
    return this.#proclaim(lock, value, arguments[2]);
  }

  async #proclaim(lock: LockHandle, value: string, surplus: unknown): Promise<void> {
    const action = `Cannot proclaim in election "${lock.name}"`;
    checkNoOptions(surplus, action);
    checkValue(value, action);
    const json = JSON.stringify({ value, token: lock.token });
    const put = { put: ELECTIONS_PREFIX + lock.name, value: json, bound: true };
    this.#latest.set(lock, put);
    try {
      await writeWithRetry(this.#client, [put], { action, lock });
    } catch (error) {
      if (!isTableFull(error)) throw error;
      // An earlier value would mislead the observers.
      await this.#client.kv.delete(put.put, { lock }).catch((cause: unknown) => {
        if (!isRefusal(cause, 'no-such-key')) throw cause;
      });
      const consequence = `the leader of "${lock.name}" publishes its value only when there is room`;
      fullTableWarning(this.#startup.logger, consequence)(error);
      void publishLater(this.#client, put, lock, () => this.#latest.get(lock) === put);
    }
  }

  /**
   * Returns the current leader, or null if there is none. A dead leader is reported for at most its TTL, or twice that
   * across a failover.
   */
  async leader(name: string): Promise<Leader | null> {
    checkNoOptions(arguments[1], `Cannot read election "${name}"`);
    const key = ELECTIONS_PREFIX + lockName(name, `Cannot read election "${name}"`);
    for (let previous: Leader | null = null; ; await sleep(this.#client.clock, POLL_MS)) {
      const entry = await this.#client.kv.get(key);
      const leader: Leader | null = (entry && parseLeader(entry)) ?? (await this.#holder(name));
      // A new holder may be about to publish its value, so read once more.
      if (leader?.value !== null) return leader;
      if (previous !== null) return previous.token === leader.token ? leader : null;
      previous = leader;
    }
  }

  /**
   * Yields the election's current state, and then each change. It continues through outages, and may skip a leader that
   * lasts only briefly.
   */
  observe(name: string, options: ObserveOptions = {}): AsyncGenerator<ElectionState, void, undefined> {
    return cancellableIterator(options?.signal, (signal) => this.#observe(name, options, signal));
  }

  async *#observe(
    name: string,
    options: ObserveOptions,
    signal: AbortSignal,
  ): AsyncGenerator<ElectionState, void, undefined> {
    const action = `Cannot observe election "${name}"`;
    const key = ELECTIONS_PREFIX + lockName(name, action);
    checkObserveOptions(options, action);
    let previous: Leader | null = null;
    let isFirstPoll = true;
    const deriveState = async (
      entries: readonly KvEntry[],
      pollSignal: AbortSignal,
    ): Promise<ElectionState | null> => {
      const entry = entries.find((each) => each.key === key);
      const leader = (entry && parseLeader(entry)) ?? (await this.#holder(name, pollSignal));
      // A new holder may be about to publish its value, so report it at the next poll.
      const isPending = leader?.value === null && leader.token !== previous?.token;
      previous = leader;
      // The first holder that is seen may have led for a long time, so `none` would be wrong.
      const isUndecided = isPending && isFirstPoll;
      isFirstPoll = false;
      if (isUndecided) return null;
      return leader === null || isPending ? { type: 'none' } : { type: 'leader', leader };
    };
    yield* new Observer(this.#reader, this.#client.clock, key, options.timeoutMs).states(deriveState, signal);
  }

  /** Lists the leaders that have published a value, sorted by election. */
  async list(): Promise<Leader[]> {
    checkNoOptions(arguments[0], 'Cannot list the elections');
    const { entries } = await this.#client.kv.snapshot(ELECTIONS_PREFIX);
    return entries.flatMap((entry) => parseLeader(entry) ?? []);
  }

  /** The holder of the election's lock. An expired grant stays in the lock table until another client waits. */
  async #holder(name: string, signal?: AbortSignal): Promise<Leader | null> {
    const [grant] = (await findLock(this.#reader, name, signal))?.grants ?? [];
    return grant?.mode === 'exclusive' && grant.remainingMs > 0
      ? { name, value: null, token: grant.token }
      : null;
  }
}
