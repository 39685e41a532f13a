/**
 * Many concurrent users of one client. They contend for the same locks, cancel their waits, and release locks while
 * their appends are still in flight. Occasionally one user closes the client while it is in use, and all continue with
 * a new one.
 *
 * Once all users have finished, no lock may have a leftover grant or waiter, although their last client is still
 * connected.
 */

import { CODES } from '../../core/base/codes.ts';
import { BrambleError, UnknownOutcomeError, UsageError } from '../../core/base/errors.ts';
import type { LockHandle } from '../../core/client/lock/lock.ts';
import type { LockOptions } from '../../core/client/options/types.ts';
import type { Machine } from '../../core/state-machine/machine.ts';
import { CallDeadlines, type ConnectedClient } from '../checks/call-deadlines.ts';
import { BackgroundWorkload } from './background-workload.ts';
import type { Recorder } from './recorder.ts';
import { GUARDED_LOGS } from './simulated-client.ts';

/** More users than one session's request window holds. */
const USER_COUNT = 14;
const PAUSE_MS_MAX = 1_500;
const WAIT_MS_MAX = 4_000;
const TTL_MS = 1_600;
const RELEASE_DELAY_MS_MAX = 30;
/** The longest pause of the process. It exceeds the lease TTL and the duration of most elections. */
const SUSPENDED_MS_MAX = 3_000;

export class SharedClient {
  readonly #connect: () => ConnectedClient;
  readonly #recorder: Recorder;
  readonly #deadlines = new CallDeadlines();
  readonly #background: BackgroundWorkload;
  /** Pauses the process, as Ctrl-Z does. */
  readonly #suspend: (forMs: number) => void;
  #connected: ConnectedClient;
  #stopping = false;
  #activeUsers = USER_COUNT;

  constructor(connect: () => ConnectedClient, recorder: Recorder, suspend: (forMs: number) => void) {
    this.#connect = connect;
    this.#recorder = recorder;
    this.#background = new BackgroundWorkload(recorder, this.#deadlines);
    this.#suspend = suspend;
    this.#connected = connect();
  }

  stop(): void {
    this.#stopping = true;
  }

  /** Runs until `stop` is called. Throws on a violation. */
  async work(): Promise<void> {
    await Promise.all(Array.from({ length: USER_COUNT }, () => this.#runUser()));
  }

  async #runUser(): Promise<void> {
    while (!this.#stopping) {
      const { client, clock, entropy } = this.#connected;
      await clock.pause(entropy.fraction() * PAUSE_MS_MAX);
      try {
        if (entropy.chance(0.01)) {
          this.#deadlines.recordSuspension();
          this.#suspend(entropy.fraction() * SUSPENDED_MS_MAX);
        }
        if (entropy.chance(0.3)) await this.#background.act(this.#connected);
        else await this.#useLock(this.#connected);
      } catch (error) {
        if (!(error instanceof BrambleError)) throw error;
      }
      if (!entropy.chance(0.03) || client !== this.#connected.client) continue;
      const before = this.#connected;
      this.#connected = this.#connect();
      await this.#deadlines.close(before);
    }
    this.#activeUsers -= 1;
  }

  async #useLock(connected: ConnectedClient): Promise<void> {
    const { client, clock, entropy } = connected;
    const recorder = this.#recorder;
    const name = entropy.pick(Object.keys(GUARDED_LOGS));
    const number = recorder.newClient();
    const arg = { shared: entropy.chance(0.3), owner: `${number}`, depth: 1 };
    const controller = new AbortController();
    const abortAfterMs = entropy.fraction() * WAIT_MS_MAX;
    const abortTimer = clock.after(abortAfterMs, () =>
      controller.abort(new UnknownOutcomeError('the user cancelled the wait')),
    );
    const isAbortable = entropy.chance(0.5);
    const wait: LockOptions = isAbortable
      ? { signal: controller.signal }
      : { waitMs: entropy.between(1, WAIT_MS_MAX) };
    // An aborted wait must return immediately. Otherwise, joining the queue, cancelling the wait and the confirmation
    // may each take one request timeout.
    const withinMs = isAbortable ? abortAfterMs : WAIT_MS_MAX + 3 * connected.timeoutMs;
    const call = { what: `waiting for lock ${name}`, withinMs };
    const lock = (): Promise<LockHandle> => client.lock(name, { ...wait, shared: arg.shared, ttlMs: TTL_MS });
    const handle = await recorder
      .record(
        { client: number, op: 'acquire', key: name, arg },
        () => this.#deadlines.withDeadline(connected, call, lock),
        ({ token }) => ({ token }),
      )
      .finally(() => abortTimer.cancel());
    // If another user closes the client, the lock is released long before its deadline.
    const lost = (): void =>
      recorder.lost({
        client: number,
        key: name,
        token: handle.token,
        heldUntilMs: clock.toWorld(Math.min(handle.deadline, clock.now())),
      });
    handle.signal.addEventListener('abort', lost, { once: true });
    const appends = arg.shared
      ? []
      : Array.from({ length: entropy.between(0, 3) }, () => this.#append(connected, handle));
    const settled = Promise.allSettled(appends);
    const reentries = arg.shared || entropy.chance(0.7) ? [] : [this.#reenter(connected, handle)];
    try {
      await recorder.record(
        { client: number, op: 'release', key: name, arg: { token: handle.token } },
        () => Promise.all([this.#releaseAfterDelay(handle, connected), ...reentries]),
        () => null,
      );
    } catch (error) {
      const isTooEarly = (error as BrambleError).code === CODES.notHolder && clock.now() < handle.deadline;
      if (!isTooEarly || client !== this.#connected.client) throw error;
      throw new Error(`lock ${name} is reported lost before its deadline: ${(error as Error).message}`);
    } finally {
      handle.signal.removeEventListener('abort', lost);
    }
    const results = await settled;
    // Closing the client releases its locks without reporting that one of them had already been lost.
    if (client !== this.#connected.client) return;
    for (const append of results)
      if (append.status === 'rejected' && (append.reason as BrambleError).code === CODES.notHolder)
        throw new Error(`an append is rejected, although lock ${name} was held until its release`);
  }

  async #releaseAfterDelay(handle: LockHandle, connected: ConnectedClient): Promise<void> {
    const { clock, entropy } = connected;
    if (entropy.chance(0.5)) await clock.pause(entropy.fraction() * RELEASE_DELAY_MS_MAX);
    await this.#release(handle, connected);
  }

  /**
   * Allows four request timeouts: the client first waits for its pending appends, and may also have to release the lock
   * for users that re-entered it.
   */
  async #release(handle: LockHandle, connected: ConnectedClient): Promise<void> {
    const call = { what: `releasing lock ${handle.name}`, withinMs: 4 * connected.timeoutMs };
    try {
      await this.#deadlines.withDeadline(connected, call, () => handle.release());
    } catch (error) {
      if (!(error instanceof UsageError)) throw error;
      throw new Error(`the holder of a lock cannot release it: ${error.message}`);
    }
  }

  /**
   * Re-enters a lock that another user may be about to release. After a successful re-entry, the client holds the lock
   * until both have released it.
   */
  async #reenter(connected: ConnectedClient, handle: LockHandle): Promise<void> {
    const call = { what: `re-entering lock ${handle.name}`, withinMs: connected.timeoutMs };
    try {
      await this.#deadlines.withDeadline(connected, call, () => handle.reenter());
      await this.#append(connected, handle).finally(() => this.#release(handle, connected));
    } catch (error) {
      if (!(error instanceof BrambleError)) throw error;
    }
  }

  async #append(connected: ConnectedClient, handle: LockHandle): Promise<void> {
    const { client, entropy, timeoutMs } = connected;
    const { name: lock, token } = handle;
    const log = entropy.pick(GUARDED_LOGS[lock] as readonly string[]);
    const number = this.#recorder.newClient();
    const data = `${number} in the crowd`;
    await this.#recorder.record(
      { client: number, op: 'append', key: log, arg: { data, lock, token } },
      () =>
        this.#deadlines.withDeadline(
          connected,
          { what: `appending to log ${log}`, withinMs: timeoutMs },
          () => client.append(log, data, { lock: handle }),
        ),
      ({ offset }) => ({ offset }),
    );
  }

  /**
   * Describes a leaked user, waiter or grant, or returns null. All other clients have finished by now, and their
   * sessions eventually expire.
   */
  findLeak(machine: Machine): string | null {
    if (this.#activeUsers > 0) return `${this.#activeUsers} running users`;
    for (const lock of Object.keys(GUARDED_LOGS)) {
      const [waiter] = machine.waiters(lock);
      if (waiter !== undefined) return `session ${waiter.session} waiting for lock ${lock}`;
      const [grant] = machine.grants(lock);
      if (grant !== undefined) return `session ${grant.session} with token ${grant.token} of lock ${lock}`;
    }
    return null;
  }
}
