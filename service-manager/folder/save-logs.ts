/**
 * A holder's access to the two logs and the head of its folder. One log has the current chain. A new chain is written
 * to the other, so that saves continue meanwhile, and so that either can be freed as a whole.
 *
 * Invariants:
 * - Every append and every change of the head is fenced, so a former holder changes no save.
 * - A trim cannot be fenced. It therefore only names an offset that this holder has seen while it had the lock, below
 *   which no later head can begin.
 */

import { RefusedError } from '../../core/base/errors.ts';
import { outlastOutage } from '../../core/client/request/retry.ts';
import type { Client, LockHandle } from '../../core/index.ts';
import { type Head, headKey } from '../status/folders.ts';
import { decodeHeader, logName } from './format.ts';
import { type Chain, isLogGone, readHead } from './replay.ts';
import { Totals } from './walk.ts';

export function headOf(
  { side, from, digest, entries }: Omit<Chain, 'end'>,
  id: Pick<Head, 'token' | 'number' | 'firstToken'>,
): Head {
  return {
    format: 1,
    ...id,
    side,
    from,
    digest,
    savedAt: Date.now(),
    blocks: new Totals(entries.values()).blocks,
  };
}

export class SaveLogs {
  readonly #client: Client;
  readonly #lock: LockHandle;
  readonly #onOutage: (error: Error) => void;

  constructor(client: Client, lock: LockHandle, onOutage: (error: Error) => void) {
    this.#client = client;
    this.#lock = lock;
    this.#onOutage = onOutage;
  }

  readHead(): ReturnType<typeof readHead> {
    return this.#persist(() => readHead(this.#client, this.#lock.name));
  }

  /** Whether the log still has the beginning of this chain. */
  async has({ side, from, start }: Chain): Promise<boolean> {
    return (await this.#recordAt(side, from))?.equals(start) === true;
  }

  /** Creates the log for a new chain. Refuses a log of that name that has a user's records. */
  async prepare(side: number): Promise<void> {
    const log = this.#log(side);
    const oldest = await this.#recordAt(side, undefined);
    if (oldest !== null && decodeHeader(oldest) === null)
      throw new Error(`the log ${log} has other records; delete it, or use another name`);
    if (oldest !== null) return;
    await this.#persist(() => this.#client.logs.create(log, { guard: this.#lock.name })).catch(
      (error: unknown) => {
        if (!(error instanceof RefusedError) || error.reason !== 'log-exists') throw error;
      },
    );
  }

  async append(side: number, record: Buffer): Promise<number> {
    const append = () => this.#client.append(this.#log(side), record, { lock: this.#lock });
    return (await this.#persist(append)).offset;
  }

  /**
   * Appends a save's last record and replaces the head, atomically. Resolves to the head's revision, and to the offset
   * after the record. That is null if only a retry has found that the save had committed.
   */
  async commit(
    record: Buffer,
    head: Head,
    ifRevision: number,
  ): Promise<{ revision: number; end: number | null }> {
    const key = headKey(this.#lock.name);
    const value = JSON.stringify(head);
    const writes = [
      { put: key, value, ifRevision },
      { append: this.#log(head.side), data: record },
    ];
    try {
      const { results } = await this.#persist(() => this.#client.write(writes, { lock: this.#lock }));
      return { revision: results[0] as number, end: (results[1] as number) + 1 };
    } catch (error) {
      const entry =
        error instanceof RefusedError ? await this.#persist(() => this.#client.kv.get(key)) : null;
      if (entry?.value !== value) throw error;
      return { revision: entry.revision, end: null };
    }
  }

  /** A failure only leaves records behind, which the next chain in this log trims. */
  async trim(side: number, before: number): Promise<void> {
    if (before > 0 && this.#lock.held) await this.#client.logs.trim(this.#log(side), before).catch(() => {});
  }

  async #recordAt(side: number, from: number | undefined): Promise<Buffer | null> {
    try {
      const { records } = await this.#persist(() => this.#client.read(this.#log(side), { from, limit: 1 }));
      return records[0] === undefined ? null : Buffer.from(records[0].data);
    } catch (error) {
      if (isLogGone(error)) return null;
      throw error;
    }
  }

  #log(side: number): string {
    return logName(this.#lock.name, side);
  }

  /** Repeats a request through an outage, for as long as the lock is held. */
  #persist<T>(request: () => Promise<T>): Promise<T> {
    return outlastOutage(this.#client.clock, request, {
      signal: this.#lock.signal,
      onOutage: this.#onOutage,
    });
  }
}
