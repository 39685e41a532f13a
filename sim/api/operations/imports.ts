/**
 * Two users import into one log with the bulk writer. Its keys and locks are not part of the model, so the imports have a
 * cluster of their own, and the check compares the log with their inputs.
 */

import { utf8 } from '../../../core/base/bytes.ts';
import { WRITERS_TIMES_VERSION } from '../../../core/base/cluster-version.ts';
import { LockLostError } from '../../../core/base/errors.ts';
import { BATCH_RECORDS_MAX, BATCH_WRITES_MAX, RECORD_BYTES_MAX } from '../../../core/base/limits.ts';
import type { AppendAllOptions, NewRecord } from '../../../core/client/bulk/types.ts';
import type { LogRecord } from '../../../core/client/data/log-record.ts';
import { isRefusal } from '../../../core/client/request/outcome.ts';
import { mismatch } from '../history.ts';
import { eventually } from '../liveness.ts';
import { collect, type User } from '../user.ts';
import { drawTime } from './record-times.ts';

export const IMPORT_LOG = 'imported';
const LOCK = 'import';
const FENCES = ['none', 'none', 'whole', 'whole', 'per-batch', 'handle', 'token'] as const;

export class Import {
  readonly #user: User;
  readonly #fence: (typeof FENCES)[number];
  readonly #idempotencyKey: string | undefined;
  readonly #records: readonly string[];
  /** The time of the first record, if the import gives times. Otherwise it backdates the records that wait. */
  readonly #firstMs: number | null;
  #hasDroppedTimes = false;
  /** The offsets that the writer has reported, by the record's index. */
  readonly #offsets = new Map<number, number>();
  #confirmedCount = 0;
  #doubtCount = 0;
  #runs = 0;

  constructor(user: User) {
    const { prng, life } = user;
    this.#user = user;
    this.#fence = prng.pick(FENCES);
    this.#idempotencyKey = prng.chance(0.5) ? `the key of ${life.name}` : undefined;
    const count = prng.pick([1, 12, 12, 40, 40, 2 * BATCH_WRITES_MAX, BATCH_RECORDS_MAX + 9]);
    const largestAt = prng.chance(0.06) ? prng.between(0, count) : -1;
    this.#records = Array.from({ length: count }, (_, at) =>
      `${life.name} ${at}`.padEnd(at === largestAt ? RECORD_BYTES_MAX : 0, '.'),
    );
    this.#firstMs = count === 40 ? drawTime(user) : null;
  }

  /** An import with an idempotency key runs again until it is complete, and sometimes once more. */
  async run(): Promise<void> {
    const user = this.#user;
    const { prng } = user;
    const signal = user.maybe(0.4, { signal: user.abortAfter(prng.pick([2, 10, 50, 400])) });
    let isComplete = await this.#runOnce(signal);
    while (this.#idempotencyKey !== undefined && (!isComplete || prng.chance(0.2))) {
      // The earlier run's last batch may still be in flight.
      void user.client.close();
      user.client = user.connect();
      isComplete = await this.#runOnce({});
    }
    await user.client.close();
  }

  async #runOnce({ signal }: AppendAllOptions): Promise<boolean> {
    const { client, life } = this.#user;
    const { fail, log } = this.#user.workload.runner;
    const isHeld = this.#fence === 'handle' || this.#fence === 'token';
    const handle = isHeld ? await client.lock(LOCK).catch(() => null) : undefined;
    if (handle === null) return false;
    const fence = {
      none: {},
      whole: { lock: LOCK },
      'per-batch': { lock: LOCK, lockPerBatch: true },
      handle: { lock: handle },
      token: { token: { lock: LOCK, token: handle?.token ?? 0 } },
    }[this.#fence];
    let count = 0;
    this.#runs += 1;
    log?.(`${life.name} appendAll(${this.#records.length} records, ${this.#fence}, ${this.#idempotencyKey})`);
    try {
      const { appended, skipped } = await client.appendAll(IMPORT_LOG, this.#input(), {
        ...fence,
        signal,
        idempotencyKey: this.#idempotencyKey,
        backdate: this.#firstMs === null,
        onTimesDropped: () => (this.#hasDroppedTimes = true),
        onOutage: (error) => log?.(`${life.name} waits: ${error.message}`),
        onBatch: ({ index, count: size, offset }) => {
          if (index !== count) fail(`${life.name}: a batch begins at ${index}, not at ${count}`);
          for (let at = 0; offset !== null && at < size; at++) this.#offsets.set(index + at, offset + at);
          this.#confirmedCount = count += size;
          this.#user.onCall(false);
        },
        onDoubt: (doubt) => {
          // No fault lasts long enough for a client id to expire.
          if (doubt.isResent || doubt.index !== count)
            fail(`${life.name}: ${JSON.stringify(doubt)} at ${count}`);
          this.#doubtCount = doubt.count;
        },
      });
      if (appended + skipped !== this.#records.length) fail(`${life.name}: ${appended} + ${skipped} records`);
      return true;
    } catch (error) {
      log?.(`${life.name} appendAll threw ${String(error)}`);
      const cause = (error as Error).cause ?? error;
      const isLoss = cause instanceof LockLostError || isRefusal(cause, 'token-not-current');
      const mayLose = (isHeld || this.#fence === 'whole') && !this.#user.workload.isFaultFree;
      if (error !== signal?.reason && !(isLoss && mayLose)) throw error;
      return false;
    } finally {
      await handle?.release().catch(() => {});
    }
  }

  /** Each run pauses at other records, and so forms other batches. */
  async *#input(): AsyncGenerator<string | Uint8Array | NewRecord> {
    const { prng, clock } = this.#user;
    for (const [at, record] of this.#records.entries()) {
      if (prng.chance(4 / this.#records.length)) {
        await clock.pause(prng.pick([1, 5, 100]));
        this.#user.onCall(false);
      }
      const data = prng.chance(0.5) ? record : utf8(record);
      yield this.#firstMs === null ? data : { data, time: this.#timeAt(at) };
    }
  }

  #timeAt(index: number): number {
    return Math.max(0, (this.#firstMs ?? 0) - (index % 3) * 1_000);
  }

  checkTimes(records: readonly LogRecord[]): string | null {
    const { life, workload } = this.#user;
    const times = records
      .filter(({ text }) => text?.startsWith(`${life.name} `))
      .map(({ time }) => Number(time));
    if (this.#hasDroppedTimes)
      return workload.plan.version < WRITERS_TIMES_VERSION ? null : `${life.name} has dropped its times`;
    if (this.#firstMs !== null)
      return mismatch(
        times.map((_, at) => this.#timeAt(at)),
        times,
      );
    const isSorted = times.every((timeMs, at) => timeMs >= (times[at - 1] ?? 0));
    const mayDecrease = !workload.cluster.hasRightClocks || this.#runs > 1;
    return isSorted || mayDecrease ? null : `the times of ${life.name} decrease`;
  }

  /** Returns what is wrong with this import's part of the log, or null. `isExclusive`: all writers use the lock. */
  check(texts: readonly string[], isExclusive: boolean): string | null {
    const { name } = this.#user.life;
    const offsets = texts.flatMap((text, offset) => (text.startsWith(`${name} `) ? [offset] : []));
    const wrongAt = offsets.findIndex(
      (offset, at) => texts[offset] !== this.#records[at] || (this.#offsets.get(at) ?? offset) !== offset,
    );
    if (wrongAt >= 0) return `record ${wrongAt} of ${name} is lost, doubled or not at its reported offset`;
    if (offsets.length !== this.#confirmedCount && offsets.length !== this.#confirmedCount + this.#doubtCount)
      return `the log has ${offsets.length} records of ${name}: ${this.#confirmedCount} were confirmed, and ${this.#doubtCount} in doubt`;
    const isInterleaved = (offsets.at(-1) ?? -1) - (offsets[0] ?? 0) >= offsets.length;
    const mustBeWhole = isExclusive && this.#fence !== 'per-batch' && this.#runs === 1;
    return isInterleaved && mustBeWhole ? `another import has appended within that of ${name}` : null;
  }

  get usesLock(): boolean {
    return this.#fence !== 'none';
  }
}

export async function checkImports(auditor: User, imports: readonly Import[]): Promise<void> {
  const call = await eventually(auditor, () =>
    auditor.call(['tail', IMPORT_LOG], () => collect(auditor.client.tail(IMPORT_LOG))),
  );
  const records = call.type === 'ok' ? call.value : [];
  const texts = records.map(({ text }) => text ?? '');
  const isExclusive = imports.every(({ usesLock }) => usesLock);
  for (const each of imports) auditor.check(call, each.check(texts, isExclusive) ?? each.checkTimes(records));
}
