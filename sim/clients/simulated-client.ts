/**
 * A simulated client's workload. It extends worker.ts with rare and invalid operations: shared locks, re-entry,
 * duplicate requests, and appends with a wrong or stale fencing token.
 */

import type { Prng } from '../../core/base/prng.ts';
import type { Client } from '../../core/client/client.ts';
import type { LockHandle } from '../../core/client/lock/lock.ts';
import type { DriftingClock } from '../world/clock.ts';
import type { ClientProfile } from './client-profile.ts';
import { mustBeRefused, sendTwice } from './duplicate-requests.ts';
import { useLease } from './lease-user.ts';
import { isDefinite } from './recorded-client.ts';
import type { Recorder } from './recorder.ts';
import { guaranteedUntil, type Semaphore } from './semaphore.ts';
import { runTransaction } from './transactions.ts';
import { type Ends, type Names, Worker } from './worker.ts';

/** The logs that each lock guards. */
export const GUARDED_LOGS: Readonly<Record<string, readonly string[]>> = {
  files: ['file_0', 'file_1'],
  ledger: ['ledger'],
};
const NAMES: Names = { locks: GUARDED_LOGS, open: ['open'], keys: ['a', 'b'] };
const LARGE_RECORD_BYTES = 4_000;

export type OnDeadline = (
  held: Pick<LockHandle, 'token' | 'ttlMs' | 'deadline'>,
  clock: DriftingClock,
) => void;

export interface ClientEnvironment {
  readonly client: Client;
  /** Another client of the same process. */
  readonly secondClient: () => Client;
  readonly clock: DriftingClock;
  readonly recorder: Recorder;
  readonly profile: ClientProfile;
  readonly semaphore: Semaphore;
  readonly ends: Ends;
  readonly prng: Prng;
  readonly onGranted: () => void;
  readonly onDeadline: OnDeadline;
}

export class SimulatedClient extends Worker {
  readonly #environment: ClientEnvironment;
  /** The previous grant of this client, used as a stale token. */
  #previousGrant: { readonly lock: string; readonly token: number } | null = null;

  constructor(environment: ClientEnvironment) {
    super({ ...environment, names: NAMES, mix: environment.profile });
    this.#environment = environment;
  }

  protected override appendFreely(log: string): Promise<void> {
    const { prng } = this.#environment;
    if (prng.chance(0.15)) return this.#appendOnce(log);
    return prng.chance(0.2) ? this.#appendConcurrently(log, null) : super.appendFreely(log);
  }

  /** Appends a record with two requests that share an idempotency key. */
  async #appendOnce(log: string): Promise<void> {
    const { client, secondClient } = this.#environment;
    const data = this.recorded.unique();
    const options = { idempotencyKey: `append ${data}` };
    await this.recorded.record(
      { op: 'append', key: log, arg: { data } },
      () => this.#sendDuplicate((each) => each.append(log, data, options)),
      ({ offset }) => ({ offset }),
    );
    if (this.#environment.prng.chance(0.2))
      await mustBeRefused(
        (this.#environment.prng.chance(0.5) ? client : secondClient()).append(log, 'other', options),
      );
  }

  #sendDuplicate<T>(send: (client: Client) => Promise<T>): Promise<T> {
    const { client, secondClient, clock, prng } = this.#environment;
    return sendTwice({ clients: [client, secondClient()], clock, prng }, send);
  }

  protected override async useLock(drawnLock: string): Promise<void> {
    const { clock, profile, semaphore, prng, onGranted, onDeadline } = this.#environment;
    if (prng.chance(0.2)) return semaphore.use(this.#environment);
    // Three out of four acquires use the same lock, to create contention.
    const lock = prng.chance(0.5) ? 'files' : drawnLock;
    if (prng.chance(0.1)) return this.#useNamedLease(lock);
    const shared = prng.chance(profile.shared);
    const owner = this.recorded.unique();
    const wait = prng.chance(0.1) ? { try: true } : { waitMs: prng.between(200, 6_000) };
    const options = { ...wait, shared, ttlMs: 1_600, autoRenew: prng.chance(0.8) };
    const handle = await this.recorded.lock(lock, options, owner);
    const { token } = handle;
    const heldUntilMs = (): number => guaranteedUntil(handle, clock);
    // If the machine was suspended after the confirmed attempt was sent, another client may hold the lock by now. This
    // client still considers it held, and may die before a server corrects it.
    const recordSuspension = (): void => {
      if (handle.held && heldUntilMs() < clock.toWorld(clock.now()))
        this.recorded.lost(handle, heldUntilMs());
    };
    recordSuspension();
    onDeadline(handle, clock);
    handle.onRenewed(() => onDeadline(handle, clock));
    onGranted();
    await this.recorded.hold(handle, heldUntilMs, async () => {
      try {
        await this.#workUnderLock(handle, { shared, owner });
      } finally {
        recordSuspension();
      }
    });
    if (!handle.signal.aborted && !handle.held && prng.chance(0.3)) await this.#checkKeyDeleted(token);
    await this.#appendWithStaleToken({ lock, token });
    if (!handle.signal.aborted && prng.chance(0.1)) await this.#putWithStaleToken({ lock, token });
  }

  async #workUnderLock(
    handle: LockHandle,
    grant: { readonly shared: boolean; readonly owner: string },
  ): Promise<void> {
    const { client, clock, profile, prng } = this.#environment;
    const { name: lock, token } = handle;
    const { shared } = grant;
    if (prng.chance(0.1)) await this.#reenter(handle, grant);
    if (prng.chance(0.1)) await this.#appendWithWrongToken(handle);
    if (!shared && prng.chance(0.1)) await this.#appendConcurrently(this.guardedLog(lock), handle);
    if (!shared && prng.chance(0.75)) await this.appendUnder(handle);
    if (prng.chance(0.3)) await clock.pause(prng.fraction() * profile.holdMs);
    if (!shared && prng.chance(0.3)) await this.append(this.guardedLog(lock), handle);
    if (!shared && prng.chance(0.2))
      await this.recorded.put(prng.pick(NAMES.keys), this.recorded.unique(), { lock: handle });
    if (prng.chance(0.2)) await client.kv.put(`here/${token}`, lock, { lock: handle, bound: true });
  }

  #useNamedLease(lock: string): Promise<void> {
    const { client, secondClient, clock, prng, recorder, onDeadline } = this.#environment;
    return useLease({
      clock,
      prng,
      recorder,
      number: this.recorded.number,
      lock,
      log: this.guardedLog(lock),
      pickClient: () => (prng.chance(0.5) ? client : secondClient()),
      onDeadline: (held) => onDeadline(held, clock),
    });
  }

  /** Checks that the ephemeral key of a released lock has been deleted. */
  async #checkKeyDeleted(token: number): Promise<void> {
    const entry = await this.#environment.client.kv.get(`here/${token}`);
    if (entry !== null)
      throw new Error(
        `the ephemeral key of token ${token} still exists after lock ${entry.value} was released`,
      );
  }

  /** Checks that a write under the token of a confirmed release is rejected. */
  async #putWithStaleToken(token: { readonly lock: string; readonly token: number }): Promise<void> {
    const { client, prng } = this.#environment;
    try {
      await client.kv.put(prng.pick(NAMES.keys), 'too late', { token });
    } catch (error) {
      if (isDefinite(error)) return;
      throw error;
    }
    throw new Error(`a key was changed under token ${token.token} of lock ${token.lock}, which was released`);
  }

  /** Re-enters the lock and releases it once, so that the client still holds it. */
  async #reenter(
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

  /** Appends without a token, with another lock's token, or with a shared token. The append must be rejected. */
  async #appendWithWrongToken({ name: lock, token, mode }: LockHandle): Promise<void> {
    const { client, prng } = this.#environment;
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
    throw new Error(`log ${log} accepts a record without the exclusive token of its lock`);
  }

  /**
   * Sends concurrent appends, which may be reordered within the client's window. Each stream of appends is a separate
   * client in the history.
   */
  async #appendConcurrently(log: string, handle: LockHandle | null): Promise<void> {
    const { prng } = this.#environment;
    const streams = Array.from({ length: prng.between(2, 5) }, async () => {
      const stream = this.recorded.renumbered();
      for (let remaining = prng.between(1, 4); remaining > 0; remaining--)
        await this.append(log, handle, stream);
    });
    const failures = (await Promise.allSettled(streams)).flatMap((stream) =>
      stream.status === 'rejected' ? [stream.reason as unknown] : [],
    );
    if (failures.length > 0) throw failures.find((error) => !isDefinite(error)) ?? failures[0];
  }

  /** Sometimes appends with a stale token. The checker decides whether the outcome was valid. */
  async #appendWithStaleToken(current: { readonly lock: string; readonly token: number }): Promise<void> {
    const { prng } = this.#environment;
    const token = this.#previousGrant !== null && prng.chance(0.5) ? this.#previousGrant : current;
    this.#previousGrant = current;
    if (!prng.chance(0.2)) return;
    await this.recorded.append(this.guardedLog(token.lock), `${this.recorded.unique()} late`, { token });
  }

  /** Occasionally returns a record that spans several datagrams. */
  protected override nextRecord(): string {
    const text = this.recorded.unique();
    return this.#environment.prng.chance(0.03) ? text.padEnd(LARGE_RECORD_BYTES, '.') : text;
  }

  protected override useKey(key: string): Promise<void> {
    const { client, clock, prng } = this.#environment;
    if (!prng.chance(0.3)) return prng.chance(0.05) ? this.#putOnce(key) : super.useKey(key);
    return runTransaction(
      { client, clock, prng, key, value: this.recorded.unique() },
      (send) => this.#sendDuplicate(send),
      (...args) => this.recorded.record(...args),
    );
  }

  /** Puts a value with two requests that share an idempotency key. */
  async #putOnce(key: string): Promise<void> {
    const value = this.recorded.unique();
    const options = { idempotencyKey: `put ${value}` };
    await this.recorded.record({ op: 'put', key, arg: value }, () =>
      this.#sendDuplicate((each) => each.kv.put(key, value, options)),
    );
  }

  /** A simulated log is short, so the client mostly reads nearly all of it. */
  protected override async read(log: string): Promise<void> {
    const { prng } = this.#environment;
    if (prng.chance(0.25)) await super.read(log);
    else await this.recorded.read(log, { from: prng.between(0, 4), limit: 1_000 });
  }
}
