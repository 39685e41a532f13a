/**
 * Many users who share one client. They wait for the same locks side by side, give up waiting, and release a lock while
 * their appends are still on their way. Now and then one of them closes the client while the others use it, and all go
 * on with a new one.
 *
 * When all users have finished and their last client is still connected, no queue may hold anything of theirs.
 */

import { CODES } from '../../core/base/codes.ts';
import { BrambleError, UnknownOutcomeError, UsageError } from '../../core/base/errors.ts';
import type { LockHandle } from '../../core/client/lock/lock.ts';
import type { LockOptions } from '../../core/client/lock/locks.ts';
import type { Machine } from '../../core/state-machine/machine.ts';
import { type Connected, Punctuality } from '../checks/call-deadlines.ts';
import { Bystanders } from './background-workload.ts';
import type { Recorder } from './recorder.ts';
import { GUARDED } from './simulated-client.ts';

/** More users than one session has room for. */
const PEOPLE = 14;
const PAUSE_MS_MAX = 1_500;
const WAIT_MS_MAX = 4_000;
const TTL_MS = 1_600;
const VISIT_MS_MAX = 30;
/** Longer than a lease, and than most elections. */
const SUSPENDED_MS_MAX = 3_000;

export class Crowd {
  readonly #connect: () => Connected;
  readonly #recorder: Recorder;
  readonly #punctuality = new Punctuality();
  readonly #bystanders: Bystanders;
  /** Stops the process for a while, as Ctrl-Z does. */
  readonly #suspend: (forMs: number) => void;
  #connected: Connected;
  #stopping = false;
  #working = PEOPLE;

  constructor(connect: () => Connected, recorder: Recorder, suspend: (forMs: number) => void) {
    this.#connect = connect;
    this.#recorder = recorder;
    this.#bystanders = new Bystanders(recorder, this.#punctuality);
    this.#suspend = suspend;
    this.#connected = connect();
  }

  stop(): void {
    this.#stopping = true;
  }

  /** Works until it is stopped. Throws an error that says what was wrong. */
  async work(): Promise<void> {
    await Promise.all(Array.from({ length: PEOPLE }, () => this.#person()));
  }

  async #person(): Promise<void> {
    while (!this.#stopping) {
      const { client, clock, entropy } = this.#connected;
      await clock.pause(entropy.fraction() * PAUSE_MS_MAX);
      try {
        if (entropy.chance(0.01)) {
          this.#punctuality.suspended();
          this.#suspend(entropy.fraction() * SUSPENDED_MS_MAX);
        }
        if (entropy.chance(0.3)) await this.#bystanders.act(this.#connected);
        else await this.#locked(this.#connected);
      } catch (error) {
        if (!(error instanceof BrambleError)) throw error;
      }
      if (!entropy.chance(0.03) || client !== this.#connected.client) continue;
      const before = this.#connected;
      this.#connected = this.#connect();
      await this.#punctuality.close(before);
    }
    this.#working -= 1;
  }

  async #locked(connected: Connected): Promise<void> {
    const { client, clock, entropy } = connected;
    const recorder = this.#recorder;
    const name = entropy.pick(Object.keys(GUARDED));
    const number = recorder.newClient();
    const arg = { shared: entropy.chance(0.3), owner: `${number}`, depth: 1 };
    const controller = new AbortController();
    const patienceMs = entropy.fraction() * WAIT_MS_MAX;
    const impatient = clock.after(patienceMs, () =>
      controller.abort(new UnknownOutcomeError('the client gave up waiting')),
    );
    const isAbortable = entropy.chance(0.5);
    const wait: LockOptions = isAbortable
      ? { signal: controller.signal }
      : { waitMs: entropy.between(1, WAIT_MS_MAX) };
    // A user who aborts the wait must get an answer at once. Otherwise the place in the queue, the end of the wait and
    // a confirmation may each take as long as an answer may.
    const withinMs = isAbortable ? patienceMs : WAIT_MS_MAX + 3 * connected.timeoutMs;
    const call = { what: `waiting for lock ${name}`, withinMs };
    const lock = (): Promise<LockHandle> => client.lock(name, { ...wait, shared: arg.shared, ttlMs: TTL_MS });
    const handle = await recorder
      .record(
        { client: number, op: 'acquire', key: name, arg },
        () => this.#punctuality.inTime(connected, call, lock),
        ({ token }) => ({ token }),
      )
      .finally(() => impatient.cancel());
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
    const guests = arg.shared || entropy.chance(0.7) ? [] : [this.#visit(connected, handle)];
    try {
      await recorder.record(
        { client: number, op: 'release', key: name, arg: { token: handle.token } },
        () => Promise.all([this.#leave(handle, connected), ...guests]),
        () => null,
      );
    } catch (error) {
      const isTooEarly = (error as BrambleError).code === CODES.notHolder && clock.now() < handle.deadline;
      if (!isTooEarly || client !== this.#connected.client) throw error;
      throw new Error(`lock ${name} is called lost before its deadline: ${(error as Error).message}`);
    } finally {
      handle.signal.removeEventListener('abort', lost);
    }
    const results = await settled;
    // If another user has closed the client, it has released its locks. It does not report then that one had been lost
    // before.
    if (client !== this.#connected.client) return;
    for (const append of results)
      if (append.status === 'rejected' && (append.reason as BrambleError).code === CODES.notHolder)
        throw new Error(`an append is refused, and its lock ${name} was held until it was released`);
  }

  async #leave(handle: LockHandle, connected: Connected): Promise<void> {
    const { clock, entropy } = connected;
    if (entropy.chance(0.5)) await clock.pause(entropy.fraction() * VISIT_MS_MAX);
    await this.#release(handle, connected);
  }

  /**
   * Has the time of four answers. The client first waits for the answers to its appends, and it may also have to leave
   * the lock for users who entered it again.
   */
  async #release(handle: LockHandle, connected: Connected): Promise<void> {
    const call = { what: `leaving lock ${handle.name}`, withinMs: 4 * connected.timeoutMs };
    try {
      await this.#punctuality.inTime(connected, call, () => handle.release());
    } catch (error) {
      if (!(error instanceof UsageError)) throw error;
      throw new Error(`the holder of a lock cannot leave it: ${error.message}`);
    }
  }

  /**
   * Enters a lock that another user may be about to leave. Once this user is in, the client holds the lock until both
   * have left.
   */
  async #visit(connected: Connected, handle: LockHandle): Promise<void> {
    const call = { what: `entering lock ${handle.name} again`, withinMs: connected.timeoutMs };
    try {
      await this.#punctuality.inTime(connected, call, () => handle.reenter());
      await this.#append(connected, handle).finally(() => this.#release(handle, connected));
    } catch (error) {
      if (!(error instanceof BrambleError)) throw error;
    }
  }

  async #append(connected: Connected, handle: LockHandle): Promise<void> {
    const { client, entropy, timeoutMs } = connected;
    const { name: lock, token } = handle;
    const log = entropy.pick(GUARDED[lock] as readonly string[]);
    const number = this.#recorder.newClient();
    const data = `${number} in the crowd`;
    await this.#recorder.record(
      { client: number, op: 'append', key: log, arg: { data, lock, token } },
      () =>
        this.#punctuality.inTime(connected, { what: `appending to log ${log}`, withinMs: timeoutMs }, () =>
          client.append(log, data, { lock: handle }),
        ),
      ({ offset }) => ({ offset }),
    );
  }

  /**
   * Returns what the crowd has left behind, or null. All other clients have finished by then, and their sessions end
   * after some time.
   */
  leaves(machine: Machine): string | null {
    if (this.#working > 0) return `${this.#working} people at work`;
    for (const lock of Object.keys(GUARDED)) {
      const [waiter] = machine.waiters(lock);
      if (waiter !== undefined) return `session ${waiter.session} waiting for lock ${lock}`;
      const [grant] = machine.grants(lock);
      if (grant !== undefined) return `session ${grant.session} with token ${grant.token} of lock ${lock}`;
    }
    return null;
  }
}
