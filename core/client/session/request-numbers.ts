/**
 * How a session numbers its requests, so that the servers execute each at most once, and how many may be under way.
 * There are two kinds of sessions: with a table and with a window. They differ only in this and in how an acquire is
 * taken back (cancel-acquire.ts).
 */

import { assert } from '../../base/assert.ts';
import { ChurnMap } from '../../base/churn.ts';
import { REQUESTS_UNDER_WAY_MAX } from '../../base/limits.ts';
import type { Answer, Operation } from '../../state-machine/commands.ts';

/**
 * What a request needs room for. A request that ends something ("ending") must not wait for others, because they may be
 * waiting for that very end.
 */
export type Need = 'ordinary' | 'acquire' | 're-enter' | 'ending';

export interface RequestNumber {
  readonly sequence: number;
  /** The request's place in the table of open requests; undefined in a window. */
  readonly slot: number | undefined;
}

export interface RequestNumbers {
  /** The client has the answers of all requests with lower numbers. 1 in a table, where the slots say it. */
  readonly answeredBelow: number;
  /** True if no request is under way and no room is kept for a lock that is held. */
  readonly idle: boolean;
  /** True if a request can begin now. */
  hasRoom(need: Need): boolean;
  /**
   * True if a request can begin once the requests under way are answered. If false, only another session has room for
   * it.
   */
  willHaveRoom(need: Need): boolean;
  begin(operation: Operation): RequestNumber;
  /** The answer may take long: the request waits in a lock's queue, or is a release that was acknowledged early. */
  queued(sequence: number): void;
  /**
   * The answer has come. `answer` is null if the client gave the request up and will never send it again. `isInDoubt`:
   * the client gave it up, but a server may have it.
   */
  finish(sequence: number, answer: Answer | null, isInDoubt: boolean): void;
  /** This owner sends nothing more for its lock, apart from the requests under way. */
  leave(owner: number): void;
}

/**
 * Numbers for a table of open requests. Each open request has a slot of its own. The next request in the same slot
 * tells the servers that the client has the answer to the one before.
 */
export class TableNumbers implements RequestNumbers {
  readonly answeredBelow = 1;
  #next = 1;
  #slots = 0;
  readonly #free: number[] = [];
  readonly #open = new ChurnMap<
    number,
    { readonly slot: number; readonly mayWait: boolean; isQueued: boolean }
  >();
  /** How many open requests are not `queued`. */
  #underWay = 0;

  get idle(): boolean {
    return this.#open.size === 0;
  }

  hasRoom(need: Need): boolean {
    return need === 'ending' || this.#underWay < REQUESTS_UNDER_WAY_MAX;
  }

  willHaveRoom(): boolean {
    return true;
  }

  begin(operation: Operation): RequestNumber {
    const sequence = this.#next++;
    const mayWait = operation.type === 'acquire' && operation.wait;
    const slot = this.#free.pop() ?? this.#slots++;
    this.#open.set(sequence, { slot, mayWait, isQueued: false });
    this.#underWay++;
    return { sequence, slot };
  }

  queued(sequence: number): void {
    const request = this.#open.get(sequence);
    if (request === undefined || request.isQueued) return;
    request.isQueued = true;
    this.#underWay--;
  }

  finish(sequence: number, _answer: Answer | null, isInDoubt: boolean): void {
    const request = this.#open.get(sequence);
    assert(request !== undefined, () => `request ${sequence} finished twice`);
    this.#open.delete(sequence);
    // The acquire may still wait at the servers. They would refuse any other request in its slot, so the slot is not
    // used again.
    if (!isInDoubt || !request.mayWait) this.#free.push(request.slot);
    if (!request.isQueued) this.#underWay--;
  }

  leave(): void {}
}
