/**
 * The reads that wait for a change: watches of keys, and followers of logs. They are indexed by what they wait for, so a
 * write costs nothing for the reads that it does not affect. The affected ones are resumed a few milliseconds' worth
 * at a time, so that thousands of them do not delay a heartbeat.
 */

import { ChurnMap } from '../../../base/churn.ts';
import { LONG_POLL_MS_MAX } from '../../../base/limits.ts';
import type { Timer } from '../../../base/ports.ts';
import type { Effects } from '../../../state-machine/commands.ts';
import type { RequestBody, ResponseBody } from '../../../wire/client-messages.ts';
import type { PauseAwareTime } from '../../pause-aware-clock.ts';
import type { Caller } from '../responses/response-sender.ts';

/** One turn of the event loop resumes reads for this long, and at most this many. */
const TURN_MS_MAX = 4;
const TURN_READS_MAX = 256;

export interface LongPoll {
  readonly caller: Caller;
  body: Extract<RequestBody, { type: 'read-log' | 'kv-changes' }>;
  respond: (response: ResponseBody) => void;
}

interface Parked extends LongPoll {
  readonly timer: Timer;
  readonly dueAt: number;
}

/** Implemented by `Reads`. */
export interface LongPollReader {
  /** The current revision of the keys. */
  readonly revision: number;
  /** Reads again. If there is still nothing to report and time remains, it parks the read again. */
  resume(poll: LongPoll): void;
}

const idOf = ({ remote, request }: Caller): string => `${remote.boot} ${request}`;

export class LongPolls {
  readonly #clock: PauseAwareTime;
  readonly #reader: LongPollReader;
  readonly #byId = new ChurnMap<string, Parked>();
  readonly #byLog = new ChurnMap<string, Set<Parked>>();
  readonly #byPrefix = new ChurnMap<string, Set<Parked>>();
  /** The number of watches by the length of their prefix. A changed key is looked up once for each length. */
  readonly #prefixLengths = new Map<number, number>();
  /** The reads that have left the indexes and wait for their turn. */
  readonly #woken = new Set<Parked>();

  constructor(clock: PauseAwareTime, reader: LongPollReader) {
    this.#clock = clock;
    this.#reader = reader;
  }

  get size(): number {
    return this.#byId.size;
  }

  get(caller: Caller): LongPoll | undefined {
    return this.#byId.get(idOf(caller));
  }

  park(poll: LongPoll): void {
    const { caller, body, respond } = poll;
    // A retransmission may have waited for its confirmation beside the first attempt.
    if (this.#byId.has(idOf(caller))) return respond({ type: 'ack' });
    const waitMs = Math.min(body.waitMs, LONG_POLL_MS_MAX);
    const timer = this.#clock.after(waitMs, () => this.#wake(parked, this.#reader.revision));
    const parked: Parked = { caller, body, respond, timer, dueAt: this.#clock.now() + waitMs };
    this.#byId.set(idOf(caller), parked);
    this.#index(parked, 1);
  }

  /** Adds a read to its index, or removes it. */
  #index(parked: Parked, change: 1 | -1): void {
    const { body } = parked;
    const [index, topic] = body.type === 'read-log' ? [this.#byLog, body.log] : [this.#byPrefix, body.prefix];
    const reads = index.get(topic) ?? new Set<Parked>();
    if (change === 1) index.set(topic, reads.add(parked));
    else if (reads.delete(parked) && reads.size === 0) index.delete(topic);
    if (body.type === 'read-log') return;
    const count = (this.#prefixLengths.get(topic.length) ?? 0) + change;
    if (count === 0) this.#prefixLengths.delete(topic.length);
    else this.#prefixLengths.set(topic.length, count);
  }

  /** Wakes the reads that an applied entry affects. */
  applied({ changedLogs, kvChanges }: Effects): void {
    if (this.#byId.size === 0) return;
    for (const log of changedLogs) for (const parked of this.#byLog.get(log) ?? []) this.#wake(parked, 0);
    for (const { key, revision } of kvChanges)
      for (const length of this.#prefixLengths.keys())
        for (const parked of this.#byPrefix.get(key.slice(0, length)) ?? []) this.#wake(parked, revision - 1);
  }

  /** A watch has missed nothing up to `revision`. It continues from there, since older changes may be compacted. */
  #wake(parked: Parked, revision: number): void {
    const { body, timer } = parked;
    timer.cancel();
    this.#index(parked, -1);
    if (body.type === 'kv-changes') parked.body = { ...body, since: Math.max(body.since, revision) };
    if (this.#woken.add(parked).size === 1) this.#clock.soon(() => this.#resumeSome());
  }

  #resumeSome(): void {
    const now = this.#clock.now();
    let count = 0;
    for (const parked of this.#woken) {
      if (count++ === TURN_READS_MAX || (count > 1 && this.#clock.now() - now >= TURN_MS_MAX))
        return this.#clock.soon(() => this.#resumeSome());
      const { caller, body, respond, dueAt } = parked;
      this.#woken.delete(parked);
      this.#byId.delete(idOf(caller));
      this.#reader.resume({
        caller,
        respond,
        body: { ...body, waitMs: Math.max(0, Math.floor(dueAt - now)) },
      });
    }
  }

  /** Removes and returns all reads. */
  takeAll(): LongPoll[] {
    const all = [...this.#byId.values()];
    for (const { timer } of all) timer.cancel();
    for (const table of [this.#byId, this.#byLog, this.#byPrefix, this.#prefixLengths, this.#woken])
      table.clear();
    return all;
  }
}
