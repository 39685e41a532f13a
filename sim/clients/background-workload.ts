/**
 * The background workload on a shared client (shared-client.ts): following a log, watching keys, incrementing a counter
 * and querying the cluster, with cancellation at random times.
 */

import { UsageError } from '../../core/base/errors.ts';
import type { KvChange } from '../../core/state-machine/commands.ts';
import type { CallDeadlines, ConnectedClient } from '../checks/call-deadlines.ts';
import type { Recorder } from './recorder.ts';

const LOG = 'open';
const COUNTER = 'counter';
const ITERATION_MS_MAX = 1_500;

type Cancellation = 'aborted' | 'closed';

export class BackgroundWorkload {
  readonly #recorder: Recorder;
  readonly #deadlines: CallDeadlines;
  /** The records and changes that any user has observed. All users must observe the same ones. */
  readonly #records: (string | null)[] = [];
  readonly #changes = new Map<number, KvChange>();

  constructor(recorder: Recorder, deadlines: CallDeadlines) {
    this.#recorder = recorder;
    this.#deadlines = deadlines;
  }

  /** Runs one random operation. Throws on a violation. */
  async act(connected: ConnectedClient): Promise<void> {
    const { client, entropy, timeoutMs } = connected;
    const operations: readonly (readonly [string, () => Promise<unknown>, number])[] = [
      ['following a log', () => this.#tailLog(connected), ITERATION_MS_MAX],
      ['watching keys', () => this.#watch(connected), ITERATION_MS_MAX + timeoutMs],
      ['counting', () => this.#incrementCounter(connected), 2 * timeoutMs],
      ['reading', () => this.#read(connected), 2 * timeoutMs],
      ['requesting the status', () => client.status({ everyMember: entropy.chance(0.5) }), 2 * timeoutMs],
      ['listing locks', () => client.locks.list(entropy.between(0, 3)), timeoutMs],
      ['listing logs', () => client.logs.list({ stale: entropy.chance(0.5) }), timeoutMs],
    ];
    const [what, run, withinMs] = entropy.pick(operations);
    await this.#deadlines.withDeadline(connected, { what, withinMs }, run);
  }

  /** Iterates for a random time, then cancels the iterator, which must stop immediately. */
  async #iterate<T>(
    { clock, entropy }: ConnectedClient,
    begin: (signal: AbortSignal) => AsyncGenerator<T, void, undefined>,
    onItem: (item: T) => void,
  ): Promise<void> {
    const controller = new AbortController();
    const cancellation: Cancellation = entropy.pick(['aborted', 'closed']);
    const reason = new UsageError('cancelled by the reader');
    const items = begin(controller.signal);
    let endedAt = Number.POSITIVE_INFINITY;
    const timer = clock.after(entropy.fraction() * ITERATION_MS_MAX, () => {
      endedAt = clock.now();
      if (cancellation === 'aborted') controller.abort(reason);
      else void items.return();
    });
    try {
      for await (const item of items) {
        if (clock.now() > endedAt) throw new Error(`an iterator that was ${cancellation} still yields items`);
        onItem(item);
      }
      if (endedAt === Number.POSITIVE_INFINITY || cancellation === 'aborted')
        throw new Error('a tail or watch iterator ended without being cancelled');
    } catch (error) {
      if (error !== reason) throw error;
    } finally {
      timer.cancel();
    }
    if (clock.now() > endedAt)
      throw new Error(`an iterator that was ${cancellation} ends ${clock.now() - endedAt} ms later`);
  }

  #tailLog(connected: ConnectedClient): Promise<void> {
    const { client, entropy } = connected;
    let next = entropy.between(0, this.#records.length);
    return this.#iterate(
      connected,
      (signal) => client.tail(LOG, { from: next, follow: true, signal }),
      ({ offset, text }) => {
        if (offset !== next)
          throw new Error(`the reader that follows log ${LOG} receives offset ${offset} instead of ${next}`);
        this.#checkRecord(offset, text);
        next += 1;
      },
    );
  }

  #checkRecord(offset: number, text: string | null): void {
    const previous = this.#records[offset];
    if (previous !== undefined && previous !== text)
      throw new Error(`record ${offset} of log ${LOG} is ${text} for one user and ${previous} for another`);
    this.#records[offset] = text;
  }

  async #read({ client, entropy }: ConnectedClient): Promise<void> {
    const knownCount = this.#records.length;
    const from = entropy.between(0, knownCount);
    const { records, next, count } = await client.read(LOG, { from, limit: entropy.pick([0, 1, 7, 4_096]) });
    if (count < knownCount) throw new Error(`log ${LOG} had ${knownCount} records, but now has ${count}`);
    if (next !== from + records.length)
      throw new Error(
        `a read of ${records.length} records from offset ${from} returns ${next} as the next offset`,
      );
    for (const { offset, text } of records) this.#checkRecord(offset, text);
  }

  /** Each revision changes exactly one key, so a watch on all keys must report every revision. */
  async #watch(connected: ConnectedClient): Promise<void> {
    const { client, entropy } = connected;
    let last: number | null = null;
    if (entropy.chance(0.5)) last = (await client.kv.put('watched', `${entropy.fraction()}`)).revision;
    const since = last === null ? {} : { since: last };
    await this.#iterate(
      connected,
      (signal) => client.kv.watch('', { ...since, signal }),
      (change) => {
        const { key, value, revision } = change;
        if (last !== null && revision !== last + 1)
          throw new Error(`a watch on all keys reports revision ${revision} after ${last}`);
        last = revision;
        const previous = this.#changes.get(revision) ?? change;
        if (previous.key !== key || previous.value !== value)
          throw new Error(
            `revision ${revision} is ${key}=${value} for one user and ${previous.key}=${previous.value} for another`,
          );
        this.#changes.set(revision, change);
      },
    );
  }

  /** Increments a shared counter. A lost update shows up in the history. */
  async #incrementCounter({ client }: ConnectedClient): Promise<void> {
    const recorder = this.#recorder;
    const request = { client: recorder.newClient(), key: COUNTER };
    const entry = await recorder.record(
      { ...request, op: 'get', arg: null },
      () => client.kv.get(COUNTER),
      (stored) => stored?.value ?? null,
    );
    const expect = entry?.value ?? null;
    const value = `${Number(expect ?? 0) + 1}`;
    await recorder.record(
      { ...request, op: 'cas', arg: { expect, value } },
      () => client.kv.cas(COUNTER, expect, value),
      () => null,
    );
  }
}
