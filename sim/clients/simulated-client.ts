/**
 * A simulated client. It does the ordinary work of worker.ts, and now and then something rare or forbidden: it shares a
 * lock, enters it twice, asks twice, appends with a wrong token, or comes too late on purpose.
 */

import type { Prng } from '../../core/base/prng.ts';
import type { Client } from '../../core/client/client.ts';
import type { LockHandle } from '../../core/client/lock/lock.ts';
import type { DriftingClock } from '../world/clock.ts';
import type { Habits } from './client-profile.ts';
import { askTwice, mustBeRefused } from './duplicate-requests.ts';
import { useLease } from './lease-user.ts';
import { isDefinite } from './recorded-client.ts';
import type { Recorder } from './recorder.ts';
import { type Pool, surelyUntil } from './semaphore.ts';
import { writeAtOnce } from './transactions.ts';
import { type Ends, type Names, Worker } from './worker.ts';

/** The logs that each lock guards. */
export const GUARDED: Readonly<Record<string, readonly string[]>> = {
  files: ['file_0', 'file_1'],
  ledger: ['ledger'],
};
const NAMES: Names = { locks: GUARDED, open: ['open'], keys: ['a', 'b'] };
const LARGE_BYTES = 4_000;

export type OnDeadline = (
  held: Pick<LockHandle, 'token' | 'ttlMs' | 'deadline'>,
  clock: DriftingClock,
) => void;

export interface Tools {
  readonly client: Client;
  /** Another client of the same process. */
  readonly another: () => Client;
  readonly clock: DriftingClock;
  readonly recorder: Recorder;
  readonly habits: Habits;
  readonly pool: Pool;
  readonly ends: Ends;
  readonly prng: Prng;
  readonly onGranted: () => void;
  readonly onDeadline: OnDeadline;
}

export class Person extends Worker {
  readonly #tools: Tools;
  /** A lock that this client held before. */
  #former: { readonly lock: string; readonly token: number } | null = null;

  constructor(tools: Tools) {
    super({ ...tools, names: NAMES, mix: tools.habits });
    this.#tools = tools;
  }

  protected override appendFreely(log: string): Promise<void> {
    const { prng } = this.#tools;
    if (prng.chance(0.15)) return this.#appendOnce(log);
    return prng.chance(0.2) ? this.#appendSideBySide(log, null) : super.appendFreely(log);
  }

  /** Appends a record by two requests with one idempotency key. */
  async #appendOnce(log: string): Promise<void> {
    const { client, another } = this.#tools;
    const data = this.recorded.unique();
    const options = { idempotencyKey: `append ${data}` };
    await this.recorded.record(
      { op: 'append', key: log, arg: { data } },
      () => this.#twice((each) => each.append(log, data, options)),
      ({ offset }) => ({ offset }),
    );
    if (this.#tools.prng.chance(0.2))
      await mustBeRefused((this.#tools.prng.chance(0.5) ? client : another()).append(log, 'other', options));
  }

  #twice<T>(ask: (client: Client) => Promise<T>): Promise<T> {
    const { client, another, clock, prng } = this.#tools;
    return askTwice({ clients: [client, another()], clock, prng }, ask);
  }

  protected override async useLock(chosen: string): Promise<void> {
    const { clock, habits, pool, prng, onGranted, onDeadline } = this.#tools;
    if (prng.chance(0.2)) return pool.use(this.#tools);
    // Three times in four the clients want the same lock, so that they have to wait for each other.
    const lock = prng.chance(0.5) ? 'files' : chosen;
    if (prng.chance(0.1)) return this.#leased(lock);
    const shared = prng.chance(habits.shared);
    const owner = this.recorded.unique();
    const wait = prng.chance(0.1) ? { try: true } : { waitMs: prng.between(200, 6_000) };
    const options = { ...wait, shared, ttlMs: 1_600, autoRenew: prng.chance(0.8) };
    const handle = await this.recorded.lock(lock, options, owner);
    const { token } = handle;
    const heldUntilMs = (): number => surelyUntil(handle, clock);
    // If the machine has slept since the client sent the confirmed attempt, the lock may have passed on. The client
    // still believes in it, and may die before a server can tell.
    const noteSleep = (): void => {
      if (handle.held && heldUntilMs() < clock.toWorld(clock.now()))
        this.recorded.lost(handle, heldUntilMs());
    };
    noteSleep();
    onDeadline(handle, clock);
    handle.onRenewed(() => onDeadline(handle, clock));
    onGranted();
    await this.recorded.hold(handle, heldUntilMs, async () => {
      try {
        await this.#workUnder(handle, { shared, owner });
      } finally {
        noteSleep();
      }
    });
    if (!handle.signal.aborted && !handle.held && prng.chance(0.3)) await this.#mustBeGone(token);
    await this.#comeLate({ lock, token });
    if (!handle.signal.aborted && prng.chance(0.1)) await this.#writeKeyTooLate({ lock, token });
  }

  async #workUnder(
    handle: LockHandle,
    grant: { readonly shared: boolean; readonly owner: string },
  ): Promise<void> {
    const { client, clock, habits, prng } = this.#tools;
    const { name: lock, token } = handle;
    const { shared } = grant;
    if (prng.chance(0.1)) await this.#enterAgain(handle, grant);
    if (prng.chance(0.1)) await this.#trespass(handle);
    if (!shared && prng.chance(0.1)) await this.#appendSideBySide(this.guardedLog(lock), handle);
    if (!shared && prng.chance(0.75)) await this.appendUnder(handle);
    if (prng.chance(0.3)) await clock.pause(prng.fraction() * habits.holdMs);
    if (!shared && prng.chance(0.3)) await this.append(this.guardedLog(lock), handle);
    if (!shared && prng.chance(0.2))
      await this.recorded.put(prng.pick(NAMES.keys), this.recorded.unique(), { lock: handle });
    if (prng.chance(0.2)) await client.kv.put(`here/${token}`, lock, { lock: handle, bound: true });
  }

  #leased(lock: string): Promise<void> {
    const { client, another, clock, prng, recorder, onDeadline } = this.#tools;
    return useLease({
      clock,
      prng,
      recorder,
      number: this.recorded.number,
      lock,
      log: this.guardedLog(lock),
      either: () => (prng.chance(0.5) ? client : another()),
      onDeadline: (held) => onDeadline(held, clock),
    });
  }

  /** The client has left its lock, so the key that was bound to it must be gone. */
  async #mustBeGone(token: number): Promise<void> {
    const entry = await this.#tools.client.kv.get(`here/${token}`);
    if (entry !== null)
      throw new Error(`a key of token ${token} is there after the lock ${entry.value} was left`);
  }

  /** The client has released the lock, and a server has confirmed it. So no key may be changed under its token. */
  async #writeKeyTooLate(token: { readonly lock: string; readonly token: number }): Promise<void> {
    const { client, prng } = this.#tools;
    try {
      await client.kv.put(prng.pick(NAMES.keys), 'too late', { token });
    } catch (error) {
      if (isDefinite(error)) return;
      throw error;
    }
    throw new Error(`a key was changed under token ${token.token} of lock ${token.lock}, which was released`);
  }

  /** Enters the lock once more and leaves it once. The client still holds the lock after that. */
  async #enterAgain(
    handle: LockHandle,
    arg: { readonly shared: boolean; readonly owner: string },
  ): Promise<void> {
    const { name: key, token } = handle;
    await this.recorded.record(
      { op: 'acquire', key, arg: { ...arg, depth: 2 } },
      () => handle.reenter(),
      () => ({ token }),
    );
    await this.recorded.release(handle);
  }

  /**
   * Appends without the token that the log asks for, with the token of another lock, or with that of a shared lock. No
   * log may take the record.
   */
  async #trespass({ name: lock, token, mode }: LockHandle): Promise<void> {
    const { client, prng } = this.#tools;
    const other = lock === 'files' ? 'ledger' : 'files';
    const [log, options] = prng.pick([
      [this.guardedLog(lock), {}],
      [this.guardedLog(other), { token: { lock, token } }],
      [this.guardedLog(mode === 'shared' ? lock : other), { token: { lock, token } }],
    ] as const);
    try {
      await client.append(log, 'trespass', options);
    } catch (error) {
      if (isDefinite(error)) return;
      throw error;
    }
    throw new Error(`log ${log} takes a record without the exclusive token of its lock`);
  }

  /**
   * Sends several requests at a time, which may overtake each other in the client's window. In the history, each row of
   * them is a client of its own.
   */
  async #appendSideBySide(log: string, handle: LockHandle | null): Promise<void> {
    const { prng } = this.#tools;
    const rows = Array.from({ length: prng.between(2, 5) }, async () => {
      const row = this.recorded.renumbered();
      for (let left = prng.between(1, 4); left > 0; left--) await this.append(log, handle, row);
    });
    const failures = (await Promise.allSettled(rows)).flatMap((row) =>
      row.status === 'rejected' ? [row.reason as unknown] : [],
    );
    if (failures.length > 0) throw failures.find((error) => !isDefinite(error)) ?? failures[0];
  }

  /**
   * Now and then appends with the token of a lock that the client has given up. The checker judges whether the log was
   * right to take or refuse the record.
   */
  async #comeLate(now: { readonly lock: string; readonly token: number }): Promise<void> {
    const { prng } = this.#tools;
    const token = this.#former !== null && prng.chance(0.5) ? this.#former : now;
    this.#former = now;
    if (!prng.chance(0.2)) return;
    await this.recorded.append(this.guardedLog(token.lock), `${this.recorded.unique()} late`, { token });
  }

  /** Now and then the record takes several datagrams. */
  protected override nextRecord(): string {
    const text = this.recorded.unique();
    return this.#tools.prng.chance(0.03) ? text.padEnd(LARGE_BYTES, '.') : text;
  }

  protected override useKey(key: string): Promise<void> {
    const { client, clock, prng } = this.#tools;
    if (!prng.chance(0.3)) return prng.chance(0.05) ? this.#putOnce(key) : super.useKey(key);
    return writeAtOnce(
      { client, clock, prng, key, value: this.recorded.unique() },
      (ask) => this.#twice(ask),
      (...asked) => this.recorded.record(...asked),
    );
  }

  /** Puts a value by two requests with one idempotency key. */
  async #putOnce(key: string): Promise<void> {
    const value = this.recorded.unique();
    const options = { idempotencyKey: `put ${value}` };
    await this.recorded.record({ op: 'put', key, arg: value }, () =>
      this.#twice((each) => each.kv.put(key, value, options)),
    );
  }

  /** A simulated log is short, so the client mostly reads nearly all of it. */
  protected override async read(log: string): Promise<void> {
    const { prng } = this.#tools;
    if (prng.chance(0.25)) await super.read(log);
    else await this.recorded.read(log, { from: prng.between(0, 4), limit: 1_000 });
  }
}
