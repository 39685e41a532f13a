/**
 * Applies any number of puts and deletions in order, in transactions that are as large as the limits allow.
 *
 * Invariant: after a failure, the first `applied` writes have taken effect. Later ones have not, unless the failure is
 * indefinite.
 */

import { utf8Bytes } from '../../core/base/bytes.ts';
import { CODES } from '../../core/base/codes.ts';
import { RefusedError } from '../../core/base/errors.ts';
import { BATCH_WRITES_MAX, RECORD_BYTES_MAX } from '../../core/base/limits.ts';
import type { Client, WriteOptions } from '../../core/index.ts';
import type { Context } from '../../host/parsing/command.ts';
import { type FenceArguments, inheritTokens, withFence } from '../fence.ts';

export type KeyWrite =
  { readonly put: string; readonly value: string; readonly ttlMs?: number } | { readonly delete: string };

type FencedWriter = (write: (options: WriteOptions) => Promise<unknown>) => Promise<unknown>;

class KeyWriter {
  appliedCount = 0;
  /** The applied deletions whose key did not exist. */
  absentCount = 0;
  /** The protected keys that were left as they are. */
  readonly skippedKeys = new Set<string>();
  /** The protected keys that this writer has created, and so may change again. */
  readonly #createdKeys = new Set<string>();
  readonly #client: Client;
  readonly #runFenced: FencedWriter;

  constructor(client: Client, runFenced: FencedWriter) {
    this.#client = client;
    this.#runFenced = runFenced;
  }

  async write(writes: readonly KeyWrite[], onProgress: () => void): Promise<void> {
    for (const batch of batches(writes)) {
      try {
        await this.#runFenced((options) => this.#client.write(batch, options));
        this.appliedCount += batch.length;
      } catch (error) {
        if (!(error instanceof RefusedError) || error.code === CODES.notHolder) throw error;
        // A refused transaction has no effect, so retry its writes one by one. That skips the deletion of an absent
        // key, and finds the write that exceeds a limit.
        for (const write of batch) await this.#writeOne(write);
      }
      onProgress();
    }
  }

  /** Like `write`, but skips the keys that begin with `prefix` and already exist. */
  async writeProtecting(prefix: string, writes: readonly KeyWrite[], onProgress: () => void): Promise<void> {
    const pending: KeyWrite[] = [];
    for (const write of writes) {
      const key = 'put' in write ? write.put : write.delete;
      if (!key.startsWith(prefix) || this.#createdKeys.has(key)) {
        pending.push(write);
        continue;
      }
      await this.write(pending.splice(0), onProgress);
      if (await this.#writeIfAbsent(write)) this.appliedCount += 1;
      else this.skippedKeys.add(key);
    }
    await this.write(pending, onProgress);
  }

  async #writeIfAbsent(write: KeyWrite): Promise<boolean> {
    const { kv } = this.#client;
    if ('delete' in write) return (await kv.get(write.delete)) === null;
    const { put, value, ...ttl } = write;
    try {
      await this.#runFenced((options) => kv.cas(put, null, value, { ...options, ...ttl }));
    } catch (error) {
      if (error instanceof RefusedError && error.code === CODES.comparisonFailed) return false;
      throw error;
    }
    this.#createdKeys.add(put);
    return true;
  }

  async #writeOne(write: KeyWrite): Promise<void> {
    const { kv } = this.#client;
    try {
      await this.#runFenced((options) => {
        if ('delete' in write) return kv.delete(write.delete, options);
        const { put, value, ...ttl } = write;
        return kv.put(put, value, { ...options, ...ttl });
      });
    } catch (error) {
      if (!(error instanceof RefusedError) || error.reason !== 'no-such-key') throw error;
      this.absentCount += 1;
    }
    this.appliedCount += 1;
  }
}

/** Calls `use` with a writer. A lock that the command has to acquire is held for all writes. */
export async function withKeyWriter<T>(
  context: Context,
  client: Client,
  fence: FenceArguments | null,
  use: (writer: KeyWriter) => Promise<T>,
): Promise<T> {
  if ((await inheritTokens(context, client, fence))?.token === null)
    return withFence(context, client, fence, (options) =>
      use(new KeyWriter(client, (write) => write(options))),
    );
  return use(new KeyWriter(client, (write) => withFence(context, client, fence, write)));
}

function* batches(writes: readonly KeyWrite[]): Generator<KeyWrite[], void, undefined> {
  let batch: KeyWrite[] = [];
  let [steps, sizeBytes] = [0, 0];
  for (const write of writes) {
    const writeSteps = 'ttlMs' in write ? 2 : 1;
    // A TTL is a second step in the transaction, which repeats the key.
    const writeBytes =
      'put' in write ? writeSteps * utf8Bytes(write.put) + utf8Bytes(write.value) : utf8Bytes(write.delete);
    if (steps + writeSteps > BATCH_WRITES_MAX || sizeBytes + writeBytes > RECORD_BYTES_MAX) {
      yield batch;
      [batch, steps, sizeBytes] = [[], 0, 0];
    }
    batch.push(write);
    steps += writeSteps;
    sizeBytes += writeBytes;
  }
  if (batch.length > 0) yield batch;
}
