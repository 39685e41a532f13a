/**
 * A client wrapper that records each call in a history. It defines how library calls map to history lines.
 *
 * Invariant: one RecordedClient has one client number. After an unknown outcome, the caller must continue with
 * `renumbered()`.
 */

import type { Asked, HistoryRecorder } from '../../checker/recording.ts';
import { BrambleError } from '../../core/base/errors.ts';
import type { Client } from '../../core/client/client.ts';
import type { ReadResult } from '../../core/client/data/append-log.ts';
import type { LockHandle } from '../../core/client/lock/lock.ts';
import type { LockOptions } from '../../core/client/options/types.ts';

/** The credential for an append to a guarded log: a lock handle, or a bare fencing token that may be stale. */
type Fence =
  | { readonly lock: LockHandle }
  | { readonly token: { readonly lock: string; readonly token: number } }
  | Record<string, never>;

/** Whether an error guarantees that the operation had no effect. */
export function isDefinite(error: unknown): boolean {
  return error instanceof BrambleError && error.definite;
}

export class RecordedClient {
  readonly number: number;
  readonly #client: Client;
  readonly #recorder: HistoryRecorder;
  #serial = 0;

  constructor(client: Client, recorder: HistoryRecorder) {
    this.#client = client;
    this.#recorder = recorder;
    this.number = recorder.newClient();
  }

  /** Returns a wrapper for the same client with a new client number. */
  renumbered(): RecordedClient {
    return new RecordedClient(this.#client, this.#recorder);
  }

  /** Returns 1, 2, 3 and so on. */
  nextSerial(): number {
    return ++this.#serial;
  }

  /** Returns a string that is unique in the history, such as "7.12". */
  unique(): string {
    return `${this.number}.${this.nextSerial()}`;
  }

  /** Records a call that has no dedicated method. */
  record<T>(
    request: Omit<Asked, 'client'>,
    run: () => Promise<T>,
    result: (value: T) => unknown = () => null,
  ): Promise<T> {
    return this.#recorder.record({ client: this.number, ...request }, run, result);
  }

  lock(name: string, options: LockOptions = {}, owner = this.unique()): Promise<LockHandle> {
    return this.record(
      { op: 'acquire', key: name, arg: { shared: options.shared ?? false, owner, depth: 1 } },
      () => this.#client.lock(name, options),
      ({ token }) => ({ token }),
    );
  }

  /**
   * Runs `work`, then releases the lock. If the lock is lost in between, `heldUntilMs` supplies the time until which
   * the holder relied on it.
   */
  async hold(handle: LockHandle, heldUntilMs: () => number, work: () => Promise<void>): Promise<void> {
    const lost = (): void => this.lost(handle, heldUntilMs());
    handle.signal.addEventListener('abort', lost, { once: true });
    let isIndefinite = false;
    try {
      await work();
    } catch (error) {
      isIndefinite = !isDefinite(error);
      throw error;
    } finally {
      await (isIndefinite ? this.renumbered() : this).release(handle);
      handle.signal.removeEventListener('abort', lost);
    }
  }

  lost({ name, token }: LockHandle, heldUntilMs: number): void {
    this.#recorder.lost({ client: this.number, key: name, token, heldUntilMs });
  }

  /** Releases the lock, unless the client has lost it. */
  async release(handle: LockHandle): Promise<void> {
    if (handle.signal.aborted) return;
    await this.record({ op: 'release', key: handle.name, arg: { token: handle.token } }, () =>
      handle.release(),
    );
  }

  append(log: string, data: string, fence: Fence = {}): Promise<{ readonly offset: number }> {
    const credential = 'lock' in fence ? { lock: fence.lock.name, token: fence.lock.token } : fence.token;
    return this.record(
      { op: 'append', key: log, arg: { data, ...credential } },
      () => this.#client.append(log, data, fence),
      ({ offset }) => ({ offset }),
    );
  }

  read(log: string, range: { readonly from: number; readonly limit: number }): Promise<ReadResult> {
    return this.record(
      { op: 'read', key: log, arg: range },
      () => this.#client.read(log, range),
      ({ records }) => records.map(({ offset, text }) => ({ offset, data: text })),
    );
  }

  async get(key: string): Promise<string | null> {
    const entry = await this.record(
      { op: 'get', key, arg: null },
      () => this.#client.kv.get(key),
      (stored) => stored?.value ?? null,
    );
    return entry?.value ?? null;
  }

  put(key: string, value: string, fence: { readonly lock?: LockHandle } = {}): Promise<unknown> {
    return this.record({ op: 'put', key, arg: value }, () => this.#client.kv.put(key, value, fence));
  }

  cas(key: string, expect: string | null, value: string): Promise<unknown> {
    return this.record({ op: 'cas', key, arg: { expect, value } }, () =>
      this.#client.kv.cas(key, expect, value),
    );
  }

  delete(key: string): Promise<unknown> {
    return this.record({ op: 'delete', key, arg: null }, () => this.#client.kv.delete(key));
  }
}
