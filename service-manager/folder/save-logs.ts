/**
 * A holder's access to the two logs and the head of its folder. One log has the current chain. A new chain is written
 * to the other, so that saves continue meanwhile. Earlier chains stay where they are, as the folder's history.
 *
 * Invariant: every append, trim and change of the head is fenced, so a former holder changes no save.
 */

import { RefusedError } from '../../core/base/errors.ts';
import { outlastOutage } from '../../core/client/request/retry.ts';
import type { Client, LockHandle } from '../../core/index.ts';
import { type Head, headKey } from '../records/folders.ts';
import { decodeHeader, logName } from './format.ts';
import { readFreeBytes } from './history-budget.ts';
import { type EarlierChain, type HistoryIndex, indexKey, readIndex } from './history-index.ts';
import { type Chain, readHead, readRecord } from './replay.ts';
import { Totals } from './walk.ts';

export function headOf(
  { side, from, digest, entries }: Omit<Chain, 'end'>,
  id: Pick<Head, 'token' | 'number' | 'firstToken' | 'savedAt'>,
): Head {
  return {
    format: 1,
    ...id,
    side,
    from,
    digest,
    blocks: new Totals(entries.values()).blocks,
  };
}

/** What the cluster had while this holder had the lock. The holder updates it as it trims. */
export interface Inspection extends HistoryIndex {
  chains: readonly EarlierChain[];
  readonly head: Head | null;
  /** The offsets of each log's records. The range is empty if the log is missing, or a user's. */
  readonly ranges: readonly { start: number; readonly end: number }[];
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

  readFreeBytes(): Promise<number> {
    return readFreeBytes(this.#client);
  }

  async inspect(): Promise<Inspection> {
    const client = this.#client;
    const { name, token } = this.#lock;
    const [{ head }, index, ...oldest] = await Promise.all([
      this.readHead(),
      this.#persist(() => readIndex(client, name)),
      this.#recordAt(0, undefined),
      this.#recordAt(1, undefined),
    ]);
    // Otherwise the ranges might include a chain that the next holder has begun.
    const lock = await this.#persist(() => client.locks.find(name));
    if (!lock?.grants.some((grant) => grant.token === token)) throw new Error('this node has lost the lock');
    const ranges = oldest.map((record) =>
      record && decodeHeader(record.data)
        ? { start: record.offset, end: record.logEnd }
        : { start: 0, end: 0 },
    );
    return { ...index, head, ranges };
  }

  /** Whether the log still has the beginning of this chain. */
  async has({ side, from, start }: Chain): Promise<boolean> {
    return (await this.#recordAt(side, from))?.data.equals(start) === true;
  }

  /** Whether one server has this head and the beginning of this chain. Its stale reads let the cluster stay idle. */
  async seemsToHave(revision: number, { side, from, start }: Chain): Promise<boolean> {
    const reads = Promise.all([
      this.#client.kv.get(headKey(this.#lock.name), { stale: true }),
      this.#client.read(this.#log(side), { from, limit: 1, stale: true }),
    ]);
    return reads.then(
      ([
        head,
        {
          records: [first],
        },
      ]) => head?.revision === revision && first !== undefined && Buffer.compare(first.data, start) === 0,
      () => false,
    );
  }

  /** Creates the log for a new chain. Refuses a log of that name that has a user's records. */
  async prepare(side: number): Promise<void> {
    const log = this.#log(side);
    const oldest = await this.#recordAt(side, undefined);
    if (oldest !== null && decodeHeader(oldest.data) === null)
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
   * Appends a save's last record and replaces the head and any index, atomically. Resolves to the head's revision, and
   * to the offset after the record. That is null if only a retry has found that the save had committed.
   */
  async commit(
    record: Buffer,
    head: Head,
    ifRevision: number,
    index: HistoryIndex | null = null,
  ): Promise<{ revision: number; end: number | null }> {
    const key = headKey(this.#lock.name);
    const value = JSON.stringify(head);
    const writes = [
      { put: key, value, ifRevision },
      { append: this.#log(head.side), data: record },
      ...(index === null ? [] : [{ put: indexKey(this.#lock.name), value: JSON.stringify(index) }]),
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

  /** Resolves to false after a failure, which only leaves records behind. */
  async trim(side: number, before: number): Promise<boolean> {
    return (
      this.#lock.held &&
      this.#client.logs.trim(this.#log(side), before, { lock: this.#lock }).then(
        () => true,
        () => false,
      )
    );
  }

  #recordAt(side: number, from: number | undefined): ReturnType<typeof readRecord> {
    return this.#persist(() => readRecord(this.#client, this.#log(side), from));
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
