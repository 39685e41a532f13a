/**
 * The background workload on a shared client (shared-client.ts): following a log, watching keys, incrementing a counter
 * and querying the cluster, with cancellation at random times.
 */

import { UsageError } from '../../core/base/errors.ts';
import type { KvChange } from '../../core/state-machine/commands.ts';
import type { Connected, Punctuality } from '../checks/call-deadlines.ts';
import type { Recorder } from './recorder.ts';

const LOG = 'open';
const COUNTER = 'counter';
const STAY_MS_MAX = 1_500;

type Leaving = 'aborted' | 'left';

export class Bystanders {
  readonly #recorder: Recorder;
  readonly #punctuality: Punctuality;
  /** The records and changes that any user has observed. All users must observe the same ones. */
  readonly #texts: (string | null)[] = [];
  readonly #changes = new Map<number, KvChange>();

  constructor(recorder: Recorder, punctuality: Punctuality) {
    this.#recorder = recorder;
    this.#punctuality = punctuality;
  }

  /** Runs one random operation. Throws on a violation. */
  async act(connected: Connected): Promise<void> {
    const { client, entropy, timeoutMs } = connected;
    const things: readonly (readonly [string, () => Promise<unknown>, number])[] = [
      ['following a log', () => this.#follow(connected), STAY_MS_MAX],
      ['watching keys', () => this.#watch(connected), STAY_MS_MAX + timeoutMs],
      ['counting', () => this.#count(connected), 2 * timeoutMs],
      ['reading', () => this.#read(connected), 2 * timeoutMs],
      ['requesting the status', () => client.status({ everyMember: entropy.chance(0.5) }), 2 * timeoutMs],
      ['listing locks', () => client.locks.list(entropy.between(0, 3)), timeoutMs],
      ['listing logs', () => client.logs.list({ stale: entropy.chance(0.5) }), timeoutMs],
    ];
    const [what, run, withinMs] = entropy.pick(things);
    await this.#punctuality.inTime(connected, { what, withinMs }, run);
  }

  /** Iterates for a random time, then cancels the iterator, which must stop immediately. */
  async #iterate<T>(
    { clock, entropy }: Connected,
    begin: (signal: AbortSignal) => AsyncGenerator<T, void, undefined>,
    take: (item: T) => void,
  ): Promise<void> {
    const controller = new AbortController();
    const how: Leaving = entropy.pick(['aborted', 'left']);
    const reason = new UsageError('cancelled by the reader');
    const items = begin(controller.signal);
    let endedAt = Number.POSITIVE_INFINITY;
    const timer = clock.after(entropy.fraction() * STAY_MS_MAX, () => {
      endedAt = clock.now();
      if (how === 'aborted') controller.abort(reason);
      else void items.return();
    });
    try {
      for await (const item of items) {
        if (clock.now() > endedAt) throw new Error(`an iterator that was ${how} still yields items`);
        take(item);
      }
      if (endedAt === Number.POSITIVE_INFINITY || how === 'aborted')
        throw new Error('a following iterator ended without being cancelled');
    } catch (error) {
      if (error !== reason) throw error;
    } finally {
      timer.cancel();
    }
    if (clock.now() > endedAt)
      throw new Error(`an iterator that was ${how} ends ${clock.now() - endedAt} ms later`);
  }

  #follow(connected: Connected): Promise<void> {
    const { client, entropy } = connected;
    let next = entropy.between(0, this.#texts.length);
    return this.#iterate(
      connected,
      (signal) => client.tail(LOG, { from: next, follow: true, signal }),
      ({ offset, text }) => {
        if (offset !== next)
          throw new Error(`the reader that follows log ${LOG} receives offset ${offset} instead of ${next}`);
        this.#show(offset, text);
        next += 1;
      },
    );
  }

  #show(offset: number, text: string | null): void {
    const shown = this.#texts[offset];
    if (shown !== undefined && shown !== text)
      throw new Error(`record ${offset} of log ${LOG} is ${text} for one user and ${shown} for another`);
    this.#texts[offset] = text;
  }

  async #read({ client, entropy }: Connected): Promise<void> {
    const known = this.#texts.length;
    const from = entropy.between(0, known);
    const { records, next, count } = await client.read(LOG, { from, limit: entropy.pick([0, 1, 7, 4_096]) });
    if (count < known) throw new Error(`log ${LOG} had ${known} records, but now has ${count}`);
    if (next !== from + records.length)
      throw new Error(`a read of ${records.length} records from offset ${from} returns ${next} as the next offset`);
    for (const { offset, text } of records) this.#show(offset, text);
  }

  /** Each revision changes exactly one key, so a watch on all keys must report every revision. */
  async #watch(connected: Connected): Promise<void> {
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
        const shown = this.#changes.get(revision) ?? change;
        if (shown.key !== key || shown.value !== value)
          throw new Error(
            `revision ${revision} is ${key}=${value} for one user and ${shown.key}=${shown.value} for another`,
          );
        this.#changes.set(revision, change);
      },
    );
  }

  /** Increments a shared counter. A lost update shows up in the history. */
  async #count({ client }: Connected): Promise<void> {
    const recorder = this.#recorder;
    const asked = { client: recorder.newClient(), key: COUNTER };
    const entry = await recorder.record(
      { ...asked, op: 'get', arg: null },
      () => client.kv.get(COUNTER),
      (found) => found?.value ?? null,
    );
    const expect = entry?.value ?? null;
    const value = `${Number(expect ?? 0) + 1}`;
    await recorder.record(
      { ...asked, op: 'cas', arg: { expect, value } },
      () => client.kv.cas(COUNTER, expect, value),
      () => null,
    );
  }
}
