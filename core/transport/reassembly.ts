/**
 * Reassembles the fragmented messages from one remote.
 *
 * Invariants:
 * - The incomplete messages of one sender are limited in number and bytes.
 * - All senders of a group share a budget. A message is charged its full size when its first fragment arrives.
 * - A message that makes no progress for REASSEMBLY_IDLE_MS is dropped.
 * - A completed message is remembered for a while, so that it is not delivered twice.
 */

import { assert } from '../base/assert.ts';
import { ChurnMap } from '../base/churn.ts';
import {
  EVICTABLE_AFTER_MS,
  FINISHED_MESSAGES_REMEMBERED,
  REASSEMBLY_BYTES_PER_SENDER,
  REASSEMBLY_IDLE_MS,
  REASSEMBLY_MESSAGES_PER_SENDER,
} from '../base/limits.ts';
import { Assembly, claimedGeometry, fullAcknowledgement } from '../wire/fragment.ts';
import type { Fragment, FragmentAck } from '../wire/frame.ts';

/** A memory budget in bytes that all senders of a group share. */
export class Budget {
  readonly #bytesMax: number;
  #usedBytes = 0;

  constructor(max: number) {
    this.#bytesMax = max;
  }

  get used(): number {
    return this.#usedBytes;
  }

  take(size: number): boolean {
    if (this.#usedBytes + size > this.#bytesMax) return false;
    this.#usedBytes += size;
    return true;
  }

  release(size: number): void {
    this.#usedBytes -= size;
    assert(this.#usedBytes >= 0, () => `the budget's used bytes are negative: ${this.#usedBytes}`);
  }
}

/** The memory budgets that all remotes of a key class share. */
export interface Budgets {
  /** For partly received messages. */
  readonly reassembly: Budget;
  /** For queued outgoing messages. */
  readonly sending: Budget;
}

export type Reassembled =
  | { readonly type: 'refused' }
  | { readonly type: 'full' }
  /**
   * The fragment is stored, or was a duplicate, and needs an acknowledgement. `isFirst`: it is fragment 0 of an
   * incomplete message.
   */
  | { readonly type: 'kept'; readonly isFirst?: boolean }
  | { readonly type: 'whole'; readonly message: Uint8Array };

export class Reassembly {
  readonly #budget: Budget;
  /** Incomplete messages by id, the longest idle first. */
  readonly #assemblies = new ChurnMap<number, { readonly assembly: Assembly; lastFragmentAt: number }>();
  /** The ids of finished messages with their numbers of fragments, the oldest first. */
  readonly #finished = new ChurnMap<number, number>();
  #bytes = 0;

  constructor(budget: Budget) {
    this.#budget = budget;
  }

  get count(): number {
    return this.#assemblies.size;
  }

  receive(fragment: Fragment, nowMs: number): Reassembled {
    const shape = claimedGeometry(fragment);
    if (shape === null) return { type: 'refused' };
    const { id } = fragment;
    // The message was delivered before. A server could execute a second copy of a request that it has refused.
    if (this.#finished.has(id)) return { type: 'kept' };
    const existing = this.#assemblies.get(id);
    let assembly = existing?.assembly;
    if (assembly === undefined) {
      if (!this.#reserve(shape.size, nowMs)) return { type: 'full' };
      assembly = new Assembly(shape);
    }
    if (!assembly.add(fragment, shape)) return { type: 'refused' };
    this.#assemblies.delete(id);
    this.#assemblies.set(id, { assembly, lastFragmentAt: nowMs });
    const { message } = assembly;
    if (message === null) return { type: 'kept', isFirst: fragment.index === 0 };
    this.#drop(id);
    this.#finish(id, shape.count);
    return { type: 'whole', message };
  }

  /** Drops an incomplete message and acknowledges it as a whole, so that its sender stops. */
  refuse({ id, count }: Fragment): void {
    if (this.#drop(id)) this.#finish(id, count);
  }

  #reserve(size: number, nowMs: number): boolean {
    const hasRoom = (): boolean =>
      this.#assemblies.size < REASSEMBLY_MESSAGES_PER_SENDER &&
      this.#bytes + size <= REASSEMBLY_BYTES_PER_SENDER;
    // The sender observes the same limits, so if it exceeds them it has abandoned a message, as when it restarts one
    // under a new id after the MTU has shrunk.
    while (!hasRoom()) if (!this.#dropOldest(nowMs, EVICTABLE_AFTER_MS)) return false;
    if (!this.#budget.take(size)) return false;
    this.#bytes += size;
    return true;
  }

  /** Drops the incomplete message that has been idle longest, if that is at least `idleMs`. */
  #dropOldest(nowMs: number, idleMs: number): boolean {
    const [oldest] = this.#assemblies;
    return oldest !== undefined && nowMs - oldest[1].lastFragmentAt >= idleMs && this.#drop(oldest[0]);
  }

  #drop(id: number): boolean {
    const size = this.#assemblies.get(id)?.assembly.size ?? 0;
    this.#bytes -= size;
    this.#budget.release(size);
    return this.#assemblies.delete(id);
  }

  #finish(id: number, count: number): void {
    this.#finished.set(id, count);
    if (this.#finished.size <= FINISHED_MESSAGES_REMEMBERED) return;
    const oldest = this.#finished.keys().next().value as number;
    this.#finished.delete(oldest);
  }

  /** Returns the acknowledgement for message `id`, or null if the message is unknown. */
  acknowledgement(id: number): FragmentAck | null {
    const count = this.#finished.get(id);
    if (count !== undefined) return fullAcknowledgement(id, count);
    return this.#assemblies.get(id)?.assembly.acknowledgement(id) ?? null;
  }

  /** Drops the messages that have been idle for too long, and returns their number. */
  expire(nowMs: number): number {
    let dropped = 0;
    while (this.#dropOldest(nowMs, REASSEMBLY_IDLE_MS)) dropped++;
    return dropped;
  }

  /** Drops all incomplete messages. */
  clear(): void {
    this.expire(Number.POSITIVE_INFINITY);
  }
}
