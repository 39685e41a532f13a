/**
 * The work of one simulated client: it takes locks, appends under their tokens, comes too late on purpose, reads, and
 * changes keys. The recorder notes all that it asks and is told.
 */

import { BrambleError } from '../../base/errors.ts';
import type { Prng } from '../../base/prng.ts';
import type { Client } from '../../client/client.ts';
import type { LockHandle } from '../../client/lock.ts';
import type { DriftingClock } from '../world/clock.ts';
import type { Habits } from './habits.ts';
import { useLease } from './lease-user.ts';
import { type Pool, surelyUntil } from './pool.ts';
import { isDefinite, RecordedClient } from './recorded-client.ts';
import type { Recorder } from './recorder.ts';
import { askTwice, mustBeRefused } from './repeats.ts';
import { writeAtOnce } from './write-at-once.ts';

/** The logs that each lock guards. Log `open` needs no lock. */
export const GUARDED: Readonly<Record<string, readonly string[]>> = {
  files: ['file_0', 'file_1'],
  ledger: ['ledger'],
};
const KEYS = ['a', 'b'];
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
  readonly prng: Prng;
  readonly onGranted: () => void;
  readonly onDeadline: OnDeadline;
}

/** Does the work of one client number of the history. */
export class Person {
  readonly #tools: Tools;
  readonly #recorded: RecordedClient;
  /** A lock that this client held before. */
  #former: { readonly lock: string; readonly token: number } | null = null;

  constructor(tools: Tools) {
    this.#tools = tools;
    this.#recorded = new RecordedClient(tools.client, tools.recorder);
  }

  /**
   * Does one thing. Returns false if the outcome is unknown; the history must not use this client number again then.
   */
  async act(): Promise<boolean> {
    const { habits, prng } = this.#tools;
    const { locks, appends, keys, reads } = habits;
    let dice = prng.fraction() * (locks + appends + keys + reads);
    try {
      if ((dice -= locks) < 0) await this.#locked();
      else if ((dice -= appends) < 0) await this.#appendFreely();
      else if ((dice -= keys) < 0) await this.#keys();
      else await this.#read();
      return true;
    } catch (error) {
      if (error instanceof BrambleError) return error.definite;
      throw error;
    }
  }

  #appendFreely(): Promise<void> {
    const { prng } = this.#tools;
    if (prng.chance(0.15)) return this.#appendOnce();
    return prng.chance(0.2) ? this.#appendSideBySide('open', null) : this.#append('open', null);
  }

  /** Appends a record by two requests with one idempotency key. */
  async #appendOnce(): Promise<void> {
    const { client, another } = this.#tools;
    const data = this.#recorded.unique();
    const options = { idempotencyKey: `append ${data}` };
    await this.#recorded.record(
      { op: 'append', key: 'open', arg: { data } },
      () => this.#twice((each) => each.append('open', data, options)),
      ({ offset }) => ({ offset }),
    );
    if (this.#tools.prng.chance(0.2))
      await mustBeRefused(
        (this.#tools.prng.chance(0.5) ? client : another()).append('open', 'other', options),
      );
  }

  #twice<T>(ask: (client: Client) => Promise<T>): Promise<T> {
    const { client, another, clock, prng } = this.#tools;
    return askTwice({ clients: [client, another()], clock, prng }, ask);
  }

  async #locked(): Promise<void> {
    const { clock, habits, pool, prng, onGranted, onDeadline } = this.#tools;
    if (prng.chance(0.2)) return pool.use(this.#tools);
    const lock = prng.chance(0.75) ? 'files' : 'ledger';
    if (prng.chance(0.1)) return this.#leased(lock);
    const shared = prng.chance(habits.shared);
    const owner = this.#recorded.unique();
    const wait = prng.chance(0.1) ? { try: true } : { waitMs: prng.between(200, 6_000) };
    const options = { ...wait, shared, ttlMs: 1_600, autoRenew: prng.chance(0.8) };
    const handle = await this.#recorded.lock(lock, options, owner);
    const { token } = handle;
    const heldUntilMs = (): number => surelyUntil(handle, clock);
    // If the machine has slept since the client sent the confirmed attempt, the lock may have passed on. The client
    // still believes in it, and may die before a server can tell.
    const noteSleep = (): void => {
      if (handle.held && heldUntilMs() < clock.toWorld(clock.now()))
        this.#recorded.lost(handle, heldUntilMs());
    };
    noteSleep();
    onDeadline(handle, clock);
    handle.onRenewed(() => onDeadline(handle, clock));
    onGranted();
    await this.#recorded.hold(handle, heldUntilMs, async () => {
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
    if (!shared && prng.chance(0.1)) await this.#appendSideBySide(this.#log(lock), handle);
    for (let left = shared ? 0 : prng.between(0, 4); left > 0; left--)
      await this.#append(this.#log(lock), handle);
    if (prng.chance(0.3)) await clock.pause(prng.fraction() * habits.holdMs);
    if (!shared && prng.chance(0.3)) await this.#append(this.#log(lock), handle);
    if (!shared && prng.chance(0.2))
      await this.#recorded.put(prng.pick(KEYS), this.#recorded.unique(), { lock: handle });
    if (prng.chance(0.2)) await client.kv.put(`here/${token}`, lock, { lock: handle, bound: true });
  }

  #leased(lock: string): Promise<void> {
    const { client, another, clock, prng, recorder, onDeadline } = this.#tools;
    return useLease({
      clock,
      prng,
      recorder,
      number: this.#recorded.number,
      lock,
      log: this.#log(lock),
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
      await client.kv.put(prng.pick(KEYS), 'too late', { token });
    } catch (error) {
      if (isDefinite(error)) return;
      throw error;
    }
    throw new Error(`a key was changed under token ${token.token} of lock ${token.lock}, which was released`);
  }

  #log(lock: string): string {
    return this.#tools.prng.pick(GUARDED[lock] as readonly string[]);
  }

  /** Enters the lock once more and leaves it once. The client still holds the lock after that. */
  async #enterAgain(
    handle: LockHandle,
    arg: { readonly shared: boolean; readonly owner: string },
  ): Promise<void> {
    const { name: key, token } = handle;
    await this.#recorded.record(
      { op: 'acquire', key, arg: { ...arg, depth: 2 } },
      () => handle.reenter(),
      () => ({ token }),
    );
    await this.#recorded.release(handle);
  }

  /**
   * Appends without the token that the log asks for, with the token of another lock, or with that of a shared lock. No
   * log may take the record.
   */
  async #trespass({ name: lock, token, mode }: LockHandle): Promise<void> {
    const { client, prng } = this.#tools;
    const other = lock === 'files' ? 'ledger' : 'files';
    const [log, options] = prng.pick([
      [this.#log(lock), {}],
      [this.#log(other), { token: { lock, token } }],
      [this.#log(mode === 'shared' ? lock : other), { token: { lock, token } }],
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
      const row = this.#recorded.renumbered();
      for (let left = prng.between(1, 4); left > 0; left--) await this.#append(log, handle, row);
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
    await this.#recorded.append(this.#log(token.lock), `${this.#recorded.unique()} late`, { token });
  }

  async #append(log: string, handle: LockHandle | null, recorded = this.#recorded): Promise<void> {
    const text = this.#recorded.unique();
    // Now and then the client appends a record that takes several datagrams.
    const data = this.#tools.prng.chance(0.03) ? text.padEnd(LARGE_BYTES, '.') : text;
    await recorded.append(log, data, handle === null ? {} : { lock: handle });
  }

  async #keys(): Promise<void> {
    const { client, clock, prng } = this.#tools;
    const other = prng.fraction();
    if (other < 0.3) {
      const value = this.#recorded.unique();
      return writeAtOnce(
        { client, clock, prng, key: prng.pick(KEYS), value },
        (ask) => this.#twice(ask),
        (...asked) => this.#recorded.record(...asked),
      );
    }
    const key = prng.pick(KEYS);
    const value = this.#recorded.unique();
    const dice = prng.fraction();
    if (dice < 0.05) {
      const options = { idempotencyKey: `put ${value}` };
      await this.#recorded.record({ op: 'put', key, arg: value }, () =>
        this.#twice((each) => each.kv.put(key, value, options)),
      );
    } else if (dice < 0.35) await this.#recorded.put(key, value);
    else if (dice < 0.5) await this.#recorded.cas(key, await this.#recorded.get(key), value);
    else if (dice < 0.55) await this.#recorded.delete(key);
    else await this.#recorded.get(key);
  }

  async #read(): Promise<void> {
    const { prng } = this.#tools;
    const log = prng.pick(['file_0', 'file_1', 'ledger', 'open']);
    await this.#recorded.read(log, { from: prng.between(0, 4), limit: 1_000 });
  }
}
