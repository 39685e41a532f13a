/** The lock that a bulk append acquires itself: for its whole input, or for each batch. */

import { LockLostError } from '../../base/errors.ts';
import type { LockHandle } from '../options/lock-handle.ts';
import type { FenceOptions } from '../options/types.ts';
import { releaseQuietly } from '../recipes/steps.ts';
import { type BulkContext, type LogEnd, readLogEnd } from './context.ts';

export class OwnLock {
  readonly #context: BulkContext;
  readonly #name: string;
  readonly #isPerBatch: boolean;
  #handle: LockHandle | null = null;
  /** Where the log ends unless another client has appended. Null for a lock per batch. */
  #end: LogEnd | null = null;
  #hasAppended = false;

  constructor(context: BulkContext, name: string, isPerBatch: boolean) {
    this.#context = context;
    this.#name = name;
    this.#isPerBatch = isPerBatch;
  }

  /** A token and not the handle, because only the servers' refusal shows that a batch was not appended under it. */
  get fence(): FenceOptions {
    return { token: { lock: this.#name, token: this.#handle?.token ?? 0 } };
  }

  /**
   * Acquires the lock if necessary. Returns true if it has found that nothing was appended since the last batch.
   * `mayHaveAppended`: an unconfirmed batch may be in the log.
   */
  async acquire(mayHaveAppended: boolean): Promise<boolean> {
    if (this.#handle !== null) return false;
    const { client, outlast, signal, action } = this.#context;
    this.#handle = await outlast(() => client.lock(this.#name, { signal }));
    if (this.#isPerBatch) return false;
    const end = await readLogEnd(this.#context);
    const isUnchanged = end.identity === this.#end?.identity && end.count === this.#end.count;
    if (!isUnchanged && (this.#hasAppended || mayHaveAppended))
      throw new LockLostError(`${action}: lock "${this.#name}" was lost, and the log has changed since`);
    this.#end = end;
    return isUnchanged;
  }

  /** Records that a batch ends at the offset `count`. */
  async appended(count: number): Promise<void> {
    this.#hasAppended = true;
    if (this.#end !== null) this.#end = { ...this.#end, count };
    if (this.#isPerBatch) await this.release();
  }

  async release(): Promise<void> {
    const handle = this.#handle;
    this.#handle = null;
    if (handle !== null) await releaseQuietly(handle);
  }
}
