/**
 * Checks the guarantees of elections, consumers, queues and periodic jobs, from what all client processes report.
 *
 * A suspended machine's clock stops, which is outside the clock bound. Its locks are therefore exempt from the checks of
 * mutual exclusion, but not from those that fencing guarantees.
 */

import type { LockHandle } from '../../core/client/options/lock-handle.ts';
import { parseCursor, parsePosition } from '../../core/client/recipes/consumer-position.ts';
import type { ElectionState } from '../../core/client/recipes/elections.ts';
import { CONSUMERS_PREFIX } from '../../core/client/recipes/layout.ts';
import type { Machine } from '../../core/state-machine/machine.ts';
import type { Events, Life } from '../world/events.ts';
import { QueueGuarantees } from './queue-guarantees.ts';

export const LOG = 'open';
export const CONSUMER = 'counter';
export const JOB_ATTEMPTS = 2;
/** The time within which an observer must report a new leader: its default timeout plus the clock drift. */
const OBSERVER_LAG_MS_MAX = 2_020;

/** The key that the consumer increments for a record. */
export const counterKey = (offset: number): string => `consumed/${offset}`;

/** A lock, and the number of times that its machine had been suspended before it was requested. */
export interface HeldLock {
  readonly lock: LockHandle;
  readonly life: Life;
  readonly sleeps: number;
}

export const isValid = ({ lock, life, sleeps }: HeldLock): boolean =>
  !life.dead && life.sleeps.length === sleeps && lock.held;

export class RecipeGuarantees {
  readonly queue: QueueGuarantees;
  readonly #events: Events;
  readonly #fail: (problem: string) => void;
  readonly #heldLocks: HeldLock[] = [];
  readonly #observers = new Map<Life, { readonly state: ElectionState; readonly token: number }>();
  readonly #attempts = new Map<string, number>();
  readonly #succeededPeriods = new Set<string>();
  #leaderCount = 0;
  #appendedCount = 0;

  constructor(events: Events, fail: (problem: string) => void) {
    this.#events = events;
    this.#fail = fail;
    this.queue = new QueueGuarantees(fail);
  }

  /** Called when a process starts to act as the leader, the consumer or the job. */
  onActive(role: string, heldLock: HeldLock): void {
    const { lock } = heldLock;
    if (!isValid(heldLock) || this.#heldLocks.some((other) => other.lock === lock)) return;
    const rival = this.#heldLocks.find((other) => other.lock.name === lock.name && isValid(other));
    if (rival !== undefined)
      this.#fail(`two ${role} at once, with tokens ${rival.lock.token} and ${lock.token}`);
    this.#heldLocks.push(heldLock);
  }

  onElected(heldLock: HeldLock): void {
    this.#leaderCount += 1;
    this.onActive('leaders', heldLock);
    this.#events.after(OBSERVER_LAG_MS_MAX, null, () => {
      for (const [life, { state }] of this.#observers) {
        if (life.dead || life.paused || life.sleeps.length > 0 || state.type !== 'leader') continue;
        if (state.leader.token < heldLock.lock.token)
          this.#fail(
            `${life.name} still reports leader ${state.leader.token}, long after ${heldLock.lock.token} won`,
          );
      }
    });
  }

  onObserved(life: Life, state: ElectionState): void {
    const before = this.#observers.get(life)?.token ?? 0;
    const token = state.type === 'leader' ? state.leader.token : before;
    if (token < before) this.#fail(`${life.name} observes leader ${token} after leader ${before}`);
    this.#observers.set(life, { state, token });
  }

  onJobStarted(period: string, heldLock: HeldLock): void {
    this.onActive('runs of the job', heldLock);
    if (this.#succeededPeriods.has(period) && isValid(heldLock))
      this.#fail(`the job runs after its success in ${period}`);
    const attempts = (this.#attempts.get(period) ?? 0) + 1;
    this.#attempts.set(period, attempts);
    if (attempts > JOB_ATTEMPTS) this.#fail(`the job runs ${attempts} times in ${period}`);
  }

  onJobSucceeded(period: string): void {
    if (!this.#attempts.has(period)) this.#fail(`the job has succeeded in ${period} without a run`);
    this.#succeededPeriods.add(period);
  }

  onAppended(offset: number): void {
    this.#appendedCount = Math.max(this.#appendedCount, offset + 1);
  }

  /** Checks the final state, after every process has consumed the log to its end. */
  checkFinalState(machine: Machine): void {
    const { kv } = machine;
    this.queue.checkFinalState(machine, LOG, this.#appendedCount);
    const entry = kv.get(`${CONSUMERS_PREFIX}${LOG}@${CONSUMER}`);
    const position = parseCursor((entry && parsePosition(entry))?.cursor ?? '').offset;
    if (position < this.#appendedCount)
      this.#fail(`the consumer stopped at ${position} of ${this.#appendedCount} records`);
    for (let offset = 0; offset <= position; offset++) {
      const commits = Number(kv.get(counterKey(offset))?.value ?? 0);
      if (commits !== (offset < position ? 1 : 0))
        this.#fail(`record ${offset} was committed ${commits} times`);
    }
    if (this.#leaderCount === 0 || position === 0 || this.#attempts.size === 0)
      this.#fail(
        `too little progress: ${this.#leaderCount} leaders, ${position} records, ${this.#attempts.size} periods`,
      );
  }
}
