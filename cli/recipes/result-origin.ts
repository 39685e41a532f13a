/**
 * Tells the tagged results of a log's jobs from those of an earlier log of that name, whose tags are the same. A key
 * records the offset at which the current ones begin. It outlives the queue, as the results do.
 *
 * Invariant: a worker appends a tagged result only in a transaction that finds the id of its job's log in that key, so
 * a job that outlasts its log cannot add a result after that offset.
 */

import { KEY_CHARACTERS_MAX } from '../../core/base/limits.ts';
import { parseCursor } from '../../core/client/recipes/consumer-position.ts';
import { isTableFull } from '../../core/client/recipes/full-tables.ts';
import { INTERNAL_PREFIX, parseValue } from '../../core/client/recipes/layout.ts';
import { isRetryable } from '../../core/client/recipes/steps.ts';
import { isRefusal } from '../../core/client/request/outcome.ts';
import { outlastOutage } from '../../core/client/request/retry.ts';
import type { Client, KvEntry, LogRecord, WorkContext, Write } from '../../core/index.ts';
import { tagResult } from './result-tag.ts';

const PREFIX = `${INTERNAL_PREFIX}results/`;

export interface ResultsOf {
  readonly log: string;
  /** The name of the queue. */
  readonly name: string;
  /** The log of results. */
  readonly results: string;
}

/** The stored value: the results of the log `logId` begin at the offset `from` of the log `resultsId`. */
interface Origin {
  readonly logId: number;
  readonly results: string;
  readonly resultsId: number;
  readonly from: number;
}

const keyOf = ({ log, name, results }: ResultsOf): string =>
  `${PREFIX}${log}@${name}@${results}`.slice(0, KEY_CHARACTERS_MAX);

const parseOrigin = (entry: KvEntry | null): Origin | null =>
  entry && parseValue(entry, { logId: 'number', results: 'string', resultsId: 'number', from: 'number' });

async function endOf(client: Client, log: string): Promise<{ id: number; count: number }> {
  const { cursor, count } = await client.read(log, { last: 0 });
  return { id: parseCursor(cursor).id, count };
}

/** The offset in the log of results below which all results belong to earlier logs. */
export async function firstCurrentResult(client: Client, queue: ResultsOf): Promise<number> {
  const results = await endOf(client, queue.results);
  const origin = parseOrigin(await client.kv.get(keyOf(queue)));
  if (origin?.resultsId !== results.id) return 0;
  return origin.logId === (await endOf(client, queue.log)).id ? origin.from : results.count;
}

/** Commits the jobs of one worker with their tagged results. */
export class TaggedCommits {
  readonly #client: Client;
  readonly #queue: ResultsOf;
  /** By the id of a job's log, the condition under which its result is current. */
  readonly #conditions = new Map<number, readonly Write[]>();

  constructor(client: Client, queue: ResultsOf) {
    this.#client = client;
    this.#queue = queue;
  }

  /** If the job's log is gone, the output is stored without a tag, because its offset may now be another job's. */
  async commit(record: LogRecord, output: Uint8Array, { commit, signal }: WorkContext): Promise<void> {
    const append = this.#queue.results;
    const { id } = parseCursor(record.cursor);
    for (;;) {
      const condition =
        this.#conditions.get(id) ??
        (await outlastOutage(this.#client.clock, () => this.#register(id), { signal }));
      if (condition === null) return commit(output.length === 0 ? [] : [{ append, data: output }]);
      this.#conditions.set(id, condition);
      try {
        return await commit([...condition, { append, data: tagResult(this.#queue, record.offset, output) }]);
      } catch (error) {
        if (!isRefusal(error, 'value-differs')) throw error;
        this.#conditions.delete(id);
      }
    }
  }

  /** Null if the log is gone. With a full table there is no condition, because the jobs matter more. */
  async #register(logId: number): Promise<readonly Write[] | null> {
    const [client, key] = [this.#client, keyOf(this.#queue)];
    const { log, results } = this.#queue;
    const hasValue = (value: string): Write[] => [{ cas: key, expect: value, value }];
    for (;;) {
      const entry = await client.kv.get(key);
      const stored = parseOrigin(entry);
      if ((await client.logs.list()).find(({ name }) => name === log)?.id !== logId) return null;
      const { id: resultsId, count } = await endOf(client, results);
      if (entry !== null && stored?.logId === logId && stored.resultsId === resultsId)
        return hasValue(entry.value);
      if (entry === null) await this.#deleteUnused();
      const from = stored === null || stored.logId === logId ? 0 : count;
      const value = JSON.stringify({ logId, results, resultsId, from } satisfies Origin);
      try {
        // Each result changes the revision, so none of the earlier log was appended after `count` was read.
        await client.kv.put(key, value, { ifRevision: entry?.revision ?? 0 });
        return hasValue(value);
      } catch (error) {
        if (isTableFull(error)) return [];
        if (!isRetryable(error) && !isRefusal(error, 'revision-differs', 'key-exists')) throw error;
      }
    }
  }

  /** Deletes the keys whose logs of results are gone. */
  async #deleteUnused(): Promise<void> {
    const { kv, logs } = this.#client;
    const { entries } = await kv.snapshot(PREFIX);
    const names = new Set((await logs.list()).map(({ name }) => name));
    for (const entry of entries) {
      const origin = parseOrigin(entry);
      // Another worker may delete the key first, and otherwise the next one will.
      if (origin !== null && !names.has(origin.results))
        await kv.delete(entry.key, { ifRevision: entry.revision }).catch(() => {});
    }
  }
}
